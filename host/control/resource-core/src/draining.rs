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
        self.notify_evacuations(id, out);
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
        self.notify_evacuations(&slot.task_manager, out);
    }
}
