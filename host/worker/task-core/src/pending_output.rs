//! Decides when a sink tells its JobMaster that output waits for a checkpoint: at its first record after each barrier.

use millrace_protocol::ToJobManager;
use millrace_types::{AttemptId, CheckpointId};

#[derive(Debug)]
pub struct PendingOutput {
    attempt: AttemptId,
    last_barrier: Option<CheckpointId>,
    is_reported: bool,
}

impl PendingOutput {
    pub fn new(attempt: AttemptId) -> Self {
        Self { attempt, last_barrier: None, is_reported: false }
    }

    /// Notes that the sink got records. Returns the message to send, if any.
    pub fn written(&mut self) -> Option<ToJobManager> {
        if std::mem::replace(&mut self.is_reported, true) {
            return None;
        }
        Some(ToJobManager::OutputPending { attempt: self.attempt, after: self.last_barrier })
    }

    /// Notes that the sink has prepared its output for a barrier.
    pub fn prepared(&mut self, checkpoint: CheckpointId) {
        self.last_barrier = Some(checkpoint);
        self.is_reported = false;
    }
}
