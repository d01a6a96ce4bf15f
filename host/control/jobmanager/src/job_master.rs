//! The JobMaster: the shell around one job's core.

pub(crate) mod checkpoints;
mod deletions;
pub(crate) mod deployer;
pub(crate) mod inbox;
pub(crate) mod launcher;
mod retries;
pub(crate) mod splits;
pub(crate) mod turns;
mod undecided;
mod upgrades;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use millrace_connector_api::SecretName;
use millrace_job_core::{Command, Input, JobCore, JobSpec, JobView, RequestId, WriteId};
use millrace_metadata_core::Command as MetadataCommand;
use millrace_protocol::{ComponentRef, TaskSettings, ToTaskManager};
use millrace_resource_core::{Code, Input as ResourceInput};
use millrace_storage::Manifest;
use millrace_types::{CheckpointId, JobStatus, Timestamp};
use tokio::sync::watch;

use crate::checkpoints::checkpoint_files;
use crate::checkpoints::source_starts::SourceStarts;
use crate::clock;
use crate::job::archive;
use crate::job::operations::Operations;
use crate::job::results::{Acknowledgement, Results};
use crate::job::views::{root_failure, task_manager_of};
use crate::mandates::Mandate;
use crate::planning::instance_quotas::InstanceQuotas;
use crate::records::Records;
use crate::shell::Driven;
use crate::tenancy::folders;
use checkpoints::CheckpointStore;
use deletions::Deletions;
use deployer::{Deployer, Sending};
use inbox::{Described, MasterInbox, MasterInput, PendingUpgrade};
use splits::SplitLister;
use turns::JobTurns;
use undecided::Undecided;

/// A command of a JobMaster.
pub(crate) enum MasterCommand {
    Core(Command),
    Acknowledge(Acknowledgement),
}

struct JobMaster {
    deployer: Deployer,
    checkpoints: CheckpointStore,
    splits: Arc<SplitLister>,
    starts: Arc<SourceStarts>,
    records: Records,
    operations: Operations,
    spec: Arc<JobSpec>,
    /// What the job's bundle asks for.
    manifest: Arc<Manifest>,
    core: JobCore,
    view: watch::Sender<JobView>,
    results: Results,
    /// Checkpoints whose descriptions are durable but whose pointers are not written yet.
    described: BTreeMap<CheckpointId, Described>,
    /// Upgrades without an outcome yet: the core handles one at a time.
    upgrades: BTreeMap<RequestId, PendingUpgrade>,
    environment_secrets: watch::Sender<BTreeSet<SecretName>>,
    undecided: Undecided,
    deletions: Deletions,
    turns: JobTurns,
    inbox: MasterInbox,
    /// Whether spare TaskManagers have been asked to compile the components of the running job.
    warmed: bool,
    done: bool,
}

impl Driven for JobMaster {
    type Input = MasterInput;
    type Command = MasterCommand;

    fn step(&mut self, now: Timestamp, input: MasterInput, out: &mut Vec<MasterCommand>) {
        match input {
            MasterInput::Core(input) => self.step_core(now, input, out),
            MasterInput::Awaited(input, done) => {
                self.step_core(now, input, out);
                // The client may have disconnected.
                let _ = done.send(());
            }
            MasterInput::Described(described) => {
                let input = self.described(described);
                self.step_core(now, input, out);
            }
            MasterInput::Upgrade { request, order, input } => {
                self.upgrades.insert(request, *order);
                self.publish_secret_names();
                self.step_core(now, *input, out);
            }
            MasterInput::Collected(rows) => {
                self.results.arrived(rows);
                out.extend(self.results.acknowledgements().into_iter().map(MasterCommand::Acknowledge));
            }
            MasterInput::ResultsFetched => {
                out.extend(self.results.acknowledgements().into_iter().map(MasterCommand::Acknowledge));
            }
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.core.next_deadline()
    }

    fn deadline_reached() -> MasterInput {
        MasterInput::Core(Input::DeadlineReached)
    }

    fn execute(&mut self, command: MasterCommand) -> Option<Sending> {
        match command {
            MasterCommand::Core(command) => self.execute_core(command),
            MasterCommand::Acknowledge(Acknowledgement { attempt, node, received }) => {
                let task_manager = task_manager_of(self.core.view(), attempt)?;
                let epoch = self.records.epoch;
                let message = ToTaskManager::CollectAcknowledged { epoch, attempt, node, received };
                Some(self.deployer.send(task_manager, message))
            }
        }
    }

    fn is_done(&self) -> bool {
        self.done
    }
}

impl JobMaster {
    fn step_core(&mut self, now: Timestamp, input: Input, out: &mut Vec<MasterCommand>) {
        if matches!(input, Input::TurnGranted) {
            self.turns.note_granted();
        }

        let mut commands = Vec::new();
        self.core.step(now, input, &mut commands);
        out.extend(commands.into_iter().map(MasterCommand::Core));
        self.turns.follow(&self.core, &self.inbox);
        self.note_attempts();
        if !self.warmed && self.core.view().status == JobStatus::Running {
            self.warmed = true;
            self.warm_spares();
        }
        self.view.send_replace(self.core.view().clone());
    }

