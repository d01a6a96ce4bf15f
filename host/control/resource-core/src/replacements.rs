//! Keeps a job's slots while it is being replaced, so that no waiting job takes them between its end and the start of
//! its successor or of the rollback.
//!
//! Kept slots are assigned only on paper: they stay free, but other jobs find them taken, and they count against the
//! tenant's quota. On paper, they belong to the change's id.

use std::collections::BTreeMap;

use millrace_types::{JobId, TenantId, Timestamp};

use crate::event::KeptSlots;
use crate::health::Storage;
use crate::solve::{Assignment, Demand, Problem, solve};

/// How long slots stay reserved for a job that does not come, or no longer fits.
pub const RESERVATION_MS_MAX: u64 = 120_000;

#[derive(Debug)]
struct Replacement {
    slots: KeptSlots,
    /// The storage of the replaced job.
    storage: Option<Storage>,
    /// The total that the new version needs, if it waits for additional slots.
    wanted: Option<u32>,
    has_ended: bool,
    expires_at: Timestamp,
}

/// By the id of their change.
#[derive(Debug, Default)]
pub(crate) struct Replacements(BTreeMap<JobId, Replacement>);

impl Replacement {
    /// Counts the slots that its jobs have in an assignment.
    fn count_in(&self, assignment: &Assignment, counts: impl Fn(JobId) -> bool) -> u32 {
        let own = assignment.values().filter(|job| self.slots.jobs.contains(job) && counts(**job));
        u32::try_from(own.count()).unwrap_or(u32::MAX)
    }

    /// Returns the demand that brings its jobs up to `total` slots.
    fn demand(&self, change: JobId, total: u32, partly: bool, held: &Assignment) -> Demand {
        let of_others = self.count_in(held, |job| job != change);
        Demand { job: change, slots: total.saturating_sub(of_others), partly }
    }
}

impl Replacements {
    pub fn begin(&mut self, now: Timestamp, change: JobId, slots: KeptSlots, storage: Option<Storage>) {
        // A change begins again at each of its steps, also after the replaced job has ended.
        let storage = storage.or_else(|| self.storage_of(change).cloned());
        let expires_at = now.plus_ms(RESERVATION_MS_MAX);
        self.0.insert(change, Replacement { slots, storage, wanted: None, has_ended: false, expires_at });
    }

    pub fn want(&mut self, change: JobId, count: u32) {
        if let Some(replacement) = self.0.get_mut(&change) {
            replacement.wanted = Some(count);
        }
    }

    /// A rollback has only just been submitted when its change ends, so its slots are kept a little longer.
    pub fn end(&mut self, now: Timestamp, change: JobId, running: Option<JobId>) {
        let (Some(ended), Some(running)) = (self.0.remove(&change), running) else { return };
        let slots = KeptSlots { jobs: vec![running], ..ended.slots };
        let expires_at = now.plus_ms(RESERVATION_MS_MAX);
        self.0.insert(change, Replacement { slots, storage: ended.storage, wanted: None, has_ended: true, expires_at });
    }

    /// Notes that a job has all the slots that it needs.
    pub fn satisfy(&mut self, job: JobId) {
        self.0.retain(|_, replacement| !(replacement.has_ended && replacement.slots.jobs.contains(&job)));
    }

    /// Notes that a job has ended. The next job of its change then has the full time to come.
    pub fn forget(&mut self, now: Timestamp, job: JobId) {
        self.satisfy(job);
        for replacement in self.0.values_mut().filter(|replacement| replacement.slots.jobs.contains(&job)) {
            replacement.expires_at = now.plus_ms(RESERVATION_MS_MAX);
        }
    }

    pub fn next_deadline(&self) -> Option<Timestamp> {
        self.0.values().map(|replacement| replacement.expires_at).min()
    }

    /// Returns whether any slots are no longer kept. A change that still has a job does not expire.
    pub fn expire(&mut self, now: Timestamp, exists: impl Fn(&JobId) -> bool) -> bool {
        let before = self.0.len();
        self.0.retain(|_, replacement| {
            let is_under_way = !replacement.has_ended && replacement.slots.jobs.iter().any(&exists);
            if replacement.expires_at <= now && is_under_way {
                replacement.expires_at = now.plus_ms(RESERVATION_MS_MAX);
            }
            replacement.expires_at > now
        });
        self.0.len() < before
    }

