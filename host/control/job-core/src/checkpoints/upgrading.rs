//! Code upgrades of a running job, at a barrier and without a restart.
//!
//! First, every task checks that its state fits the new code, and prepares that code. The shell tries the
//! code on samples from all tasks. Then the job takes an upgrade checkpoint while no other
//! checkpoint is in progress. Each task switches to the new code after the barrier. One atomic write records both the
//! checkpoint's pointer and the new code.
//!
//! Invariants:
//! - Until that write is known to have taken effect, the job keeps the old code, and every restart uses the old code.
//! - After the barrier is sent, tasks may run the new code. If the write does not take effect, all tasks restart from
//!   the newest checkpoint, so a checkpoint must exist before the barrier is sent. The restart strategy does not count
//!   this restart.
//! - Each request is answered once.

use std::collections::BTreeSet;
use std::sync::Arc;

use millrace_graph::JobGraph;
use millrace_protocol::{
    DeclaredStates, StateReaderCode, TaskCode, TaskOrder, TaskUpgrade, UpgradeAnswer, UpgradeId, UpgradeOrder,
};
use millrace_types::{CheckpointId, ExecutionState, Failure, FailureKind, SnapshotKind, Timestamp};

use super::completed::CompletedCheckpoint;
use super::coordinator::Coordinator;
use super::restoring::fit_graph;
use super::upgrade::{Upgrade, UpgradeStage};
use crate::dropped::DropReason;
use crate::event::{Command, JobCode, RequestId, UpgradeEnd};
use crate::job::Job;
use crate::sources::Sources;
use crate::task::Task;

/// Maximum size of the samples of all tasks together.
const SAMPLE_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Tells the tasks that they run the recorded code, so that another leader may adopt them.
fn conclude(job: &Job, id: UpgradeId, out: &mut Vec<Command>) {
    for task in job.unfinished_tasks() {
        if job.subtask(task).state == ExecutionState::Running {
            job.order(task, TaskOrder::Upgrade(UpgradeOrder::Forget(id)), out);
        }
    }
}

/// Graphs that result from an upgrade.
pub(crate) struct Graphs {
    running: JobGraph,
    desired: Option<JobGraph>,
}

impl Coordinator {
    /// Asks the tasks whether they can run new code, and to prepare it if `graphs` is given.
    pub(crate) fn begin_upgrade(
        &mut self,
        job: &Job,
        request: RequestId,
        code: JobCode,
        graphs: Option<Graphs>,
        allow_non_restored_state: bool,
        out: &mut Vec<Command>,
    ) {
        self.upgrades += 1;
        let id = UpgradeId(self.upgrades);
        let states = code.states.clone();
        let reader =
            code.components.values().find(|component| component.has_builder).map(|component| StateReaderCode {
                component: component.clone(),
                args: code.args.clone(),
                env: code.env.clone(),
                default_parallelism: code.default_parallelism,
                may_change_keys: allow_non_restored_state,
            });
        let (code, desired) = match graphs {
            Some(Graphs { running, desired }) => {
                (Some(Arc::new(JobCode { graph: Arc::new(running), ..code })), desired.map(Arc::new))
            }
            None => (None, None),
        };
        let awaited: BTreeSet<Task> = job.unfinished_tasks().into_iter().collect();
        let sample_bytes_max = (SAMPLE_BYTES_MAX / awaited.len().max(1)) as u32;
        for task in &awaited {
            let upgrade = TaskUpgrade {
                reader: reader.clone(),
                sample_bytes_max,
                ..task_upgrade(job, *task, id, &states, code.as_deref())
            };
            job.order(*task, TaskOrder::Upgrade(UpgradeOrder::Prepare(Box::new(upgrade))), out);
        }
        let deadline = job.now.plus_ms(job.spec.checkpoints.timeout_ms);
        let stage = UpgradeStage::Asking { awaited, deadline };
        self.upgrade = Some(Upgrade {
            request,
            id,
            code,
            desired,
            stage,
            allow_non_restored_state,
            samples: Vec::new(),
            unverified: Vec::new(),
        });
    }

