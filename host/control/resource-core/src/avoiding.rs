//! Keeps jobs away from bad machines and links.
//!
//! Invariants:
//! - A job with a known storage gets new slots only on TaskManagers whose last probe of that storage has succeeded.
//! - Slots that a job should leave because of its storage do not count as held, like those of a draining TaskManager.
//! - While no TaskManager reaches a storage, its jobs stay where they are.
//! - A job leaves a broken link only for slots that have none, so it never moves back and forth.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_protocol::Draining;
use millrace_types::{AllocationId, JobId, SlotId, TaskManagerId};

use crate::core::ResourceCore;
use crate::dropped::DropReason;
use crate::event::Command;
use crate::health::{ProbeOutcome, Storage};
use crate::links::BrokenLinks;
use crate::slot::SlotState;

impl ResourceCore {
    pub(crate) fn storage_probed(
        &mut self,
        storage: &Storage,
        outcomes: BTreeMap<TaskManagerId, ProbeOutcome>,
        out: &mut Vec<Command>,
    ) {
        let is_reached_by_some = outcomes.values().any(Result::is_ok);
        for (id, outcome) in outcomes {
            let Some(known) = self.registry.known.get_mut(&id) else { continue };
            let health = Arc::make_mut(&mut known.health);

            let (had_reached, had_evacuated) = (health.reaches(storage), health.evacuates(storage));
            health.note_storage(self.now, storage, outcome, is_reached_by_some);
            let evacuates = health.evacuates(storage);
            self.unplaced_changes |= had_reached != health.reaches(storage) || had_evacuated != evacuates;

            if had_evacuated && !evacuates {
                let draining = known.draining;
                for (job, allocations) in self.allocations_using(&id, storage) {
                    out.push(Command::NotifyDraining { job, allocations, draining });
                }
            }
            // Repeated in every round, since a job may have adopted its slots only after the last one.
            self.notify_evacuations(&id, out);
        }
    }

    pub(crate) fn forget_storage(&mut self, storage: &str) {
        for known in self.registry.known.values_mut() {
            Arc::make_mut(&mut known.health).forget_storage(storage);
        }
    }

    /// Tells the jobs on a TaskManager that cannot reach their storage to leave it.
    pub(crate) fn notify_evacuations(&self, id: &TaskManagerId, out: &mut Vec<Command>) {
        let Some(known) = self.registry.known.get(id) else { return };
        for (storage, problem) in known.health.storage_problems() {
            if !known.health.evacuates(storage) {
                continue;
            }
            for (job, allocations) in self.allocations_using(id, storage) {
                let reason = format!("TaskManager {id} cannot use the job's storage: {problem}");
                out.push(Command::NotifyUnusable { job, allocations, reason });
            }
        }
    }

    /// Returns the grants on a TaskManager of the jobs that use a storage.
    fn allocations_using(&self, id: &TaskManagerId, storage: &str) -> BTreeMap<JobId, Vec<AllocationId>> {
        let slots = self.registry.known.get(id).into_iter().flat_map(|known| &known.slots);
        let mut by_job = BTreeMap::<JobId, Vec<AllocationId>>::new();
        for grant in slots.filter(|state| state.holder().is_some()).filter_map(SlotState::grant) {
            if self.registry.storages.get(&grant.job).is_some_and(|used| **used == *storage) {
                by_job.entry(grant.job).or_default().push(grant.allocation);
            }
        }
        by_job
    }

    /// Returns the TaskManagers on which a job, or a change that keeps slots, gets no new slot.
    pub(crate) fn excluded_for(&self, job: JobId) -> BTreeSet<TaskManagerId> {
        let all = self.registry.known.iter();
        if let Some(storage) = self.registry.storages.get(&job) {
            return all.filter(|(_, known)| !known.health.reaches(storage)).map(|(id, _)| id.clone()).collect();
        }

        // Between the jobs of a change, nobody may be probing their storage. So only a known problem counts.
        let Some(storage) = self.precedence.replacements.storage_of(job) else { return BTreeSet::new() };
        all.filter(|(_, known)| known.health.storage_problem(storage).is_some()).map(|(id, _)| id.clone()).collect()
    }

