//! Compiles components before their tasks arrive, so that a failover to this TaskManager does not wait for compilation.
//!
//! Invariants:
//! - Components are compiled one at a time, at low priority: running tasks come first.
//! - The queue and the cache are bounded. Components that do not fit are compiled when their task arrives.

use std::sync::Arc;

use millrace_types::{Digest, TenantId};
use tokio::sync::mpsc;

use crate::run::TaskEnvironment;

/// Maximum number of components waiting to be compiled. Further ones are left to the tasks that need them.
const WAITING_MAX: usize = 256;

/// The queue of components to compile. Dropping it stops the worker.
pub(crate) struct Prefetches {
    waiting: mpsc::Sender<(TenantId, Digest)>,
    worker: tokio::task::JoinHandle<()>,
}

impl Prefetches {
    /// Starts the worker on the current runtime.
    pub(crate) fn start(environment: Arc<TaskEnvironment>) -> Self {
        let (waiting, mut named) = mpsc::channel::<(TenantId, Digest)>(WAITING_MAX);
        let worker = async move {
            while let Some((tenant, digest)) = named.recv().await {
                match environment.components.prefetch(&tenant, digest).await {
                    Ok(true) => tracing::debug!(component = %digest, "a component is ready for its tasks"),
                    Ok(false) => tracing::debug!(component = %digest, "there is no capacity to precompile a component"),
                    // A task that needs the component tries again, and reports the error to its job.
                    Err(error) => tracing::warn!(component = %digest, %error, "a component was not precompiled"),
                }
            }
        };
        Self { waiting, worker: tokio::spawn(worker) }
    }

    /// Queues components to be compiled.
    pub(crate) fn add(&self, tenant: &TenantId, components: Vec<Digest>) {
        for digest in components {
            if self.waiting.try_send((tenant.clone(), digest)).is_err() {
                tracing::debug!(component = %digest, "too many components are queued for precompilation");
            }
        }
    }
}

impl Drop for Prefetches {
    fn drop(&mut self) {
        self.worker.abort();
    }
}
