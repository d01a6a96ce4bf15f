//! History of a job's rescales, as the REST API shows it under `/jobs/:id/rescales`. Each rescale deploys the tasks at
//! a newly decided parallelism, and records its cause and result.
//!
//! Invariants: bounded to [`RESCALES_MAX`] entries, the newest first; only the newest one may be in progress.

use std::collections::VecDeque;

use millrace_types::Timestamp;
use serde::{Deserialize, Serialize};

/// Maximum number of rescales kept.
pub const RESCALES_MAX: usize = 16;

/// Maximum number of scheduler states kept per rescale.
const STATES_MAX: usize = 16;

/// Cause of a rescale: Flink's `TriggerCause`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RescaleCause {
    /// The job starts.
    InitialSchedule,
    /// The user has changed the required parallelism.
    UpdateRequirement,
    /// There are slots for more subtasks.
    NewResourceAvailable,
    /// The job failed and restarts.
    RecoverableFailover,
}

/// Result of a rescale: Flink's `TerminatedReason`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RescaleEnd {
    /// The tasks are deployed.
    Succeeded,
    /// There were not enough slots.
    ExceptionOccurred,
    /// The user changed the required parallelism again.
    RequirementsUpdated,
    /// Nothing had to change.
    NothingChanges,
    /// The job finished first.
    JobFinished,
    /// The job failed first.
    JobFailed,
    /// The job was cancelled first.
    JobCanceled,
    /// The job restarted for another reason.
    JobRestarting,
}

/// State of the scheduler, by Flink's names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum SchedulerState {
    /// The tasks run.
    Executing,
    /// The tasks are being stopped.
    Restarting,
    /// The job waits for slots and splits, and until its attempt numbers are recorded.
    WaitingForResources,
}

/// Parallelism of a vertex in a rescale.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RescaledVertex {
    /// Requested number of subtasks.
    pub desired: u32,
    /// Minimum number of subtasks.
    pub sufficient: u32,
    /// Number of subtasks before; `None`: the vertex did not run.
    pub before: Option<u32>,
    /// Number of subtasks after; `None`: the rescale has not succeeded.
    pub after: Option<u32>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rescale {
    /// Number among all rescales of the job, from 1.
    pub number: u64,
    /// Version of the resource requirements that this rescale serves, from 0.
    pub requirements: u64,
    /// Number among the rescales for these requirements, from 1.
    pub attempt: u64,
    pub cause: RescaleCause,
    pub started_at: Timestamp,
    /// End time and result; `None` while the rescale is in progress.
    pub ended: Option<(Timestamp, RescaleEnd)>,
    /// Vertices, in the order of the graph.
    pub vertices: Vec<RescaledVertex>,
    /// States of the scheduler during the rescale, each with the time at which it was entered.
    pub states: Vec<(SchedulerState, Timestamp)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RescaleHistory {
    /// Newest rescales, newest first.
    pub entries: VecDeque<Rescale>,
    pub total: u64,
    /// Number of successful rescales.
    pub completed: u64,
    /// Successful rescales of a running job: requested by the user, or caused by new slots.
    pub changed: u64,
    pub failed: u64,
    /// Number of rescales that ended without effect.
    pub ignored: u64,
    /// Number of times that the user has changed the requirements.
    requirements: u64,
    /// Number of rescales for the current requirements.
    attempts: u64,
}

impl RescaleHistory {
    /// Returns a rescale by its number, if it is still kept.
    pub fn rescale(&self, number: u64) -> Option<&Rescale> {
        self.entries.iter().find(|entry| entry.number == number)
    }

    pub fn in_progress(&self) -> Option<&Rescale> {
        self.entries.front().filter(|entry| entry.ended.is_none())
    }

    pub(crate) fn current(&mut self) -> Option<&mut Rescale> {
        self.entries.front_mut().filter(|entry| entry.ended.is_none())
    }

    /// Records that the user has changed the requirements.
    pub(crate) fn required(&mut self) {
        self.requirements += 1;
        self.attempts = 0;
    }

    pub(crate) fn begin(
        &mut self,
        cause: RescaleCause,
        vertices: Vec<RescaledVertex>,
        state: Option<SchedulerState>,
        now: Timestamp,
    ) {
        self.end(RescaleEnd::JobRestarting, now);
        self.total += 1;
        self.attempts += 1;
        self.entries.push_front(Rescale {
            number: self.total,
            requirements: self.requirements,
            attempt: self.attempts,
            cause,
            started_at: now,
            ended: None,
            vertices,
            states: state.map(|state| (state, now)).into_iter().collect(),
        });
        self.entries.truncate(RESCALES_MAX);
    }

    pub(crate) fn end(&mut self, end: RescaleEnd, now: Timestamp) {
        let Some(current) = self.current() else { return };
        current.ended = Some((now, end));
        let is_change = matches!(current.cause, RescaleCause::UpdateRequirement | RescaleCause::NewResourceAvailable);
        match end {
            RescaleEnd::Succeeded => {
                self.completed += 1;
                self.changed += u64::from(is_change);
            }
            RescaleEnd::ExceptionOccurred => self.failed += 1,
            _ => self.ignored += 1,
        }
    }

    pub(crate) fn enter(&mut self, state: SchedulerState, now: Timestamp) {
        if let Some(current) = self.current()
            && current.states.len() < STATES_MAX
            && current.states.last().is_none_or(|(last, _)| *last != state)
        {
            current.states.push((state, now));
        }
    }
}
