//! Errors of a task's core: events that do not fit its chain, and too many timers.

use millrace_types::{Failure, FailureKind, NodeId, format_bytes};

/// An event that does not fit the chain.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProgressError {
    /// A node that is not in the chain.
    #[error("operator {node} is not part of this task")]
    UnknownNode { node: NodeId },
    /// A gate that the task does not have.
    #[error("there is no input gate {gate}: this task has {count}")]
    UnknownGate {
        gate: usize,
        /// The task's number of gates.
        count: usize,
    },
    /// A node emitted a watermark or became idle, although the graph does not say that it generates watermarks.
    #[error("operator \"{uid}\" emitted a watermark, but the graph does not declare it as a watermark generator")]
    NotGenerating { uid: String },
    /// The end of a source was reported for a node that is not a source.
    #[error("operator \"{uid}\" is not a source")]
    NotASource { uid: String },
}

impl From<ProgressError> for Failure {
    fn from(error: ProgressError) -> Self {
        let kind = match error {
            ProgressError::UnknownNode { .. } | ProgressError::NotGenerating { .. } => FailureKind::Contract,
            ProgressError::UnknownGate { .. } | ProgressError::NotASource { .. } => FailureKind::Internal,
        };
        Self::new(kind, error.to_string())
    }
}

/// Why a timer was not set.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TimerError {
    /// There are too many timers, or their keys are too long.
    #[error("operator {node} set a timer that makes the timers of one task exceed {}", format_bytes(*max))]
    TooLarge {
        node: NodeId,
        /// The limit, in bytes.
        max: u64,
    },
}

impl From<TimerError> for Failure {
    fn from(error: TimerError) -> Self {
        Self::new(FailureKind::Memory, error.to_string()).with_remedy(
            "Set fewer timers: round their timestamps so that timers of the same key coalesce. Or raise the \
             parallelism, or state.timers.memory-per-task of the TaskManagers, or keep timers on disk \
             (state.backend.type: disk).",
        )
    }
}
