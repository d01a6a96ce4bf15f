//! The JobMaster: the shell around one job's core.

mod checkpoints;
pub(crate) mod inbox;
mod splits;
mod upgrades;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use millrace_job_core::{Command, Input, JobCore, JobSpec, JobView, RequestId, WriteId};
use millrace_metadata_core::Command as MetadataCommand;
use millrace_protocol::ToTaskManager;
use millrace_resource_core::Input as ResourceInput;
use millrace_types::{AllocationId, CheckpointId, Failure, FailureKind, JobStatus, SlotId, Timestamp};
use tokio::sync::watch;

use crate::clock;
use crate::job::archive;
use crate::job::registry::JobEntry;
use crate::job::results::{Acknowledgement, Results};
use crate::job::views::{live_tasks, root_failure, task_manager_of};
use crate::records::Records;
use crate::services::Services;
use crate::shell::{self, Driven};
pub(crate) use checkpoints::delete_all;
use inbox::{Described, MasterInbox, MasterInput, PendingUpgrade};

/// A command of a JobMaster.
pub(crate) enum MasterCommand {
    Core(Command),
    Acknowledge(Acknowledgement),
}

/// Starts a JobMaster and its supervisor, and registers the job.
pub(crate) fn spawn(services: &Arc<Services>, spec: JobSpec) {
    let job = spec.job;
    let (master, mut inputs) = MasterInbox::new(job);
    let core = JobCore::new(spec.clone(), clock::now());
    let (view_sender, view) = watch::channel(core.view().clone());
    let results = Results::new(services.options.results_bytes_max);
    let entry = JobEntry { tenant: spec.tenant.clone(), master: master.clone(), view, results: results.clone() };
    let seen = entry.view.clone();
    if !services.registry.insert_new(job, entry) {
        // Two requests started the same job at once: the JobMaster of the other one runs it.
        return;
    }
    services.monitoring.traces.watch(seen);
    splits::ask_again(&spec, &master);
    let mut job_master = JobMaster {
        services: services.clone(),
        spec: Arc::new(spec),
        core,
        view: view_sender,
        results,
        described: BTreeMap::new(),
        upgrades: BTreeMap::new(),
        inbox: master,
        warmed: false,
        done: false,
    };
    let services = services.clone();
    tokio::spawn(async move {
        let spec = job_master.spec.clone();
        let running = tokio::spawn(async move {
            job_master.inbox.send(Input::Start).await;
            shell::run(&mut job_master, &mut inputs).await;
        });
        let ended = running.await;
        // The JobMaster may have left late inputs unhandled, such as reports of further tasks that survived a leader.
        services.resources.send(ResourceInput::JobGone { job: spec.job }).await;
        if let Err(fault) = ended
            && fault.is_panic()
        {
            fail_job(&services, &spec, &fault.to_string()).await;
        }
        services.operations.job_ended(spec.job);
        services.warming.job_ended(spec.job);
        services.registry.ended(spec.job);
    });
}

/// Fails the job of a JobMaster that panicked, and stops its tasks. Other jobs are not affected.
async fn fail_job(services: &Arc<Services>, spec: &JobSpec, fault: &str) {
    tracing::error!(job = %spec.job, %fault, "a JobMaster failed");
    if let Some(entry) = services.registry.get(spec.job) {
        entry.results.end();
        let view = entry.view.borrow().clone();
        for (attempt, task_manager) in live_tasks(&view) {
            let message = ToTaskManager::Cancel { epoch: services.records.epoch, attempt };
            // An unreachable TaskManager has lost the task anyway.
            let _ = services.gateways.send(&task_manager, message).await;
        }
    }
    let failure = Failure::new(FailureKind::Internal, format!("the job's JobMaster failed: {fault}"))
        .with_remedy("run the job again; the process's log has the details of this fault of Millrace");
    let command = MetadataCommand::SetJobStatus {
        tenant: spec.tenant.clone(),
        job: spec.job,
        status: JobStatus::Failed,
        at: clock::now(),
        failure: Some(failure),
    };
    if let Err(error) = services.records.write(command).await {
        tracing::error!(job = %spec.job, %error, "the failed job's end could not be written");
    }
}

struct JobMaster {
    services: Arc<Services>,
    spec: Arc<JobSpec>,
    core: JobCore,
    view: watch::Sender<JobView>,
    results: Results,
    /// Checkpoints whose descriptions are durable and whose pointers are not yet.
    described: BTreeMap<CheckpointId, Described>,
    /// Upgrades without an outcome yet: the core handles one at a time.
    upgrades: BTreeMap<RequestId, PendingUpgrade>,
    inbox: MasterInbox,
    /// Whether all TaskManagers have been asked to compile the components of the running job.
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

    fn execute(&mut self, command: MasterCommand) -> Option<BoxFuture<'static, Option<MasterInput>>> {
        match command {
            MasterCommand::Core(command) => self.execute_core(command),
            MasterCommand::Acknowledge(ack) => {
                let services = self.services.clone();
                let task_manager = task_manager_of(self.core.view(), ack.attempt)?;
                Some(Box::pin(async move {
                    let message = ToTaskManager::CollectAcknowledged {
                        epoch: services.records.epoch,
                        attempt: ack.attempt,
                        node: ack.node,
                        received: ack.received,
                    };
                    // A sink on a lost TaskManager needs no acknowledgement.
                    let _ = services.gateways.send(&task_manager, message).await;
                    None
                }))
            }
        }
    }

    fn is_done(&self) -> bool {
        self.done
    }
}

