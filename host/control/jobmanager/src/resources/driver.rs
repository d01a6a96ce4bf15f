//! Native mode: connects the ResourceManager to the driver that starts, stops and watches TaskManagers.
//!
//! The ResourceManager's core decides which workers should exist; a [`ResourceDriver`] starts and stops them, on this
//! machine, on Kubernetes or on YARN. One loop per leader runs between them.
//!
//! Invariants:
//! - The loop runs on its leader's runtime: a leader that has been replaced gives no more orders, and the workers that
//!   it started keep running.
//! - The driver's reports are delivered in the order of events: a listing never contradicts a start that was reported
//!   before it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use millrace_metadata::MetadataHandle;
use millrace_resource_core::{Input, WorkerId};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};

use crate::resources::notes::{Notes, WorkerStatus};

/// Maximum number of orders that wait for the driver. Each worker has one at a time, two if it is stopped while it
/// starts.
const ORDERS_MAX: usize = 4_096;

/// Maximum duration of one call to the driver.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);

/// How often the driver is asked for its workers if it reports no change.
const LIST_INTERVAL: Duration = Duration::from_secs(5);

/// The pause after a listing that failed, and the minimum pause between two listings.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
const LIST_INTERVAL_MIN: Duration = Duration::from_millis(20);

/// Maximum number of orders that are carried out between two listings.
const ORDERS_PER_LISTING_MAX: usize = 32;

/// How long a new leader leaves outdated workers alone, so that it adopts their tasks before it moves them.
const REPLACEMENT_DELAY: Duration = Duration::from_secs(10);

/// Why a driver could not carry out a call.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct DriverError(pub String);

/// Restarts the other JobManagers of the group when they die.
#[async_trait]
pub trait Supervisor: std::fmt::Debug + Send + Sync {
    /// Watches the other members while this one leads.
    async fn run(self: Arc<Self>, metadata: MetadataHandle);
}

/// Starts, stops and watches workers, such as processes or pods, each with one TaskManager.
///
/// A driver only follows orders. Its workers outlive the leader, and the next leader lists them. A leader makes one
/// call at a time, but a call of the previous leader may still be in progress.
#[async_trait]
pub trait ResourceDriver: Debug + Send + Sync {
    /// Returns all workers that this driver can reach, whichever leader of this cluster started them.
    ///
    /// # Errors
    /// If they cannot be listed for now. The caller tries again.
    async fn workers(&self) -> Result<BTreeMap<WorkerId, WorkerStatus>, DriverError>;

    /// Starts a worker: a TaskManager whose `taskmanager.resource-id` is the worker's name. After this returns,
    /// [`Self::workers`] lists the worker until it ends, even if it has not registered yet.
    ///
    /// # Errors
    /// If the worker cannot be started. The driver must then leave nothing behind.
    async fn start(&self, worker: &WorkerId) -> Result<(), DriverError>;

    /// Asks a worker to exit, and kills it after a grace period. Does not wait for the exit. Succeeds if the worker has
    /// already ended.
    ///
    /// # Errors
    /// If the worker could not be asked. The caller tries again later.
    async fn stop(&self, worker: &WorkerId) -> Result<(), DriverError>;

    /// Completes when the result of [`Self::workers`] may have changed. It may complete without a change, and may miss
    /// some: the driver is also asked periodically.
    async fn changed(&self);
}

/// An order of the ResourceManager.
#[derive(Debug)]
pub(crate) enum Order {
    Start(WorkerId),
    Stop(WorkerId),
}

/// Starts the loop on the current runtime, and returns the channel for its orders.
pub(crate) fn spawn(
    driver: Arc<dyn ResourceDriver>,
    reports: mpsc::Sender<Input>,
    notes: Notes,
) -> mpsc::Sender<Order> {
    let (orders, receiver) = mpsc::channel(ORDERS_MAX);
    let replaces_from = Instant::now() + REPLACEMENT_DELAY;
    tokio::spawn(Loop { driver, reports, notes, stopped: BTreeSet::new(), replaces_from }.run(receiver));
    orders
}

struct Loop {
    driver: Arc<dyn ResourceDriver>,
    reports: mpsc::Sender<Input>,
    notes: Notes,
    /// The workers that this leader has told to stop, while the driver lists them.
    stopped: BTreeSet<WorkerId>,
    replaces_from: Instant,
}

