//! The adaptive scheduler: a job runs at the parallelism that its slots allow, and scales up when more slots come.
//!
//! The job always requests the slots for its desired parallelism. A waiting job starts with fewer slots after the
//! stabilization timeout. A running job that gets more slots moves to them at a barrier (`moving.rs`). If that checkpoint
//! fails or takes too long, the job restarts from the newest periodic one, if it takes any. The restart strategy counts neither. All regions that
//! have not ended restart together, since their parallelism may change.
//!
//! Invariants:
//! - The graph changes only while nothing runs, in [`Phase::Waiting`]. All unfinished tasks then wait to be deployed
//!   with unused attempt numbers.
//! - A region that has ended keeps its subtasks.
//! - The parallelism never falls below the previous one unless slots are missing or the user requests it.

pub(crate) mod options;
mod rescaling;
pub(crate) mod state;

use std::sync::Arc;

use millrace_graph::{JobGraph, SlotSharing};
use millrace_types::{ExecutionState, Failure, FailureKind, Timestamp};

use crate::core::JobCore;
use crate::counted::counted;
use crate::event::Command;
use crate::phase::Phase;
use crate::rescales::{RescaleCause, RescaleEnd};
use crate::vertex_view::SubtaskView;
pub use options::{AdaptiveOptions, SCHEDULER_OPTIONS, SchedulerOptions};

use state::{More, Scaling};

/// Maximum number of checkpoint intervals that a scale-up waits for a checkpoint. As in Flink, this allows for two
/// failed checkpoints.
const CHECKPOINTS_AWAITED: u64 = 3;

impl JobCore {
    /// Returns the graph that the waiting job will run, once that is decided.
    pub(crate) fn decided_graph(&self) -> Option<JobGraph> {
        self.scaling.as_ref()?.decided_graph(&self.job, self.slots.held())
    }

    /// Fits the graph to the slots of the waiting job. Returns whether the graph is decided and the job holds all the
    /// slots for it.
    pub(crate) fn adapt_to_slots(&mut self, out: &mut Vec<Command>) -> bool {
        let held = self.slots.held();
        let Some(scaling) = &mut self.scaling else { return self.slots.is_complete() };
        let suffices = scaling.fitting(&self.job, held).is_some();
        // Remember when the job first had enough slots to run.
        scaling.sufficient_since = suffices.then(|| scaling.sufficient_since.unwrap_or(self.job.now));
        let Some(graph) = scaling.decided_graph(&self.job, held) else { return false };
        if self.set_graph(graph) {
            for region in self.job.pending.clone() {
                self.list_splits(region, out);
            }
        }
        // Make the slots of ended regions available to the other regions.
        let sharing = &self.job.sharing;
        let pending = &self.job.pending;
        let regions = &self.job.regions;
        let waits = |(vertex, _): &(usize, u32)| pending.contains(&regions.of_vertex(*vertex));
        self.slots.keep_places(|slot| sharing.members(slot).iter().any(waits));
        true
    }

    /// Switches to a graph that may change the parallelism of waiting vertices. Returns whether the graph changed.
    pub(crate) fn set_graph(&mut self, graph: JobGraph) -> bool {
        debug_assert!(matches!(self.job.phase, Phase::Waiting) && self.coordinator.pending.is_empty());
        if graph == *self.job.spec.graph {
            return false;
        }
        let now = self.job.now;
        for (vertex, view) in graph.vertices.iter().zip(&mut self.job.view.vertices) {
            let before = view.subtasks.len() as u32;
            let after = vertex.parallelism;
            if before == after {
                continue;
            }
            let subtasks = &mut Arc::make_mut(view).subtasks;
            assert!(subtasks.iter().all(|task| task.state == ExecutionState::Scheduled), "{} runs", vertex.name);
            // A vertex's subtasks restart together, and the first one always exists. Nothing was deployed under its
            // attempt number.
            let Some(attempt) = subtasks.first().map(|first| first.attempt) else { continue };
            subtasks.resize_with(after as usize, || {
                let mut subtask = SubtaskView::new(attempt, now);
                subtask.enter(ExecutionState::Scheduled, now);
                subtask
            });
            self.job.unfinished = self.job.unfinished - before + after;
        }
        self.job.sharing = SlotSharing::of(&graph);
        self.slots.keep_places(|_| false);
        self.job.spec.graph = Arc::new(graph);
        self.job.view.graph = Arc::clone(&self.job.spec.graph);
        true
    }

    /// Checks the slots after a step. The job may start with fewer slots, time out, or scale up.
    pub(crate) fn review_slots(&mut self, out: &mut Vec<Command>) {
        if self.scaling.is_none() {
            return;
        }
        match self.job.phase {
            Phase::Waiting => {
                self.deploy_if_ready(out);
                let scaling = self.scaling.as_ref().filter(|scaling| scaling.sufficient_since.is_none());
                let until = scaling.and_then(Scaling::waits_until);
                if matches!(self.job.phase, Phase::Waiting) && until.is_some_and(|until| until <= self.job.now) {
                    let failure = self.no_resources();
                    self.job.end_rescale(RescaleEnd::ExceptionOccurred);
                    self.abandon(failure, out);
                }
            }
            Phase::Running => self.scale_up(out),
            _ => {}
        }
    }