    /// Checks whether an upgrade can start. Returns the resulting graphs if the code is to be run. `desired` is the
    /// graph at the requested parallelism, if the adaptive scheduler may have changed the parallelism.
    pub(crate) fn check_upgrade(
        &self,
        job: &Job,
        desired: Option<&JobGraph>,
        code: &JobCode,
        in_place: bool,
        allow_non_restored_state: bool,
    ) -> Result<Option<Graphs>, Failure> {
        let all_tasks = job.all_tasks();
        let why = if !job.is_running() || job.unfinished == 0 {
            Some(job.why_no_snapshot())
        } else if self.upgrade.is_some() {
            Some("another upgrade is in progress".to_owned())
        } else if self.stop.is_some() {
            Some("the job is being stopped".to_owned())
        } else if !job.tasks_run() {
            Some("not all of the job's tasks are running yet, or some are about to stop: try again later".to_owned())
        } else if all_tasks.iter().any(|task| job.subtask(*task).attempt == u32::MAX) {
            Some("the job has used up its attempt numbers".to_owned())
        } else if in_place && job.unfinished < all_tasks.len() as u32 && !job.spec.checkpoints.after_tasks_finish {
            Some("tasks have finished, and the job takes no checkpoints after that".to_owned())
        } else {
            None
        };
        if let Some(why) = why {
            return Err(untouched(&why));
        }
        if !in_place {
            if let Some(newest) = self.ladder().next_back() {
                let mut state = CompletedCheckpoint::clone(&newest.stored.checkpoint);
                // The job commits its output when it stops. For streams, the leader then leaves that out of the state.
                if job.spec.options.commits_cheaply {
                    for operator in state.operators.values_mut() {
                        operator.subtasks.values_mut().for_each(|snapshot| snapshot.committables.clear());
                    }
                }
                fit_graph(&code.graph, &state, allow_non_restored_state)?;
            }
            return Ok(None);
        }
        let running = job.spec.graph.with_code_of(&code.graph, true).map_err(|what| untouched(&what))?;
        let desired = desired.map(|desired| desired.with_code_of(&code.graph, true));
        Ok(Some(Graphs { running, desired: desired.transpose().map_err(|what| untouched(&what))? }))
    }

    pub(crate) fn upgrade_answered(&mut self, job: &mut Job, answer: UpgradeAnswer, out: &mut Vec<Command>) {
        let task = match job.live_task(&answer.attempt) {
            Ok(task) => task,
            Err(reason) => return job.drop_message(reason),
        };
        let Some(Upgrade { id, stage: UpgradeStage::Asking { awaited, .. }, samples, .. }) = &mut self.upgrade else {
            return job.drop_message(DropReason::AlreadyAnswered);
        };
        if *id != answer.id || !awaited.remove(&task) {
            return job.drop_message(DropReason::AlreadyAnswered);
        }
        samples.extend(answer.samples);
        let all = awaited.is_empty();
        match answer.result {
            Err(failure) => self.refuse_upgrade(job, failure, out),
            Ok(()) if all => self.all_answered(out),
            Ok(()) => {}
        }
    }

    fn all_answered(&mut self, out: &mut Vec<Command>) {
        let Some(upgrade) = &mut self.upgrade else { return };
        let samples = std::mem::take(&mut upgrade.samples);
        // Samples without records go to the trial too, which reports that it could not check the code.
        if samples.is_empty() {
            return self.upgrade_ready(out);
        }
        let Upgrade { request, allow_non_restored_state, .. } = *upgrade;
        out.push(Command::TryUpgrade { request, samples, allow_non_restored_state });
    }

