//! The Dispatcher's jobs: run, list, details, cancel, results.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use millrace_connector_registry::JobComponents;
use millrace_graph::StreamGraph;
use millrace_job_core::{CompletedCheckpoint, Input, JobView, StartFrom, fit_graph};
use millrace_metadata::MetadataError;
use millrace_metadata_core::{Command, JobRecord, JobSubmission, Rejection};
use millrace_storage::{Manifest, StorageLocation};
use millrace_types::{
    BundleId, Failure, FailureKind, JobEnvironment, JobId, JobStatus, StateBackendKind, TaskManagerId, Timestamp,
    Warning, WarningCode,
};
use tokio::time::Instant;

use crate::checkpoints::shared_folder;
use crate::checkpoints::source_starts::SourceStarts;
use crate::checkpoints::start;
use crate::clock;
use crate::dispatcher::TenantDispatcher;
use crate::dispatcher::{claims, warnings};
use crate::error::DispatcherError;
use crate::job::job_spec::{JobInputs, job_spec};
use crate::job::results::{ResultRows, ResultsError, collects};
use crate::job::run_settings::{RECOVERY_PATH, RunSettings, option_bytes_max};
use crate::job::views::root_failure;
use crate::job::views::{current_view, live_tasks};
use crate::job_master::inbox::MasterInput;
use crate::planning::planner::Plan;
use crate::planning::sql::idle_timeout;
use crate::planning::variables;
use crate::tenancy::kept;

/// Limits on the number and total size of a run's arguments.
const ARGS_MAX: usize = 1_000;
const ARGS_BYTES_MAX: usize = 256 * 1024;

/// Maximum wait of a request for results.
const RESULTS_WAIT_MS_MAX: u64 = 30_000;

/// A request to run a bundle.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RunRequest {
    /// The job's id; random by default.
    pub job: Option<JobId>,
    /// The component with the builder, if the client names one.
    pub entry: Option<String>,
    pub args: Vec<String>,
    /// Environment variables, with their references to secrets.
    pub env: BTreeMap<String, String>,
    /// When this version of the job was deployed; by default now. Only the cluster sets it.
    pub deployed_at: Option<Timestamp>,
    /// The default parallelism of operators.
    pub parallelism: Option<u32>,
    pub options: BTreeMap<String, String>,
    /// The job whose admission this one inherits. Only the cluster sets it.
    pub replaces: Option<JobId>,
}

/// A job: its record, and its current state.
#[derive(Debug, Clone)]
pub struct JobInfo {
    pub record: Arc<JobRecord>,
    pub view: JobView,
}

/// A job that was just submitted.
#[derive(Debug, Clone)]
pub struct Submitted {
    pub job: JobId,
    /// The builder's warnings, and how the job's sources and code differ from the savepoint that it starts from.
    pub notes: Vec<Warning>,
}

impl JobInfo {
    /// Returns whether its status says that it has failed, although a user has ended it.
    pub fn has_ended_on_request(&self) -> bool {
        if self.view.status != JobStatus::Failed {
            return false;
        }

        // The view ends a moment before the record does.
        let failure = self.record.failure.clone().or_else(|| root_failure(&self.view));
        failure.is_some_and(|failure| failure.is_end_on_request())
    }

    /// Returns the TaskManagers that have tasks of the job.
    pub fn task_managers(&self) -> BTreeSet<TaskManagerId> {
        live_tasks(&self.view).into_iter().map(|(_, task_manager)| task_manager).collect()
    }
}

/// Marks a failed request to the storage as temporary. A change then tries again, instead of leaving its job stopped.
fn as_outage(failure: Failure) -> Failure {
    if failure.kind == FailureKind::Checkpoint { Failure { kind: FailureKind::Storage, ..failure } } else { failure }
}

impl TenantDispatcher {
    /// Runs a bundle. When this returns, the job is in the metadata log and survives the client and this process.
    pub async fn run(&self, id: &BundleId, request: RunRequest) -> Result<Submitted, DispatcherError> {
        self.quotas().check_state_beside(request.options.get(RECOVERY_PATH).map(String::as_str)).await?;
        self.quotas().check_free_place(request.job)?;
        Box::pin(self.run_admitted(id, request)).await
    }

