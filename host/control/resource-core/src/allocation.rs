//! Slot requests of jobs, and the life cycle of a grant: requested, accepted, freed.

use std::collections::{BTreeMap, BTreeSet};

use millrace_protocol::SlotRequest;
use millrace_types::{AllocationId, JobId, SlotId, TenantId};

use crate::core::{Request, ResourceCore};
use crate::dropped::DropReason;
use crate::event::Command;
use crate::slot::{Grant, SlotState};
use crate::solve::{Assignment, Demand, Problem};

impl ResourceCore {
    pub(crate) fn slots_requested(
        &mut self,
        job: JobId,
        tenant: TenantId,
        count: u32,
        partly: bool,
        out: &mut Vec<Command>,
    ) {
        self.unplaced_changes = true;
        if count == 0 {
            self.requests.remove(&job);
            return self.free_all(job, |state| matches!(state, SlotState::Pending { .. }), out);
        }
        let sequence = self.sequence;
        let new = Request { tenant, count, partly, sequence, notified_shortage: None };
        let request = self.requests.entry(job).or_insert(new);
        (request.count, request.partly) = (count, partly);
        request.notified_shortage = None;
        self.sequence += 1;
    }

    pub(crate) fn job_gone(&mut self, job: JobId, out: &mut Vec<Command>) {
        self.unplaced_changes = true;
        self.requests.remove(&job);
        self.precedence.forget(self.now, job);
        self.warming.job_ended(job);
        self.registry.storages.remove(&job);
        self.free_all(job, |_| true, out);
    }

    /// Frees the job's slots whose state matches `which`.
    fn free_all(&mut self, job: JobId, which: fn(&SlotState) -> bool, out: &mut Vec<Command>) {
        let slots: Vec<(SlotId, Grant)> = self
            .registry
            .slots()
            .filter(|(_, state)| state.holder() == Some(job) && which(state))
            .filter_map(|(slot, state)| state.grant().map(|grant| (slot, grant)))
            .collect();
        for (slot, grant) in slots {
            self.free(&slot, grant, out);
        }
    }

    pub(crate) fn slot_accepted(
        &mut self,
        job: JobId,
        slot: &SlotId,
        allocation: AllocationId,
        out: &mut Vec<Command>,
    ) {
        let since = self.now;
        match self.registry.slot_mut(slot) {
            Some(state @ SlotState::Pending { .. }) if state.is_under(allocation) => {
                if let Some(grant) = state.grant() {
                    *state = SlotState::Allocated { grant, since };
                }
            }
            // A heartbeat has already reported the allocation.
            Some(state @ SlotState::Allocated { .. }) if state.is_under(allocation) => {}
            known => {
                let reason = if known.is_some() { DropReason::StaleAllocation } else { DropReason::UnknownSlot };
                self.drop_message(reason);
                return out.push(Command::NotifySlotsLost { job, allocations: vec![allocation] });
            }
        }
        self.notify_if_draining(job, slot, allocation, out);
    }

    pub(crate) fn slots_released(&mut self, slots: &[(SlotId, AllocationId)], out: &mut Vec<Command>) {
        for (slot, allocation) in slots {
            match self.registry.slot_mut(slot).map(|state| *state) {
                Some(state) if state.is_under(*allocation) => {
                    if let Some(grant) = state.grant() {
                        self.free(slot, grant, out);
                    }
                }
                // The grant is unknown, perhaps from an earlier leader. Ask the TaskManager to free it anyway.
                Some(_) => {
                    let task_manager = slot.task_manager.clone();
                    let allocation = *allocation;
                    out.push(Command::FreeSlot { task_manager, allocation });
                }
                None => self.drop_message(DropReason::UnknownSlot),
            }
        }
    }

    pub(crate) fn slot_freed(&mut self, slot: &SlotId, allocation: AllocationId, out: &mut Vec<Command>) {
        match self.registry.slot_mut(slot).map(|state| *state) {
            Some(state) if state.is_under(allocation) => {
                if let Some(grant) = state.grant() {
                    self.notify_lost(grant, out);
                }
                self.set(slot, SlotState::Free);
            }
            Some(_) => self.drop_message(DropReason::StaleAllocation),
            None => self.drop_message(DropReason::UnknownSlot),
        }
    }

    pub(crate) fn slot_request_failed(&mut self, slot: &SlotId, allocation: AllocationId, out: &mut Vec<Command>) {
        match self.registry.slot_mut(slot).map(|state| *state) {
            Some(SlotState::Pending { grant, attempts, .. }) if grant.allocation == allocation => {
                self.free(slot, grant, out);
                if attempts == 1
                    && let Some(SlotState::Freeing { silence_counts_from, .. }) = self.registry.slot_mut(slot)
                {
                    // No request reached the TaskManager, so its next heartbeat will report the slot as free.
                    *silence_counts_from = self.now;
                }
            }
            Some(_) => self.drop_message(DropReason::StaleAllocation),
            None => self.drop_message(DropReason::UnknownSlot),
        }
    }

    /// Asks a TaskManager to free a slot. No job gets the slot before that is confirmed.
    pub(crate) fn free(&mut self, slot: &SlotId, grant: Grant, out: &mut Vec<Command>) {
        let retry_at = self.now.plus_ms(self.options.slot_timeout_ms);
        let silence_counts_from = match self.registry.slot_mut(slot).map(|state| *state) {
            Some(SlotState::Freeing { grant: present, silence_counts_from, .. }) if present == grant => {
                silence_counts_from
            }
            Some(SlotState::Pending { .. }) => retry_at,
            // The TaskManager has already offered or reported the slot.
            _ => self.now,
        };
        self.set(slot, SlotState::Freeing { grant, silence_counts_from, retry_at });
        let task_manager = slot.task_manager.clone();
        let allocation = grant.allocation;
        out.push(Command::FreeSlot { task_manager, allocation });
    }

