//! Checks that TaskManagers see the folder for a job's checkpoints.
//!
//! A local path may mean a different folder on another machine: tasks would then write state that no other machine
//! finds. This check rejects such a job at submission. For TaskManagers that register later, and for savepoints, the
//! problem shows when the first checkpoint is completed (`checkpoint_files.rs`).

use std::path::PathBuf;
use std::time::Duration;

use futures::future::join_all;
use millrace_protocol::{Answer, Question};
use millrace_storage::{StorageAccess, StorageLocation};

use crate::error::{DispatcherError, lost_task};
use crate::resources::gateway::Gateways;

/// How long TaskManagers may take to answer. Those that do not answer are ignored.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// Refuses a local folder that a TaskManager does not see. Creates the folder if it is missing.
pub(crate) async fn check(
    storage: &StorageAccess,
    gateways: &Gateways,
    folder: &StorageLocation,
) -> Result<(), DispatcherError> {
    let task_managers = gateways.by_id();
    let StorageLocation::Local(path) = folder else { return Ok(()) };
    if task_managers.is_empty() {
        return Ok(());
    }
    let probe = Probe::create(storage, folder, path.join(format!("probe-{:016x}", rand::random::<u64>()))).await?;
    let question = &Question::Sees(probe.0.to_string_lossy().into_owned());
    let asked = task_managers.into_iter().map(|(id, gateway)| async move {
        let answer = gateway.ask(question, ANSWER_TIMEOUT).await;
        (id, answer)
    });
    let answers = join_all(asked).await;
    drop(probe);
    match answers.iter().find(|(_, answer)| matches!(answer, Ok(Answer::Sees(false)))) {
        None => Ok(()),
        Some((id, _)) => Err(DispatcherError::Invalid(format!(
            "checkpoints need shared storage: TaskManager {id} does not see the JobManager's directory {folder}. Set \
             execution.checkpointing.dir to a directory that all processes share, or to s3://bucket/prefix"
        ))),
    }
}

/// An empty file that is deleted on drop.
struct Probe(PathBuf);

impl Probe {
    async fn create(storage: &StorageAccess, folder: &StorageLocation, path: PathBuf) -> Result<Self, DispatcherError> {
        let storage = storage.clone();
        let folder = folder.clone();
        let creating = move || {
            storage.create(&folder).map_err(|error| {
                let remedy = error.remedy().unwrap_or_default();
                DispatcherError::Invalid(format!("{error}; {remedy}"))
            })?;
            let written = std::fs::write(&path, []);
            written.map_err(|error| {
                DispatcherError::Invalid(format!(
                    "cannot write checkpoints into {folder}: {error}; give every Millrace process write access, or \
                     set execution.checkpointing.dir to another directory"
                ))
            })?;
            Ok(Self(path))
        };
        tokio::task::spawn_blocking(creating).await.map_err(|error| lost_task(&error))?
    }
}

impl Drop for Probe {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_file(&self.0) {
            tracing::warn!(path = %self.0.display(), %error, "an empty probe file could not be deleted");
        }
    }
}