    /// Reads the state that a run starts from, if any. Also returns the job that has written it.
    async fn start_from(&self, settings: &RunSettings) -> Result<Option<(StartFrom, JobId)>, DispatcherError> {
        let mut found = start::start_from(&self.services.options, &self.tenant, settings).await?;
        if let Some((start, _)) = &mut found {
            let checkpoint = Arc::make_mut(&mut start.from.checkpoint);
            self.services.calls.streams.drop_committed_output(&self.tenant, checkpoint).await;
        }
        Ok(found)
    }

    /// As [`Self::run`], whatever the tenant has stored. The caller has checked that earlier.
    pub(crate) async fn run_admitted(
        &self,
        id: &BundleId,
        mut request: RunRequest,
    ) -> Result<Submitted, DispatcherError> {
        let services = &self.services;
        self.locate_savepoint(&mut request).await;
        self.add_default_options(id, &mut request).await?;
        self.keep_time_of_first_submission(&mut request);
        let settings = RunSettings::parse(&request.options)?;
        settings.job_options(&services.options)?;
        let checkpoints = settings.checkpoint_options(&services.options)?;
        // Held until the job is recorded.
        let _held = services.folders.hold(&self.tenant, &settings).await?;
        let (start_from, saved_by) = self.start_from(&settings).await?.unzip();
        if let Some(start) = start_from.as_ref().filter(|start| start.claim) {
            services.folders.check_claim(&self.tenant, &start.from.location, request.job).await?;
        }
        let (plan, parallelism) = self.planned(id, &request, &settings).await?;
        let env = self.environment_of(&plan).await?;
        if let Some(start) = &start_from {
            // The JobMaster checks this again; here the client learns of a mismatch at once.
            fit_graph(&plan.job_graph, &start.from.checkpoint, start.allow_non_restored_state)?;
        }
        services.records.wait_until_current().await?;
        let job = request.job.unwrap_or_else(|| JobId::from_bytes(rand::random()));
        self.check_claims(job, &plan.stream_graph).await?;
        self.catalog().check_tables(&plan.stream_graph, &request.options, checkpoints.interval_ms.is_some())?;
        claims::check_alignment(&plan.stream_graph, checkpoints.unaligned)?;
        let folder = start::checkpoint_folder(&services.options, &settings, (&self.tenant, job)).await?;
        if checkpoints.interval_ms.is_some() {
            self.check_folder_is_shared(&folder, request.replaces.is_some()).await?;
        }
        let from = start_from.as_ref().map(|start| &*start.from.checkpoint);
        let is_new = services.records.state().job(&self.tenant, job).is_none();
        if is_new {
            self.catalog().check_keeps_rows(&plan.stream_graph, from)?;
            Box::pin(self.catalog().note_replaced_jobs(&plan.stream_graph)).await?;
        }
        let goes_on = start_from.as_ref().is_some_and(|start| start.from.location.starts_with(&format!("{folder}/")));
        if is_new && request.job.is_some() && !goes_on {
            kept::check_unused(&services.options.storage, &folder).await?;
        }
        let mut starts = if is_new {
            let run = (request.args.as_slice(), &env, parallelism);
            self.decide_starts(job, (&plan, run), from, &folder, checkpoints.interval_ms.is_some()).await?
        } else {
            SourceStarts::read(&services.options.storage, &folder).await.map_err(as_outage)?.unwrap_or_default()
        };
        let foreign = from.filter(|_| saved_by.is_some_and(|job| self.job(job).is_err()));
        starts.notes.extend(foreign.and_then(warnings::of_foreign));
        starts.notes.extend(saved_by.and_then(|job| warnings::of_continued(from?, &self.job(job).ok()?.record)));
        // A named job gets only the notes above, because the trial of its new version reports on the state's types.
        let of_other_code = from.and_then(|saved| warnings::of_other_code(saved, &plan, &request.args));
        let mut notes = plan.warnings.clone();
        notes.extend(starts.notes.iter().chain(&of_other_code).map(|text| WarningCode::RestoredState.warning(text)));

        let name = settings.name().unwrap_or(&plan.stream_graph.name).to_owned();
        let encode = |error: postcard::Error| DispatcherError::Internal(format!("a graph cannot be encoded: {error}"));
        let submitted_at = clock::now();
        let submission = JobSubmission {
            id: job,
            name,
            bundle: id.clone(),
            args: request.args,
            env,
            default_parallelism: parallelism,
            settings: request.options,
            graph_digest: plan.graph_digest,
            stream_graph: Bytes::from(postcard::to_stdvec(&plan.stream_graph).map_err(encode)?),
            job_graph: Bytes::from(postcard::to_stdvec(&plan.job_graph).map_err(encode)?),
            submitted_at,
            submitted_in: services.records.epoch,
            replaces: request.replaces,
        };
        let again = submission.clone();
        let command = Command::AddJob { tenant: self.tenant.clone(), job: Box::new(submission) };
        match services.records.write(&self.mandate, command).await {
            Ok(_) => {}
            // A client that missed the response repeats the request with the id that it chose.
            Err(MetadataError::Rejected(Rejection::JobExists(_))) if self.is_resubmission(&again) => {
                tracing::info!(tenant = %self.tenant, %job, "a job was resubmitted");
                let ended = self.job(job)?.record.status.is_terminal();
                if ended || services.unready.because(job).is_some() || services.registry.get(job).is_some() {
                    return Ok(Submitted { job, notes });
                }
                // The earlier write succeeded, but this leader has not started the job. Start it below.
            }
            Err(MetadataError::OutcomeUnknown(reason)) => {
                if services.records.barrier().await?.job(&self.tenant, job).is_none() {
                    let text = format!("the job could not be stored and does not run ({reason}): run it again");
                    return Err(DispatcherError::Unavailable(text));
                }
            }
            Err(error) => {
                if !starts.is_empty() && matches!(error, MetadataError::Rejected(Rejection::OverQuota { .. })) {
                    SourceStarts::delete(&services.options.storage, &folder).await;
                }
                return Err(error.into());
            }
        }
        for warning in warnings::of(&plan.stream_graph, checkpoints.interval_ms.is_some()) {
            tracing::warn!(tenant = %self.tenant, %job, "{warning}");
        }
        let Plan { job_graph: graph, components, manifest, .. } = plan;
        let inputs = JobInputs { graph, components, folder, start_from, restored: Vec::new(), lost: None };
        self.launch(job, inputs, starts, manifest).await?;
        Ok(Submitted { job, notes })
    }

