//! The slots of a TaskManager, and their grants. Pure.
//!
//! Invariants:
//! - A slot is granted to one allocation at a time. The allocation id fences off earlier holders of the slot.
//! - A slot with running tasks is not free, even if its allocation accepts no new tasks.

use millrace_protocol::SlotRequest;
use millrace_types::{AllocationId, JobId, LeaderEpoch, SlotId, TaskManagerId, TenantId};

use crate::stale::StaleReason;

/// The grant of a slot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Grant {
    pub allocation: AllocationId,
    pub job: JobId,
    pub tenant: TenantId,
    /// The slot is freed as soon as its tasks have ended.
    pub releasing: bool,
}

/// Refuses messages of former leaders.
#[derive(Debug, Default)]
pub struct EpochFence {
    newest: Option<LeaderEpoch>,
}

impl EpochFence {
    /// Checks the epoch of a message, and remembers it if it is newer.
    pub fn check(&mut self, epoch: LeaderEpoch) -> Result<(), StaleReason> {
        if self.newest.is_some_and(|newest| epoch < newest) {
            return Err(StaleReason::Epoch);
        }
        self.newest = Some(epoch);
        Ok(())
    }
}

#[derive(Debug)]
pub struct SlotTable {
    task_manager: TaskManagerId,
    count: u32,
    /// Reaches only as far as the highest slot that was ever granted, because there may be thousands of unused ones.
    slots: Vec<Option<Grant>>,
}

impl SlotTable {
    pub fn new(task_manager: TaskManagerId, slots: u32) -> Self {
        Self { task_manager, count: slots, slots: Vec::new() }
    }

    /// Grants the requested slot. Repeating a request is valid: the offer may have been lost.
    pub fn request(&mut self, request: &SlotRequest) -> Result<(), StaleReason> {
        if request.slot.task_manager != self.task_manager {
            return Err(StaleReason::OtherTaskManager);
        }
        let grant = Grant {
            allocation: request.allocation,
            job: request.job,
            tenant: request.tenant.clone(),
            releasing: false,
        };
        if (self.slots.len() as u32..self.count).contains(&request.slot.index) {
            self.slots.resize(request.slot.index as usize + 1, None);
        }

        let elsewhere = self.position(request.allocation).is_some_and(|index| index != request.slot.index as usize);
        match self.slots.get_mut(request.slot.index as usize) {
            None => Err(StaleReason::UnknownSlot),
            Some(_) if elsewhere => Err(StaleReason::SlotOccupied),
            Some(slot @ None) => {
                *slot = Some(grant);
                Ok(())
            }
            Some(Some(present)) if *present == grant => Ok(()),
            Some(Some(_)) => Err(StaleReason::SlotOccupied),
        }
    }

    /// Checks that a task of the job may run under the allocation.
    pub fn admit(&self, allocation: AllocationId, job: JobId, tenant: &TenantId) -> Result<(), StaleReason> {
        let grant = self.position(allocation).and_then(|index| self.slots[index].as_ref());
        match grant {
            None => Err(StaleReason::UnknownAllocation),
            Some(grant) if grant.job != job || grant.tenant != *tenant => Err(StaleReason::AllocationOfAnotherJob),
            Some(grant) if grant.releasing => Err(StaleReason::UnknownAllocation),
            Some(_) => Ok(()),
        }
    }

    /// Stops accepting tasks under the allocation. [`Self::free`] then frees the slot.
    pub fn release(&mut self, allocation: AllocationId) -> Result<(), StaleReason> {
        let grant = self.position(allocation).and_then(|index| self.slots[index].as_mut());
        grant.map(|grant| grant.releasing = true).ok_or(StaleReason::UnknownAllocation)
    }

    /// Frees the slot of a released allocation, whose tasks have ended.
    pub fn free(&mut self, allocation: AllocationId) -> Option<SlotId> {
        let index = self.position(allocation)?;
        let slot = &mut self.slots[index];
        if slot.as_ref().is_some_and(|grant| !grant.releasing) {
            return None;
        }
        *slot = None;
        Some(self.slot_id(index))
    }

