//! The state of one job, and the dispatch of its inputs.
//!
//! Invariants, which hold between steps and which the property tests check from outside:
//! - A subtask has at most one attempt that is not terminal; terminal states of attempts and jobs are final.
//! - Attempt numbers only grow, and none is used before it is recorded.
//! - Before [`Command::JobEnded`] every deployed task is terminal and every slot is released.
//! - A terminal status is shown only once it is durable.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_graph::SlotSharing;
use millrace_types::{AttemptId, Failure, JobStatus, Timestamp};

use crate::alignment::WatermarkGroups;
use crate::attempts::AttemptRecord;
use crate::checkpoints::{CheckpointsView, Coordinator, fit_graph};
use crate::dropped::Dropped;
use crate::event::{Command, Input};
use crate::exceptions::ExceptionHistory;
use crate::job::Job;
use crate::phase::Phase;
use crate::regions::Regions;
use crate::restart::RestartPolicy;
use crate::scaling::state::Scaling;
use crate::slot_pool::SlotPool;
use crate::sources::Sources;
use crate::spec::JobSpec;
use crate::starts::{Evacuation, Starts};
use crate::vertex_view::{SubtaskView, VertexView};
use crate::view::JobView;

/// One job. The shell that runs it passes in inputs and carries out the commands, in order.
#[derive(Debug)]
pub struct JobCore {
    pub(crate) job: Job,
    pub(crate) restarts: RestartPolicy,
    pub(crate) attempts: AttemptRecord,
    pub(crate) coordinator: Coordinator,
    alignment: WatermarkGroups,
    /// State of the adaptive scheduler; `None`: the default scheduler is used.
    pub(crate) scaling: Option<Scaling>,
    /// Reason why the job cannot start from its checkpoint.
    pub(crate) restore_failure: Option<Failure>,
    pub(crate) slots: SlotPool,
    pub(crate) sources: Sources,
    pub(crate) starts: Starts,
    pub(crate) evacuation: Option<Evacuation>,
    /// The number of restarts since the job last counted as recovered.
    pub(crate) failures_in_a_row: u32,
    /// Whether the job stops at a barrier, and deploys nothing more.
    pub(crate) is_paused: bool,
    /// For each vertex whose tasks begin carefully, the last attempt that has suspected a record.
    pub(crate) suspected: BTreeMap<usize, AttemptId>,
}

impl JobCore {
    /// Creates a job that is accepted and has not started.
    pub fn new(spec: JobSpec, now: Timestamp) -> Self {
        let mut spec = spec;
        let coordinator = Coordinator::new(&spec, now);
        let restore_failure = fit(&mut spec, &coordinator).err();
        let scaling = spec.options.adaptive.map(|options| Scaling::new(options, &spec, now));
        if let Some(scaling) = &scaling {
            spec.graph = Arc::clone(scaling.desired_graph());
        }
        let graph = Arc::clone(&spec.graph);
        let sharing = SlotSharing::of(&graph);
        let regions = Regions::of(&graph);
        let subtask = || SubtaskView::new(spec.first_attempt, now);
        let vertices = graph
            .vertices
            .iter()
            .map(|vertex| Arc::new(VertexView { subtasks: (0..vertex.parallelism).map(|_| subtask()).collect() }));
        let view = JobView {
            job: spec.job,
            tenant: spec.tenant.clone(),
            name: spec.name.clone(),
            graph: Arc::clone(&graph),
            status: JobStatus::Initializing,
            timestamps: [(JobStatus::Initializing, spec.submitted_at.min(now))].into(),
            waiting: None,
            vertices: vertices.collect(),
            desired_parallelism: scaling.as_ref().map(Scaling::desired_parallelism),
            least_parallelism: scaling.as_ref().map(|scaling| scaling.least_parallelism().to_vec()),
            rescales: Arc::default(),
            splits: BTreeMap::new(),
            restarts: 0,
            restart_strategy: spec.options.restart_strategy,
            exceptions: Arc::new(ExceptionHistory::beginning(spec.lost.clone(), now)),
            takeovers: spec.takeovers.clone(),
            checkpoints: Arc::new(CheckpointsView::new(spec.checkpoints.clone())),
            dropped: Dropped::default(),
        };
        let restarts = RestartPolicy::new(spec.options.restart_strategy, spec.options.restart_seed);
        let attempts = AttemptRecord::new(spec.recorded_attempts.clone());
        Self {
            slots: SlotPool::new(sharing.required_slots()),
            sources: Sources::of(&graph),
            starts: Starts::new(!spec.restored.is_empty()),
            evacuation: None,
            failures_in_a_row: 0,
            is_paused: false,
            suspected: BTreeMap::new(),
            restarts,
            attempts,
            coordinator,
            alignment: WatermarkGroups::of(&graph),
            scaling,
            restore_failure,
            job: Job {
                vertex_positions: graph.vertices.iter().enumerate().map(|(at, vertex)| (vertex.id, at)).collect(),
                unfinished: graph.vertices.iter().map(|vertex| vertex.parallelism).sum(),
                pending: (0..regions.count()).collect(),
                regions,
                sharing,
                view,
                spec,
                phase: Phase::Initializing,
                now,
                writes: 0,
                keeps_checkpoints: false,
            },
        }
    }

