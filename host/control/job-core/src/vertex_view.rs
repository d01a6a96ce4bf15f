//! The public view of a vertex and its subtasks.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_protocol::{OperatorNotes, TaskPresence, TaskStats};
use millrace_types::{ExecutionState, Failure, TaskAccumulators, TaskManagerId, Timestamp};
use serde::{Deserialize, Serialize};

/// Maximum length of the failure message that an attempt keeps, in bytes: the exception history has the full message.
const FAILURE_BYTES_MAX: usize = 512;

/// The current attempt of a subtask, with its earlier attempts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SubtaskView {
    pub state: ExecutionState,
    pub attempt: u32,
    /// TaskManager that runs or ran the attempt; `None`: it was not deployed.
    pub task_manager: Option<TaskManagerId>,
    /// Time at which the attempt entered each of its states.
    pub timestamps: BTreeMap<ExecutionState, Timestamp>,
    #[serde(rename = "figures")]
    pub stats: TaskStats,
    /// The operators' accumulators. Set when the attempt ends.
    pub accumulators: Arc<TaskAccumulators>,
    /// What checkpoints store for the attempt after it has finished.
    #[serde(skip)]
    pub final_notes: Arc<OperatorNotes>,
    /// Short form of the failure, without the guest's stack.
    pub failure: Option<Arc<Failure>>,
    /// The most recent earlier attempts, oldest first. Their own `earlier` lists are empty.
    pub earlier: Vec<Arc<SubtaskView>>,
}

impl SubtaskView {
    pub(crate) fn new(attempt: u32, now: Timestamp) -> Self {
        Self {
            state: ExecutionState::Created,
            attempt,
            task_manager: None,
            timestamps: [(ExecutionState::Created, now)].into(),
            stats: TaskStats::default(),
            accumulators: Arc::default(),
            final_notes: Arc::default(),
            failure: None,
            earlier: Vec::new(),
        }
    }

    /// Creates the view of an attempt that an earlier leader deployed, as its TaskManager reports it.
    pub(crate) fn adopted(task_manager: &TaskManagerId, task: &TaskPresence) -> Self {
        Self {
            state: task.state,
            attempt: task.attempt.attempt,
            task_manager: Some(task_manager.clone()),
            timestamps: task.timestamps.clone(),
            stats: task.stats,
            accumulators: Arc::new(task.accumulators.clone()),
            final_notes: Arc::default(),
            failure: None,
            earlier: Vec::new(),
        }
    }

    /// Returns an attempt by its number, if it is the current one or still kept.
    pub fn attempt(&self, number: u32) -> Option<&Self> {
        if self.attempt == number {
            return Some(self);
        }
        self.earlier.iter().map(Arc::as_ref).find(|earlier| earlier.attempt == number)
    }

    /// Starts the next attempt. Moves the ended attempt to the history, which keeps at most `max` attempts.
    pub(crate) fn renew(&mut self, now: Timestamp, max: usize) {
        assert!(self.state.is_terminal(), "attempt {} is {}, another one cannot follow", self.attempt, self.state);
        let mut earlier = std::mem::take(&mut self.earlier);
        let ended = std::mem::replace(self, Self::new(self.attempt + 1, now));
        earlier.push(Arc::new(ended));
        earlier.drain(..earlier.len().saturating_sub(max));
        self.earlier = earlier;
    }

    pub(crate) fn fail(&mut self, failure: &Failure) {
        let mut message = failure.message.clone();
        message.truncate(message.floor_char_boundary(FAILURE_BYTES_MAX));
        let mut short = Failure::new(failure.kind, message);
        short.operator.clone_from(&failure.operator);
        self.failure = Some(Arc::new(short));
    }

    /// Enters a state. Panics if the current state is terminal: leaving one is a bug.
    pub(crate) fn enter(&mut self, state: ExecutionState, now: Timestamp) {
        assert!(!self.state.is_terminal(), "{} is final, {state} cannot follow", self.state);
        self.state = state;
        self.timestamps.insert(state, now);
    }

