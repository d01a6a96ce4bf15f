//! RESTARTING: the tasks of the failed regions stop, the delay passes, and the regions are prepared to run again.
//!
//! Regions that fail in the meantime join the restart in progress. Together they count as one restart and one entry of
//! the exception history. The job keeps its slots and requests missing slots during the delay.

use std::collections::{BTreeMap, BTreeSet};

use millrace_types::{ExecutionState, Failure, FailureKind, JobStatus, Timestamp};

use crate::core::JobCore;
use crate::event::Command;
use crate::phase::{Phase, StopDeadlines};
use crate::rescales::SchedulerState;
use crate::task::Task;

impl JobCore {
    /// Returns the delay before the job restarts after a failure, in milliseconds; `None`: it does not restart.
    pub(crate) fn restart_delay(&mut self, failure: &Failure, region: usize, task: Option<Task>) -> Option<u64> {
        let undone = matches!(self.job.phase, Phase::Running) && self.coordinator.undoes_upgrade();
        // The attempt number must not overflow.
        let exhausted = self.job.all_tasks().iter().any(|task| self.job.subtask(*task).attempt == u32::MAX);
        let failed_to_start = self.failed_to_start(failure, task);
        let permanent = failure.kind.is_permanent() && !undone && !failed_to_start;
        let unrecoverable = permanent || exhausted || self.coordinator.is_lost(region);
        let suspects_record = |task: Task| self.suspected.get(&task.vertex) == Some(&self.job.attempt_id(task));
        match (unrecoverable, undone) {
            (true, _) => None,
            // The restart rolls back the upgrade, which removes the failing code.
            (false, true) => Some(0),
            // A careful attempt suspects no record, so this cannot repeat until the job has made progress.
            (false, false) if self.job.spec.settings.failed_records.skips && task.is_some_and(suspects_record) => {
                Some(0)
            }
            (false, false) => {
                let of_move = if failed_to_start { self.move_retry_delay(region) } else { None };
                of_move.or_else(|| self.restarts.failed(self.job.now))
            }
        }
    }

    /// Stops a region, to restart it at `restart_at` or later.
    ///
    /// All active regions restart too if the job uses the adaptive scheduler, or if tasks may be running the code of an
    /// uncommitted upgrade. If the job is stopping with a savepoint, even ended regions restart. They resume from that
    /// savepoint, or from the previous checkpoint if their sources were drained.
    pub(crate) fn restart_region(&mut self, region: usize, restart_at: Timestamp, why: &str, out: &mut Vec<Command>) {
        let stopping = self.coordinator.stop.as_ref().is_some_and(|stop| stop.drained || stop.taken.is_some());
        let together = self.scaling.is_some() || self.coordinator.runs_other_code();
        let active = |other: &usize| together && self.job.is_active(*other);
        let goes_along = |other: &usize| *other == region || stopping || active(other);
        let regions: Vec<usize> = (0..self.job.regions.count()).filter(goes_along).collect();
        self.job.pending.extend(&regions);
        self.coordinator.abort_all(&mut self.job, why, out);
        self.coordinator.undrain = None;
        if self.job.view.status != JobStatus::Restarting {
            self.job.view.enter(JobStatus::Restarting, self.job.now);
        }
        self.change_phase(Phase::Restarting { stop_deadlines: self.stop_deadlines(), restart_at });
        self.job.note_scheduler(SchedulerState::Restarting);
        for task in regions.into_iter().flat_map(|region| self.job.tasks_of(region)).collect::<Vec<_>>() {
            self.stop_task(task, out);
        }
        self.update_slots_needed(out);
        self.attempts.record(&mut self.job, out);
        self.show_waiting(None);
    }

    /// Returns the time of the restart that is in progress, if there is one.
    pub(crate) fn restart_under_way(&self) -> Option<Timestamp> {
        match self.job.phase {
            Phase::Restarting { restart_at, .. } => Some(restart_at),
            Phase::Waiting if self.job.view.status == JobStatus::Restarting => Some(self.job.now),
            _ => None,
        }
    }

    /// Returns whether every task of a region has ended or is being cancelled. This is false for a region that was
    /// already prepared when another region joined the restart. If such a region fails, it must be prepared again.
    pub(crate) fn has_stopped(&self, region: usize) -> bool {
        let stopped = |state: ExecutionState| state.is_terminal() || state == ExecutionState::Canceling;
        self.job.tasks_of(region).into_iter().all(|task| stopped(self.job.subtask(task).state))
    }