    /// Handles one input and appends the resulting commands. The job's time never decreases, even if `now` does.
    pub fn step(&mut self, now: Timestamp, input: Input, out: &mut Vec<Command>) {
        self.job.now = self.job.now.max(now);
        if let Some(input) = self.step_adoption(input, out) {
            self.step_job(input, out);
        }
        self.follow_checkpoints(out);
        self.alignment.send_limits(&self.job, out);
        self.review_slots(out);
        self.review_evacuation(out);
        self.review_move(out);
        self.coordinator.advance(&mut self.job, &self.sources, out);
        // The end of the job may have waited for a savepoint.
        self.end_if_all_ended(out);
        debug_assert_eq!(self.check(), Ok(()));
    }

    fn step_job(&mut self, input: Input, out: &mut Vec<Command>) {
        match input {
            Input::Start => self.start(out),
            Input::SlotsOffered(slots) => self.slots_offered(slots, out),
            Input::SlotsLost(allocations) => self.slots_lost(&allocations, out),
            Input::SlotsDraining { allocations, draining } => self.slots_draining(&allocations, draining, out),
            Input::SlotsUnusable { allocations, reason } => self.slots_unusable(&allocations, reason),
            Input::TaskManagerLost { task_manager, reason } => self.task_manager_lost(&task_manager, &reason, out),
            Input::SlotShortage { needed, free, total } => self.slot_shortage(needed, free, total),
            Input::SplitsEnumerated { node, enumeration, result } => {
                match self.sources.listed(&mut self.job, node, enumeration, result, out) {
                    Ok(()) => self.deploy_if_ready(out),
                    Err(failure) => self.source_failed(node, &failure, out),
                }
            }
            Input::DiscoveryDue { node } => {
                let forgets = self.coordinator.pending.is_empty();
                if let Err(failure) = self.sources.discover(&self.job, node, forgets, out) {
                    self.source_failed(node, &failure, out);
                }
            }
            Input::TaskReported(report) => self.task_reported(report, out),
            Input::SplitRequested(request) => self.sources.request(&mut self.job, &request, out),
            Input::StatsUpdated(stats) => self.stats_updated(&stats),
            Input::Pause => self.is_paused = true,
            Input::CancelRequested => self.cancel_requested(out),
            Input::Abandon(failure) => self.abandon(failure, out),
            Input::DeployFailed { attempt, failure } => self.deploy_failed(&attempt, &failure, out),
            Input::MetadataWritten { write } => self.metadata_written(write, out),
            Input::MetadataWriteFailed { write, reason: _ } => self.metadata_write_failed(write, out),
            Input::DeadlineReached => self.deadline_reached(out),
            Input::CheckpointAcknowledged(ack) => {
                self.coordinator.checkpoint_acknowledged(&mut self.job, &self.sources, *ack, out);
            }
            Input::CheckpointDeclined(decline) => self.coordinator.checkpoint_declined(&mut self.job, &decline, out),
            Input::FilesListed { files } => self.coordinator.files_listed(&self.job, &files),
            Input::AwaitingCheckpoint { attempt } => self.coordinator.awaiting_checkpoint(&mut self.job, attempt),
            Input::CaughtUp { attempt } => self.coordinator.caught_up(&mut self.job, &attempt),
            Input::OutputPending { attempt, after } => self.coordinator.output_pending(&mut self.job, &attempt, after),
            Input::TurnGranted => self.coordinator.pace.take_turn(),
            Input::WatermarkReached { attempt, node, watermark } => {
                if let Err(reason) = self.alignment.reached(&self.job, &attempt, node, watermark) {
                    self.job.drop_message(reason);
                }
            }
            Input::SavepointRequested { request, folder, stop } => {
                self.coordinator.savepoint_requested(&self.job, request, folder, stop, out)
            }
            Input::CheckpointRequested { request } => self.coordinator.checkpoint_requested(&self.job, request, out),
            Input::UpgradeRequested { request, code, in_place, allow_non_restored_state } => {
                let desired = self.scaling.as_ref().map(Scaling::desired);
                let allowed = allow_non_restored_state;
                match self.coordinator.check_upgrade(&self.job, desired, &code, in_place, allowed) {
                    Ok(graphs) => self.coordinator.begin_upgrade(&self.job, request, *code, graphs, allowed, out),
                    Err(failure) => out.push(Command::UpgradeEnded { request, result: Err(failure) }),
                }
            }
            Input::RequirementsChanged { bounds } => self.requirements_changed(&bounds, out),
            Input::UpgradeTried { request, result } => {
                self.coordinator.upgrade_tried(&mut self.job, request, result, out)
            }
            Input::UpgradeAnswered(answer) => self.coordinator.upgrade_answered(&mut self.job, answer, out),
            Input::CheckpointStored { checkpoint, result } => {
                self.coordinator.checkpoint_stored(&mut self.job, checkpoint, result, out)
            }
            Input::PointerRead { checkpoint, result } => {
                self.coordinator.pointer_read(&mut self.job, checkpoint, &result, out)
            }
            Input::Present(presence) => self.present_too_late(*presence, out),
        }
    }

