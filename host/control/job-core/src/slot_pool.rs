//! The slots that a job holds, and the tasks that run in them.
//!
//! Invariants: the job's slots and allocations map one-to-one. The job accepts a new slot only while it holds fewer
//! slots than it needs, not counting those of draining TaskManagers.

use std::collections::{BTreeMap, BTreeSet};

use millrace_protocol::Draining;
use millrace_types::{AllocationId, SlotId, TaskManagerId};

use crate::deployment::Places;
use crate::job::Job;
use crate::task::Task;

/// Result of an offer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Offer {
    /// The job takes the slot, or already holds it.
    Accepted,
    /// The job does not need the slot.
    Surplus,
    /// The offer contradicts the slots that the job holds.
    Contradictory,
}

/// The slots that a job holds, the number that it needs, and their assignment to shared slots.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SlotPool {
    needed: u32,
    held: BTreeMap<AllocationId, SlotId>,
    /// The held slots whose TaskManagers drain.
    leaving: BTreeMap<AllocationId, Draining>,
    /// Physical slot of each shared slot, from the first deployment until the physical slot is lost.
    places: Places,
    /// Physical slot of each shared slot at the last deployment or adoption. Local copies of state may be there.
    former: BTreeMap<u32, SlotId>,
}

impl SlotPool {
    pub fn new(needed: u32) -> Self {
        Self { needed, held: BTreeMap::new(), leaving: BTreeMap::new(), places: Places::new(), former: BTreeMap::new() }
    }

    pub fn needed(&self) -> u32 {
        self.needed
    }

    /// Sets the number of slots that the job needs from now on.
    pub fn set_needed(&mut self, needed: u32) {
        self.needed = needed;
    }

    /// Returns the number of slots that the job can keep.
    pub fn held(&self) -> u32 {
        (self.held.len() - self.leaving.len()) as u32
    }

    /// Returns whether there is a slot for every task. A draining one counts while other regions keep it in use.
    pub fn is_complete(&self) -> bool {
        self.held.len() as u32 >= self.needed
    }

    pub fn set_draining(&mut self, allocations: &[AllocationId], draining: Draining) {
        let held = allocations.iter().filter(|allocation| self.held.contains_key(allocation));
        self.leaving.extend(held.map(|allocation| (*allocation, draining)));
        self.leaving.retain(|_, draining| *draining != Draining::No);
    }

    /// Marks slots to be left once they are replaced, unless their TaskManager has a more urgent wish.
    pub fn begin_leaving(&mut self, allocations: &[AllocationId]) {
        for allocation in allocations.iter().filter(|allocation| self.held.contains_key(allocation)) {
            self.leaving.entry(*allocation).or_insert(Draining::WhenReplaced);
        }
    }

    /// Returns the most urgent wish of the TaskManagers whose slots the job holds.
    pub fn draining(&self) -> Draining {
        self.leaving.values().copied().max().unwrap_or_default()
    }

    /// Gives up the slots of draining TaskManagers, except for those of the shared slots for which `is_used` is true.
    pub fn remove_drained(&mut self, is_used: impl Fn(u32) -> bool) -> Vec<(SlotId, AllocationId)> {
        let used = |allocation: &AllocationId| {
            self.places.iter().any(|(shared, (_, under))| under == allocation && is_used(*shared))
        };
        let mut slots = self.in_order();
        slots.retain(|(_, allocation)| self.leaving.contains_key(allocation) && !used(allocation));
        for (_, allocation) in &slots {
            self.remove(*allocation);
        }
        slots
    }

    /// Accepts an offered slot if the job needs it and `wants` is set.
    pub fn offer(&mut self, slot: &SlotId, allocation: AllocationId, wants: bool) -> Offer {
        match self.held.get(&allocation) {
            Some(held) if held == slot => Offer::Accepted,
            Some(_) => Offer::Contradictory,
            None if !wants || self.held() >= self.needed || self.held.values().any(|held| held == slot) => {
                Offer::Surplus
            }
            None => {
                self.held.insert(allocation, slot.clone());
                Offer::Accepted
            }
        }
    }