    /// Returns the tasks that have to end before their region runs again.
    pub(crate) fn stopping_tasks(&self) -> Vec<Task> {
        let mut tasks = self.job.pending_tasks();
        tasks.retain(|task| self.job.subtask(*task).state == ExecutionState::Canceling);
        tasks
    }

    /// Returns when to check the restart again.
    pub(crate) fn restarting_due(&self) -> Option<Timestamp> {
        let Phase::Restarting { stop_deadlines, restart_at } = &self.job.phase else { return None };
        let stopped = self.stopping_tasks().is_empty();
        if stopped && self.coordinator.unsettled().is_some() {
            return None;
        }
        Some(if stopped { *restart_at } else { stop_deadlines.retry_at.min(stop_deadlines.give_up_at) })
    }

    pub(crate) fn restarting_deadline(&mut self, out: &mut Vec<Command>) {
        let Phase::Restarting { stop_deadlines, .. } = self.job.phase else { return };
        let stopping = self.stopping_tasks();
        if !stopping.is_empty() {
            if self.job.now >= stop_deadlines.give_up_at {
                self.revoke_slots(&stopping, out);
            } else if self.job.now >= stop_deadlines.retry_at {
                self.cancel_again(&stopping, out);
            }
        }
        self.wait_if_stopped(out);
    }

    fn cancel_again(&mut self, tasks: &[Task], out: &mut Vec<Command>) {
        let next = self.stop_deadlines();
        if let Phase::Restarting { stop_deadlines: StopDeadlines { retry_at, .. }, .. } = &mut self.job.phase {
            *retry_at = next.retry_at;
        }
        tasks.iter().for_each(|task| self.send_cancel(*task, out));
    }

    /// Revokes the slots of tasks that did not stop. This ends all tasks in those slots.
    fn revoke_slots(&mut self, stuck: &[Task], out: &mut Vec<Command>) {
        let failure = self.did_not_stop();
        let mut slots = BTreeMap::new();
        for task in stuck {
            let shared = self.job.sharing.slot_of(task.vertex, task.subtask);
            slots.extend(self.slots.places().get(&shared).cloned());
            self.job.subtask_mut(*task).fail(&failure);
            self.job.enter(*task, ExecutionState::Failed);
            self.fail(&failure, self.job.region_of(*task), Some(*task), out);
        }
        // A slot that is already lost cannot be released.
        slots.retain(|_, allocation| self.slots.remove(*allocation));
        if !slots.is_empty() {
            out.push(Command::ReleaseSlots { slots: slots.clone().into_iter().collect() });
        }
        let taken: BTreeSet<_> = slots.into_values().collect();
        let failure = Failure::new(FailureKind::TaskManagerLost, "another task in the same slot did not stop in time")
            .with_remedy("check the log of its TaskManager");
        self.slots_gone(&taken, &self.slots.unfinished_under(&self.job, &taken), &failure, out);
    }

    /// Starts to wait for slots and splits once all tasks have stopped and the delay is over.
    pub(crate) fn wait_if_stopped(&mut self, out: &mut Vec<Command>) {
        let Phase::Restarting { restart_at, .. } = self.job.phase else { return };
        // Wait for any pointer write too: its outcome decides which checkpoint the tasks restart from.
        if self.job.now < restart_at || !self.stopping_tasks().is_empty() || self.coordinator.unsettled().is_some() {
            return self.show_waiting(None);
        }
        self.change_phase(Phase::Waiting);
        // Files that the stopped tasks had not reported are still in the folder.
        self.coordinator.unlisted = true;
        let mut renewed = self.job.pending.clone();
        renewed.retain(|region| {
            // Skip regions that were already prepared when another region joined the restart.
            let ended = |task: &Task| self.job.subtask(*task).state.is_terminal();
            let tasks: Vec<Task> = self.job.tasks_of(*region).into_iter().filter(ended).collect();
            tasks.iter().for_each(|task| self.job.renew(*task));
            !tasks.is_empty()
        });
        if let Some(scaling) = &mut self.scaling {
            scaling.waits(self.job.now);
        }
        self.job.note_scheduler(SchedulerState::WaitingForResources);
        self.release_drained(out);
        // Distribute the splits for the new parallelism, if it is already decided.
        if let Some(graph) = self.decided_graph() {
            self.set_graph(graph);
        }
        for region in renewed {
            self.ready(region, out);
        }
        self.deploy_if_ready(out);
    }
}
