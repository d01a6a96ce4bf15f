//! Counts generated numbers by their last three digits, or with `--entries` in one map state of that size.

use millrace::prelude::*;

struct Update {
    entries: u64,
}

impl KeyedProcessFunction<u8, String> for Update {
    type Output = String;
    type States = MapState<u64, u64>;

    fn open(&self, states: &mut States) -> Result<Self::States> {
        states.map("counts")
    }

    fn process(&self, counts: &Self::States, number: String, ctx: &mut KeyedContext<u8, String>) -> Result<()> {
        let entry = number.parse::<u64>()? % self.entries;
        let count = counts.get(&entry)?.unwrap_or(0) + 1;
        counts.put(&entry, count);
        ctx.collect(count.to_string());
        Ok(())
    }
}

#[millrace::application]
pub fn build(env: &Environment, args: &Args) -> Result<()> {
    let rows: u64 = args.require("rows")?;
    let rate: u64 = args.require("rate")?;
    let entries: u64 = args.require("entries")?;
    let numbers = env.from_source(DatagenSource::rows(rows).option("rows-per-second", rate), "numbers");
    let counts = if entries > 0 {
        numbers.key_by(|_| 0u8).process(Update { entries })
    } else {
        numbers
            .map(|number| (number[number.len().saturating_sub(3)..].to_owned(), 1u64))
            .key_by(|(ending, _)| ending.clone())
            .reduce(|a, b| (a.0, a.1 + b.1))
            .map(|(ending, count)| format!("{ending},{count}"))
    };
    counts.sink_to(DiscardSink::new(), "discard");
    Ok(())
}
