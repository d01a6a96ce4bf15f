//! Errors of a TaskManager itself. Errors of its tasks are in their reports.

use std::io;
use std::path::PathBuf;

use millrace_network::DataPlaneError;
use millrace_network::control::ControlError;

/// Why a TaskManager cannot start or answer.
#[derive(Debug, thiserror::Error)]
pub enum TaskManagerError {
    /// The folder for the tasks' logs cannot be created.
    #[error("the directory {} for task logs cannot be created: {source}; choose another --data-dir", path.display())]
    LogDirectory { path: PathBuf, source: io::Error },
    /// The folder for state on disk cannot be created.
    #[error("the directory {} for task state cannot be created: {source}; choose another --data-dir", path.display())]
    ScratchDirectory { path: PathBuf, source: io::Error },
    /// A thread cannot be started.
    #[error("a thread of the TaskManager cannot be started: {0}; allow the process more threads (ulimit -u)")]
    Thread(io::Error),
    /// No JobManager accepted the registration.
    #[error(
        "no JobManager has accepted this TaskManager: {0}; is its --jobmanager address right, and is the JobManager \
         running?"
    )]
    Registration(ControlError),
    /// No JobManager address was given.
    #[error("no JobManager is configured: pass --jobmanager HOST:PORT")]
    NoJobManager,
    /// The TaskManager cannot receive records from other TaskManagers.
    #[error(transparent)]
    DataPlane(#[from] DataPlaneError),
    /// The TaskManager has stopped.
    #[error("the TaskManager has stopped")]
    Stopped,
}
