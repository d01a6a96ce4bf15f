//! Starts and stops workers according to the registry and the requests of jobs.

use std::collections::BTreeMap;

use millrace_types::{JobId, TaskManagerId, Timestamp};

use crate::core::ResourceCore;
use crate::event::Command;
use crate::slot::SlotState;
use crate::workers::{Replacement, Shortage, Situation, Workers, wanted};

impl ResourceCore {
    /// Starts and stops workers as needed now. Called after every change of slots, requests or workers, and at their
    /// deadline.
    pub(crate) fn provision(&mut self, out: &mut Vec<Command>) {
        let Some(mut workers) = self.workers.take() else { return };
        workers.observe(&self.registry, self.now);
        for worker in workers.stop_overdue(self.now) {
            out.push(Command::StopWorker { worker });
        }
        let mut plan = wanted(&self.situation(workers.slots_expected(self.now)), &workers.options);
        match workers.replacement(&self.registry, plan.start > 0, self.now) {
            Replacement::Done => {}
            // The free slots are for the tasks of the outdated workers.
            Replacement::Wait => plan.releasable = 0,
            Replacement::Start => (plan.start, plan.releasable) = (1, 0),
            Replacement::Stop(worker) => {
                plan.releasable = 0;
                workers.stop(&worker, self.now);
                out.push(Command::StopWorker { worker });
            }
        }
        for worker in workers.start(plan.start, self.now) {
            out.push(Command::StartWorker { worker });
        }
        let mut releasable = plan.releasable;
        for worker in workers.idle(self.now) {
            let task_managers = Workers::task_managers(&worker, &self.registry);
            let known = &self.registry.known;
            let staying = task_managers.iter().filter_map(|id| known.get(id)).filter(|found| !found.is_draining());
            let slots: u32 = staying.map(|found| found.slots.len() as u32).sum();
            if slots <= releasable {
                releasable -= slots;
                workers.stop(&worker, self.now);
                for id in task_managers {
                    // No job holds a slot of this TaskManager, and no job will get one.
                    self.task_manager_lost(&id, "it is idle and was told to stop", out);
                }
                out.push(Command::StopWorker { worker });
            }
        }
        workers.schedule_wakeup(plan.start > 0, self.now);
        self.workers = Some(workers);
    }

    fn situation(&self, expected: u32) -> Situation {
        let mut order: Vec<_> = self.requests.iter().map(|(job, request)| (request.sequence, *job)).collect();
        order.sort_unstable();
        let mut situation = Situation { expected, ..Situation::default() };
        let mut held = BTreeMap::<_, u32>::new();
        for (_, slot) in self.registry.staying_slots() {
            situation.registered += 1;
            match slot {
                SlotState::Free | SlotState::Freeing { .. } => situation.free += 1,
                SlotState::Pending { grant, .. } | SlotState::Allocated { grant, .. } => {
                    *held.entry(grant.job).or_default() += 1;
                }
            }
        }
        let held_by = |job: &JobId| held.get(job).copied().unwrap_or(0);
        // No workers are started for slots beyond a tenant's quota.
        let mut taken = BTreeMap::<_, u32>::new();
        for (job, request) in &self.requests {
            *taken.entry(&request.tenant).or_default() += held_by(job);
        }

        let mut shortages = Vec::new();
        for (_, kept, wanted) in self.precedence.replacements.growing() {
            let requested = |job| self.requests.get(job).map_or(0, |request| request.count).max(held_by(job));
            let slots = wanted.saturating_sub(kept.jobs.iter().map(requested).sum());
            let spared = kept.jobs.iter().filter_map(|job| self.spared.get(job)).max();
            shortages.push((&kept.tenant, spared, Shortage { slots, partly: false }));
        }
        for (_, job) in order {
            let request = &self.requests[&job];
            let slots = request.count.saturating_sub(held_by(&job));
            shortages.push((&request.tenant, self.spared.get(&job), Shortage { slots, partly: request.partly }));
        }

        for (tenant, spared, Shortage { mut slots, partly }) in shortages {
            if let Some(quota) = self.quotas.get(tenant) {
                let taken = taken.entry(tenant).or_default();
                let room = spared.map_or(*quota, |spared| *spared.max(quota)).saturating_sub(*taken);
                if slots > room {
                    slots = if partly { room } else { 0 };
                }
                *taken += slots;
            }
            if slots > 0 {
                situation.lacking.push(Shortage { slots, partly });
            }
        }
        situation
    }

    /// Returns whether a TaskManager belongs to a worker that is being stopped.
    pub(crate) fn is_stopping(&self, id: &TaskManagerId) -> bool {
        self.workers.as_ref().is_some_and(|workers| workers.is_stopping(id))
    }

    /// Applies a report of the driver to the known workers.
    pub(crate) fn apply_driver_report(&mut self, change: impl FnOnce(&mut Workers, Timestamp)) {
        if let Some(workers) = &mut self.workers {
            change(workers, self.now);
            self.unplaced_changes = true;
        }
    }
}
