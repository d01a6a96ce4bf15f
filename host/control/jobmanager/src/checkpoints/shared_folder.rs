//! Checks that some TaskManager sees the folder for a job's checkpoints.
//!
//! A local path may mean a different folder on another machine. If that is so on all of them, the option is wrong, and the
//! job is rejected at once. Otherwise the job just keeps away from those machines (`probes/storage.rs`).

use std::path::{Path, PathBuf};
use std::time::Duration;

use futures::future::join_all;
use millrace_protocol::{Answer, Question};
use millrace_storage::{StorageAccess, StorageLocation};

use crate::error::{DispatcherError, lost_task};
use crate::resources::gateway::Gateways;

/// How long TaskManagers may take to answer. One that does not answer may see the folder.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// Refuses a local folder that no TaskManager sees. Creates the folder if it is missing.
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
    let probe = ProbeFile::create(storage, path).await?;
    let question = &probe.question();
    let asked = task_managers.into_iter().map(|(id, gateway)| async move {
        let answer = gateway.ask(question, ANSWER_TIMEOUT).await;
        (id, answer)
    });
    let answers = join_all(asked).await;
    drop(probe);

    let is_seen_by_none = answers.iter().all(|(_, answer)| matches!(answer, Ok(Answer::Sees(false))));
    match answers.first().filter(|_| is_seen_by_none) {
        None => Ok(()),
        Some((id, _)) => Err(DispatcherError::Invalid(format!(
            "checkpoints need shared storage: TaskManager {id} does not see the JobManager's directory {folder}. Set \
             execution.checkpointing.dir to a directory that all processes share, or to s3://bucket/prefix"
        ))),
    }
}

/// An empty file that is deleted on drop.
pub(crate) struct ProbeFile(PathBuf);

impl ProbeFile {
    /// Returns the question whether a TaskManager sees this file.
    pub(crate) fn question(&self) -> Question {
        Question::Sees(self.0.to_string_lossy().into_owned())
    }

    /// Also creates the folder if it is missing.
    pub(crate) async fn create(storage: &StorageAccess, folder: &Path) -> Result<Self, DispatcherError> {
        let path = folder.join(format!("probe-{:016x}", rand::random::<u64>()));
        let storage = storage.clone();
        let folder = StorageLocation::from(folder);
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

impl Drop for ProbeFile {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_file(&self.0) {
            tracing::warn!(path = %self.0.display(), %error, "an empty probe file could not be deleted");
        }
    }
}