    pub(crate) fn upgrade_tried(
        &mut self,
        job: &mut Job,
        request: RequestId,
        result: Result<Vec<String>, Failure>,
        out: &mut Vec<Command>,
    ) {
        let is_tried =
            |stage: &UpgradeStage| matches!(stage, UpgradeStage::Asking { awaited, .. } if awaited.is_empty());
        let tried = self.upgrade.as_mut().filter(|upgrade| upgrade.request == request && is_tried(&upgrade.stage));
        let Some(upgrade) = tried else { return job.drop_message(DropReason::AlreadyAnswered) };
        match result {
            Ok(unverified) => {
                upgrade.unverified.extend(unverified);
                self.upgrade_ready(out);
            }
            Err(failure) => self.refuse_upgrade(job, failure, out),
        }
    }

    fn upgrade_ready(&mut self, out: &mut Vec<Command>) {
        let Some(upgrade) = &mut self.upgrade else { return };
        upgrade.stage = UpgradeStage::Ready { first: None };
        if upgrade.code.is_none() {
            let request = upgrade.request;
            let unverified = std::mem::take(&mut upgrade.unverified);
            self.upgrade = None;
            out.push(Command::UpgradeEnded { request, result: Ok(UpgradeEnd::Fits { unverified }) });
        }
    }

    /// Stops waiting for the answer of a task that has finished, since it will run no more code.
    pub(crate) fn finished_during_upgrade(&mut self, task: Task, out: &mut Vec<Command>) {
        if let Some(Upgrade { stage: UpgradeStage::Asking { awaited, .. }, .. }) = &mut self.upgrade
            && awaited.remove(&task)
            && awaited.is_empty()
        {
            self.all_answered(out);
        }
    }

    /// Returns whether other checkpoints have to wait for an upgrade.
    pub(crate) fn upgrade_is_due(&self) -> bool {
        let stage = self.upgrade.as_ref().map(|upgrade| &upgrade.stage);
        matches!(stage, Some(UpgradeStage::Ready { .. } | UpgradeStage::Taking))
    }

    /// Returns whether an upgrade's barrier was sent and its outcome is not decided yet.
    pub(crate) fn upgrade_is_taken(&self) -> bool {
        self.upgrade.as_ref().is_some_and(|upgrade| matches!(upgrade.stage, UpgradeStage::Taking))
    }

    /// Returns whether tasks may be running the code of an uncommitted upgrade.
    pub(crate) fn runs_other_code(&self) -> bool {
        self.upgrade_is_taken() || self.undo.is_some()
    }

    /// Returns whether a task failure counts as a failure of the upgrade, which is then rolled back.
    pub(crate) fn undoes_upgrade(&self) -> bool {
        self.runs_other_code() && self.unsettled().is_none()
    }

    /// Sends the upgrade's barrier once all tasks are ready and no checkpoint is in progress. If the job has no
    /// checkpoint to roll back to, takes an ordinary one first.
    pub(crate) fn take_upgrade(&mut self, job: &mut Job, sources: &Sources, out: &mut Vec<Command>) {
        let Some(Upgrade { stage: UpgradeStage::Ready { first }, .. }) = &self.upgrade else { return };
        let first = *first;
        let states = job.all_tasks().into_iter().map(|task| job.subtask(task).state);
        let settled =
            states.into_iter().all(|state| matches!(state, ExecutionState::Running | ExecutionState::Finished));
        let idle = job.is_running() && self.pending.is_empty();
        if !settled || !idle || job.unfinished == 0 {
            return;
        }
        let has_way_back = self.ladder().next().is_some();
        if !has_way_back && first.is_some() {
            let why = "the checkpoint needed for a rollback could not be taken";
            return self.refuse_upgrade(job, untouched(why), out);
        }
        let Some(id) = self.ids.take() else { return };
        let (kind, stage) = if has_way_back {
            (SnapshotKind::Upgrade, UpgradeStage::Taking)
        } else {
            (SnapshotKind::Checkpoint, UpgradeStage::Ready { first: Some(id) })
        };
        if let Some(upgrade) = &mut self.upgrade {
            upgrade.stage = stage;
        }
        self.trigger(job, sources, id, kind, None, out);
    }

