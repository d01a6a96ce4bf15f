//! Counts numbers, in several releases that demonstrate upgrades. See the README.

mod count;
mod parts;
mod topics;

use millrace::prelude::*;

use count::{Seen, Tally, TallySince, TallyText};
use parts::Parts;

/// A number, its class, and the release that read it.
#[derive(Clone, Debug, PartialEq, Data)]
pub struct Numbered {
    pub number: u64,
    pub release: u32,
}

/// Number of classes. With `--parts`, each part is a class instead.
const CLASSES: u64 = 10;

/// The numbers in one sequence.
fn sequence(env: &Environment, args: &Args) -> Result<Stream<String>> {
    let source = match args.get::<u64>("rows")? {
        Some(rows) => DatagenSource::rows(rows),
        None => DatagenSource::unbounded(),
    };
    let source = source.option("rows-per-second", args.get_or("rate", 1_000u64)?);
    Ok(env.from_source(source, "numbers").set_parallelism(1))
}

/// Counts the numbers of each class, using the release that `--release` selects.
#[millrace::application]
pub fn build(env: &Environment, args: &Args) -> Result<()> {
    let release: u32 = args.get_or("release", 1)?;
    let parts: Option<u64> = args.get("parts")?;
    if parts == Some(0) {
        return Err(Error::msg("argument --parts is 0: give the number of parts"));
    }
    let classes = parts.unwrap_or(CLASSES);
    let topic = topics::source(args)?;
    let is_sequence = parts.is_none() && topic.is_none();
    let numbers = match (topic, parts) {
        (Some(topic), _) => env.from_source(topic, "topic").uid("topic"),
        (None, None) => sequence(env, args)?,
        (None, Some(parts)) => {
            let rows = args.get("rows")?;
            let end = args.get("end")?;
            let wait_ms = args.get_or("wait-ms", 0)?;
            env.from_source(Parts { parts, rows, end, wait_ms }, "parts").uid("parts")
        }
    };
    let output = args.output()?;
    let output = match KafkaTopic::parse(&output) {
        Some(topic) => topics::sink(topic, args)?,
        None => FileSink::lines(output),
    };
    // A single reader keeps the sequence in order.
    let read_by = |stream: Stream<Numbered>| if is_sequence { stream.set_parallelism(1) } else { stream };
    let read = numbers.try_map(move |text: String| text.parse().map(|number| Numbered { number, release }));
    let read = read_by(read).uid("read");
    let read = if release == 3 { read_by(read.filter(|_| true)).uid("more") } else { read };
    let keyed = read.key_by(move |read| read.number % classes);
    let counted = match release {
        1 | 3 => keyed.process(Tally { release }),
        2 => keyed.process(TallySince { release }),
        4 => keyed.process(TallyText { release }),
        other => return Err(Error::msg(format_args!("argument --release is {other}: there are 1 to 4"))),
    };
    counted
        .uid("count")
        .map(|seen: Seen| format!("{},{},{},{}", seen.number, seen.count, seen.read_by, seen.counted_by))
        .uid("format")
        .sink_to(output, "rows")
        .uid("rows");
    Ok(())
}
