//! One run of a connector, in which it is killed at a given point.

use std::collections::BTreeMap;
use std::fmt::Debug;

use crate::custom::ConnectorContext;
use crate::error::{Error, Result};
use crate::outside::SECRETS;

/// The most runs of a check, which would otherwise take quadratic time for a source with many polls.
const RUNS_MAX: usize = 200;

/// The most records that an error shows.
const SHOWN_MAX: usize = 5;

/// Settings of [`check_sink`](super::check_sink) and [`check_source`](super::check_source).
#[derive(Debug, Clone, Default)]
#[must_use]
pub struct CheckOptions {
    pub(super) allows_repeats: bool,
    secrets: BTreeMap<String, String>,
    options: Option<String>,
}

impl CheckOptions {
    /// Demands each record exactly once.
    pub fn new() -> Self {
        Self::default()
    }

    /// Allows records to appear more than once.
    pub fn at_least_once(self) -> Self {
        Self { allows_repeats: true, ..self }
    }

    /// Sets a secret.
    pub fn secret(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.secrets.insert(name.into(), value.into());
        self
    }

    /// Sets [`ConnectorContext::options`].
    pub fn options(self, options: &serde_json::Value) -> Self {
        Self { options: Some(options.to_string()), ..self }
    }
}

/// Why an attempt has ended early.
pub(super) enum Stop {
    Killed,
    Failed(Error),
}

/// Counts the calls of a run.
pub(super) struct Run<'a> {
    pub options: &'a CheckOptions,
    /// Unique among the runs of all checks, since a target may remember the names of transactions.
    pub name: String,
    /// Each call has a point before it and one after it.
    points: usize,
    kills_at: Option<usize>,
    /// Where the connector was killed, in words.
    killed: Option<String>,
    attempts: u32,
}

impl Run<'_> {
    /// Returns the context of the next attempt.
    pub fn next_attempt(&mut self) -> ConnectorContext {
        let options = self.options.options.clone().unwrap_or_else(|| "{}".to_owned());
        self.attempts += 1;
        ConnectorContext { subtask: 0, parallelism: 1, attempt: self.attempts - 1, checkpointed: true, options }
    }

    pub fn call<T>(&mut self, name: &str, call: impl FnOnce() -> Result<T>) -> Result<T, Stop> {
        self.pass("before", name)?;
        let result = call().map_err(|error| Stop::Failed(error.context(format_args!("{name} failed"))))?;
        self.pass("after", name)?;
        Ok(result)
    }

    fn pass(&mut self, when: &str, name: &str) -> Result<(), Stop> {
        self.points += 1;
        if self.kills_at != Some(self.points) {
            return Ok(());
        }
        self.killed = Some(format!("killed {when} call {} ({name})", self.points.div_ceil(2)));
        Err(Stop::Killed)
    }

    /// Starts attempts until one gets to the end.
    pub fn until_done(&mut self, mut attempt: impl FnMut(&mut Self) -> Result<(), Stop>) -> Result<()> {
        loop {
            match attempt(self) {
                Ok(()) => return Ok(()),
                Err(Stop::Failed(error)) => return Err(error),
                Err(Stop::Killed) => {}
            }
        }
    }

    /// Compares records regardless of their order.
    pub fn compare<T: PartialEq + Debug>(&self, expected: &[T], found: &[T]) -> Result<()> {
        let (mut missing, mut extra) = (Vec::new(), found.iter().collect::<Vec<_>>());
        for record in expected {
            match extra.iter().position(|other| *other == record) {
                Some(at) => drop(extra.remove(at)),
                None => missing.push(record),
            }
        }
        let (repeated, foreign): (Vec<&T>, Vec<&T>) = extra.into_iter().partition(|record| expected.contains(record));
        let repeated = if self.options.allows_repeats { Vec::new() } else { repeated };
        let kinds = [("missing", missing), ("repeated", repeated), ("not expected", foreign)];
        let wrong = kinds.iter().filter(|(_, records)| !records.is_empty()).map(|(what, records)| {
            let shown = &records[..records.len().min(SHOWN_MAX)];
            format!("{} of the records are {what}, such as {shown:?}", records.len())
        });
        let wrong: Vec<String> = wrong.collect();
        if wrong.is_empty() { Ok(()) } else { Err(Error::msg(wrong.join("; "))) }
    }
}

/// Calls `check` for a run without a kill, and then for one with a kill at each of its points.
pub(super) fn with_kills(options: &CheckOptions, mut check: impl FnMut(&mut Run<'_>) -> Result<()>) -> Result<()> {
    SECRETS.set(options.secrets.clone());
    let began_ns = std::time::SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_nanos());
    let mut run = |kills_at: Option<usize>| {
        let name = format!("test-{began_ns:x}-{}", kills_at.unwrap_or(0));
        let mut run = Run { options, name, points: 0, kills_at, killed: None, attempts: 0 };
        let checked = check(&mut run);
        checked.map(|()| run.points).map_err(|error| error.context(run.killed.as_deref().unwrap_or("without a kill")))
    };
    let points = run(None)?;
    // An odd step takes points both before and after calls.
    (1..=points).step_by(points.div_ceil(RUNS_MAX) | 1).try_for_each(|point| run(Some(point)).map(drop))
}
