//! The interface between an instance and its task: the host's half of the `host` interface.

use std::any::Any;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_types::{Accumulated, NodeId, TimerClock};

use crate::environment::GuestEnvironment;

/// The port on which a guest reports rows that it cannot decode.
pub const REJECTED_PORT: u32 = u32::MAX;

/// Why a host function fails the guest's call.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HostError {
    /// The guest broke the contract: a malformed batch, an unknown port, an unknown state.
    #[error("{0}")]
    Contract(String),
    /// The host failed, and the guest is not to blame.
    #[error("{0}")]
    Failed(String),
    /// The task is being cancelled.
    #[error("the task is being cancelled")]
    Cancelled,
}

/// Severity of a log line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum LogLevel {
    /// Something failed.
    Error,
    /// Something is wrong, but nothing failed.
    Warn,
    Info,
    /// A detail for debugging.
    Debug,
}

/// Origin of a log line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum LogSource {
    /// The guest called `log`.
    Log,
    /// The guest's standard output.
    Stdout,
    /// The guest's standard error.
    Stderr,
    /// The sandbox's own notice about the guest's log lines.
    Host,
}

/// The functions that an instance's operators call on their task. An error fails the guest's call, and with it the
/// task's attempt.
///
/// They run on the thread that runs the guest, and must not block it for long. What the asynchronous ones wait for
/// counts against no limit of the guest.
#[async_trait]
pub trait OperatorHost: Any + Send {
    /// Returns the job's options for a guest with a builder, as `millrace.NAME=VALUE`. `open` gets them after the
    /// run's arguments (`sdk/CONTRACT.md`).
    fn guest_options(&self) -> Vec<String> {
        Vec::new()
    }

    /// Returns the job's variables and resolved arguments. Called whenever an instance opens.
    fn environment(&self) -> Arc<GuestEnvironment> {
        Arc::default()
    }

    /// Takes a batch of output and waits until there is a buffer for it. The host checks the batch.
    async fn emit(&mut self, node: NodeId, port: u32, batch: Bytes) -> Result<(), HostError>;

    /// Sets the output watermark of a node that generates watermarks, in milliseconds since 1970.
    fn emit_watermark(&mut self, node: NodeId, timestamp: i64) -> Result<(), HostError>;

    /// Reads state: takes a keyed batch of keys and returns a batch of answers.
    async fn get(&mut self, state: u32, keys: Bytes) -> Result<Vec<u8>, HostError>;

    /// Reads state in order, about `max_bytes` of it.
    async fn scan(
        &mut self,
        state: u32,
        prefix: &[u8],
        after: Option<&[u8]>,
        max_bytes: u32,
    ) -> Result<Vec<u8>, HostError>;

    /// Changes state.
    async fn put(&mut self, state: u32, changes: Bytes) -> Result<(), HostError>;

    /// Sets and deletes timers of a node.
    async fn set_timers(&mut self, node: NodeId, clock: TimerClock, changes: Bytes) -> Result<(), HostError>;

    /// Adds to an accumulator of a node. Hosts that do not report accumulators ignore it.
    fn accumulate(&mut self, _node: NodeId, _name: &str, _added: Accumulated) -> Result<(), HostError> {
        Ok(())
    }

    /// Returns the wall clock's time, in milliseconds since 1970.
    fn now_ms(&mut self) -> i64;

    /// Writes a line to the task's log. Its rate and length are already checked.
    fn log(&mut self, level: LogLevel, line: &str, from: LogSource);

    /// Returns a counter to raise for each HTTP request that has finished.
    fn finished_requests(&self) -> Option<Arc<AtomicU64>> {
        None
    }

    /// Returns whether to call [`Self::sampled`]. Called before every call, and whenever one is interrupted.
    fn wants_sample(&self) -> bool {
        false
    }

    /// Reports what the guest is doing: the called export, its node, and the names of the functions on the guest's
    /// stack, outermost first. A very deep stack is truncated to its innermost frames.
    fn sampled(&mut self, _call: &'static str, _node: Option<NodeId>, _functions: Vec<String>) {}
}
