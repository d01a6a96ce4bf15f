//! The jobs that have a JobMaster in this process, and those that ended most recently.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use millrace_connector_api::SecretName;
use millrace_job_core::JobView;
use millrace_types::{JobId, TenantId};
use tokio::sync::watch;

use crate::job::autoscaling::AutoscalingReport;
use crate::job::results::Results;
use crate::job_master::inbox::MasterInbox;

/// Number of ended jobs whose uncollected results stay in memory.
const ENDED_JOBS_MAX: usize = 100;

/// A job of this process.
#[derive(Clone)]
pub(crate) struct JobEntry {
    pub(crate) tenant: TenantId,
    pub(crate) master: MasterInbox,
    pub(crate) view: watch::Receiver<JobView>,
    pub(crate) results: Results,
    /// Whether the job fails if it loses its tasks together with its leader.
    pub(crate) repeats_output: bool,
    pub(crate) autoscaling: watch::Sender<AutoscalingReport>,
    /// The secrets that all of its tasks may read.
    pub(crate) environment_secrets: watch::Receiver<BTreeSet<SecretName>>,
    /// The warnings about the state that it was submitted with. Only the leader that accepted the job has them.
    pub(crate) restore_warnings: Arc<[String]>,
}

#[derive(Default)]
struct Jobs {
    by_id: BTreeMap<JobId, JobEntry>,
    ended: VecDeque<JobId>,
    /// The changes that some task is carrying out.
    changes: BTreeMap<JobId, Option<Place>>,
}

/// A place in a tenant's quota of jobs, with the jobs that take turns in it during a replacement.
pub(crate) type Place = (TenantId, [JobId; 3]);

/// The sole right to carry out a change, until it is dropped.
pub(crate) struct ChangeClaim {
    registry: JobRegistry,
    pub(crate) change: JobId,
}

impl Drop for ChangeClaim {
    fn drop(&mut self) {
        self.registry.lock().changes.remove(&self.change);
    }
}

/// The jobs of this process; cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct JobRegistry {
    jobs: Arc<Mutex<Jobs>>,
}

impl JobRegistry {
    fn lock(&self) -> MutexGuard<'_, Jobs> {
        self.jobs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a job; returns `false` if it is there already.
    pub(crate) fn insert_new(&self, job: JobId, entry: JobEntry) -> bool {
        match self.lock().by_id.entry(job) {
            Entry::Occupied(_) => false,
            Entry::Vacant(vacant) => {
                vacant.insert(entry);
                true
            }
        }
    }

    pub(crate) fn get(&self, job: JobId) -> Option<JobEntry> {
        self.lock().by_id.get(&job).cloned()
    }

    pub(crate) fn of_tenant(&self, tenant: &TenantId, job: JobId) -> Option<JobEntry> {
        self.get(job).filter(|entry| entry.tenant == *tenant)
    }

    /// Returns a job's inbox, for messages from TaskManagers.
    pub(crate) fn master(&self, job: JobId) -> Option<MasterInbox> {
        self.lock().by_id.get(&job).map(|entry| entry.master.clone())
    }

    /// Returns whether a task is carrying out a change.
    pub(crate) fn is_claimed(&self, change: JobId) -> bool {
        self.lock().changes.contains_key(&change)
    }

    /// Returns `None` if another task has the claim.
    pub(crate) fn claim_change(&self, change: JobId, place: Option<Place>) -> Option<ChangeClaim> {
        let mut jobs = self.lock();
        let Entry::Vacant(free) = jobs.changes.entry(change) else { return None };
        free.insert(place);
        Some(ChangeClaim { registry: self.clone(), change })
    }

    /// Returns the jobs of each of a tenant's replacements.
    pub(crate) fn places(&self, tenant: &TenantId) -> Vec<[JobId; 3]> {
        self.lock().changes.values().flatten().filter(|(owner, _)| owner == tenant).map(|(_, jobs)| *jobs).collect()
    }

    /// Returns those of the jobs that have not ended for which `is_wanted` holds. It must not use the registry.
    pub(crate) fn running(&self, mut is_wanted: impl FnMut(JobId, &JobEntry) -> bool) -> Vec<(JobId, JobEntry)> {
        let jobs = self.lock();
        let running = jobs.by_id.iter().filter(|(_, entry)| !entry.view.borrow().status.is_terminal());
        running.filter(|(job, entry)| is_wanted(**job, entry)).map(|(job, entry)| (*job, entry.clone())).collect()
    }

    /// Returns a job's view without a copy of the rest of its entry, for loops that visit every job.
    pub(crate) fn view(&self, tenant: &TenantId, job: JobId) -> Option<watch::Receiver<JobView>> {
        self.lock().by_id.get(&job).filter(|entry| entry.tenant == *tenant).map(|entry| entry.view.clone())
    }

    /// Returns the current views of all jobs.
    pub(crate) fn views(&self) -> Vec<JobView> {
        self.lock().by_id.values().map(|entry| entry.view.borrow().clone()).collect()
    }

    /// Notes that a job has ended. If there are too many, evicts the oldest one of the tenant that has the most.
    pub(crate) fn ended(&self, job: JobId) {
        let Jobs { by_id, ended, .. } = &mut *self.lock();
        ended.push_back(job);
        if ended.len() <= ENDED_JOBS_MAX {
            return;
        }
        let tenants: Vec<_> = ended.iter().map(|job| by_id.get(job).map(|entry| &entry.tenant)).collect();
        let count = |place: usize| tenants.iter().filter(|tenant| **tenant == tenants[place]).count();
        let oldest = (0..tenants.len()).min_by_key(|place| std::cmp::Reverse(count(*place)));
        if let Some(evicted) = oldest.and_then(|place| ended.remove(place)) {
            by_id.remove(&evicted);
        }
    }

    /// Drops a job that was deleted from the history.
    pub(crate) fn forget(&self, job: JobId) {
        let mut jobs = self.lock();
        jobs.by_id.remove(&job);
        jobs.ended.retain(|ended| *ended != job);
    }
}
