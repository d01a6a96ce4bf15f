//! Continues the sources that `stop --drain` has ended (decision 040).
//!
//! Invariant: the stored savepoint marks drained subtasks as finished, so that the drained job itself reads nothing more
//! if it restarts. Only a new job reopens them.

use std::collections::BTreeSet;

use millrace_protocol::Note;

use super::completed::{CompletedCheckpoint, OperatorState};

impl CompletedCheckpoint {
    /// Lets a new job continue the drained sources. Subtasks that had reached the end of their input stay finished.
    pub fn reopen_drained_sources(&mut self) {
        for operator in self.operators.values_mut() {
            let ended = operator.ended_subtasks();

            // A growing source never ends. Such a subtask was drained by an earlier release, which lost its position.
            let grows = operator.source.as_ref().is_some_and(|source| source.seen.is_some());
            if ended.is_empty() || !grows {
                operator.finished = ended;
            }
        }
    }
}

impl OperatorState {
    /// Returns whether this is a drained source that reads again.
    pub fn is_reopened(&self) -> bool {
        self.subtasks.keys().any(|subtask| self.is_drained(*subtask) && !self.finished.contains(subtask))
    }

    /// Returns the finished subtasks that have no position to continue from.
    pub(super) fn ended_subtasks(&self) -> BTreeSet<u32> {
        self.finished.iter().copied().filter(|subtask| !self.is_drained(*subtask)).collect()
    }

    fn is_drained(&self, subtask: u32) -> bool {
        self.subtasks.get(&subtask).is_some_and(|snapshot| Note::Drained.is_in(&snapshot.fingerprints))
    }
}