    pub fn changes(&self) -> impl Iterator<Item = JobId> {
        self.0.keys().copied()
    }

    pub fn storage_of(&self, change: JobId) -> Option<&Storage> {
        self.0.get(&change)?.storage.as_ref()
    }

    /// Returns the change that keeps slots for a job.
    pub fn change_of(&self, job: JobId) -> Option<JobId> {
        let (change, _) = self.0.iter().find(|(_, replacement)| replacement.slots.jobs.contains(&job))?;
        Some(*change)
    }

    /// Returns each change and its jobs, with their tenant. A job that is stopping has slots, but no request any more.
    pub fn holders(&self) -> impl Iterator<Item = (JobId, &TenantId)> {
        self.0.iter().flat_map(|(change, Replacement { slots, .. })| {
            slots.jobs.iter().chain([change]).map(|job| (*job, &slots.tenant))
        })
    }

    /// Returns each change that has asked for additional slots, with the total that it wants.
    pub fn growing(&self) -> impl Iterator<Item = (JobId, &KeptSlots, u32)> {
        self.0.iter().filter_map(|(change, replacement)| Some((*change, &replacement.slots, replacement.wanted?)))
    }

    pub fn slots_on_paper_max(&self) -> usize {
        self.0.values().map(|it| it.slots.count.max(it.wanted.unwrap_or(0)) as usize).sum()
    }

    /// Returns for each of those changes how many slots it has neither got nor kept.
    pub fn lacking(&self, problem: &Problem, held: &Assignment) -> BTreeMap<JobId, u32> {
        let on_paper = self.on_paper(problem, held);
        let lacking = self.growing().map(|(change, _, wanted)| {
            let kept = self.0[&change].count_in(&on_paper, |_| true);
            (change, wanted.saturating_sub(kept))
        });
        lacking.collect()
    }

    /// Adds the kept slots to an assignment. Ignores the problem's own demands.
    pub fn on_paper(&self, problem: &Problem, held: &Assignment) -> Assignment {
        if self.0.is_empty() {
            return held.clone();
        }

        let mut own = Problem { demands: Vec::new(), free: &problem.free | &problem.freeing, ..problem.clone() };
        let mut additional = own.clone();
        for (&change, replacement) in &self.0 {
            let KeptSlots { jobs, count, uses_named_job_slots, .. } = &replacement.slots;
            if *uses_named_job_slots {
                own.named_jobs.insert(change);
                additional.named_jobs.insert(change);
            }

            // A job keeps what it had, even if its tenant's quota has been lowered since.
            own.spared.insert(change, u32::MAX);
            own.demands.push(replacement.demand(change, *count, true, held));

            // All or nothing, because a version that can never fit would otherwise hoard every free slot.
            additional.demands.extend(replacement.wanted.map(|total| replacement.demand(change, total, false, held)));
            let spared = jobs.iter().filter_map(|job| problem.spared.get(job)).max();
            additional.spared.extend(spared.map(|limit| (change, *limit)));
        }
        solve(&additional, &solve(&own, held))
    }

    /// Serves the problem's demands, all of which are from jobs that have slots kept for them.
    pub fn serve(&self, mut problem: Problem, held: &Assignment) -> Assignment {
        let mut assignment = held.clone();
        let mut taken = self.on_paper(&problem, held);

        for demand in std::mem::take(&mut problem.demands) {
            let change = self.change_of(demand.job);
            let mut of_others = taken.clone();
            of_others.retain(|slot, job| Some(*job) != change || assignment.contains_key(slot));

            problem.demands = vec![demand];
            for (slot, job) in solve(&problem, &of_others) {
                if !of_others.contains_key(&slot) {
                    taken.insert(slot.clone(), job);
                    assignment.insert(slot, job);
                }
            }
        }
        assignment
    }
}
