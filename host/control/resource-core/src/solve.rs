//! Assigns slots to jobs: a pure function of the requests and the previous assignment.
//!
//! Invariants:
//! - An assignment is never taken back.
//! - First come, first served, all or nothing: a job gets all the slots it lacks at once or none, so that two jobs
//!   never hold half of what each needs. A job that does not fit is skipped for now, so that it does not block smaller
//!   jobs after it. A job that can run with fewer slots says so, and gets the free ones.
//! - A job's slots are packed: first on TaskManagers where it runs already, then on those that have compiled its code,
//!   then on one after the other by id. That keeps its exchanges within few processes (Flink's default,
//!   `cluster.evenly-spread-out-slots: false`).
//! - Slots for named jobs come from the TaskManager that has given out the fewest. Each may offer thousands, so going by
//!   id would put all jobs on one machine.
//! - A job's slots lie at both ends of a broken link only if no other choice is found. Its tasks may not need that link.

use std::collections::{BTreeMap, BTreeSet};

use millrace_types::{JobId, SlotId, TaskManagerId};

use crate::links::BrokenLinks;

/// The slots that a job requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Demand {
    pub job: JobId,
    /// Slots that the job needs in total.
    pub slots: u32,
    /// Whether the job can run with fewer slots.
    pub partly: bool,
}

/// The input of [`solve`].
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Problem {
    /// Requests, in the order in which they are served.
    pub demands: Vec<Demand>,
    pub free: BTreeSet<SlotId>,
    /// The slots that are about to be free. [`solve`] assigns none of them, but a change can keep them.
    pub freeing: BTreeSet<SlotId>,
    /// Those of these slots that only `named_jobs` may use. They take these before any others.
    pub named_job_slots: BTreeSet<SlotId>,
    pub named_jobs: BTreeSet<JobId>,
    /// Limits on the total slots of several jobs.
    pub quotas: Vec<SharedQuota>,
    /// The jobs for which a higher limit on that total holds.
    pub spared: BTreeMap<JobId, u32>,
    /// The TaskManagers that have compiled each job's code.
    pub warm: BTreeMap<JobId, BTreeSet<TaskManagerId>>,
    /// The TaskManagers on which each job gets no slot.
    pub excluded: BTreeMap<JobId, BTreeSet<TaskManagerId>>,
    pub broken_links: BrokenLinks,
}

/// A slot quota, shared by the jobs of a tenant.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SharedQuota {
    pub jobs: BTreeSet<JobId>,
    /// Maximum number of slots of these jobs together.
    pub slots: u32,
}

impl SharedQuota {
    /// Returns how many more slots the quota allows.
    fn room(&self, assignment: &Assignment, spared: Option<u32>) -> usize {
        let held = assignment.values().filter(|job| self.jobs.contains(job)).count();
        (self.slots.max(spared.unwrap_or(0)) as usize).saturating_sub(held)
    }
}

/// The job that holds each slot.
pub type Assignment = BTreeMap<SlotId, JobId>;

/// Assigns free slots to jobs, and keeps the previous assignments.
pub fn solve(problem: &Problem, previous: &Assignment) -> Assignment {
    let mut assignment = previous.clone();
    let mut free = problem.free.clone();
    free.retain(|slot| !previous.contains_key(slot));
    for demand in &problem.demands {
        if free.is_empty() {
            break;
        }

        let held = assignment.values().filter(|job| **job == demand.job).count();
        let missing = (demand.slots as usize).saturating_sub(held);
        if missing == 0 {
            continue;
        }

        let is_named = problem.named_jobs.contains(&demand.job);
        let mut usable: Vec<_> =
            free.iter().filter(|slot| is_named || !problem.named_job_slots.contains(slot)).collect();
        if let Some(excluded) = problem.excluded.get(&demand.job) {
            usable.retain(|slot| !excluded.contains(&slot.task_manager));
        }

        let of_job = problem.quotas.iter().filter(|quota| quota.jobs.contains(&demand.job));
        let spared = problem.spared.get(&demand.job).copied();
        let room = of_job.map(|quota| quota.room(&assignment, spared)).min().unwrap_or(usize::MAX).min(usable.len());
        if room == 0 || (missing > room && !demand.partly) {
            continue;
        }
        let serving: BTreeSet<TaskManagerId> = assignment
            .iter()
            .filter(|(_, job)| **job == demand.job)
            .map(|(slot, _)| slot.task_manager.clone())
            .collect();
        let warm = problem.warm.get(&demand.job);
        let first_free =
            first_free_indexes(usable.iter().copied().filter(|slot| problem.named_job_slots.contains(slot)));
        usable.sort_by_cached_key(|slot| {
            let is_warm = warm.is_some_and(|warm| warm.contains(&slot.task_manager));
            let is_general = !problem.named_job_slots.contains(slot);
            let load = if is_general { 0 } else { first_free[&slot.task_manager] };
            (!serving.contains(&slot.task_manager), is_general, !is_warm, load)
        });
        for slot in choose(usable, missing.min(room), &serving, &problem.broken_links) {
            free.remove(&slot);
            assignment.insert(slot, demand.job);
        }
    }
    assignment
}

/// Takes slots in the order of preference, and avoids broken links if it can.
fn choose(
    mut usable: Vec<&SlotId>,
    count: usize,
    serving: &BTreeSet<TaskManagerId>,
    links: &BrokenLinks,
) -> Vec<SlotId> {
    if !links.is_empty() {
        usable.sort_by_key(|slot| (!serving.contains(&slot.task_manager), links.count_of(&slot.task_manager)));
        if let Some(connected) = links.choose(&usable, count, serving) {
            return connected;
        }
    }
    usable.into_iter().take(count).cloned().collect()
}

/// Returns the lowest index on each TaskManager among sorted slots. Slots fill up from the front, so it shows the load.
fn first_free_indexes<'a>(slots: impl Iterator<Item = &'a SlotId>) -> BTreeMap<&'a TaskManagerId, u32> {
    let mut indexes = BTreeMap::new();
    for slot in slots {
        indexes.entry(&slot.task_manager).or_insert(slot.index);
    }
    indexes
}