    fn execute_core(&mut self, command: Command) -> Option<Sending> {
        let deployer = &self.deployer;
        let job = self.spec.job;
        let tenant = self.spec.tenant.clone();
        match command {
            // These commands are slow, and no later command depends on them, so they run in the background.
            Command::EnumerateSplits { node, parallelism, enumeration, seen, unfinished } => {
                let spec = self.spec.clone();
                let splits = self.splits.clone();
                let starts = self.starts.clone();
                self.beside(async move {
                    let result = splits.list(&spec, &starts, node, parallelism, seen, unfinished).await;
                    Input::SplitsEnumerated { node, enumeration, result }
                });
                None
            }
            Command::PersistAttempts { write, attempts } => {
                let mut spec = (*self.spec).clone();
                self.admit(&mut spec.settings, &mut spec.components);
                self.spec = Arc::new(spec);
                self.beside(persist_attempts(self.records.clone(), self.spec.clone(), write, attempts));
                None
            }
            Command::RecordTakeover { takeover } => {
                tracing::info!(%job, adopted = takeover.adopted, reason = %takeover.reason, "the job was taken over");
                let records = self.records.clone();
                tokio::spawn(async move {
                    let command = MetadataCommand::RecordTakeover { tenant, job, takeover };
                    if let Err(error) = records.write(&Mandate::CLUSTER, command).await {
                        tracing::warn!(%job, %error, "the job's takeover could not be recorded");
                    }
                });
                None
            }
            Command::Order { task_manager, attempt, order } => Some(deployer.order(task_manager, attempt, order)),
            Command::PersistStatus { write, status, view } => {
                self.delete_undecided();
                let deletions = std::mem::take(&mut self.deletions);
                let persisting = persist(self.records.clone(), self.spec.clone(), write, status, view);
                self.beside(async move {
                    deletions.finish().await;
                    persisting.await
                });
                None
            }
            Command::RequestSlots { count } => {
                let partly = self.spec.options.adaptive.is_some();
                Some(deployer.send_to_resources(ResourceInput::SlotsRequested { job, tenant, count, partly }))
            }
            Command::AcceptSlot { slot, allocation } => {
                Some(deployer.send_to_resources(ResourceInput::SlotAccepted { job, slot, allocation }))
            }
            // The ResourceManager repeats the release to the TaskManagers until the slots are free.
            Command::RejectSlot { slot, allocation } => {
                Some(deployer.send_to_resources(ResourceInput::SlotsReleased { slots: vec![(slot, allocation)] }))
            }
            Command::ReleaseSlots { slots } => Some(deployer.send_to_resources(ResourceInput::SlotsReleased { slots })),
            Command::ReplaceSlots { task_manager } => {
                Some(deployer.send_to_resources(ResourceInput::ReplaceSlots { job, task_manager }))
            }
            Command::Deploy { task_manager, mut task } => {
                self.admit(&mut task.settings, &mut task.components);
                Some(deployer.deploy(task_manager, task, &self.records.state()))
            }
            Command::CancelTask { task_manager, attempt } => Some(deployer.cancel(task_manager, attempt)),
            Command::AssignSplits { task_manager, assignment } => {
                let epoch = self.records.epoch;
                Some(deployer.send(task_manager, ToTaskManager::AssignSplits { epoch, assignment }))
            }
            Command::JobEnded { status } => {
                tracing::info!(%job, %status, "the job has ended");
                self.delete_starts();
                self.results.end();
                self.done = true;
                None
            }
            other => {
                self.execute_checkpoint(other);
                None
            }
        }
    }

