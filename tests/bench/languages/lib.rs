//! Counts generated numbers by their last three digits.

use millrace::prelude::*;

#[millrace::application]
pub fn build(env: &Environment, args: &Args) -> Result<()> {
    let rows: u64 = args.require("rows")?;
    let rate: u64 = args.require("rate")?;
    env.from_source(DatagenSource::rows(rows).option("rows-per-second", rate), "numbers")
        .map(|number| (number[number.len().saturating_sub(3)..].to_owned(), 1u64))
        .key_by(|(ending, _)| ending.clone())
        .reduce(|a, b| (a.0, a.1 + b.1))
        .map(|(ending, count)| format!("{ending},{count}"))
        .sink_to(DiscardSink::new(), "discard");
    Ok(())
}
