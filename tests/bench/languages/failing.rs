//! Counts generated numbers by their last three digits. Fails on those that end in `--bad`.

use millrace::prelude::*;

#[millrace::application]
pub fn build(env: &Environment, args: &Args) -> Result<()> {
    let bad: String = args.require("bad")?;
    env.from_source(DatagenSource::rows(args.require("rows")?), "numbers")
        .map(|number| (number, 1u64))
        .key_by(|(number, _)| number[number.len().saturating_sub(3)..].to_owned())
        .reduce(move |(_, total), (number, _)| {
            assert!(!number.ends_with(&bad), "a bad number");
            (number, total + 1)
        })
        .map(|(_, total)| total.to_string())
        .sink_to(DiscardSink::new(), "discard");
    Ok(())
}