    /// Repeats a request that a TaskManager did not answer. After several attempts, chooses another slot.
    pub(crate) fn retry(&mut self, slot: &SlotId, out: &mut Vec<Command>) {
        let retry_at = self.now.plus_ms(self.options.slot_timeout_ms);
        match self.registry.slot_mut(slot).map(|state| *state) {
            Some(SlotState::Pending { grant, attempts, .. }) if attempts < self.options.slot_request_attempts_max => {
                self.set(slot, SlotState::Pending { grant, attempts: attempts + 1, retry_at });
                self.request(slot, grant, out);
            }
            Some(SlotState::Pending { grant, .. } | SlotState::Freeing { grant, .. }) => self.free(slot, grant, out),
            _ => {}
        }
    }

    pub(crate) fn grant(&mut self, slot: &SlotId, job: JobId, out: &mut Vec<Command>) {
        let retry_at = self.now.plus_ms(self.options.slot_timeout_ms);
        let grant = Grant { allocation: self.fresh_allocation(), job };
        self.set(slot, SlotState::Pending { grant, attempts: 1, retry_at });
        self.request(slot, grant, out);
    }

    fn request(&self, slot: &SlotId, grant: Grant, out: &mut Vec<Command>) {
        let Some(request) = self.requests.get(&grant.job) else { return };
        let request = SlotRequest {
            epoch: self.epoch,
            slot: slot.clone(),
            allocation: grant.allocation,
            job: grant.job,
            tenant: request.tenant.clone(),
        };
        out.push(Command::RequestSlotFromTaskManager { task_manager: slot.task_manager.clone(), request });
    }

    /// Assigns free slots to the jobs that request them, and notifies the jobs that get none.
    pub(crate) fn place(&mut self, out: &mut Vec<Command>) {
        let demands = self.unmet_demands();
        let requested: usize = demands.iter().map(|demand| demand.slots as usize).sum();
        self.registry.list_named_job_slots(requested + self.precedence.slots_on_paper_max());
        if demands.is_empty() {
            return;
        }

        let (problem, held) = self.problem_of(demands);
        let assignment = self.precedence.assign(problem, &held);

        for (slot, job) in assignment.iter().filter(|(slot, _)| !held.contains_key(slot)) {
            self.grant(slot, *job, out);
        }
        self.notify_shortages(out);
    }

    /// Returns how many slots each change still lacks, of those that have asked for additional ones.
    pub fn slots_lacking(&self) -> BTreeMap<JobId, u32> {
        let replacements = &self.precedence.replacements;
        if replacements.growing().next().is_none() {
            return BTreeMap::new();
        }

        let (problem, held) = self.problem_of(Vec::new());
        replacements.lacking(&problem, &held)
    }

    /// Returns the problem of serving these demands, and the slots that jobs hold.
    fn problem_of(&self, demands: Vec<Demand>) -> (Problem, Assignment) {
        let slots = || self.registry.staying_slots();
        let held: Assignment = slots().filter_map(|(slot, state)| state.holder().map(|job| (slot, job))).collect();
        let free: BTreeSet<SlotId> =
            slots().filter(|(_, state)| matches!(state, SlotState::Free)).map(|(slot, _)| slot).collect();
        let freeing: BTreeSet<SlotId> =
            slots().filter(|(_, state)| matches!(state, SlotState::Freeing { .. })).map(|(slot, _)| slot).collect();
        let jobs = demands.iter().map(|demand| demand.job).chain(self.precedence.replacements.changes());
        let excluded = jobs.map(|job| (job, self.excluded_for(job))).filter(|(_, excluded)| !excluded.is_empty());
        let problem = Problem {
            excluded: excluded.collect(),
            broken_links: self.broken_links(),
            warm: demands.iter().map(|demand| (demand.job, self.warming.warm_task_managers(demand.job))).collect(),
            demands,
            named_job_slots: free
                .union(&freeing)
                .filter(|slot| self.registry.is_named_job_slot(slot))
                .cloned()
                .collect(),
            free,
            freeing,
            quotas: self.shared_quotas(),
            spared: self.spared.clone(),
            ..Problem::default()
        };
        (problem, held)
    }

    /// Returns the requests that lack slots, in the order of their arrival, and marks the others as satisfied.
    fn unmet_demands(&mut self) -> Vec<Demand> {
        let held = self.registry.held_slots();
        let mut demands = Vec::new();
        for (job, request) in &mut self.requests {
            let first = held.partition_point(|slot| slot.job < *job);
            let slots = held[first..].iter().take_while(|slot| slot.job == *job).count();
            if slots < request.count as usize {
                demands.push(Demand { job: *job, slots: request.count, partly: request.partly });
            } else {
                request.notified_shortage = None;
                self.precedence.satisfy(*job);
            }
        }

        demands.sort_by_key(|demand| self.requests[&demand.job].sequence);
        demands
    }

    fn notify_shortages(&mut self, out: &mut Vec<Command>) {
        let free = self.registry.free();
        let total = self.registry.total();
        for Demand { job, slots: needed, .. } in self.unmet_demands() {
            let Some(request) = self.requests.get_mut(&job) else { continue };
            let shortage = Some((needed, free, total));
            if request.notified_shortage != shortage {
                request.notified_shortage = shortage;
                out.push(Command::NotifyShortage { job, needed, free, total });
            }
        }
    }
}
