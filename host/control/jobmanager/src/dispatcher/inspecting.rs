//! Finds the snapshot in which a user looks at state. Tasks take no part in that, except by a checkpoint.

use std::time::Duration;

use millrace_job_core::CompletedCheckpoint;
use millrace_types::JobId;

use crate::checkpoints::checkpoint_files;
use crate::dispatcher::TenantDispatcher;
use crate::error::DispatcherError;
use crate::inspection::Inspection;
use crate::job::operations::Kind;
use crate::job::run_settings::RECOVERY_PATH;

/// How long a user waits for a new checkpoint before the last one is read.
const CHECKPOINT_TIMEOUT: Duration = Duration::from_secs(10);

/// How often a read begins again because a newer checkpoint has replaced its files.
const READS_MAX: usize = 5;

impl TenantDispatcher {
    /// Reads the description of a job's newest checkpoint.
    pub(super) async fn newest_checkpoint(&self, job: JobId) -> Result<Option<CompletedCheckpoint>, DispatcherError> {
        let mut reads = 1;
        loop {
            let Some(pointer) = self.job(job)?.record.checkpoints.last().cloned() else { return Ok(None) };
            let folder = checkpoint_files::parse(&pointer.folder)?;
            match checkpoint_files::read_pointer(&self.services.options.storage, job, &pointer).await {
                Err(_) if reads < READS_MAX => reads += 1,
                read => {
                    let mut checkpoint = CompletedCheckpoint::clone(&read?.checkpoint);
                    checkpoint.folder.get_or_insert_with(|| folder.parent().to_string().into());
                    return Ok(Some(checkpoint));
                }
            }
        }
    }

    /// Opens the state of a job's operator, or only lists the operators. A job that runs takes a checkpoint first.
    pub async fn inspect_job(&self, job: JobId, uid: Option<&str>) -> Result<Inspection, DispatcherError> {
        // A job that keeps failing takes none, and its last one is what the user wants to see.
        if let Ok(trigger) = self.checkpoint(job, None).await {
            let _ = tokio::time::timeout(CHECKPOINT_TIMEOUT, self.ended(job, trigger, Kind::Checkpoint)).await;
        }
        let mut reads = 1;
        while let Some(checkpoint) = self.newest_checkpoint(job).await? {
            match Inspection::open(&self.services.options.storage, checkpoint, uid).await {
                Err(DispatcherError::Unavailable(_)) if reads < READS_MAX => reads += 1,
                opened => return opened?.within(self.services.bundles.sandbox().memory_budget(), &self.tenant).await,
            }
        }
        let info = self.job(job)?;
        match info.record.submission.settings.get(RECOVERY_PATH).filter(|_| !info.record.status.is_terminal()) {
            Some(path) => self.inspect_savepoint(path, uid).await,
            None => Err(DispatcherError::Conflict(format!(
                "job {job} is {}, and has no checkpoint to read: retry when all its tasks are running, or specify a \
                 savepoint",
                info.view.status
            ))),
        }
    }

    /// Like [`Self::inspect_job`], for the id or the path of a savepoint or a retained checkpoint.
    pub async fn inspect_savepoint(&self, savepoint: &str, uid: Option<&str>) -> Result<Inspection, DispatcherError> {
        let opened = Inspection::open(&self.services.options.storage, self.read_state(savepoint).await?.1, uid).await?;
        opened.within(self.services.bundles.sandbox().memory_budget(), &self.tenant).await
    }
}