    /// Switches the job to the new code, which was written together with the pointer of the upgrade's checkpoint.
    pub(crate) fn upgraded(&mut self, job: &mut Job, checkpoint: CheckpointId, out: &mut Vec<Command>) {
        let Some(Upgrade { request, id, code: Some(code), desired, unverified, .. }) = self.upgrade.take() else {
            return;
        };
        conclude(job, id, out);
        job.spec.graph = Arc::clone(&code.graph);
        job.view.graph = Arc::clone(&code.graph);
        job.spec.components.clone_from(&code.components);
        job.spec.args.clone_from(&code.args);
        job.spec.env.clone_from(&code.env);
        job.spec.graph_digest = code.graph_digest;
        job.spec.default_parallelism = code.default_parallelism;
        self.upgraded_to = desired;
        out.push(Command::UpgradeEnded { request, result: Ok(UpgradeEnd::Upgraded { checkpoint, unverified }) });
    }

    /// Aborts an upgrade whose checkpoint was aborted: all tasks will restart with the old code.
    pub(crate) fn upgrade_lost(&mut self, why: &str, out: &mut Vec<Command>) {
        let Some(Upgrade { request, .. }) = self.upgrade.take() else { return };
        let message = format!(
            "the upgrade failed at its barrier, and the job rolls back to its newest checkpoint with the old code: \
             {why}"
        );
        let failure = Failure::new(FailureKind::Checkpoint, message);
        self.undo = Some(failure.clone());
        out.push(Command::UpgradeEnded { request, result: Err(failure) });
    }

    /// Aborts an upgrade whose barrier was not sent: the job continues unchanged.
    pub(crate) fn refuse_upgrade(&mut self, job: &Job, failure: Failure, out: &mut Vec<Command>) {
        let Some(Upgrade { request, id, .. }) = self.upgrade.take() else { return };
        conclude(job, id, out);
        out.push(Command::UpgradeEnded { request, result: Err(failure) });
    }

    /// Aborts an upgrade because tasks are being stopped, unless its barrier was sent.
    pub(crate) fn give_up_upgrade(&mut self, job: &Job, why: &str, out: &mut Vec<Command>) {
        let stage = self.upgrade.as_ref().map(|upgrade| &upgrade.stage);
        if matches!(stage, Some(UpgradeStage::Asking { .. } | UpgradeStage::Ready { .. })) {
            self.refuse_upgrade(job, untouched(why), out);
        }
    }

    /// Returns the time by which all tasks have to be ready.
    pub(crate) fn upgrade_deadline(&self) -> Option<Timestamp> {
        match self.upgrade.as_ref()?.stage {
            UpgradeStage::Asking { deadline, .. } => Some(deadline),
            _ => None,
        }
    }

    pub(crate) fn upgrade_overdue(&mut self, job: &Job, out: &mut Vec<Command>) {
        if self.upgrade_deadline().is_some_and(|deadline| deadline <= job.now) {
            let why = format!("tasks were not ready for the new code after {} ms", job.spec.checkpoints.timeout_ms);
            self.refuse_upgrade(job, untouched(&why), out);
        }
    }
}

fn task_upgrade(job: &Job, task: Task, id: UpgradeId, states: &DeclaredStates, code: Option<&JobCode>) -> TaskUpgrade {
    let uids = job.spec.graph.vertices[task.vertex].nodes.iter().map(|(_, node)| &node.uid);
    let states = uids.filter_map(|uid| Some((uid.clone(), states.get(uid)?.clone()))).collect();
    let code = code.map(|code| {
        let vertex = code.graph.vertices[task.vertex].clone();
        let components = code.components.iter().filter(|(name, _)| vertex.may_use(name));
        TaskCode {
            components: components.map(|(name, component)| (name.clone(), component.clone())).collect(),
            graph_digest: code.graph_digest,
            args: code.args.clone(),
            env: code.env.clone(),
            default_parallelism: code.default_parallelism,
            vertex,
        }
    });
    TaskUpgrade { id, states, code, reader: None, sample_bytes_max: 0 }
}

/// Returns the failure of an upgrade that left the job unchanged.
fn untouched(why: &str) -> Failure {
    Failure::new(FailureKind::Checkpoint, format!("the job cannot be upgraded: {why}"))
}