    /// Returns whether the job holds this allocation.
    pub fn holds(&self, allocation: AllocationId) -> bool {
        self.held.contains_key(&allocation)
    }

    /// Takes over the job's slots and their assignment from an earlier leader.
    pub fn adopt(&mut self, places: Places) {
        self.held.extend(places.values().map(|(slot, allocation)| (*allocation, slot.clone())));
        self.places = places;
        self.note_former();
    }

    /// Forgets an allocation. Returns whether the job held it.
    pub fn remove(&mut self, allocation: AllocationId) -> bool {
        self.leaving.remove(&allocation);
        self.held.remove(&allocation).is_some()
    }

    /// Forgets all allocations of a TaskManager and returns them.
    pub fn remove_task_manager(&mut self, task_manager: &TaskManagerId) -> Vec<AllocationId> {
        let lost: Vec<_> =
            self.held.iter().filter(|(_, slot)| slot.task_manager == *task_manager).map(|(id, _)| *id).collect();
        for allocation in &lost {
            self.remove(*allocation);
        }
        lost
    }

    /// Returns the slots in the order in which they are assigned to shared slots: by TaskManager and number.
    pub fn in_order(&self) -> Vec<(SlotId, AllocationId)> {
        let mut slots: Vec<_> = self.held.iter().map(|(allocation, slot)| (slot.clone(), *allocation)).collect();
        slots.sort_unstable();
        slots
    }

    /// Gives up and returns all slots.
    pub fn drain(&mut self) -> Vec<(SlotId, AllocationId)> {
        let slots = self.in_order();
        self.held.clear();
        self.leaving.clear();
        slots
    }

    /// Returns the physical slot of each shared slot.
    pub fn places(&self) -> &Places {
        &self.places
    }

    /// Unassigns the shared slots for which `is_used` is false.
    pub fn keep_places(&mut self, is_used: impl Fn(u32) -> bool) {
        self.places.retain(|slot, _| is_used(*slot));
    }

    /// Unassigns the shared slots whose allocations were lost.
    pub fn lose(&mut self, lost: &BTreeSet<AllocationId>) {
        self.places.retain(|_, (_, allocation)| !lost.contains(allocation));
    }

    /// Returns the number of slots that a job needs at its current parallelism: slots in use, and slots for tasks that
    /// run or will run again.
    pub fn needed_by(&self, job: &Job) -> u32 {
        let needed = |slot: &u32| self.places.contains_key(slot) || self.is_vacant(job, *slot);
        (0..job.sharing.required_slots()).filter(needed).count() as u32
    }

    /// Returns whether a shared slot has tasks to run but no physical slot.
    fn is_vacant(&self, job: &Job, slot: u32) -> bool {
        let runs = |(vertex, subtask): &(usize, u32)| {
            let task = Task { vertex: *vertex, subtask: *subtask };
            job.pending.contains(&job.region_of(task)) || !job.subtask(task).state.is_terminal()
        };
        !self.places.contains_key(&slot) && job.sharing.members(slot).iter().any(runs)
    }

    /// Returns the slots that nothing runs in, in order.
    fn free(&self) -> Vec<(SlotId, AllocationId)> {
        let mut free = self.in_order();
        free.retain(|slot| !self.places.values().any(|taken| taken == slot));
        free
    }

    /// Assigns free slots to vacant shared slots. Prefers the previous TaskManager, otherwise takes slots in order.
    pub fn fill_vacant(&mut self, job: &Job) {
        let vacant: Vec<u32> = (0..job.sharing.required_slots()).filter(|slot| self.is_vacant(job, *slot)).collect();
        self.places.extend(reassign(&self.former, &vacant, self.free()));
        self.note_former();
    }

