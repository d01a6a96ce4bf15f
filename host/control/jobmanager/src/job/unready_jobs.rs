//! Unfinished jobs that have no JobMaster because their bundle or checkpoints are temporarily unreadable.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_types::{Failure, JobId};
use tokio::sync::watch;

/// The jobs that wait for their storage; cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct UnreadyJobs {
    because: Arc<watch::Sender<BTreeMap<JobId, Failure>>>,
}

impl UnreadyJobs {
    /// Returns why a job is not ready; `None` if the job is not in this list.
    pub(crate) fn because(&self, job: JobId) -> Option<Failure> {
        self.because.borrow().get(&job).cloned()
    }

    /// Waits until a job has left this list.
    pub(crate) async fn wait_for(&self, job: JobId) {
        // This cannot fail: `self` holds the sender.
        let _ = self.because.subscribe().wait_for(|unready| !unready.contains_key(&job)).await;
    }

    pub(crate) fn insert(&self, job: JobId, because: Failure) {
        self.because.send_modify(|jobs| drop(jobs.insert(job, because)));
    }

    pub(crate) fn remove(&self, job: JobId) {
        self.because.send_modify(|jobs| drop(jobs.remove(&job)));
    }
}
