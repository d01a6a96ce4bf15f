//! Calls a sink as the host does.

use std::fmt::Debug;

use super::run::{CheckOptions, Run, Stop, with_kills};
use crate::custom::{ConnectorContext, SinkWriter};
use crate::error::{Error, Result};

/// A run has four barriers. The checkpoint of the second one fails, so the third one commits two transactions.
const BARRIERS: usize = 4;
const FAILED_BARRIER: usize = 1;

/// The last completed checkpoint.
#[derive(Default)]
struct Checkpoint {
    barriers: usize,
    /// Transactions, with the results of `prepare`.
    prepared: Vec<(String, String)>,
}

/// Writes `records` many times, and kills the writer before or after another call each time. A new writer then resumes
/// from the last checkpoint. `output` returns what readers of the target see, and `reset` empties the target.
///
/// # Errors
/// If a call fails, or the output differs from `records` in more than their order. The message names the kill.
pub fn check_sink<W: SinkWriter<Record: Clone + PartialEq + Debug>>(
    open: impl Fn(&ConnectorContext) -> Result<W>,
    records: &[W::Record],
    mut output: impl FnMut() -> Result<Vec<W::Record>>,
    mut reset: impl FnMut() -> Result<()>,
    options: &CheckOptions,
) -> Result<()> {
    if records.len() < BARRIERS {
        return Err(Error::msg(format_args!("the check needs at least {BARRIERS} records, one for each transaction")));
    }
    with_kills(options, |run| {
        reset().map_err(|error| error.context("reset failed"))?;
        let mut checkpoint = Checkpoint::default();
        run.until_done(|run| attempt(run, &open, records, &mut checkpoint))?;
        // One more attempt repeats the last commit, as after a failure that follows it.
        run.until_done(|run| attempt(run, &open, records, &mut checkpoint))?;
        run.compare(records, &output().map_err(|error| error.context("output failed"))?)
    })
}

fn attempt<W: SinkWriter<Record: Clone>>(
    run: &mut Run<'_>,
    open: impl Fn(&ConnectorContext) -> Result<W>,
    records: &[W::Record],
    checkpoint: &mut Checkpoint,
) -> Result<(), Stop> {
    let context = run.next_attempt();
    let mut writer = run.call("open", || open(&context))?;
    commit(run, &mut writer, checkpoint)?;
    let abandoned = recover(run, &mut writer)?;
    for transaction in abandoned.iter().chain(&abandoned) {
        run.call("abort", || writer.abort(transaction))?;
    }
    if !abandoned.is_empty()
        && let Some(left) = recover(run, &mut writer)?.first()
    {
        return Err(Stop::Failed(Error::msg(format_args!("recover still lists {left} after its abort"))));
    }
    let mut prepared = Vec::new();
    for barrier in checkpoint.barriers..BARRIERS {
        let transaction = format!("{}-{}-{barrier}", run.name, context.attempt);
        let part = &records[records.len() * barrier / BARRIERS..records.len() * (barrier + 1) / BARRIERS];
        for batch in part.chunks(part.len().div_ceil(2)) {
            run.call("write", || writer.write(&transaction, batch.to_vec()))?;
        }
        run.call("tick", || writer.tick())?;
        let result = run.call("prepare", || writer.prepare(&transaction))?;
        prepared.push((transaction, result));
        if barrier != FAILED_BARRIER {
            *checkpoint = Checkpoint { barriers: barrier + 1, prepared: std::mem::take(&mut prepared) };
            commit(run, &mut writer, checkpoint)?;
        }
    }
    Ok(())
}

fn commit(run: &mut Run<'_>, writer: &mut impl SinkWriter, checkpoint: &Checkpoint) -> Result<(), Stop> {
    let mut prepared = checkpoint.prepared.iter();
    prepared.try_for_each(|(transaction, result)| run.call("commit", || writer.commit(transaction, result)))
}

/// Returns the uncommitted transactions of this run.
fn recover(run: &mut Run<'_>, writer: &mut impl SinkWriter) -> Result<Vec<String>, Stop> {
    let mut listed = run.call("recover", || writer.recover())?;
    listed.retain(|transaction| transaction.starts_with(&format!("{}-", run.name)));
    Ok(listed)
}