    /// Gives the next attempts the tenant's grants as they are now, and the job's quotas. Both follow from the metadata
    /// alone, so every leader decides alike.
    fn admit(&self, settings: &mut TaskSettings, components: &mut BTreeMap<String, ComponentRef>) {
        let (options, state) = (&self.checkpoints.options, self.records.state());
        let (tenant, job) = (&self.spec.tenant, Some(self.spec.job));
        settings.tenant = folders::settings(options, &state, tenant, job);
        let quotas = InstanceQuotas::of(&state, tenant, job);
        for (name, component) in components {
            component.limits = quotas.of_component(&options.sandbox_limits, &self.manifest, name);
        }
    }

    fn code(&self) -> Code {
        let components = self.spec.components.values().map(|component| component.digest).collect();
        Code { tenant: self.spec.tenant.clone(), components }
    }

    /// Lets spare TaskManagers compile the code that the job runs now.
    fn warm_spares(&self) {
        tokio::spawn(self.deployer.send_to_resources(ResourceInput::JobRuns { job: self.spec.job, code: self.code() }));
    }

    /// Deletes the starts of the sources in the background, since the job has ended.
    fn delete_starts(&self) {
        let folder = checkpoint_files::parse(&self.spec.settings.checkpoints.folder);
        let (false, Ok(folder)) = (self.starts.is_empty(), folder) else { return };
        let options = self.checkpoints.options.clone();
        tokio::spawn(async move { SourceStarts::delete(&options.storage, &folder).await });
    }

    /// Tells the result buffer the current attempts, so that it drops rows of earlier attempts.
    fn note_attempts(&self) {
        let view = self.core.view();
        let resumes = view.checkpoints.latest_completed.is_some() || view.checkpoints.latest_restored.is_some();
        for (vertex, tasks) in view.graph.vertices.iter().zip(&view.vertices) {
            // The subtasks of a vertex belong to one region and restart together.
            if let Some(first) = tasks.subtasks.first().filter(|first| !first.earlier.is_empty()) {
                if resumes {
                    self.results.resumed(vertex.id, first.attempt);
                } else {
                    self.results.restarted(vertex.id, first.attempt);
                }
            }
        }
    }

    /// Runs IO in the background, without blocking the outbox, and sends the outcome to the inbox.
    fn beside(&self, io: impl Future<Output = Input> + Send + 'static) {
        let inbox = self.inbox.clone();
        tokio::spawn(async move {
            inbox.send(io.await).await;
        });
    }
}

/// Records which attempt numbers are assigned.
async fn persist_attempts(records: Records, spec: Arc<JobSpec>, write: WriteId, attempts: Vec<u32>) -> Input {
    let command = MetadataCommand::RecordAttempts { tenant: spec.tenant.clone(), job: spec.job, attempts };
    match records.write(&Mandate::CLUSTER, command).await {
        Ok(_) => Input::MetadataWritten { write },
        Err(error) => {
            tracing::warn!(job = %spec.job, %error, "attempts could not be recorded; retrying");
            Input::MetadataWriteFailed { write, reason: error.to_string() }
        }
    }
}

/// Writes a job's end: first its status, then the details for later readers.
async fn persist(records: Records, spec: Arc<JobSpec>, write: WriteId, status: JobStatus, view: Box<JobView>) -> Input {
    let command = MetadataCommand::SetJobStatus {
        tenant: spec.tenant.clone(),
        job: spec.job,
        status,
        at: clock::now(),
        failure: root_failure(&view),
    };
    let has_tables = view.graph.vertices.iter().any(|vertex| vertex.keeps_table());
    if let Err(error) = records.end_job(command, has_tables).await {
        return Input::MetadataWriteFailed { write, reason: error.to_string() };
    }
    match archive::encode(&view) {
        Ok(details) => {
            let command = MetadataCommand::ArchiveJob {
                tenant: spec.tenant.clone(),
                job: spec.job,
                details: Bytes::from(details),
            };
            // The details are informational. The job ends even if they are too large to store.
            if let Err(error) = records.write(&Mandate::CLUSTER, command).await {
                tracing::warn!(job = %spec.job, %error, "the ended job's details could not be stored");
            }
        }
        Err(error) => tracing::warn!(job = %spec.job, %error, "the ended job's details cannot be encoded"),
    }
    records.expire_jobs(&spec.tenant).await;
    Input::MetadataWritten { write }
}