    /// Returns the granted slots.
    pub fn granted<'a>(&'a self) -> impl Iterator<Item = (SlotId, &'a Grant)> {
        let granted = |(index, slot): (usize, &'a Option<Grant>)| Some((self.slot_id(index), slot.as_ref()?));
        self.slots.iter().enumerate().filter_map(granted)
    }

    fn slot_id(&self, index: usize) -> SlotId {
        SlotId { task_manager: self.task_manager.clone(), index: u32::try_from(index).unwrap_or(u32::MAX) }
    }

    fn position(&self, allocation: AllocationId) -> Option<usize> {
        self.slots.iter().position(|slot| slot.as_ref().is_some_and(|grant| grant.allocation == allocation))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn allocation(n: u8) -> AllocationId {
        AllocationId::from_bytes([n; 16])
    }

    fn request(index: u32, n: u8, job: u8) -> SlotRequest {
        SlotRequest {
            epoch: LeaderEpoch(1),
            slot: SlotId { task_manager: TaskManagerId("tm".to_owned()), index },
            allocation: allocation(n),
            job: JobId::from_bytes([job; 16]),
            tenant: TenantId::default_tenant(),
        }
    }

    fn table() -> SlotTable {
        SlotTable::new(TaskManagerId("tm".to_owned()), 2)
    }

    #[test]
    fn a_slot_is_granted_once_and_the_same_grant_is_repeatable() {
        let mut table = table();
        assert_eq!(table.request(&request(0, 1, 1)), Ok(()));
        assert_eq!(table.request(&request(0, 1, 1)), Ok(()));
        assert_eq!(table.request(&request(0, 2, 1)), Err(StaleReason::SlotOccupied));
        assert_eq!(table.request(&request(1, 1, 1)), Err(StaleReason::SlotOccupied), "one allocation, one slot");
        assert_eq!(table.request(&request(2, 3, 1)), Err(StaleReason::UnknownSlot));
        let mut elsewhere = request(1, 4, 1);
        elsewhere.slot.task_manager = TaskManagerId("other".to_owned());
        assert_eq!(table.request(&elsewhere), Err(StaleReason::OtherTaskManager));
        assert_eq!(table.granted().count(), 1);
    }

    #[test]
    fn tasks_run_only_under_a_live_allocation_of_their_own_job() {
        let mut table = table();
        table.request(&request(0, 1, 1)).unwrap();
        let job = JobId::from_bytes([1; 16]);
        let other = JobId::from_bytes([2; 16]);
        let tenant = TenantId::default_tenant();
        let foreign = TenantId::new("foreign").unwrap();
        assert_eq!(table.admit(allocation(1), job, &tenant), Ok(()));
        assert_eq!(table.admit(allocation(1), other, &tenant), Err(StaleReason::AllocationOfAnotherJob));
        assert_eq!(table.admit(allocation(1), job, &foreign), Err(StaleReason::AllocationOfAnotherJob));
        assert_eq!(table.admit(allocation(9), job, &tenant), Err(StaleReason::UnknownAllocation));

        assert_eq!(table.free(allocation(1)), None, "nobody released it");
        table.release(allocation(1)).unwrap();
        assert_eq!(table.admit(allocation(1), job, &tenant), Err(StaleReason::UnknownAllocation));
        assert_eq!(table.request(&request(0, 2, 2)), Err(StaleReason::SlotOccupied), "its tasks still run");
        assert_eq!(table.free(allocation(1)).unwrap().index, 0);
        assert_eq!(table.release(allocation(1)), Err(StaleReason::UnknownAllocation));
        assert_eq!(table.request(&request(0, 2, 2)), Ok(()));
    }

    #[test]
    fn an_older_leader_is_refused_and_a_newer_one_takes_over() {
        let mut fence = EpochFence::default();
        assert_eq!(fence.check(LeaderEpoch(2)), Ok(()));
        assert_eq!(fence.check(LeaderEpoch(1)), Err(StaleReason::Epoch));
        assert_eq!(fence.check(LeaderEpoch(3)), Ok(()));
        assert_eq!(fence.check(LeaderEpoch(2)), Err(StaleReason::Epoch));
    }
}
