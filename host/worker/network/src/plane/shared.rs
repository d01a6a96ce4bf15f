//! The state that all connections of a data plane share.

use std::sync::Arc;

use millrace_types::TaskManagerId;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::AbortHandle;

use crate::plane::gauge::{Gauges, WatchedGauge};
use crate::plane::options::DataPlaneOptions;
use crate::plane::refusals::{Fault, Refusals};

/// Ends a task when it is dropped.
#[derive(Debug)]
pub(crate) struct AbortOnDrop(AbortHandle);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) id: TaskManagerId,
    pub(crate) options: DataPlaneOptions,
    pub(crate) refusals: Refusals,
    pub(crate) gauges: Gauges,
    runtime: Handle,
    closing: watch::Sender<bool>,
    /// Number of running futures.
    live: WatchedGauge,
    /// Counts outgoing channels whose final frame was sent but may still be in transit.
    pub(crate) ending: WatchedGauge,
}

impl Shared {
    pub(crate) fn new(options: DataPlaneOptions, id: TaskManagerId, runtime: Handle) -> Self {
        Self {
            id,
            options,
            refusals: Refusals::default(),
            gauges: Gauges::default(),
            runtime,
            closing: watch::Sender::new(false),
            live: WatchedGauge::default(),
            ending: WatchedGauge::default(),
        }
    }

    /// Runs a future on the data plane's threads.
    pub(crate) fn spawn(self: &Arc<Self>, future: impl Future<Output = ()> + Send + 'static) {
        self.spawn_counted(future);
    }

    /// Runs a future until the returned guard is dropped.
    pub(crate) fn spawn_aborting(self: &Arc<Self>, future: impl Future<Output = ()> + Send + 'static) -> AbortOnDrop {
        AbortOnDrop(self.spawn_counted(future))
    }

    fn spawn_counted(self: &Arc<Self>, future: impl Future<Output = ()> + Send + 'static) -> AbortHandle {
        let live = self.live.count();
        let future = async move {
            future.await;
            drop(live);
        };
        self.runtime.spawn(future).abort_handle()
    }

    /// Counts and logs why a connection has ended.
    pub(crate) fn note(&self, fault: &Fault, peer: &str, address: &str) {
        match fault {
            Fault::Refused { refusal, text } => {
                self.refusals.count(*refusal);
                tracing::warn!(peer, address, reason = refusal.as_str(), "a data connection was refused: {text}");
            }
            Fault::Io(_) | Fault::Other(_) => tracing::debug!(peer, address, "a data connection ended: {fault}"),
        }
    }

    /// Ends all connections.
    pub(crate) fn close(&self) {
        self.closing.send_replace(true);
    }

    /// Waits until the data plane closes. Cancel-safe.
    pub(crate) async fn closed(&self) {
        // `self` holds the sender, so there is no error.
        let _ = self.closing.subscribe().wait_for(|closing| *closing).await;
    }

    /// Waits until no future runs. Cancel-safe.
    pub(crate) async fn ended(&self) {
        self.live.zero().await;
    }
}
