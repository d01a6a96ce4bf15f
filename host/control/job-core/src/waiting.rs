//! CREATED, and RESTARTING once the tasks have stopped: the job collects slots and splits. It deploys tasks only when
//! it has all of them, so a missing file or a lack of slots wastes no work.

use millrace_protocol::{Draining, TaskRestore};
use millrace_types::{AllocationId, ExecutionState, Failure, FailureKind, JobStatus, NodeId, RemedyCode, SlotId};

use crate::core::JobCore;
use crate::deployment::Placement;
use crate::dropped::DropReason;
use crate::event::Command;
use crate::phase::Phase;
use crate::rescales::{RescaleCause, RescaleEnd, SchedulerState};
use crate::slot_pool::Offer;
use crate::task::Task;
use crate::view::Waiting;

impl JobCore {
    pub(crate) fn start(&mut self, out: &mut Vec<Command>) {
        if !matches!(self.job.phase, Phase::Initializing) {
            return self.job.drop_message(DropReason::AlreadyAnswered);
        }
        match self.job.spec.adoption.filter(|_| self.restore_failure.is_none()) {
            Some(options) => self.begin_adoption(options, out),
            None => self.begin(out),
        }
    }

    /// Starts to collect slots and splits for the first deployment under this leader.
    pub(crate) fn begin(&mut self, out: &mut Vec<Command>) {
        self.change_phase(Phase::Waiting);
        self.job.view.enter(JobStatus::Created, self.job.now);
        if let Some(scaling) = &mut self.scaling {
            scaling.waits(self.job.now);
        }
        self.begin_rescale(RescaleCause::InitialSchedule);
        for task in self.job.all_tasks() {
            self.job.enter(task, ExecutionState::Scheduled);
        }
        out.push(Command::RequestSlots { count: self.slots.needed() });
        if let Some(failure) = self.restore_failure.take() {
            self.fail(&failure, 0, None, out);
            return self.tasks_ended(out);
        }
        if self.job.spec.options.repeats_output && self.job.spec.options.has_progressed {
            return self.fail_permanently(cannot_go_on(), out);
        }
        for region in self.job.pending.clone() {
            self.ready(region, out);
        }
        self.attempts.record(&mut self.job, out);
        self.deploy_if_ready(out);
    }

    pub(crate) fn slots_offered(&mut self, offers: Vec<(SlotId, AllocationId)>, out: &mut Vec<Command>) {
        for (slot, allocation) in offers {
            // A slot in use may be offered again. An ongoing job accepts new slots until it has enough.
            match self.slots.offer(&slot, allocation, self.job.is_ongoing()) {
                Offer::Accepted => out.push(Command::AcceptSlot { slot, allocation }),
                Offer::Surplus => {
                    self.job.drop_message(DropReason::SurplusSlot);
                    out.push(Command::RejectSlot { slot, allocation });
                }
                // Do not reject the offer: that would free the slot that the job holds under the same allocation.
                Offer::Contradictory => self.job.drop_message(DropReason::UnknownAllocation),
            }
        }
        self.deploy_if_ready(out);
    }

    pub(crate) fn slot_shortage(&mut self, needed: u32, free: u32, total: u32) {
        let waits = matches!(self.job.phase, Phase::Waiting | Phase::Restarting { .. });
        if waits && needed == self.slots.needed() {
            self.show_waiting(Some((free, total)));
        } else if !self.job.is_running() || (self.scaling.is_none() && self.slots.draining() == Draining::No) {
            // A running job expects this message if it may run with too few slots, or waits for replacements.
            self.job.drop_message(DropReason::TooLate);
        }
    }

    /// Returns the number of slots that the job needs. With the adaptive scheduler, these are the slots for the desired
    /// parallelism.
    fn slots_needed(&self) -> u32 {
        let desired = self.scaling.as_ref().map(|scaling| scaling.slots_desired(&self.job));
        desired.unwrap_or_else(|| self.slots.needed_by(&self.job))
    }

    /// Tells the ResourceManager how many slots the job needs, if that has changed.
    pub(crate) fn update_slots_needed(&mut self, out: &mut Vec<Command>) {
        if self.slots_needed() != self.slots.needed() {
            self.request_slots_needed(out);
        }
    }

    /// Tells the ResourceManager how many slots the job needs.
    pub(crate) fn request_slots_needed(&mut self, out: &mut Vec<Command>) {
        self.slots.set_needed(self.slots_needed());
        out.push(Command::RequestSlots { count: self.slots.needed() });
    }

    /// Requests replacements for lost slots. The ResourceManager then reports any shortage again.
    pub(crate) fn replace_lost_slots(&mut self, out: &mut Vec<Command>) {
        self.request_slots_needed(out);
        if !matches!(self.job.phase, Phase::Running) {
            self.show_waiting(None);
        }
    }

    /// Shows what the job waits for. Keeps the ResourceManager's last report unless there is a new one.
    pub(crate) fn show_waiting(&mut self, cluster_slots: Option<(u32, u32)>) {
        let known = self.job.view.waiting.as_ref().and_then(|waiting| waiting.cluster_slots);
        let restart_at = match self.job.phase {
            Phase::Restarting { restart_at, .. } if restart_at > self.job.now => Some(restart_at),
            _ => None,
        };
        self.job.view.waiting = Some(Waiting {
            slots_needed: self.slots.needed(),
            slots_have: self.slots.held(),
            cluster_slots: cluster_slots.or(known),
            tasks_stopping: self.stopping_tasks().len() as u32,
            restart_at,
            sources: self.sources.asked().collect(),
            unrecorded_attempt: self.attempts.unrecorded(&self.job),
            unsettled_checkpoint: self.coordinator.unsettled(),
        });
    }

