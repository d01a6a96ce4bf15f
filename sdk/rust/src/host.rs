//! The host functions that operators call, as a trait. In a component, the ABI implements the trait. In native tests,
//! the harness does.

use crate::Accumulated;

/// The clock that a timer follows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Clock {
    /// Event time, which watermarks advance.
    EventTime,
    /// The wall clock.
    ProcessingTime,
}

/// The severity of a log line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Level {
    /// Something failed.
    Error,
    /// Something is unusual.
    Warn,
    /// Useful in normal operation.
    Info,
    /// Helps to find a fault.
    Debug,
}

/// An addition to an accumulator of a node.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Addition<'a> {
    /// The node.
    pub node: u32,
    /// The accumulator's name.
    pub name: &'a str,
    /// The added value.
    pub added: Accumulated,
}

/// One of the parallel parts of an operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Subtask {
    /// Its number, from 0.
    pub index: u32,
    /// The number of the operator's subtasks.
    pub parallelism: u32,
    /// The number of the operator's key groups.
    pub max_parallelism: u32,
}

impl Subtask {
    pub(crate) const ONLY: Self = Self { index: 0, parallelism: 1, max_parallelism: 128 };
}

/// The functions of the interface `host`; `sdk/wit` describes each.
pub trait Host {
    /// Returns the configuration with which the host has opened a node.
    fn config(&self, _node: u32) -> &str {
        ""
    }
    /// Returns the latest timestamp that may advance a watermark now: `pipeline.max-future-timestamp` after the clock.
    #[doc(hidden)]
    fn timestamp_max(&self) -> i64 {
        i64::MAX
    }
    /// Returns the limit for a watermark that an operator reads from its own state: `execution.state-recovery.watermark`.
    #[doc(hidden)]
    fn restored_watermark_max(&self) -> i64 {
        i64::MAX
    }
    /// Emits a batch of output.
    fn emit(&self, node: u32, port: u32, batch: &[u8]);
    /// Reports that a row of the batch that a node is processing cannot be decoded. Returns whether the row is skipped.
    /// Otherwise the call must fail.
    fn reject(&self, _node: u32, _row: u32, _reason: &str) -> bool {
        false
    }
    /// Returns whether ports have to pass their records to [`Self::defer_rows`] before they select keys or encode them.
    #[doc(hidden)]
    fn defers_rows(&self) -> bool {
        false
    }

    /// Takes such records.
    #[doc(hidden)]
    fn defer_rows(&self, _node: u32, _port: u32, _batch: &[u8]) {}

    /// Returns the subtask that the instance belongs to.
    fn subtask(&self) -> Subtask {
        Subtask::ONLY
    }

    /// Sets the output watermark of a node.
    fn emit_watermark(&self, node: u32, timestamp: i64);
    /// Reads state by keys.
    fn get(&self, state: u32, keys: &[u8]) -> Vec<u8>;
    /// Reads state in the order of keys.
    fn scan(&self, state: u32, prefix: &[u8], after: Option<&[u8]>, bytes_max: u32) -> Vec<u8>;
    /// Changes state.
    fn put(&self, state: u32, changes: &[u8]);
    /// Sets and deletes timers.
    fn set_timers(&self, node: u32, clock: Clock, changes: &[u8]);
    /// Adds to accumulators.
    fn accumulate(&self, additions: &[Addition<'_>]);
    /// Returns the wall clock, in milliseconds since 1970.
    fn now_ms(&self) -> i64;
    /// Writes a line to the task's log.
    fn log(&self, level: Level, message: &str);
}
