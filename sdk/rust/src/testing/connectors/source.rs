//! Calls a source as the host does.

use std::fmt::Debug;
use std::time::{Duration, Instant};

use super::run::{CheckOptions, Run, Stop, with_kills};
use crate::custom::{ConnectorContext, SourceReader};
use crate::error::{Error, Result};
use crate::runtime::PollStatus;

/// Small, so that a source that heeds it needs several polls.
const POLL_BYTES: usize = 64;

/// A checkpoint completes after this many polls.
const POLLS_PER_CHECKPOINT: usize = 2;

/// How long a run waits for an expected record.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(10);

/// The most polls of an attempt, besides those for the expected records and the pauses.
const FURTHER_POLLS_MAX: usize = 2_000;

/// What the source has read.
#[derive(Clone)]
struct Progress<T> {
    /// The unfinished splits, with their offsets.
    splits: Vec<(String, String)>,
    records: Vec<T>,
}

/// Reads a source many times, and kills the reader before or after another call each time. A new reader then resumes
/// from the last checkpoint. A run ends when each split is finished or idle. `reset` puts the records into the source.
///
/// # Errors
/// If a call fails, or the records differ from `expected` in more than their order. The message names the kill.
pub fn check_source<R: SourceReader<Record: Clone + PartialEq + Debug>>(
    open: impl Fn(&ConnectorContext) -> Result<R>,
    expected: &[R::Record],
    mut reset: impl FnMut() -> Result<()>,
    options: &CheckOptions,
) -> Result<()> {
    with_kills(options, |run| {
        reset().map_err(|error| error.context("reset failed"))?;
        let splits = open(&run.next_attempt()).and_then(|mut enumerator| enumerator.splits());
        let mut splits = splits.map_err(|error| error.context("listing the splits failed"))?;
        splits.sort();
        splits.dedup();
        let splits = splits.into_iter().map(|split| (split, String::new())).collect();
        let mut checkpoint = Progress { splits, records: Vec::new() };
        run.until_done(|run| attempt(run, &open, expected, &mut checkpoint))?;
        run.compare(expected, &checkpoint.records)
    })
}

fn attempt<R: SourceReader<Record: Clone + PartialEq>>(
    run: &mut Run<'_>,
    open: impl Fn(&ConnectorContext) -> Result<R>,
    expected: &[R::Record],
    checkpoint: &mut Progress<R::Record>,
) -> Result<(), Stop> {
    let context = run.next_attempt();
    let mut reader = run.call("open", || open(&context))?;
    let mut progress = checkpoint.clone();
    let mut last_record = Instant::now();
    for round in 1..=2 * expected.len() + FURTHER_POLLS_MAX {
        let (mut offsets, mut is_idle) = (Vec::new(), true);
        for (split, offset) in std::mem::take(&mut progress.splits) {
            let polled = run.call("poll", || reader.poll(&split, &offset, POLL_BYTES))?;
            if !polled.records.is_empty() {
                last_record = Instant::now();
            }
            is_idle &= polled.records.is_empty() && polled.status != PollStatus::More;
            progress.records.extend(polled.records);
            if polled.status != PollStatus::Finished {
                progress.splits.push((split.clone(), polled.offset.clone()));
            }
            offsets.push((split, polled.offset));
        }
        let has_all = || expected.iter().all(|record| progress.records.contains(record));
        let is_done = progress.splits.is_empty() || (is_idle && (has_all() || last_record.elapsed() > IDLE_TIMEOUT));
        if is_idle && !is_done {
            crate::outside::sleep(PAUSE);
        } else if is_done || round % POLLS_PER_CHECKPOINT == 0 {
            *checkpoint = progress.clone();
            notify(run, &mut reader, &offsets)?;
        }
        if is_done {
            return Ok(());
        }
    }
    let message = "the source never becomes idle or finishes: does each poll begin at the offset that it is given?";
    Err(Stop::Failed(Error::msg(message)))
}

fn notify(run: &mut Run<'_>, reader: &mut impl SourceReader, offsets: &[(String, String)]) -> Result<(), Stop> {
    for (split, offset) in offsets {
        run.call("checkpointed", || reader.checkpointed(split, offset))?;
        run.call("backlog", || reader.backlog(split, offset))?;
    }
    run.call("tick", || reader.tick())
}
