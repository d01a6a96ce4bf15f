//! Errors of the control RPC.

use std::time::Duration;

/// Why the control RPC cannot start, or has ended.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ControlError {
    /// The address is invalid.
    #[error("\"{address}\" is not the address of a JobManager: expected HOST:PORT ({reason})")]
    Address { address: String, reason: String },
    /// The listener could not be opened.
    #[error("cannot listen on {address} for TaskManagers: {reason}")]
    Listen { address: String, reason: String },
    /// The JobManager cannot be reached.
    #[error("the JobManager at {address} cannot be reached: {reason}")]
    Unreachable { address: String, reason: String },
    /// The JobManager refuses this TaskManager.
    #[error("the JobManager refused this TaskManager: {reason}")]
    Refused {
        /// The reason and the remedy.
        reason: String,
    },
    /// This JobManager is not the leader.
    #[error("the JobManager at {address} is not the leader{}", leader.as_ref().map_or(String::new(), |leader| format!(": the leader is {leader}")))]
    NotLeader {
        /// The address of the JobManager that answered.
        address: String,
        /// The leader's address, if it is known.
        leader: Option<String>,
    },
    /// The connection is gone.
    #[error("the connection to the JobManager has ended: {reason}")]
    Closed { reason: String },
    /// The JobManager was silent for too long.
    #[error("no message from the JobManager for {} ms", waited.as_millis())]
    Silent { waited: Duration },
}

/// A TaskManager's connection is gone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("its connection is closed")]
pub struct LinkClosed;

/// Describes a status and its causes in one line.
pub(crate) fn describe(status: &tonic::Status) -> String {
    let mut text = if status.message().is_empty() { status.code().to_string() } else { status.message().to_owned() };
    let mut cause = std::error::Error::source(status);
    while let Some(next) = cause {
        let next_text = next.to_string();
        if !text.contains(&next_text) {
            text.push_str(": ");
            text.push_str(&next_text);
        }
        cause = next.source();
    }
    text
}
