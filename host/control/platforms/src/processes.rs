//! TaskManagers as processes of this machine.
//!
//! Each worker has a folder with its name. The machine's process table is the source of truth: a worker is a process
//! that was started with its folder ([`table`]). So a restarted JobManager finds its earlier workers, and no record of
//! them can be missing or stale.
//!
//! Invariants:
//! - The driver checks its own children by their exit status, not by the process table. The table briefly shows a new
//!   child without arguments, so the child would match no worker.
//! - The driver signals a process through a pidfd, which it first opens and then checks. So a signal never reaches
//!   another process that has reused the PID.
//! - Each process has its own process group: signals from a terminal reach only the JobManager.
//! - Workers outlive the JobManager, unless the options say otherwise.

mod folders;
mod members;
mod options;
mod spawner;
mod table;
mod workers;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use async_trait::async_trait;
use futures::stream::{FuturesUnordered, StreamExt};
use millrace_jobmanager::{DriverError, ResourceDriver, WorkerStatus};
use millrace_resource_core::WorkerId;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::sync::watch;

use crate::processes::folders::Folders;
use crate::processes::spawner::Spawner;
use crate::processes::workers::Workers;

pub use crate::processes::members::{MemberNote, MemberSupervisor};
pub use crate::processes::options::ProcessOptions;

/// Starts, watches and stops TaskManagers as processes of this machine.
#[derive(Debug)]
pub struct ProcessDriver {
    workers: Arc<Workers>,
    spawner: Spawner,
    /// The addresses that TaskManagers connect to; empty until they are known.
    job_managers: watch::Sender<Vec<String>>,
}

impl ProcessDriver {
    /// Creates the folder. No worker is listed or started before [`Self::connect_to`].
    ///
    /// # Errors
    /// If the folder or a thread cannot be created.
    pub fn open(options: ProcessOptions) -> io::Result<Self> {
        let folders = Folders::open(&options.folder)?;
        let spawner = Spawner::start(options, folders.clone())?;
        let workers = Arc::new(Workers::new(folders));
        Ok(Self { workers, spawner, job_managers: watch::Sender::new(Vec::new()) })
    }

    /// Sets the addresses of the JobManagers for TaskManagers: `HOST:PORT` of each.
    pub fn connect_to(&self, job_managers: Vec<String>) {
        self.job_managers.send_replace(job_managers);
    }

    async fn job_managers(&self) -> Result<Vec<String>, DriverError> {
        let mut known = self.job_managers.subscribe();
        let known = known.wait_for(|addresses| !addresses.is_empty()).await;
        known.map(|addresses| addresses.clone()).map_err(|_| DriverError("the driver has stopped".to_owned()))
    }

    /// Runs blocking work on a thread that may block.
    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Workers) -> io::Result<T> + Send + 'static,
    ) -> Result<T, DriverError> {
        let workers = Arc::clone(&self.workers);
        let done = tokio::task::spawn_blocking(move || work(&workers)).await;
        let failed = |error: &dyn std::fmt::Display| DriverError(error.to_string());
        done.map_err(|error| failed(&error))?.map_err(|error| failed(&error))
    }
}

#[async_trait]
impl ResourceDriver for ProcessDriver {
    async fn workers(&self) -> Result<BTreeMap<WorkerId, WorkerStatus>, DriverError> {
        self.job_managers().await?;
        Ok(self.blocking(Workers::list).await?.into_iter().map(|worker| (worker, WorkerStatus::RUNNING)).collect())
    }

    async fn start(&self, worker: &WorkerId) -> Result<(), DriverError> {
        let job_managers = self.job_managers().await?;
        // The spawner's thread registers the child: this call may be cancelled, and its runtime may end.
        self.spawner.start_worker(worker.clone(), job_managers, Arc::clone(&self.workers)).await
    }

    async fn stop(&self, worker: &WorkerId) -> Result<(), DriverError> {
        let worker = worker.clone();
        self.blocking(move |workers| workers.stop(&worker)).await
    }

    async fn changed(&self) {
        let (handles, kill_at) = self.workers.watched();
        let mut ended = FuturesUnordered::new();
        for handle in handles {
            #[expect(deprecated, reason = "what took its place is unsafe code; an OwnedFd keeps what that asks for")]
            if let Ok(handle) = AsyncFd::with_interest(handle, Interest::READABLE) {
                ended.push(async move { handle.readable().await.map(drop) });
            }
        }
        let one_has_ended = async {
            if ended.next().await.is_none() {
                std::future::pending::<()>().await;
            }
        };
        let one_is_to_be_killed = async {
            match kill_at {
                Some(at) => tokio::time::sleep_until(at.into()).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = one_has_ended => {}
            () = one_is_to_be_killed => {}
        }
    }
}