    async fn check_folder_is_shared(
        &self,
        folder: &StorageLocation,
        is_successor: bool,
    ) -> Result<(), DispatcherError> {
        let services = &self.services;
        // A successor waits for the cluster's storage to return. Its refusal would leave nothing running.
        if is_successor && folder.is_within(&services.options.checkpoint_dir) {
            return Ok(());
        }
        shared_folder::check(&services.options.storage, &services.gateways, &folder.parent()).await
    }

    /// If a run starts from the name of a stored savepoint, replaces the name by its location.
    async fn locate_savepoint(&self, request: &mut RunRequest) {
        if let Some(path) = request.options.get_mut(RECOVERY_PATH).filter(|path| !path.contains('/'))
            && let Ok(stored) = self.find_savepoint(path).await
        {
            *path = stored.location.to_string();
        }
    }

    /// A repeated request has to give the same graph, which may depend on the time of deployment.
    fn keep_time_of_first_submission(&self, request: &mut RunRequest) {
        if let Some(Ok(earlier)) = request.job.map(|job| self.job(job)) {
            request.deployed_at = earlier.record.submission.env.deployed_at;
        }
    }

    /// Starts the JobMaster of a job that was just recorded.
    async fn launch(
        &self,
        job: JobId,
        inputs: JobInputs,
        starts: SourceStarts,
        manifest: Arc<Manifest>,
    ) -> Result<(), DispatcherError> {
        let services = &self.services;
        let state = services.records.state();
        let record = state.job(&self.tenant, job).ok_or_else(|| no_such_job(job))?;
        let spec = job_spec(&services.options, &services.records, (&self.tenant, record), inputs)?;
        services.launcher.launch(spec, starts, manifest);
        tracing::info!(tenant = %self.tenant, %job, "a job was submitted");
        if !record.spared.is_empty() {
            services.resources.set_slot_quota(&services.records.state(), &self.tenant).await;
        }
        Ok(())
    }

