//! Starts JobMasters, and cleans up after they end or panic.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_connector_registry::environment::secret_names;
use millrace_job_core::{Input, JobCore, JobSpec};
use millrace_metadata_core::Command as MetadataCommand;
use millrace_resource_core::{Input as ResourceInput, JobProfile};
use millrace_storage::Manifest;
use millrace_types::{Failure, FailureKind, JobStatus};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::JobMaster;
use super::checkpoints::CheckpointStore;
use super::deletions::Deletions;
use super::deployer::Deployer;
use super::inbox::MasterInbox;
use super::splits::{self, SplitLister};
use super::turns::{JobTurns, Turns};
use super::undecided::Undecided;
use crate::checkpoints::source_starts::SourceStarts;
use crate::job::interface::Interface;
use crate::job::named_job_slots::uses_named_job_slots;
use crate::job::operations::Operations;
use crate::job::registry::{JobEntry, JobRegistry};
use crate::job::results::{Results, collects};
use crate::job::views::live_tasks;
use crate::mandates::Mandate;
use crate::monitoring::traces::Traces;
use crate::probes::Probes;
use crate::records::Records;
use crate::waiting_callers::WaitingCallers;
use crate::{clock, shell};

/// Holds the handles that a new JobMaster needs, so that callers can start jobs without them.
pub(crate) struct Launcher {
    pub(crate) deployer: Deployer,
    pub(crate) checkpoints: CheckpointStore,
    pub(crate) splits: Arc<SplitLister>,
    pub(crate) records: Records,
    pub(crate) operations: Operations,
    pub(crate) registry: JobRegistry,
    pub(crate) traces: Traces,
    pub(crate) probes: Probes,
    pub(crate) turns: Arc<Turns>,
    pub(crate) callers: WaitingCallers,
    pub(crate) results_bytes_max: usize,
}

impl Launcher {
    /// Registers a job and starts its JobMaster.
    pub(crate) fn launch(self: &Arc<Self>, mut spec: JobSpec, starts: SourceStarts, manifest: Arc<Manifest>) {
        spec.start_from.iter_mut().for_each(|start_from| starts.apply(start_from));
        let (inbox, mut inputs) = MasterInbox::new(spec.job);
        let core = JobCore::new(spec.clone(), clock::now());
        let (view_sender, view) = watch::channel(core.view().clone());
        let results = Results::new(self.results_bytes_max);
        let mut nodes = spec.graph.vertices.iter().flat_map(|vertex| &vertex.nodes);
        if !spec.restored.is_empty() && nodes.any(|(_, node)| collects(node)) {
            results.begins_at_checkpoint();
        }
        let tenant = spec.tenant.clone();
        let autoscaling = watch::Sender::default();
        let repeats_output = spec.options.repeats_output;
        let environment_secrets = watch::Sender::new(secret_names(&spec.env));
        let entry = JobEntry {
            repeats_output,
            tenant,
            master: inbox.clone(),
            view: view.clone(),
            results: results.clone(),
            autoscaling,
            environment_secrets: environment_secrets.subscribe(),
            restore_warnings: starts.notes.as_slice().into(),
        };
        if !self.registry.insert_new(spec.job, entry) {
            // Two requests submitted the same job at once, and the other request has started it.
            return;
        }
        self.traces.watch(view);
        splits::schedule_discovery(&spec, &inbox);
        let spec = Arc::new(spec);
        let mut job_master = JobMaster {
            deployer: self.deployer.clone(),
            checkpoints: self.checkpoints.clone(),
            splits: self.splits.clone(),
            starts: Arc::new(starts),
            records: self.records.clone(),
            operations: self.operations.clone(),
            spec: spec.clone(),
            manifest,
            core,
            view: view_sender,
            results,
            described: BTreeMap::new(),
            upgrades: BTreeMap::new(),
            environment_secrets,
            undecided: Undecided::default(),
            deletions: Deletions::default(),
            turns: JobTurns::new(self.turns.clone(), self.callers.of(&spec.tenant)),
            inbox,
            warmed: false,
            done: false,
        };
        let announcement = ResourceInput::JobAnnounced { job: spec.job, profile: self.profile_of(&spec) };
        let code = ResourceInput::CodeAnnounced { job: spec.job, code: job_master.code() };
        let storage = self.probes.job_began(&spec);
        let running = tokio::spawn(async move {
            // This has to precede the reports of TaskManagers, even if the ResourceManager is busy.
            job_master.inbox.send(Input::Start).await;
            for input in [announcement, code].into_iter().chain(storage) {
                job_master.deployer.send_to_resources(input).await;
            }
            shell::run(&mut job_master, &mut inputs).await;
        });
        tokio::spawn(self.clone().supervise(spec, running));
    }

    fn profile_of(&self, spec: &JobSpec) -> JobProfile {
        let state = self.records.state();
        let Some(record) = state.job(&spec.tenant, spec.job) else { return JobProfile::default() };
        let is_table = matches!(Interface::of(&record.submission), Interface::MaterializedTable(_));
        JobProfile {
            is_table,
            uses_named_job_slots: is_table || uses_named_job_slots(&self.checkpoints.options, &record.submission),
            has_run: !record.checkpoints.is_empty(),
            submitted_at: record.submission.submitted_at,
        }
    }

    async fn supervise(self: Arc<Self>, spec: Arc<JobSpec>, running: JoinHandle<()>) {
        let ended = running.await;
        // Release any slots that the JobMaster missed, such as those in late reports of an earlier leader's tasks.
        self.deployer.send_to_resources(ResourceInput::JobGone { job: spec.job }).await;
        self.probes.job_ended(spec.job);
        if let Err(fault) = ended
            && fault.is_panic()
        {
            self.fail_job(&spec, &fault.to_string()).await;
        }
        self.operations.job_ended(&spec.tenant, spec.job);
        self.registry.ended(spec.job);
    }

    /// Fails the job of a JobMaster that panicked, and stops its tasks. Other jobs are not affected.
    async fn fail_job(&self, spec: &JobSpec, fault: &str) {
        tracing::error!(job = %spec.job, %fault, "a JobMaster failed");
        if let Some(entry) = self.registry.get(spec.job) {
            entry.results.end();
            let view = entry.view.borrow().clone();
            for (attempt, task_manager) in live_tasks(&view) {
                self.deployer.cancel(task_manager, attempt).await;
            }
        }
        let failure = Failure::new(FailureKind::Internal, format!("the job's JobMaster failed: {fault}"))
            .with_remedy("run the job again; this is a bug in Millrace, and the JobManager's log has the details");
        let command = MetadataCommand::SetJobStatus {
            tenant: spec.tenant.clone(),
            job: spec.job,
            status: JobStatus::Failed,
            at: clock::now(),
            failure: Some(failure),
        };
        if let Err(error) = self.records.write(&Mandate::CLUSTER, command).await {
            tracing::error!(job = %spec.job, %error, "the job's failure could not be recorded");
        }
    }
}
