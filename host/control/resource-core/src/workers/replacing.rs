//! Replaces outdated workers, such as pods of an earlier image, one at a time.
//!
//! Invariants:
//! - A busy worker is stopped only after a new one has registered. So a broken image stalls the replacement, but no job.
//! - For this, one worker may be started beyond the maximum number of slots.

use millrace_types::Timestamp;

use super::{Worker, WorkerId, Workers};
use crate::registry::Registry;
use crate::slot::SlotState;

/// The next step of the replacement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Replacement {
    /// No worker is outdated.
    Done,
    Wait,
    /// Start a worker to make room for the tasks of an outdated one.
    Start,
    /// Stop this worker. Its TaskManager stays registered while it hands over its tasks.
    Stop(WorkerId),
}

impl Workers {
    /// Returns the next step. `is_starting`: whether jobs need more workers, which come first.
    pub fn replacement(&self, registry: &Registry, is_starting: bool, now: Timestamp) -> Replacement {
        let used_by = |worker: &WorkerId| {
            let slots = registry.slots().filter(|(slot, _)| WorkerId::of(&slot.task_manager).as_ref() == Some(worker));
            slots.filter(|(_, state)| !matches!(state, SlotState::Free)).count()
        };
        let outdated = self.outdated.iter().filter(|id| self.known.contains_key(id));
        let Some((used, least_busy)) = outdated.map(|id| (used_by(id), id)).min() else { return Replacement::Done };
        if is_starting || self.known.values().any(|worker| Worker::is_stopping(worker) || worker.is_expected(now)) {
            return Replacement::Wait;
        }
        let free = registry.staying_slots().filter(|(slot, state)| {
            let is_outdated = WorkerId::of(&slot.task_manager).is_some_and(|id| self.outdated.contains(&id));
            matches!(state, SlotState::Free) && !is_outdated
        });
        // Beyond the maximum, a job that takes any slot it can get has taken the new ones.
        if free.count() >= used || registry.total() > self.options.slots_max {
            Replacement::Stop(least_busy.clone())
        } else {
            Replacement::Start
        }
    }
}