    /// Decides where the sources of a new job begin, and stores that in the job's folder.
    async fn decide_starts(
        &self,
        job: JobId,
        (plan, (args, env, default_parallelism)): (&Plan, (&[String], &JobEnvironment, u32)),
        from: Option<&CompletedCheckpoint>,
        folder: &StorageLocation,
        is_checkpointed: bool,
    ) -> Result<SourceStarts, Failure> {
        let services = &self.services;
        let policy = services.calls.policy_of(&self.tenant);
        let code = JobComponents {
            loader: &services.bundles,
            tenant: &self.tenant,
            settings: &services.calls.settings_of(&self.tenant, None),
            components: &plan.components,
            args,
            env,
            default_parallelism,
            graph_digest: plan.graph_digest,
        };
        let starts = match SourceStarts::decide(job, &plan.job_graph, from, &policy, &code).await {
            // A source that reads a stream fails with the cluster's storage.
            Err(failure) if failure.kind == FailureKind::Connector && services.own_storage.fails_now().await => {
                return Err(Failure { kind: FailureKind::Storage, ..failure });
            }
            decided => decided?,
        };
        starts.write(&services.options.storage, folder, is_checkpointed).await.map_err(as_outage)?;
        Ok(starts)
    }

    /// Returns whether a job of this id was submitted with the same request.
    fn is_resubmission(&self, again: &JobSubmission) -> bool {
        let state = self.services.records.state();
        state.job(&self.tenant, again.id).is_some_and(|record| {
            let first = &record.submission;
            let submitted_at = again.submitted_at;
            let submitted_in = again.submitted_in;
            let env = JobEnvironment { deployed_at: again.env.deployed_at, ..first.env.clone() };
            *again == JobSubmission { submitted_at, submitted_in, env, ..first.clone() }
        })
    }

    /// Returns the tenant's jobs, newest first.
    pub fn jobs(&self) -> Vec<JobInfo> {
        let state = self.services.records.state();
        let mut jobs: Vec<_> = state.jobs(&self.tenant).map(|record| self.job_of(record)).collect();
        jobs.sort_by_key(|job| std::cmp::Reverse(job.record.submission.submitted_at));
        jobs
    }

    /// Returns the records of the tenant's jobs. For the current state of unfinished ones see [`Self::job_of`].
    pub fn job_records(&self) -> Vec<Arc<JobRecord>> {
        self.services.records.state().jobs(&self.tenant).cloned().collect()
    }

    pub fn job(&self, job: JobId) -> Result<JobInfo, DispatcherError> {
        let state = self.services.records.state();
        let record = state.job(&self.tenant, job).ok_or_else(|| no_such_job(job))?;
        Ok(self.job_of(record))
    }

    /// Returns the job of a record, with its current state.
    pub fn job_of(&self, record: &Arc<JobRecord>) -> JobInfo {
        let view = current_view(&self.services.registry, &self.services.unready, &self.tenant, record);
        JobInfo { record: record.clone(), view }
    }

    /// Cancels a job. When this returns, the request is durable and the job is CANCELLING or about to end. Does nothing
    /// if the job has ended.
    pub async fn cancel(&self, job: JobId) -> Result<(), DispatcherError> {
        let info = self.job(job)?;
        if info.record.status.is_terminal() {
            return Ok(());
        }
        let command = Command::SetJobStatus {
            tenant: self.tenant.clone(),
            job,
            status: JobStatus::Cancelling,
            at: clock::now(),
            failure: None,
        };
        if let Err(error) = self.services.records.write(&self.mandate, command).await {
            // The job may have ended meanwhile, which counts as success.
            let ended = self.job(job).is_ok_and(|info| info.record.status.is_terminal());
            return if ended { Ok(()) } else { Err(error.into()) };
        }
        if let Some(master) = self.services.registry.master(job) {
            master.apply(Input::CancelRequested).await;
        }
        Ok(())
    }

    /// Waits until a job's end is durable, and returns its final status.
    ///
    /// # Errors
    /// If there is no such job.
    pub async fn wait_until_ended(&self, job: JobId) -> Result<JobStatus, DispatcherError> {
        loop {
            let status = self.job(job)?.record.status;
            if status.is_terminal() {
                return Ok(status);
            }
            self.services.unready.wait_for(job).await;
            let Some(mut entry) = self.services.registry.of_tenant(&self.tenant, job) else {
                if self.job(job)?.record.status.is_terminal() {
                    continue;
                }
                return Err(DispatcherError::Internal(format!("job {job} has no JobMaster and has not ended")));
            };
            // An error means that the JobMaster is gone: then the record has the status.
            let _ = entry.view.wait_for(|view| view.status.is_terminal()).await;
            if !self.job(job)?.record.status.is_terminal() {
                return Err(DispatcherError::Internal(format!("the JobMaster of job {job} is gone")));
            }
        }
    }