    fn note_former(&mut self) {
        self.former = self.places.iter().map(|(number, (slot, _))| (*number, slot.clone())).collect();
    }

    /// Releases free slots that the job does not need.
    pub fn remove_surplus(&mut self) -> Vec<(SlotId, AllocationId)> {
        let surplus = self.held().saturating_sub(self.needed) as usize;
        let slots: Vec<_> = self.free().into_iter().rev().take(surplus).collect();
        for (_, allocation) in &slots {
            self.remove(*allocation);
        }
        slots
    }

    /// Returns the unfinished tasks that were deployed under these allocations.
    pub fn unfinished_under(&self, job: &Job, grants: &BTreeSet<AllocationId>) -> Vec<Task> {
        let mut tasks = job.unfinished_tasks();
        tasks.retain(|task| {
            let place = self.places.get(&job.sharing.slot_of(task.vertex, task.subtask));
            place.is_some_and(|(_, held)| grants.contains(held)) && job.subtask(*task).task_manager.is_some()
        });
        tasks
    }
}

/// Assigns a free slot to each vacant shared slot. Prefers the previous slot, then another slot of the same
/// TaskManager, then the remaining slots in order. If free slots run out, some shared slots stay vacant.
fn reassign(former: &BTreeMap<u32, SlotId>, vacant: &[u32], mut free: Vec<(SlotId, AllocationId)>) -> Places {
    let mut given = Places::new();
    let same_slot: fn(&SlotId, &SlotId) -> bool = |had, slot| had == slot;
    let same_place: fn(&SlotId, &SlotId) -> bool = |had, slot| had.task_manager == slot.task_manager;
    for fits in [same_slot, same_place] {
        for number in vacant {
            let Some(had) = former.get(number).filter(|_| !given.contains_key(number)) else { continue };
            if let Some(position) = free.iter().position(|(slot, _)| fits(had, slot)) {
                given.insert(*number, free.remove(position));
            }
        }
    }
    let others: Vec<u32> = vacant.iter().copied().filter(|number| !given.contains_key(number)).collect();
    given.extend(others.into_iter().zip(free));
    given
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slot_goes_back_to_where_it_was_and_what_is_left_in_order() {
        let slot = |name: &str, index| SlotId { task_manager: TaskManagerId(name.to_owned()), index };
        let grant = |name: &str, index, n: u8| (slot(name, index), AllocationId::from_bytes([n; 16]));
        let free = vec![grant("a", 0, 1), grant("a", 1, 2), grant("b", 0, 3), grant("c", 0, 4)];
        let given = |former: &[(u32, SlotId)], vacant: &[u32], free: &[(SlotId, AllocationId)]| {
            let given = reassign(&former.iter().cloned().collect(), vacant, free.to_vec());
            given.into_iter().map(|(number, (slot, _))| (number, slot)).collect::<Vec<_>>()
        };
        let in_order = [(0, slot("a", 0)), (1, slot("a", 1)), (2, slot("b", 0)), (3, slot("c", 0))];
        assert_eq!(given(&[], &[0, 1, 2, 3], &free), in_order);
        // Slot 1 of b is gone, and slot 0 is as good. Shared slot 0 was on a TaskManager that is gone.
        let former = [(0, slot("dead", 0)), (1, slot("b", 1)), (2, slot("a", 0)), (3, slot("a", 1))];
        let expected = [(0, slot("c", 0)), (1, slot("b", 0)), (2, slot("a", 0)), (3, slot("a", 1))];
        assert_eq!(given(&former, &[0, 1, 2, 3], &free), expected);
        // The same slot is preferred to another one of the same TaskManager, regardless of the order.
        let former = [(0, slot("a", 7)), (1, slot("a", 0))];
        assert_eq!(given(&former, &[0, 1], &free[..2]), [(0, slot("a", 1)), (1, slot("a", 0))]);
        assert_eq!(given(&former, &[0, 1], &free[..1]), [(1, slot("a", 0))]);
    }
}
