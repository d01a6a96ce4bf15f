//! Native mode: connects the ResourceManager to the driver that starts, stops and watches TaskManagers.
//!
//! The ResourceManager's core decides which workers should exist; a [`ResourceDriver`] starts and stops them, on this
//! machine ([`crate::ProcessDriver`]) or on another kind of cluster. One loop per leader runs between them.
//!
//! Invariants:
//! - The loop runs on its leader's runtime: a leader that has been replaced gives no more orders, and the workers that
//!   it started keep running.
//! - The driver's reports are delivered in the order of events: a listing never contradicts a start that was reported
//!   before it.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use millrace_resource_core::{Input, WorkerId};
use tokio::sync::mpsc;
use tokio::time::timeout;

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

/// Why a driver could not carry out a call.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct DriverError(pub String);

/// Starts, stops and watches workers, such as processes or pods, each with one TaskManager.
///
/// A driver only follows orders. Its workers outlive the leader, and the next leader lists them. A leader makes one
/// call at a time, but a call of the previous leader may still be in progress.
#[async_trait]
pub trait ResourceDriver: Debug + Send + Sync {
    /// Returns all live workers that this driver can reach, whichever leader of this cluster started them.
    ///
    /// # Errors
    /// If they cannot be listed for now. The caller tries again.
    async fn workers(&self) -> Result<BTreeSet<WorkerId>, DriverError>;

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
pub(crate) fn spawn(driver: Arc<dyn ResourceDriver>, reports: mpsc::Sender<Input>) -> mpsc::Sender<Order> {
    let (orders, receiver) = mpsc::channel(ORDERS_MAX);
    tokio::spawn(run(driver, receiver, reports));
    orders
}

/// Passes orders to the driver, and its reports to the ResourceManager, until either is gone.
async fn run(driver: Arc<dyn ResourceDriver>, mut orders: mpsc::Receiver<Order>, reports: mpsc::Sender<Input>) {
    loop {
        let listed = limited(driver.workers()).await;
        let (input, interval) = match listed {
            Ok(workers) => (Some(Input::WorkersListed { workers }), LIST_INTERVAL),
            Err(error) => {
                tracing::warn!(%error, "cannot determine which TaskManagers are running");
                (None, RETRY_INTERVAL)
            }
        };
        if let Some(input) = input
            && reports.send(input).await.is_err()
        {
            return;
        }
        tokio::select! {
            order = orders.recv() => match order {
                Some(order) => {
                    if let Some(input) = execute(driver.as_ref(), order).await
                        && reports.send(input).await.is_err()
                    {
                        return;
                    }
                }
                None => return,
            },
            () = tokio::time::sleep(interval) => {}
            () = changed(driver.as_ref()) => {}
        }
    }
}

/// Completes when the driver reports a change, but not before [`LIST_INTERVAL_MIN`].
async fn changed(driver: &dyn ResourceDriver) {
    tokio::time::sleep(LIST_INTERVAL_MIN).await;
    driver.changed().await;
}

async fn execute(driver: &dyn ResourceDriver, order: Order) -> Option<Input> {
    match order {
        Order::Start(worker) => match limited(driver.start(&worker)).await {
            Ok(()) => {
                tracing::info!(%worker, "a TaskManager is being started");
                Some(Input::WorkerStarted { worker })
            }
            Err(error) => {
                tracing::error!(%worker, %error, "a TaskManager could not be started");
                Some(Input::WorkerNotStarted { worker })
            }
        },
        Order::Stop(worker) => {
            match limited(driver.stop(&worker)).await {
                Ok(()) => tracing::info!(%worker, "a TaskManager is being stopped"),
                Err(error) => tracing::error!(%worker, %error, "a TaskManager could not be stopped"),
            }
            None
        }
    }
}

async fn limited<T>(call: impl Future<Output = Result<T, DriverError>>) -> Result<T, DriverError> {
    let late = || DriverError(format!("no answer within {} s", CALL_TIMEOUT.as_secs()));
    timeout(CALL_TIMEOUT, call).await.unwrap_or_else(|_| Err(late()))
}