impl Loop {
    /// Passes orders to the driver, and its reports to the ResourceManager, until either is gone.
    async fn run(mut self, mut orders: mpsc::Receiver<Order>) -> Option<()> {
        let mut batch = Vec::new();
        loop {
            let interval = match limited(self.driver.workers()).await {
                Ok(workers) => {
                    self.notes.listed(&workers);
                    self.stopped.retain(|worker| workers.contains_key(worker));
                    for input in reports(&workers, &self.stopped, self.replaces_from <= Instant::now()) {
                        self.reports.send(input).await.ok()?;
                    }
                    LIST_INTERVAL
                }
                Err(error) => {
                    if self.notes.failed(format!("the TaskManagers cannot be listed: {error}")) {
                        tracing::warn!(%error, "cannot determine which TaskManagers are running");
                    }
                    RETRY_INTERVAL
                }
            };
            tokio::select! {
                received = orders.recv_many(&mut batch, ORDERS_PER_LISTING_MAX) => (received > 0).then_some(())?,
                () = tokio::time::sleep(interval) => {}
                () = changed(self.driver.as_ref()) => {}
            }
            for order in batch.drain(..) {
                if let Some(input) = self.execute(order).await {
                    self.reports.send(input).await.ok()?;
                }
            }
        }
    }

    async fn execute(&mut self, order: Order) -> Option<Input> {
        match order {
            Order::Start(worker) => match limited(self.driver.start(&worker)).await {
                Ok(()) => {
                    tracing::info!(%worker, "a TaskManager is being started");
                    Some(Input::WorkerStarted { worker })
                }
                Err(error) => {
                    tracing::error!(%worker, %error, "a TaskManager could not be started");
                    self.notes.failed(format!("a TaskManager could not be started: {error}"));
                    Some(Input::WorkerNotStarted { worker })
                }
            },
            Order::Stop(worker) => {
                match limited(self.driver.stop(&worker)).await {
                    Ok(()) => tracing::info!(%worker, "a TaskManager is being stopped"),
                    Err(error) => tracing::error!(%worker, %error, "a TaskManager could not be stopped"),
                }
                self.stopped.insert(worker);
                None
            }
        }
    }
}

/// Returns a listing as the ResourceManager sees it. A worker that somebody else terminates counts as gone, so that it
/// is replaced at once. One that this leader has `stopped` stays listed, so that its TaskManager stays refused.
fn reports(listed: &BTreeMap<WorkerId, WorkerStatus>, stopped: &BTreeSet<WorkerId>, may_replace: bool) -> [Input; 2] {
    let (mut workers, mut outdated) = (BTreeSet::new(), BTreeSet::new());
    let mut may_replace = may_replace;
    for (worker, status) in listed {
        match status {
            WorkerStatus::Live { outdated: is_outdated, .. } => {
                workers.insert(worker.clone());
                outdated.extend(is_outdated.then(|| worker.clone()));
            }
            WorkerStatus::Terminating(_) if stopped.contains(worker) => drop(workers.insert(worker.clone())),
            WorkerStatus::Terminating(_) => may_replace = false,
            WorkerStatus::Ended(_) => {}
        }
    }
    let outdated = Input::WorkersOutdated { workers: if may_replace { outdated } else { BTreeSet::new() } };
    let workers = Input::WorkersListed { workers };
    // The ResourceManager acts after each input, and must not begin a replacement by the previous listing.
    if may_replace { [workers, outdated] } else { [outdated, workers] }
}

/// Completes when the driver reports a change, but not before [`LIST_INTERVAL_MIN`].
async fn changed(driver: &dyn ResourceDriver) {
    tokio::time::sleep(LIST_INTERVAL_MIN).await;
    driver.changed().await;
}

async fn limited<T>(call: impl Future<Output = Result<T, DriverError>>) -> Result<T, DriverError> {
    let late = || DriverError(format!("no answer within {} s", CALL_TIMEOUT.as_secs()));
    timeout(CALL_TIMEOUT, call).await.unwrap_or_else(|_| Err(late()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(names: &[&str]) -> BTreeSet<WorkerId> {
        names.iter().map(|name| WorkerId((*name).to_owned())).collect()
    }

    #[test]
    fn a_worker_that_others_terminate_is_gone_and_pauses_the_replacement() {
        let statuses = [
            ("old", WorkerStatus::Live { pending: None, outdated: true }),
            ("leaving", WorkerStatus::Terminating("deleted".to_owned())),
            ("dead", WorkerStatus::Ended("OOMKilled".to_owned())),
        ];
        let listed = statuses.map(|(name, status)| (WorkerId(name.to_owned()), status)).into();
        assert_eq!(
            reports(&listed, &ids(&[]), true),
            [Input::WorkersOutdated { workers: ids(&[]) }, Input::WorkersListed { workers: ids(&["old"]) }]
        );
        assert_eq!(
            reports(&listed, &ids(&["leaving", "dead"]), true),
            [
                Input::WorkersListed { workers: ids(&["leaving", "old"]) },
                Input::WorkersOutdated { workers: ids(&["old"]) }
            ]
        );
    }
}