impl JobMaster {
    fn step_core(&mut self, now: Timestamp, input: Input, out: &mut Vec<MasterCommand>) {
        let mut commands = Vec::new();
        self.core.step(now, input, &mut commands);
        out.extend(commands.into_iter().map(MasterCommand::Core));
        self.note_attempts();
        if !self.warmed && self.core.view().status == JobStatus::Running {
            self.warmed = true;
            self.services.warming.job_runs(&self.spec);
        }
        self.view.send_replace(self.core.view().clone());
    }

    fn execute_core(&mut self, command: Command) -> Option<BoxFuture<'static, Option<MasterInput>>> {
        let services = self.services.clone();
        let job = self.spec.job;
        let tenant = self.spec.tenant.clone();
        let epoch = services.records.epoch;
        match command {
            // These take long, and no later command depends on them: they run beside the outbox.
            Command::EnumerateSplits { node, parallelism, enumeration, seen } => {
                let spec = self.spec.clone();
                self.beside(async move {
                    let result =
                        splits::list(&services.bundles, &services.options.reach, &spec, node, parallelism, seen).await;
                    Input::SplitsEnumerated { node, enumeration, result }
                });
                None
            }
            Command::PersistAttempts { write, attempts } => {
                self.beside(persist_attempts(services.records.clone(), self.spec.clone(), write, attempts));
                None
            }
            Command::RecordTakeover { takeover } => {
                tracing::info!(%job, adopted = takeover.adopted, reason = %takeover.reason, "the job was taken over");
                tokio::spawn(async move {
                    let command = MetadataCommand::RecordTakeover { tenant, job, takeover };
                    if let Err(error) = services.records.write(command).await {
                        tracing::warn!(%job, %error, "the job's takeover could not be recorded");
                    }
                });
                None
            }
            Command::Order { task_manager, attempt, order } => Some(self.order(task_manager, attempt, order)),
            Command::PersistStatus { write, status, view } => {
                self.beside(persist(services.records.clone(), self.spec.clone(), write, status, view));
                None
            }
            Command::RequestSlots { count } => {
                let partly = self.spec.options.adaptive.is_some();
                Some(Box::pin(async move {
                    services.resources.send(ResourceInput::SlotsRequested { job, tenant, count, partly }).await;
                    None
                }))
            }
            Command::AcceptSlot { slot, allocation } => Some(Box::pin(async move {
                services.resources.send(ResourceInput::SlotAccepted { job, slot, allocation }).await;
                None
            })),
            // The ResourceManager tells the TaskManagers, repeatedly until the slots are free.
            Command::RejectSlot { slot, allocation } => self.release(vec![(slot, allocation)]),
            Command::ReleaseSlots { slots } => self.release(slots),
            Command::Deploy { task_manager, mut task } => Some(Box::pin(async move {
                let attempt = task.attempt;
                services.resources.fill_addresses(&mut task);
                let sent = services.gateways.send(&task_manager, ToTaskManager::Deploy { epoch, task }).await;
                sent.err().map(|error| {
                    let failure = Failure::new(FailureKind::TaskManagerLost, error.to_string());
                    MasterInput::Core(Input::DeployFailed { attempt, failure })
                })
            })),
            Command::CancelTask { task_manager, attempt } => Some(Box::pin(async move {
                let _ = services.gateways.send(&task_manager, ToTaskManager::Cancel { epoch, attempt }).await;
                None
            })),
            Command::AssignSplits { task_manager, assignment } => Some(Box::pin(async move {
                let message = ToTaskManager::AssignSplits { epoch, assignment };
                let _ = services.gateways.send(&task_manager, message).await;
                None
            })),
            Command::JobEnded { status } => {
                tracing::info!(%job, %status, "the job has ended");
                self.results.end();
                self.done = true;
                None
            }
            other => self.execute_checkpoint(other),
        }
    }

    /// Passes the current attempts to the results, which drop rows of earlier ones.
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

    fn release(&self, slots: Vec<(SlotId, AllocationId)>) -> Option<BoxFuture<'static, Option<MasterInput>>> {
        let resources = self.services.resources.clone();
        Some(Box::pin(async move {
            resources.send(ResourceInput::SlotsReleased { slots }).await;
            None
        }))
    }

    /// Runs IO beside the outbox, and sends its outcome to the inbox.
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
    match records.write(command).await {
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
    if let Err(error) = records.write(command).await {
        return Input::MetadataWriteFailed { write, reason: error.to_string() };
    }
    match archive::encode(&view) {
        Ok(details) => {
            let command = MetadataCommand::ArchiveJob {
                tenant: spec.tenant.clone(),
                job: spec.job,
                details: Bytes::from(details),
            };
            // The details are for users only: a job whose details are too large has ended all the same.
            if let Err(error) = records.write(command).await {
                tracing::warn!(job = %spec.job, %error, "the ended job's details could not be stored");
            }
        }
        Err(error) => tracing::warn!(job = %spec.job, %error, "the ended job's details cannot be encoded"),
    }
    records.expire_jobs().await;
    Input::MetadataWritten { write }
}