    fn no_resources(&self) -> Failure {
        let waited_ms = self.scaling.as_ref().and_then(|scaling| scaling.options.wait_timeout_ms).unwrap_or(0);
        let message = format!(
            "the job got {} within {} s, too few for the minimum parallelism of each vertex; it asked for {}",
            counted(self.slots.held(), "slot"),
            waited_ms / 1_000,
            self.slots.needed()
        );
        let remedy = format!("start more TaskManagers, or let jobs wait longer with {}", options::WAIT_TIMEOUT);
        Failure::new(FailureKind::NoResources, message).with_remedy(remedy)
    }

    /// Decides to rescale the running job once the slots are stable. Restarts it if it cannot move in time.
    fn scale_up(&mut self, out: &mut Vec<Command>) {
        let now = self.job.now;
        let Some(scaling) = &self.scaling else { return };
        let known = scaling.more.is_some();
        let Some(is_all) = scaling.more_fits(&self.job, self.slots.held()) else {
            return self.no_more_fits();
        };
        if !known && self.job.view.rescales.in_progress().is_none() {
            self.begin_rescale(RescaleCause::NewResourceAvailable);
        }
        let can_restart = self.can_restart_as_planned();
        let Some(scaling) = &mut self.scaling else { return };
        let since = scaling.more.map_or(now, |more| more.since);
        let stabilization_ms = if is_all { 0 } else { scaling.options.executing_stabilization_ms };
        let cooldown_ms = if scaling.asked { 0 } else { scaling.options.cooldown_ms };
        let cooled = scaling.deployed_at.plus_ms(cooldown_ms);
        let settled_at = since.plus_ms(stabilization_ms).max(cooled);
        let decided_at = scaling.more.and_then(|more| more.decided_at).unwrap_or(now);
        let decided_at = Some(decided_at).filter(|_| settled_at <= now && can_restart);
        scaling.more = Some(More { since, settled_at, decided_at });
        if self.more_due().is_some_and(|due| due <= now) {
            self.restart_as_planned("the job is being rescaled", out);
        }
    }

    /// Returns whether the job has decided to change its parallelism.
    pub(crate) fn wants_to_rescale(&self) -> bool {
        self.scaling.as_ref().and_then(|scaling| scaling.more).is_some_and(|more| more.decided_at.is_some())
    }

    /// Cancels a pending scale-up because the extra slots are gone.
    fn no_more_fits(&mut self) {
        if let Some(scaling) = &mut self.scaling {
            scaling.more = None;
        }
        let in_progress = self.job.view.rescales.in_progress().map(|rescale| rescale.cause);
        if in_progress == Some(RescaleCause::NewResourceAvailable) {
            self.job.end_rescale(RescaleEnd::NothingChanges);
        }
    }

    /// Ends the rescale that the user requested if the job already runs at that parallelism.
    pub(crate) fn end_rescale_if_nothing_changes(&mut self) {
        let Some(scaling) = &mut self.scaling else { return };
        if matches!(self.job.phase, Phase::Running) && *scaling.desired == *self.job.spec.graph {
            scaling.asked = false;
            self.job.end_rescale(RescaleEnd::NothingChanges);
        }
    }

    /// Releases free slots that the job does not need.
    pub(crate) fn release_surplus(&mut self, out: &mut Vec<Command>) {
        let slots = if self.scaling.is_some() { self.slots.remove_surplus() } else { Vec::new() };
        if !slots.is_empty() {
            out.push(Command::ReleaseSlots { slots });
        }
    }

    /// Returns when the slots are stable, and after that when the job stops waiting for its move. `None` if no rescale is
    /// pending, or if tasks or a user request block it.
    fn more_due(&self) -> Option<Timestamp> {
        let scaling = self.scaling.as_ref()?;
        let more = scaling.more?;
        let Some(decided_at) = more.decided_at else { return Some(more.settled_at).filter(|at| *at > self.job.now) };
        // A job without periodic checkpoints has nothing to fall back on, so it keeps trying to move.
        let of_checkpoints = self.job.spec.checkpoints.interval_ms?.saturating_mul(CHECKPOINTS_AWAITED);
        let failed_at = self.coordinator.moving.failed_at.filter(|at| *at >= decided_at);
        Some(failed_at.unwrap_or(decided_at.plus_ms(scaling.options.max_delay_ms.unwrap_or(of_checkpoints))))
    }

    /// Returns when to check the slots again.
    pub(crate) fn scaling_deadline(&self) -> Option<Timestamp> {
        let scaling = self.scaling.as_ref()?;
        match self.job.phase {
            Phase::Waiting => {
                let due = scaling.sufficient_since.map_or_else(|| scaling.waits_until(), |_| scaling.settles_at());
                // If this deadline has passed, the job is waiting for something other than slots.
                due.filter(|due| *due > self.job.now)
            }
            Phase::Running => self.more_due(),
            _ => None,
        }
    }
}
