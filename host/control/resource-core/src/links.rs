//! The pairs of TaskManagers that cannot exchange records, and the choice of slots that avoids them.

use std::collections::{BTreeMap, BTreeSet};

use millrace_types::{SlotId, TaskManagerId};

/// For each TaskManager, those that it cannot exchange records with. A link that fails in one direction is broken in both.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct BrokenLinks(BTreeMap<TaskManagerId, BTreeSet<TaskManagerId>>);

impl BrokenLinks {
    pub fn insert(&mut self, one: &TaskManagerId, other: &TaskManagerId) {
        self.0.entry(one.clone()).or_default().insert(other.clone());
        self.0.entry(other.clone()).or_default().insert(one.clone());
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Counts the broken links of a TaskManager. Of two that are separated, the one with more is the likelier cause.
    pub(crate) fn count_of(&self, id: &TaskManagerId) -> usize {
        self.0.get(id).map_or(0, BTreeSet::len)
    }

    /// Returns one of `others` that a TaskManager is separated from.
    pub(crate) fn separated_from<'a>(
        &'a self,
        id: &TaskManagerId,
        others: &'a BTreeSet<TaskManagerId>,
    ) -> Option<&'a TaskManagerId> {
        self.0.get(id)?.intersection(others).next()
    }

    /// Takes the first `count` slots whose TaskManagers reach each other and those in `serving`. Returns `None` if there
    /// are too few.
    pub(crate) fn choose(
        &self,
        candidates: &[&SlotId],
        count: usize,
        serving: &BTreeSet<TaskManagerId>,
    ) -> Option<Vec<SlotId>> {
        let mut serving = serving.clone();
        let mut chosen = Vec::new();
        for slot in candidates {
            if chosen.len() == count {
                break;
            }
            if self.separated_from(&slot.task_manager, &serving).is_none() {
                serving.insert(slot.task_manager.clone());
                chosen.push((*slot).clone());
            }
        }
        (chosen.len() == count).then_some(chosen)
    }
}
