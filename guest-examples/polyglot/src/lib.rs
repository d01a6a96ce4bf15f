//! Counts families of words, with operators in other languages.

use millrace::prelude::*;
use serde::{Deserialize, Serialize};

/// A word and its family, from the Go component.
#[derive(Debug, Clone, Data, Serialize, Deserialize)]
struct Word {
    family: String,
    word: String,
}

/// The number of words in a family. The Python component adds the order of magnitude.
#[derive(Debug, Clone, Data, Serialize, Deserialize)]
struct Counted {
    family: String,
    count: u64,
    magnitude: Option<u32>,
}

#[millrace::application]
pub fn build(env: &Environment, args: &Args) -> Result<()> {
    env.name("polyglot");
    env.from_source(FileSource::lines(args.inputs()?), "lines")
        .via(Component::named("split"), Raw)
        .via(Component::named("long"), Raw)
        .via(Component::named("stem").function("family"), Json::<Word>::new())
        .key_by(|word| word.family.clone())
        .window(GlobalWindows::end_of_stream())
        .aggregate_with(Count, |family, _, count, ctx: &mut WindowContext<'_, Counted>| {
            ctx.collect(Counted { family: family.clone(), count, magnitude: None });
            Ok(())
        })
        .uid("count")
        .via(Component::named("magnitude").function("magnitude"), MessagePack::<Counted>::new())
        .via(Component::named("row").function("row"), Json::<String>::new())
        .sink_to(FileSink::lines(args.output()?), "rows");
    Ok(())
}

struct Count;

impl AggregateFunction<Word> for Count {
    type Accumulator = u64;
    type Output = u64;

    fn create(&self) -> u64 {
        0
    }

    fn add(&self, count: &mut u64, _: Word) {
        *count += 1;
    }

    fn merge(&self, count: &mut u64, other: u64) {
        *count += other;
    }

    fn result(&self, count: u64) -> u64 {
        count
    }
}