    /// Returns rows of a job's `collect` sinks from a position on; waits up to `wait_ms` for the first one.
    pub async fn results(&self, job: JobId, from: Option<u64>, wait_ms: u64) -> Result<ResultRows, DispatcherError> {
        let oldest = || self.services.registry.of_tenant(&self.tenant, job).map_or(0, |entry| entry.results.oldest());
        let from = from.unwrap_or_else(oldest);

        // Reading on releases rows, which would let a viewer break another user's query.
        if from > 0 && idle_timeout(&self.job(job)?.record.submission.args).is_some() {
            return Err(DispatcherError::Invalid(format!(
                "job {job} is a SQL query: read it from /jobs/{job}/changes"
            )));
        }
        self.collected(job, from, wait_ms).await
    }

    pub(crate) async fn collected(&self, job: JobId, from: u64, wait_ms: u64) -> Result<ResultRows, DispatcherError> {
        let graph = self.job(job)?.record.submission.stream_graph.clone();
        let deadline = Instant::now() + Duration::from_millis(wait_ms.min(RESULTS_WAIT_MS_MAX));
        let ready = tokio::time::timeout_at(deadline, self.services.unready.wait_for(job)).await;
        let Some(entry) = self.services.registry.of_tenant(&self.tenant, job) else {
            if ready.is_ok() && may_collect(&graph) {
                return Err(DispatcherError::Gone(format!(
                    "the results of job {job} are gone: they are kept in the leader's memory, and only for the most \
                     recently ended jobs; run the job again, or write its results to a stream or to files"
                )));
            }
            return Ok(ResultRows { rows: Vec::new(), next: from, end: ready.is_ok() });
        };
        let found = entry.results.fetch(from, deadline).await;
        let found = found.map_err(|error| match error {
            ResultsError::Gone { .. } => DispatcherError::Invalid(error.to_string()),
            ResultsError::LeaderChanged => DispatcherError::Gone(error.to_string()),
            ResultsError::Restarted => DispatcherError::Conflict(error.to_string()),
        })?;
        entry.master.deliver(MasterInput::ResultsFetched).await;
        Ok(found)
    }

    /// Returns the backend of a job's keyed state.
    pub fn state_backend(&self, job: &JobInfo) -> StateBackendKind {
        let stated =
            RunSettings::parse(&job.record.submission.settings).ok().and_then(|settings| settings.state_backend());
        stated.unwrap_or(self.services.options.state_backend)
    }
}

/// Returns false if an encoded graph surely has no sink whose rows go to the client.
fn may_collect(graph: &[u8]) -> bool {
    postcard::from_bytes::<StreamGraph>(graph).map_or(true, |graph| graph.nodes.iter().any(collects))
}

fn no_such_job(job: JobId) -> DispatcherError {
    DispatcherError::NotFound(format!("Job {job} not found"))
}

impl RunRequest {
    /// Limits the size of the run's arguments and options, which the metadata log records, and checks its variables.
    pub(crate) fn check_size(&self) -> Result<(), DispatcherError> {
        let bytes: usize = self.args.iter().map(String::len).sum();
        if self.args.len() > ARGS_MAX || bytes > ARGS_BYTES_MAX {
            return Err(DispatcherError::Invalid(format!(
                "the run has {} arguments of {bytes} bytes, but the limit is {ARGS_MAX} arguments and \
                 {ARGS_BYTES_MAX} bytes in total; put long input into a file and pass its path",
                self.args.len()
            )));
        }
        for (key, value) in &self.options {
            let length = value.len();
            let max = option_bytes_max(key);
            if length > max {
                let text = format!("an option of the run is {length} bytes long, but the limit is {max}");
                return Err(DispatcherError::Invalid(text));
            }
        }
        variables::check(&self.env).map_err(DispatcherError::Invalid)
    }

    /// Checks that the requested entry component matches the bundle's entry.
    pub(crate) fn check_entry(&self, entry: Option<&str>) -> Result<(), DispatcherError> {
        let Some(stated) = self.entry.as_deref().filter(|stated| Some(*stated) != entry) else { return Ok(()) };
        let there = entry
            .map_or_else(|| "its manifest defines the graph".to_owned(), |entry| format!("its entry is \"{entry}\""));
        Err(DispatcherError::Invalid(format!("the bundle has no entry component \"{stated}\"; {there}")))
    }
}
