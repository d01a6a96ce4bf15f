//! The checkpoints whose metadata is written, or is being written, and for which the core has ordered neither a pointer
//! nor a deletion.
//!
//! The core deletes an aborted checkpoint when it learns that the write is complete, but a job can end before that. The
//! metadata would then be listed as the job's newest checkpoint, although its output was never committed.
//!
//! Invariant: none of these checkpoints has a pointer, so they can be deleted when their job ends.

use std::collections::BTreeMap;

use millrace_types::CheckpointId;
use tokio::task::JoinHandle;

/// Maximum number of writes that are remembered. Only failed writes accumulate, so the oldest are forgotten.
const WRITES_MAX: usize = 64;

/// A write of metadata. It returns the checkpoint's folder, unless it fails.
pub(super) type Write = JoinHandle<Option<String>>;

#[derive(Default)]
pub(super) struct Undecided(BTreeMap<CheckpointId, Write>);

impl Undecided {
    pub(super) fn add(&mut self, checkpoint: CheckpointId, write: Write) {
        self.0.insert(checkpoint, write);
        if self.0.len() > WRITES_MAX {
            self.0.pop_first();
        }
    }

    pub(super) fn remove(&mut self, checkpoint: CheckpointId) {
        self.0.remove(&checkpoint);
    }

    pub(super) fn take_all(&mut self) -> Vec<Write> {
        std::mem::take(&mut self.0).into_values().collect()
    }
}