    /// Returns the time of the deployment.
    pub fn started_at(&self) -> Option<Timestamp> {
        self.timestamps.get(&ExecutionState::Deploying).copied()
    }

    /// Returns when the attempt ended.
    pub fn ended_at(&self) -> Option<Timestamp> {
        if self.state.is_terminal() { self.timestamps.get(&self.state).copied() } else { None }
    }

    /// Returns the time spent so far in each state that is not final, in milliseconds.
    pub fn state_durations_ms(&self, now: Timestamp) -> BTreeMap<ExecutionState, u64> {
        let mut entered: Vec<_> = self.timestamps.iter().map(|(state, at)| (*at, *state)).collect();
        entered.sort_unstable();
        let left = entered.iter().skip(1).map(|(at, _)| *at).chain([now]);
        let durations = entered.iter().zip(left).filter(|((_, state), _)| !state.is_terminal());
        durations.map(|((at, state), left)| (*state, left.since_ms(*at))).collect()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VertexView {
    /// Subtasks by number.
    pub subtasks: Vec<SubtaskView>,
}

impl VertexView {
    /// Returns the number of subtasks in each state, including states with a count of zero.
    pub fn task_counts(&self) -> BTreeMap<ExecutionState, u32> {
        let mut counts: BTreeMap<ExecutionState, u32> = ExecutionState::ALL.iter().map(|state| (*state, 0)).collect();
        for subtask in &self.subtasks {
            *counts.entry(subtask.state).or_default() += 1;
        }
        counts
    }

    /// Returns the vertex's state by Flink's rule: the state that all subtasks share, or else the most significant one.
    pub fn aggregate_state(&self) -> ExecutionState {
        use ExecutionState::{Canceled, Canceling, Created, Failed, Finished, Initializing, Running};
        let first = self.subtasks.first().map_or(Created, |subtask| subtask.state);
        if self.subtasks.iter().all(|subtask| subtask.state == first) {
            return first;
        }
        let has = |state| self.subtasks.iter().any(|subtask| subtask.state == state);
        match [Failed, Canceling, Canceled, Initializing, Running].into_iter().find(|state| has(*state)) {
            Some(state) => state,
            // Some subtasks have finished, and the others have not started to run.
            None if has(Finished) => Running,
            None => Created,
        }
    }

    /// Returns when the first subtask was deployed.
    pub fn started_at(&self) -> Option<Timestamp> {
        self.subtasks.iter().filter_map(SubtaskView::started_at).min()
    }

    /// Returns when the last subtask ended; `None` if one has not ended.
    pub fn ended_at(&self) -> Option<Timestamp> {
        self.subtasks.iter().map(SubtaskView::ended_at).collect::<Option<Vec<_>>>()?.into_iter().max()
    }

    /// Returns the sums of all subtasks' counters.
    pub fn stats(&self) -> TaskStats {
        self.subtasks
            .iter()
            .fold(TaskStats::default(), |sum, subtask| combine(&sum, &subtask.stats, u64::saturating_add))
    }
}

/// Combines the counters of two subtasks, one by one.
pub(crate) fn combine(one: &TaskStats, other: &TaskStats, with: fn(u64, u64) -> u64) -> TaskStats {
    TaskStats {
        records_in: with(one.records_in, other.records_in),
        bytes_in: with(one.bytes_in, other.bytes_in),
        records_out: with(one.records_out, other.records_out),
        bytes_out: with(one.bytes_out, other.bytes_out),
        busy_ms: with(one.busy_ms, other.busy_ms),
        idle_ms: with(one.idle_ms, other.idle_ms),
        backpressured_ms: with(one.backpressured_ms, other.backpressured_ms),
        work_done: with(one.work_done, other.work_done),
        last_barrier: one.last_barrier.max(other.last_barrier),
    }
}