    pub(crate) fn deploy_if_ready(&mut self, out: &mut Vec<Command>) {
        match self.job.phase {
            Phase::Waiting => {}
            Phase::Restarting { .. } => return self.show_waiting(None),
            _ => return,
        }
        self.release_drained(out);
        let has_slots = self.adapt_to_slots(out);
        let is_ready = has_slots && self.sources.are_listed() && !self.is_paused;
        if is_ready && self.job.spec.options.repeats_output {
            self.attempts.record_to_deploy(&mut self.job, out);
        }
        if is_ready && self.attempts.unrecorded(&self.job).is_none() {
            self.coordinator.delete_abandoned_files(&self.job, out);
            self.deploy(out);
        } else {
            self.show_waiting(None);
        }
    }

    /// Deploys all waiting tasks at once: their channels connect regardless of the order in which the tasks start.
    fn deploy(&mut self, out: &mut Vec<Command>) {
        self.slots.fill_vacant(&self.job);
        self.change_phase(Phase::Running);
        self.job.view.enter(JobStatus::Running, self.job.now);
        self.job.view.waiting = None;
        self.restarts.deployed(self.job.now);
        if let Some(scaling) = &mut self.scaling {
            scaling.deployed(self.job.now);
        }
        self.job.note_scheduler(SchedulerState::Executing);
        self.job.end_rescale(RescaleEnd::Succeeded);
        self.release_surplus(out);
        self.coordinator.deployed(self.job.now);
        let tasks = self.job.pending_tasks();
        self.job.pending.clear();
        let attempts: Vec<Vec<u32>> = self
            .job
            .view
            .vertices
            .iter()
            .map(|vertex| vertex.subtasks.iter().map(|subtask| subtask.attempt).collect())
            .collect();
        let splits_of = |source| self.job.view.splits.get(&source).map_or(0, |splits| splits.waiting + splits.assigned);
        let holds = self.job.spec.boundedness.holds(&self.job.spec.graph, splits_of);
        for task in tasks {
            let Task { vertex, subtask } = task;
            self.job.enter(task, ExecutionState::Deploying);
            let timestamps = self.job.subtask(task).timestamps.clone();
            let placement = Placement {
                spec: &self.job.spec,
                sharing: &self.job.sharing,
                slots: self.slots.places(),
                attempts: &attempts,
            };
            let mut deployment = placement.deployment(vertex, subtask, self.restore_of(task), timestamps);
            deployment.settings.failed_records.is_suspected = self.suspected.contains_key(&vertex);
            deployment.settings.watermark_holds.clone_from(&holds[vertex]);
            let task_manager = placement.task_manager(vertex, subtask).clone();
            self.job.subtask_mut(task).task_manager = Some(task_manager.clone());
            if self.job.is_source(task) && self.job.publishes_early() {
                deployment.settings.reports_catching_up = true;
                self.coordinator.await_backfill(&mut self.job, task);
            }
            out.push(Command::Deploy { task_manager, task: Box::new(deployment) });
        }
    }

    /// Chooses the checkpoint that a region is restored from, and gets the splits of its sources.
    pub(crate) fn ready(&mut self, region: usize, out: &mut Vec<Command>) {
        self.coordinator.choose_restore(&mut self.job, region);
        self.list_splits(region, out);
    }

    /// Restores the splits of a region's sources from its checkpoint, or else asks the sources to list them.
    pub(crate) fn list_splits(&mut self, region: usize, out: &mut Vec<Command>) {
        let restored = self.coordinator.restored(region);
        if let Some(checkpoint) = &restored {
            self.sources.restore(&mut self.job, region, checkpoint);
        }
        self.sources.list_region(&mut self.job, region, restored.as_deref(), out);
    }

    /// Returns the state that a task starts with, from the checkpoint that was chosen for its region.
    fn restore_of(&self, task: Task) -> Option<TaskRestore> {
        let checkpoint = self.coordinator.restored(self.job.region_of(task))?;
        let start = self.job.spec.start_from.as_ref().filter(|start| start.from.checkpoint.id == checkpoint.id);
        let checks_keys = start.is_none_or(|start| !start.allow_non_restored_state);
        let is_fallback = self.coordinator.has_newer(&checkpoint);
        Some(TaskRestore {
            checks_keys,
            is_fallback,
            ..checkpoint.restore(&self.job.spec.graph, task.vertex, task.subtask)
        })
    }

    /// Fails the region of a source whose splits cannot be listed.
    pub(crate) fn source_failed(&mut self, node: NodeId, failure: &Failure, out: &mut Vec<Command>) {
        let found = self.job.spec.graph.sources().find(|(_, id, _)| *id == node);
        let Some((vertex, _, source)) = found else { return };
        let failure = failure.clone().in_operator(&source.name);
        self.fail(&failure, self.job.regions.of_vertex(vertex), None, out);
        self.tasks_ended(out);
    }
}

fn cannot_go_on() -> Failure {
    let message = "the job's tasks were lost with its JobManager, and it takes no periodic checkpoints: a restart \
         would duplicate its output";
    Failure::new(FailureKind::TaskManagerLost, message)
        .with_remedy(
            "run the job again with -D execution.checkpointing.interval=10s so that it can recover. To let it restart \
         from the beginning instead, set restart-strategy.type",
        )
        .recommending(RemedyCode::EnableCheckpoints)
}