    pub(crate) fn links_probed(
        &mut self,
        id: &TaskManagerId,
        mut outcomes: BTreeMap<TaskManagerId, ProbeOutcome>,
        clock_skew_ms: Option<i64>,
        out: &mut Vec<Command>,
    ) {
        outcomes.retain(|peer, _| self.registry.known.contains_key(peer));
        let Some(known) = self.registry.known.get_mut(id) else {
            return self.drop_message(DropReason::UnknownTaskManager);
        };

        let health = Arc::make_mut(&mut known.health);
        health.clock_skew_ms = clock_skew_ms.or(health.clock_skew_ms);
        for (peer, outcome) in outcomes {
            health.note_link(peer, outcome);
        }

        if health.broken_links().next().is_some() {
            let jobs: BTreeSet<JobId> = known.slots.iter().filter_map(SlotState::holder).collect();
            let links = self.broken_links();
            for job in jobs {
                self.leave_broken_link(job, &links, out);
            }
        }
    }

    pub(crate) fn broken_links(&self) -> BrokenLinks {
        let mut links = BrokenLinks::default();
        for (id, known) in &self.registry.known {
            known.health.broken_links().for_each(|(peer, _)| links.insert(id, peer));
        }
        links
    }

    /// If a job has slots at both ends of a broken link, gives it others for those at one end.
    fn leave_broken_link(&mut self, job: JobId, links: &BrokenLinks, out: &mut Vec<Command>) {
        let held = self.slots_of(job);
        let is_moving = self.requests.get(&job).is_none_or(|request| held.len() > request.count as usize);
        if is_moving {
            return;
        }

        let serving: BTreeSet<TaskManagerId> = held.iter().map(|(slot, _)| slot.task_manager.clone()).collect();
        let slots_on = |id: &TaskManagerId| held.iter().filter(|(slot, _)| slot.task_manager == *id).count();
        let mut ends: Vec<_> =
            serving.iter().filter_map(|id| Some((id, links.separated_from(id, &serving)?))).collect();
        ends.sort_by_key(|(id, _)| (Reverse(links.count_of(id)), slots_on(id)));

        for (id, peer) in ends {
            if let Some((allocations, others)) = self.replacements_for(job, id, links) {
                let reason = format!("the TaskManagers {id} and {peer} cannot exchange records");
                out.push(Command::NotifyUnusable { job, allocations, reason });
                others.iter().for_each(|slot| self.grant(slot, job, out));
                return;
            }
        }
    }

    /// Drains a TaskManager for one job, if the others have room for its slots there.
    pub(crate) fn replace_slots(&mut self, job: JobId, id: &TaskManagerId, out: &mut Vec<Command>) {
        if let Some((allocations, others)) = self.replacements_for(job, id, &self.broken_links()) {
            out.push(Command::NotifyDraining { job, allocations, draining: Draining::WhenReplaced });
            others.iter().for_each(|slot| self.grant(slot, job, out));
        }
    }

    /// Returns a job's grants on a TaskManager, and as many free slots elsewhere. The other TaskManagers take turns by
    /// their ids, so a job that fails again gets to each of them.
    fn replacements_for(
        &mut self,
        job: JobId,
        id: &TaskManagerId,
        links: &BrokenLinks,
    ) -> Option<(Vec<AllocationId>, Vec<SlotId>)> {
        let (leaving, staying): (Vec<_>, Vec<_>) =
            self.slots_of(job).into_iter().partition(|(slot, _)| slot.task_manager == *id);
        if leaving.is_empty() || !self.requests.contains_key(&job) {
            return None;
        }

        self.registry.list_named_job_slots(leaving.len());
        let uses_named_job_slots = self.precedence.profile(job).uses_named_job_slots;
        let excluded = self.excluded_for(job);
        let free = self.registry.staying_slots().filter(|(_, state)| matches!(state, SlotState::Free));
        let mut free: Vec<_> = free.map(|(slot, _)| slot).filter(|slot| slot.task_manager != *id).collect();
        free.retain(|slot| !excluded.contains(&slot.task_manager));
        free.retain(|slot| uses_named_job_slots || !self.registry.is_named_job_slot(slot));
        free.sort_by_key(|slot| (links.count_of(&slot.task_manager), slot.task_manager < *id));

        let serving = staying.into_iter().map(|(slot, _)| slot.task_manager).collect();
        let others = links.choose(&Vec::from_iter(&free), leaving.len(), &serving)?;
        Some((leaving.into_iter().map(|(_, allocation)| allocation).collect(), others))
    }

    fn slots_of(&self, job: JobId) -> Vec<(SlotId, AllocationId)> {
        let own = self.registry.staying_slots().filter(|(_, state)| state.holder() == Some(job));
        own.filter_map(|(slot, state)| Some((slot, state.grant()?.allocation))).collect()
    }
}
