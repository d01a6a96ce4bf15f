//! TaskManagers that drain.
//!
//! Invariant: the slots of a draining TaskManager count neither as free nor as held. So its jobs get replacements, and
//! workers are started for those, even if a quota or the maximum number of slots is exceeded until the jobs have moved.

use std::collections::BTreeMap;

use millrace_protocol::Draining;
use millrace_types::{AllocationId, JobId, SlotId, TaskManagerId};

use crate::core::ResourceCore;
use crate::dropped::DropReason;
use crate::event::Command;
use crate::slot::SlotState;

impl ResourceCore {
    pub(crate) fn set_draining(&mut self, id: &TaskManagerId, draining: Draining, out: &mut Vec<Command>) {
        let Some(known) = self.registry.known.get_mut(id) else {
            return self.drop_message(DropReason::UnknownTaskManager);
        };
        known.draining = draining;
        self.unplaced_changes = true;
        let mut by_job = BTreeMap::<JobId, Vec<AllocationId>>::new();
        for grant in known.slots.iter().filter(|state| state.holder().is_some()).filter_map(|state| state.grant()) {
            by_job.entry(grant.job).or_default().push(grant.allocation);
        }
        out.extend(by_job.into_iter().map(|(job, allocations)| Command::NotifyDraining { job, allocations, draining }));
    }

    /// Drains a TaskManager for one job, if the others have room for its slots there. They take turns by their ids, so
    /// a job that fails again gets to each of them.
    pub(crate) fn replace_slots(&mut self, job: JobId, id: &TaskManagerId, out: &mut Vec<Command>) {
        let own = self
            .registry
            .staying_slots()
            .filter(|(slot, state)| slot.task_manager == *id && state.holder() == Some(job));
        let allocations: Vec<_> = own.filter_map(|(_, state)| Some(state.grant()?.allocation)).collect();

        self.registry.list_named_job_slots(allocations.len());
        let uses_named_job_slots = self.precedence.profile(job).uses_named_job_slots;
        let free = self.registry.staying_slots().filter(|(_, state)| matches!(state, SlotState::Free));
        let mut free: Vec<_> = free.map(|(slot, _)| slot).filter(|slot| slot.task_manager != *id).collect();
        free.retain(|slot| uses_named_job_slots || !self.registry.is_named_job_slot(slot));
        if allocations.is_empty() || free.len() < allocations.len() || !self.requests.contains_key(&job) {
            return;
        }
        free.sort_by_key(|slot| slot.task_manager < *id);
        free.truncate(allocations.len());
        out.push(Command::NotifyDraining { job, allocations, draining: Draining::WhenReplaced });
        free.iter().for_each(|slot| self.grant(slot, job, out));
    }

    /// Tells a job if a slot that it has just taken is draining. The job did not hold it when the drain began.
    pub(crate) fn notify_if_draining(
        &self,
        job: JobId,
        slot: &SlotId,
        allocation: AllocationId,
        out: &mut Vec<Command>,
    ) {
        if let Some(known) = self.registry.known.get(&slot.task_manager).filter(|known| known.is_draining()) {
            out.push(Command::NotifyDraining { job, allocations: vec![allocation], draining: known.draining });
        }
    }
}
