//! The registered TaskManagers and their public view.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use millrace_protocol::{Draining, TaskManagerRegistration};
use millrace_types::{JobId, SlotId, TaskManagerId, Timestamp};

use crate::health::{Health, Storage};
use crate::slot::SlotState;

/// Maximum number of lost TaskManager ids that are remembered, so that they cannot register again.
const LOST_REMEMBERED_MAX: usize = 1_024;

/// A number of slots, at least one, on each of several TaskManagers.
pub(crate) type SlotCounts<'a> = BTreeMap<&'a TaskManagerId, u32>;

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct HeldSlot<'a> {
    pub job: JobId,
    pub task_manager: &'a TaskManagerId,
}

#[derive(Debug, Clone)]
pub(crate) struct TaskManager {
    pub registration: TaskManagerRegistration,
    pub last_heartbeat: Timestamp,
    /// When the heartbeat timeout was last restarted. It restarts after a pause of this process, because heartbeats may
    /// still be unread. The timeout counts from this time or the last heartbeat, whichever is later.
    pub timeout_reset_at: Option<Timestamp>,
    pub memory_free_bytes: u64,
    pub metrics: Arc<BTreeMap<String, u64>>,
    pub draining: Draining,
    pub health: Arc<Health>,
    /// Each placement looks at all of these, so those for named jobs are listed only once they may be needed.
    pub slots: Vec<SlotState>,
    /// The number of slots that any job may use. The slots after those are for named jobs.
    pub general_slots: u32,
    pub named_job_slots: u32,
}

/// A snapshot of a TaskManager for readers outside the core.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskManagerView {
    pub registration: TaskManagerRegistration,
    pub last_heartbeat: Timestamp,
    /// Free memory at the last heartbeat, in bytes.
    pub memory_free_bytes: u64,
    /// Metrics of the process at the last heartbeat.
    pub metrics: Arc<BTreeMap<String, u64>>,
    /// For each slot, the job that holds it or is about to get it. Unused slots for named jobs may be left out.
    pub slots: Vec<Option<JobId>>,
    /// The number of slots that any job may use.
    pub general_slots: u32,
    /// The number of further slots, which only named jobs may use.
    pub named_job_slots: u32,
    /// Slots that any job could get.
    pub slots_free: u32,
    pub is_draining: bool,
    pub health: Arc<Health>,
}

#[derive(Debug, Default)]
pub(crate) struct Registry {
    pub known: BTreeMap<TaskManagerId, TaskManager>,
    /// The storage of each job whose TaskManagers have to reach one.
    pub storages: BTreeMap<JobId, Storage>,
    lost: VecDeque<TaskManagerId>,
}

impl Registry {
    pub fn is_lost(&self, id: &TaskManagerId) -> bool {
        self.lost.contains(id)
    }

    /// Removes a TaskManager and remembers its id, so that the id cannot register again.
    pub fn remove(&mut self, id: &TaskManagerId) -> Option<TaskManager> {
        let removed = self.known.remove(id)?;
        for known in self.known.values_mut() {
            Arc::make_mut(&mut known.health).forget_peer(id);
        }

        if self.lost.len() == LOST_REMEMBERED_MAX {
            self.lost.pop_front();
        }
        self.lost.push_back(id.clone());
        Some(removed)
    }

    pub fn slot_mut(&mut self, slot: &SlotId) -> Option<&mut SlotState> {
        self.known.get_mut(&slot.task_manager)?.slots.get_mut(slot.index as usize)
    }

    pub fn slots(&self) -> impl Iterator<Item = (SlotId, &SlotState)> {
        self.known.iter().flat_map(|(id, task_manager)| {
            let slots = task_manager.slots.iter().enumerate();
            slots.map(|(index, state)| (SlotId { task_manager: id.clone(), index: index as u32 }, state))
        })
    }

    /// Returns whether a job has to leave a TaskManager that cannot reach its storage.
    fn is_evacuated(&self, job: JobId, from: &TaskManager) -> bool {
        from.health.evacuates_any() && self.storages.get(&job).is_some_and(|storage| from.health.evacuates(storage))
    }

    /// Returns the slots of the TaskManagers that do not drain, except those that their jobs have to leave.
    pub fn staying_slots(&self) -> impl Iterator<Item = (SlotId, &SlotState)> {
        self.slots().filter(|(slot, state)| {
            let known = &self.known[&slot.task_manager];
            !known.is_draining() && !state.holder().is_some_and(|job| self.is_evacuated(job, known))
        })
    }

    /// Lists the slots that jobs hold and can keep, ordered by job and then by TaskManager.
    ///
    /// Every placement needs this list, so it is flat: a map for each of a thousand jobs would take milliseconds.
    pub fn held_slots(&self) -> Vec<HeldSlot<'_>> {
        let mut held = Vec::new();
        for (id, task_manager) in self.known.iter().filter(|(_, known)| !known.is_draining()) {
            for job in task_manager.slots.iter().filter_map(SlotState::holder) {
                if !self.is_evacuated(job, task_manager) {
                    held.push(HeldSlot { job, task_manager: id });
                }
            }
        }

        held.sort_by_key(|slot| slot.job);
        held
    }

    /// Counts the slots that any job could get.
    pub fn free_by_task_manager(&self) -> SlotCounts<'_> {
        self.known.iter().map(|(id, known)| (id, known.free())).filter(|(_, free)| *free > 0).collect()
    }

    /// Lists enough free slots for named jobs that any one TaskManager could provide `wanted` of them.
    pub fn list_named_job_slots(&mut self, wanted: usize) {
        for known in self.known.values_mut().filter(|known| known.named_job_slots > 0) {
            let listed = &known.slots[known.general_slots as usize..];
            let free = listed.iter().filter(|state| matches!(state, SlotState::Free)).count();
            let offered = (known.general_slots + known.named_job_slots) as usize;
            let length = known.slots.len().saturating_add(wanted.saturating_sub(free)).min(offered);
            known.slots.resize(length, SlotState::Free);
        }
    }

    pub fn is_named_job_slot(&self, slot: &SlotId) -> bool {
        self.known.get(&slot.task_manager).is_some_and(|task_manager| slot.index >= task_manager.general_slots)
    }

    pub fn total(&self) -> u32 {
        self.known.values().map(|task_manager| task_manager.general_slots).sum()
    }

    pub fn free(&self) -> u32 {
        self.known.values().map(TaskManager::free).sum()
    }
}

impl TaskManager {
    pub fn record_heartbeat(&mut self, now: Timestamp) {
        (self.last_heartbeat, self.timeout_reset_at) = (now, None);
    }

    pub fn silent_since(&self) -> Timestamp {
        self.timeout_reset_at.unwrap_or(self.last_heartbeat)
    }

    pub fn is_draining(&self) -> bool {
        self.draining != Draining::No
    }

    fn free(&self) -> u32 {
        let general = self.slots.iter().take(self.general_slots as usize);
        general.filter(|state| matches!(state, SlotState::Free) && !self.is_draining()).count() as u32
    }

    pub fn view(&self) -> TaskManagerView {
        TaskManagerView {
            registration: self.registration.clone(),
            last_heartbeat: self.last_heartbeat,
            memory_free_bytes: self.memory_free_bytes,
            metrics: Arc::clone(&self.metrics),
            slots: self.slots.iter().map(SlotState::holder).collect(),
            general_slots: self.general_slots,
            named_job_slots: self.named_job_slots,
            slots_free: self.free(),
            is_draining: self.is_draining(),
            health: Arc::clone(&self.health),
        }
    }
}
