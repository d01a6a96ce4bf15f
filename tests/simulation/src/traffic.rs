//! Counts the control plane's messages for each checkpoint.

use std::collections::BTreeMap;

use millrace_protocol::{TaskOrder, ToJobManager, ToTaskManager};
use millrace_types::{CheckpointId, named};
use serde::Serialize;

/// All messages between the JobManager and the TaskManagers from one checkpoint's trigger to the next one's. Heartbeats
/// do not count, since their number depends on time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Traffic {
    pub messages: usize,
    /// Their size in the production codec.
    pub bytes: usize,
}

#[derive(Debug, Default)]
pub(crate) struct TrafficMeter {
    checkpoints: BTreeMap<CheckpointId, Traffic>,
}

impl TrafficMeter {
    pub(crate) fn note_sent(&mut self, message: &ToTaskManager) {
        if let ToTaskManager::Order { order: TaskOrder::TriggerCheckpoint(barrier), .. } = message {
            self.checkpoints.entry(barrier.checkpoint).or_default();
        }
        self.count(message);
    }

    pub(crate) fn note_received(&mut self, message: &ToJobManager) {
        if !matches!(message, ToJobManager::Heartbeat(_)) {
            self.count(message);
        }
    }

    fn count(&mut self, message: &impl Serialize) {
        let Some(traffic) = self.checkpoints.values_mut().next_back() else { return };
        let encoded = named::encode(message).unwrap_or_else(|error| panic!("a message cannot be encoded: {error}"));
        traffic.messages += 1;
        traffic.bytes += encoded.len();
    }

    pub(crate) fn by_checkpoint(&self) -> Vec<Traffic> {
        self.checkpoints.values().copied().collect()
    }
}