    /// Returns when [`Input::DeadlineReached`] is due, if no other input comes before.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        let of_phase = match &self.job.phase {
            Phase::Adopting(adoption) => Some(adoption.until),
            Phase::Waiting => self.attempts.retry_at(),
            Phase::Restarting { .. } => self.restarting_due().into_iter().chain(self.attempts.retry_at()).min(),
            // The job then waits only for checkpoints, which have deadlines of their own.
            Phase::Stopping(_) if self.job.unfinished == 0 => None,
            Phase::Stopping(stop_deadlines) => Some(stop_deadlines.retry_at.min(stop_deadlines.give_up_at)),
            Phase::Persisting { write: Err(retry_at), .. } => Some(*retry_at),
            _ => None,
        };
        let others = self.coordinator.checkpoint_deadline(&self.job).into_iter().chain(self.alignment.deadline());
        let of_moves = self.move_deadline().into_iter().chain(self.evacuation_deadline());
        of_phase.into_iter().chain(others).chain(self.scaling_deadline()).chain(of_moves).min()
    }

    /// Returns whether the job has pending output, but no early checkpoint left. While a caller waits for that output,
    /// the shell may allow another one with [`Input::TurnGranted`].
    pub fn wants_turn(&self) -> bool {
        self.job.is_running() && self.coordinator.pace.wants_turn()
    }

    /// Returns the public view of the job.
    pub fn view(&self) -> &JobView {
        &self.job.view
    }

    fn deadline_reached(&mut self, out: &mut Vec<Command>) {
        self.coordinator.checkpoints_deadline(&mut self.job, out);
        match &self.job.phase {
            Phase::Waiting => self.attempts.deadline(&mut self.job, out),
            Phase::Restarting { .. } => {
                self.attempts.deadline(&mut self.job, out);
                self.restarting_deadline(out);
            }
            Phase::Stopping(_) => self.stopping_deadline(out),
            Phase::Persisting { .. } => self.persisting_deadline(out),
            _ => {}
        }
    }

    /// Updates the job after a checkpoint or an upgrade has ended.
    fn follow_checkpoints(&mut self, out: &mut Vec<Command>) {
        if let (Some(desired), Some(scaling)) = (self.coordinator.upgraded_to.take(), &mut self.scaling) {
            scaling.set_desired(&desired);
        }
        if let Some(failure) = self.coordinator.exhausted.take().filter(|_| self.job.is_running()) {
            self.fail_everywhere(&failure, out);
        }
        self.undrain(out);
        self.undo_upgrade(out);
        self.finish_move(out);
        // Restarts and the end of the job wait until it is known which checkpoint is the newest.
        self.tasks_ended(out);
    }

    /// Restarts the whole job from its last checkpoint if a savepoint failed after the sources were drained. Otherwise
    /// the job would finish with only part of its input.
    fn undrain(&mut self, out: &mut Vec<Command>) {
        if let Some(failure) = self.coordinator.undrain.take().filter(|_| self.job.is_running()) {
            let failure = failure.with_remedy("fix the cause, and drain the job again: it keeps running until then");
            let regions: Vec<_> = (0..self.job.regions.count()).collect();
            self.fail_regions(&failure, &regions, out);
        }
    }

    /// Restarts all tasks if some may be running the code of a failed upgrade.
    fn undo_upgrade(&mut self, out: &mut Vec<Command>) {
        let Some(failure) = self.coordinator.undo.clone() else { return };
        let active: Vec<usize> = (0..self.job.regions.count()).filter(|region| self.job.is_active(*region)).collect();
        // If the job is already restarting or ending, all regions stop anyway. Nothing is left to undo after that.
        if let (Phase::Running, Some(first)) = (&self.job.phase, active.first()) {
            if active.iter().any(|region| self.coordinator.is_lost(*region)) {
                self.fail_permanently(failure, out);
            } else {
                self.note_exception(failure);
                self.job.view.restarts += 1;
                self.restart_region(*first, self.job.now, "the upgrade has failed", out);
            }
        }
    }

    /// Checks the invariants that hold between steps.
    ///
    /// # Errors
    /// The invariant that is violated: a bug.
    pub fn check(&self) -> Result<(), String> {
        for (vertex, view) in self.job.spec.graph.vertices.iter().zip(&self.job.view.vertices) {
            if vertex.parallelism as usize != view.subtasks.len() {
                return Err(format!(
                    "{} has {} subtasks, not {}",
                    vertex.name,
                    view.subtasks.len(),
                    vertex.parallelism
                ));
            }
        }
        self.coordinator.check(&self.job)
    }

    /// Returns whether the user can still change the job's parallelism.
    pub(crate) fn can_be_rescaled(&self) -> bool {
        self.job.is_ongoing() || matches!(self.job.phase, Phase::Initializing | Phase::Adopting(_))
    }

    /// Changes to another phase. Returns the previous one.
    pub(crate) fn change_phase(&mut self, next: Phase) -> Phase {
        debug_assert!(self.job.phase.leads_to(&next), "{next:?} does not follow {:?}", self.job.phase);
        std::mem::replace(&mut self.job.phase, next)
    }
}

/// Fits the graph to the checkpoint that the job starts from. The job's own checkpoints were taken with this graph.
fn fit(spec: &mut JobSpec, coordinator: &Coordinator) -> Result<(), Failure> {
    let Some(first) = coordinator.ladder().next_back() else { return Ok(()) };
    let allowed = spec.start_from.as_ref().is_none_or(|start| start.allow_non_restored_state);
    let own = !coordinator.retained.is_empty();
    spec.graph = Arc::new(fit_graph(&spec.graph, &first.stored.checkpoint, own || allowed)?);
    Ok(())
}
