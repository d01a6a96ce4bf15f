//! Decides which jobs go first when slots are scarce.
//!
//! Invariants:
//! - A job that has run is served before every job that has not.
//! - While slots are reserved for a job's recovery, no materialized table that has yet to start gets them. A table would
//!   never give them back.
//! - While a job is being replaced, no other job at all gets its slots.

use std::collections::BTreeMap;

use millrace_types::{JobId, TenantId, Timestamp};

use crate::event::JobProfile;
use crate::replacements::{RESERVATION_MS_MAX, Replacements};
use crate::solve::{Assignment, Demand, Problem, solve};

#[derive(Debug)]
struct Reservation {
    tenant: TenantId,
    count: u32,
    expires_at: Timestamp,
}

#[derive(Debug, Default)]
pub(crate) struct Precedence {
    profiles: BTreeMap<JobId, JobProfile>,
    reservations: BTreeMap<JobId, Reservation>,
    pub replacements: Replacements,
}

impl Precedence {
    pub fn announce(&mut self, job: JobId, mut profile: JobProfile) {
        // A successor inherits the rank of the job whose slots were kept for it.
        profile.has_run |= self.reservations.contains_key(&job) || self.replacements.change_of(job).is_some();
        self.profiles.insert(job, profile);
    }

    pub fn reserve(&mut self, now: Timestamp, job: JobId, tenant: TenantId, count: u32) {
        self.reservations.insert(job, Reservation { tenant, count, expires_at: now.plus_ms(RESERVATION_MS_MAX) });
    }

    /// Notes that a job has all the slots that it needs.
    pub fn satisfy(&mut self, job: JobId) {
        self.reservations.remove(&job);
        self.replacements.satisfy(job);
        if let Some(profile) = self.profiles.get_mut(&job) {
            profile.has_run = true;
        }
    }

    pub fn forget(&mut self, now: Timestamp, job: JobId) {
        self.reservations.remove(&job);
        self.replacements.forget(now, job);
        self.profiles.remove(&job);
    }

    pub fn next_deadline(&self) -> Option<Timestamp> {
        let reservations = self.reservations.values().map(|reservation| reservation.expires_at);
        reservations.chain(self.replacements.next_deadline()).min()
    }

    /// Returns whether any reservation has expired.
    pub fn expire(&mut self, now: Timestamp) -> bool {
        let before = self.reservations.len();
        self.reservations.retain(|_, reservation| reservation.expires_at > now);
        let has_released_kept = self.replacements.expire(now, |job| self.profiles.contains_key(job));
        self.reservations.len() < before || has_released_kept
    }

    pub fn profile(&self, job: JobId) -> JobProfile {
        self.profiles.get(&job).copied().unwrap_or_default()
    }

    /// Returns the jobs and changes that have slots on paper, with their tenants.
    pub fn reserving_jobs(&self) -> impl Iterator<Item = (JobId, &TenantId)> {
        self.reservations
            .iter()
            .map(|(job, reservation)| (*job, &reservation.tenant))
            .chain(self.replacements.holders())
    }

    /// Returns how many slots may be assigned on paper.
    pub fn slots_on_paper_max(&self) -> usize {
        let reserved: usize = self.reservations.values().map(|reservation| reservation.count as usize).sum();
        reserved + self.replacements.slots_on_paper_max()
    }

    /// Assigns free slots in the order of precedence, and keeps the previous assignments.
    pub fn assign(&self, mut problem: Problem, held: &Assignment) -> Assignment {
        let named = self.profiles.iter().filter(|(_, profile)| profile.uses_named_job_slots);
        problem.named_jobs = named.map(|(job, _)| *job).collect();
        problem.demands.sort_by_key(|demand| {
            let profile = self.profile(demand.job);
            (!profile.has_run, profile.submitted_at)
        });

        let is_replacing = |demand: &Demand| self.replacements.change_of(demand.job).is_some();
        let (replacing, others) = std::mem::take(&mut problem.demands).into_iter().partition(is_replacing);
        let mut assignment = self.replacements.serve(Problem { demands: replacing, ..problem.clone() }, held);

        problem.demands = others;
        let on_paper = self.replacements.on_paper(&problem, &assignment);
        let with_others = self.assign_with_recoveries(problem, &on_paper);
        assignment.extend(with_others.into_iter().filter(|(slot, _)| !on_paper.contains_key(slot)));
        assignment
    }

    fn assign_with_recoveries(&self, mut problem: Problem, held: &Assignment) -> Assignment {
        let is_new_table = |demand: &Demand| {
            let profile = self.profile(demand.job);
            profile.is_table && !profile.has_run
        };
        if self.reservations.is_empty() || !problem.demands.iter().any(is_new_table) {
            return solve(&problem, held);
        }

        let (new_tables, others) = std::mem::take(&mut problem.demands).into_iter().partition(is_new_table);
        problem.demands = others;
        let mut assignment = solve(&problem, held);

        // Reserved slots are assigned only on paper, so that the new tables find them taken.
        let reserved = self.reservations.iter().map(|(job, it)| Demand { job: *job, slots: it.count, partly: true });
        problem.demands = reserved.collect();
        problem.named_jobs.extend(self.reservations.keys().filter(|job| !self.profiles.contains_key(job)));
        let on_paper = solve(&problem, &assignment);

        problem.demands = new_tables;
        let with_new_tables = solve(&problem, &on_paper);
        assignment.extend(with_new_tables.into_iter().filter(|(slot, _)| !on_paper.contains_key(slot)));
        assignment
    }
}
