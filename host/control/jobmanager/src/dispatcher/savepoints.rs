//! The Dispatcher's savepoints, with or without stopping the job, their disposal, and checkpoints on request.

use millrace_job_core::{Input, StopMode};
use millrace_storage::StorageLocation;
use millrace_types::{Failure, FailureKind, JobId, TriggerId};

use crate::checkpoints::checkpoint_files;
use crate::checkpoints::checkpoint_folders;
use crate::checkpoints::start;
use crate::dispatcher::TenantDispatcher;
use crate::dispatcher::jobs::JobInfo;
use crate::error::DispatcherError;
use crate::job::operations::{Kind, OperationKey, Outcome};
use crate::job::run_settings::RunSettings;
use crate::job_master::inbox::MasterInput;

/// A request for a savepoint.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SavepointRequest {
    /// Parent folder; by default the run's or the cluster's folder of savepoints.
    pub target: Option<String>,
    /// The trigger id with which the client polls the outcome; random by default.
    pub trigger: Option<TriggerId>,
    /// Whether the job stops afterwards, and whether its sources are drained before.
    pub stop: Option<StopMode>,
}

impl TenantDispatcher {
    /// Requests a savepoint. A repeated request with the same id does nothing.
    pub async fn savepoint(&self, job: JobId, request: SavepointRequest) -> Result<TriggerId, DispatcherError> {
        let info = self.running(job)?;
        if request.stop.is_none() {
            self.quotas().check_state().await?;
        }
        let folder = self.savepoint_folder(&info, request.target.as_deref()).await?.to_string().into();
        let stop = request.stop;
        let input = |request| MasterInput::Core(Input::SavepointRequested { request, folder, stop });
        self.ask(job, Kind::Savepoint, request.trigger, input).await
    }

    /// Returns a new folder for a savepoint of a job. The parent folder comes from the request, the run's options or
    /// the cluster's options, in that order.
    pub(crate) async fn savepoint_folder(
        &self,
        job: &JobInfo,
        stated: Option<&str>,
    ) -> Result<StorageLocation, DispatcherError> {
        let settings = RunSettings::parse(&job.record.submission.settings)?;
        let options = &self.services.options;
        let configured = match settings.savepoint_dir() {
            Some(stated) => Some(checkpoint_folders::within_roots(options, &self.tenant, stated).await?),
            None => options.savepoint_dir.clone(),
        };
        checkpoint_folders::savepoint_folder(options, configured.as_ref(), stated, (&self.tenant, job.view.job)).await
    }

    /// Requests a checkpoint now.
    pub async fn checkpoint(&self, job: JobId, trigger: Option<TriggerId>) -> Result<TriggerId, DispatcherError> {
        self.running(job)?;
        let input = |request| MasterInput::Core(Input::CheckpointRequested { request });
        self.ask(job, Kind::Checkpoint, trigger, input).await
    }

    /// Returns the outcome of a savepoint; `None` while it is under way.
    pub fn savepoint_outcome(&self, job: JobId, trigger: TriggerId) -> Result<Option<Outcome>, DispatcherError> {
        self.outcome(Some(job), trigger, Kind::Savepoint)
    }

    /// Returns the outcome of a requested checkpoint; `None` while it is under way.
    pub fn checkpoint_outcome(&self, job: JobId, trigger: TriggerId) -> Result<Option<Outcome>, DispatcherError> {
        self.outcome(Some(job), trigger, Kind::Checkpoint)
    }

    /// Runs the deletion of a savepoint as an operation whose outcome clients can query.
    pub(crate) fn begin_disposal(
        &self,
        deletion: impl Future<Output = Result<(), DispatcherError>> + Send + 'static,
    ) -> Result<TriggerId, DispatcherError> {
        let trigger = TriggerId::from_bytes(rand::random());
        let key = OperationKey { tenant: self.tenant.clone(), job: None, trigger };
        self.services.operations.begin(key.clone(), Kind::Disposal)?;
        let dispatcher = self.clone();
        tokio::spawn(async move {
            let deleted = deletion.await;
            dispatcher.services.operations.end(&key, |_| match deleted {
                Ok(()) => Outcome::Disposed,
                Err(error) => Outcome::Failed(Box::new(Failure::new(FailureKind::Checkpoint, error.to_string()))),
            });
        });
        Ok(trigger)
    }

    /// Returns the outcome of a disposal; `None` while it is under way.
    pub fn disposal_outcome(&self, trigger: TriggerId) -> Result<Option<Outcome>, DispatcherError> {
        self.outcome(None, trigger, Kind::Disposal)
    }

    pub(crate) async fn delete_savepoint(&self, path: &str) -> Result<(), DispatcherError> {
        let (folder, description) = start::named(&self.services.options, &self.tenant, path).await?;
        let _held = self.services.folders.hold_unused(&self.tenant, &folder, None).await?;
        checkpoint_files::delete_foreign(&self.services.options.storage, &folder, &description.checkpoint).await?;
        self.services.records.touch_storage(&self.tenant);
        Ok(())
    }
}
