//! TaskManagers as pods, made from the user's template.
//!
//! Invariants:
//! - The pods are the source of truth: a worker is a pod with this cluster's label. Other pods are never touched.
//! - The driver only creates, lists and deletes pods.
//! - A pod is never restarted. The ResourceManager starts a new one if it still needs the slots.

mod api;
mod status;
mod template;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use millrace_jobmanager::{DriverError, ResourceDriver, WorkerId, WorkerStatus};
use serde_json::Value;
use tokio::time::Instant;

use self::api::Api;
pub use self::api::ApiAccess;
pub use self::template::PodOptions;
use self::template::Template;

/// The time between two listings while pods come or go.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A few pods that failed are kept for a while, so that their logs can be read.
const FAILED_KEPT_MAX: usize = 3;
const FAILED_KEPT_FOR: Duration = Duration::from_secs(600);

/// Maximum number of ended pods that are deleted during one listing.
const DELETIONS_MAX: usize = 16;

/// A pod that outlasts its grace period by this time is on a dead node, and is no longer waited for.
const STUCK_AFTER: Duration = Duration::from_secs(30);

/// Creates and deletes the pods of TaskManagers.
#[derive(Debug)]
pub struct KubernetesDriver {
    api: Api,
    template: Template,
    seen: Mutex<Seen>,
}

/// What earlier listings have shown.
#[derive(Debug, Default)]
struct Seen {
    /// The workers of the last listing, each with the time since which it has been terminating or ended.
    workers: BTreeMap<WorkerId, Option<Instant>>,
    /// Whether no pod was coming or going.
    is_calm: bool,
}

impl KubernetesDriver {
    /// Checks the template and the credentials. Sends no request.
    ///
    /// # Errors
    /// If either cannot be used.
    pub fn new(access: ApiAccess, options: &PodOptions) -> Result<Self, DriverError> {
        let api = Api::new(access)?;
        let template = Template::new(options, api.service_account()?, millrace_jobmanager::now().0)?;
        Ok(Self { api, template, seen: Mutex::default() })
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the workers of a listing, and those whose pods are to be deleted.
    fn read(&self, pods: &[Value]) -> (BTreeMap<WorkerId, WorkerStatus>, Vec<WorkerId>) {
        let mut seen = self.seen();
        let mut before = std::mem::take(&mut seen.workers);
        seen.is_calm = true;
        let (mut workers, mut useless, mut failed) = (BTreeMap::new(), Vec::new(), Vec::new());
        for pod in pods {
            let Some(worker) = self.template.worker_of(pod) else { continue };
            let since = before.remove(&worker).flatten().unwrap_or_else(Instant::now);
            let mut status = status::of(pod, self.template.is_newer_than(pod));
            match (&status, status::grace_period(pod)) {
                (WorkerStatus::Live { pending, .. }, _) => seen.is_calm &= pending.is_none(),
                (WorkerStatus::Terminating(reason), Some(grace)) if since.elapsed() > grace + STUCK_AFTER => {
                    status = WorkerStatus::Ended(reason.clone());
                }
                (WorkerStatus::Terminating(_), _) => seen.is_calm = false,
                (WorkerStatus::Ended(_), Some(_)) => {}
                (WorkerStatus::Ended(_), None) if status::has_failed(pod) && since.elapsed() < FAILED_KEPT_FOR => {
                    failed.push((since, worker.clone()));
                }
                (WorkerStatus::Ended(_), None) => useless.push(worker.clone()),
            }
            seen.workers.insert(worker.clone(), (!matches!(status, WorkerStatus::Live { .. })).then_some(since));
            workers.insert(worker, status);
        }
        for (worker, _) in before.into_iter().filter(|(_, left)| left.is_none()) {
            let reason = format!("the pod {} was deleted", self.template.pod_name(&worker));
            workers.insert(worker, WorkerStatus::Terminating(reason));
        }
        failed.sort_unstable();
        useless.extend(failed.into_iter().rev().skip(FAILED_KEPT_MAX).map(|(_, worker)| worker));
        (workers, useless)
    }
}

#[async_trait]
impl ResourceDriver for KubernetesDriver {
    async fn workers(&self) -> Result<BTreeMap<WorkerId, WorkerStatus>, DriverError> {
        let (workers, useless) = self.read(&self.api.list(&self.template.selector()).await?);
        for worker in useless.iter().take(DELETIONS_MAX) {
            if let Err(error) = self.stop(worker).await {
                tracing::warn!(%worker, %error, "the pod of an ended TaskManager cannot be deleted");
                break;
            }
        }
        Ok(workers)
    }

    async fn start(&self, worker: &WorkerId) -> Result<(), DriverError> {
        // If the outcome is unknown and the pod exists after all, the next listing finds it.
        self.api.create(&self.template.pod(worker)).await
    }

    async fn stop(&self, worker: &WorkerId) -> Result<(), DriverError> {
        self.api.delete(&self.template.pod_name(worker)).await
    }

    async fn changed(&self) {
        if self.seen().is_calm {
            std::future::pending::<()>().await;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
