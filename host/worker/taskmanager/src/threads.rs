//! The threads of a TaskManager, except those of its control loop.

use millrace_network::{DataPlane, DataPlaneOptions, Exchange};
use millrace_types::TaskManagerId;
use tokio::runtime::{Builder, Handle, Runtime};

use crate::error::TaskManagerError;

/// Number of threads that serve connections with other TaskManagers. They are separate from the task threads, so that a
/// long guest call does not delay the records of other tasks.
const DATA_THREADS: usize = 1;

/// Maximum number of threads for blocking work, which start as they are needed. A task's upload holds one while it waits
/// for another, so there have to be several for each task.
const BLOCKING_THREADS_MAX: usize = 16 * 1024;

/// A runtime. Dropping it does not wait for its tasks, so it may be dropped where blocking is not allowed.
pub(crate) struct Threads(Option<Runtime>);

impl Threads {
    pub(crate) fn start(name: &str, threads: usize) -> Result<Self, TaskManagerError> {
        let runtime = Builder::new_multi_thread()
            .worker_threads(threads.max(1))
            .max_blocking_threads(BLOCKING_THREADS_MAX)
            .thread_name(name)
            .enable_all()
            .build()
            .map_err(TaskManagerError::Thread)?;
        Ok(Self(Some(runtime)))
    }

    pub(crate) fn handle(&self) -> Option<&Handle> {
        self.0.as_ref().map(Runtime::handle)
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

/// The data plane to other TaskManagers, and the threads that it runs on.
pub(crate) struct DataLink {
    pub plane: DataPlane,
    _threads: Threads,
}

impl DataLink {
    pub(crate) fn start(
        options: DataPlaneOptions,
        id: &TaskManagerId,
        exchange: &Exchange,
    ) -> Result<Self, TaskManagerError> {
        let threads = Threads::start("millrace-data", DATA_THREADS)?;
        let handle = threads.handle().ok_or(TaskManagerError::Stopped)?;
        let plane = DataPlane::bind(options, id.clone(), exchange.clone(), handle)?;
        Ok(Self { plane, _threads: threads })
    }
}
