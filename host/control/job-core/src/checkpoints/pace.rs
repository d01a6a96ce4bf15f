//! Adapts the times of periodic checkpoints to a job that is idle or has little input.
//!
//! Waking the threads costs more than a checkpoint without changes, so idle jobs take theirs at the same instants. A job
//! with changes moves to instants of its own, so that jobs with a common input do not all write at once.
//!
//! Invariants:
//! - Two checkpoints are scheduled at most one interval apart, or [`idle_interval_ms`] if the job may slow down.
//! - A job takes no more early checkpoints than it has had intervals without a write, apart from those that it gets with
//!   its first output, and those for which the leader has given it a turn.
//! - An early checkpoint never follows the previous one sooner than the cluster's shortest interval allows.

use millrace_types::{CheckpointId, JobId, Timestamp};

/// Number of consecutive unchanged checkpoints after which a job counts as idle.
const UNCHANGED_UNTIL_IDLE: u32 = 3;

/// Distances between the instants that idle jobs share. A job uses the first one that divides its interval.
const GRIDS_MS: [u64; 5] = [1_000, 500, 200, 100, 50];

/// Maximum number of early checkpoints that a job can save up.
const EARLY_CHECKPOINTS_MAX: u64 = 10;

/// An idle job that may slow down doubles its interval at most this often, and at most to this length.
const DOUBLINGS_MAX: u32 = 5;
const IDLE_INTERVAL_MS_MAX: u64 = 30_000;

/// Returns the longest time between two checkpoints of an idle job between streams.
pub fn idle_interval_ms(interval_ms: u64) -> u64 {
    doubled(interval_ms, DOUBLINGS_MAX)
}

fn doubled(interval_ms: u64, times: u32) -> u64 {
    interval_ms.saturating_mul(1 << times.min(DOUBLINGS_MAX)).min(IDLE_INTERVAL_MS_MAX).max(interval_ms)
}

#[derive(Debug, Default)]
pub(crate) struct Pace {
    unchanged_in_a_row: u32,
    /// Number of unchanged checkpoints since the job became idle, or since a task last reported any work.
    idle_checkpoints: u32,
    early_checkpoints: u64,
    /// The time that has been counted towards early checkpoints, or that a written checkpoint has used up.
    earned_until: Timestamp,
    /// Whether the next checkpoint is an early one that the job has saved up.
    is_hurried: bool,
    /// Whether the next checkpoint is an early one because a caller waits for it.
    has_turn: bool,
    last_triggered: Option<CheckpointId>,
    /// Whether a sink has output that no triggered checkpoint covers.
    has_output: bool,
    has_had_output: bool,
    /// Whether other jobs may have triggered a checkpoint at the same instant as this job's last one.
    shares_instant: bool,
}

impl Pace {
    fn is_idle(&self) -> bool {
        self.unchanged_in_a_row >= UNCHANGED_UNTIL_IDLE
    }

    /// Returns the current interval of a job that may slow down while it is idle.
    pub fn slowed_interval_ms(&self, interval_ms: u64) -> u64 {
        if self.has_output { interval_ms } else { doubled(interval_ms, self.idle_checkpoints) }
    }

    /// Notes that a task has processed records or timers, which may have changed its state without any output.
    pub fn note_work(&mut self) {
        self.idle_checkpoints = 0;
    }

    /// Returns when the next periodic checkpoint is due.
    pub fn due(&self, job: JobId, triggered_at: Timestamp, interval_ms: u64, shortest_ms: u64) -> Timestamp {
        if self.is_hurried || self.has_turn {
            return triggered_at.plus_ms(shortest_ms.min(interval_ms));
        }

        let latest = triggered_at.plus_ms(interval_ms);
        let grid_ms = GRIDS_MS.into_iter().find(|grid_ms| interval_ms.is_multiple_of(*grid_ms)).unwrap_or(1);
        let earlier_ms = if self.is_idle() {
            latest.0 % grid_ms
        } else if self.shares_instant {
            (u128::from_be_bytes(*job.as_bytes()) % u128::from(grid_ms)) as u64
        } else {
            0
        };
        Timestamp(latest.0 - earlier_ms)
    }

    /// Makes the next checkpoint due now, if the job has saved up an early one.
    pub fn hurry(&mut self) {
        self.is_hurried = self.early_checkpoints > 0;
    }

    /// Notes output that a sink got after the barrier `after`.
    pub fn output_pending(&mut self, after: Option<CheckpointId>) {
        // The barrier of a later checkpoint is on its way, and covers the output.
        if after < self.last_triggered {
            return;
        }

        // The first events for a new job should not have to wait until it has been idle.
        if !std::mem::replace(&mut self.has_had_output, true) {
            self.early_checkpoints = EARLY_CHECKPOINTS_MAX;
        }
        self.has_output = true;
        self.hurry();
    }

    /// Notes that sinks may have reported output to an earlier leader. They do not report it again.
    pub fn assume_output(&mut self) {
        self.has_output = true;
    }

    /// Returns whether there is output that only a turn would commit before the interval is over.
    pub fn wants_turn(&self) -> bool {
        self.has_output && !self.is_hurried && !self.has_turn
    }

    pub fn take_turn(&mut self) {
        self.has_turn |= self.wants_turn();
    }

    pub fn triggered(&mut self, id: CheckpointId) {
        self.last_triggered = Some(id);
        self.has_output = false;

        self.shares_instant = self.is_hurried || self.has_turn || self.is_idle();
        self.has_turn = false;
        if std::mem::take(&mut self.is_hurried) {
            self.early_checkpoints -= 1;
        }
    }

    pub fn written(&mut self, triggered_at: Timestamp) {
        self.unchanged_in_a_row = 0;
        self.idle_checkpoints = 0;
        self.earned_until = triggered_at;
    }

    /// Notes a checkpoint that was not written.
    pub fn unchanged(&mut self) {
        self.unchanged_in_a_row = self.unchanged_in_a_row.saturating_add(1);
        if self.is_idle() {
            self.idle_checkpoints = self.idle_checkpoints.saturating_add(1);
        }
    }

    /// Saves up an early checkpoint for each whole interval since the last write, unless the job is busy.
    pub fn earn(&mut self, until: Timestamp, interval_ms: u64) {
        if self.unchanged_in_a_row == 0 {
            return;
        }

        let intervals = until.since_ms(self.earned_until).checked_div(interval_ms).unwrap_or(0);
        self.earned_until = self.earned_until.plus_ms(intervals * interval_ms);
        self.early_checkpoints = self.early_checkpoints.saturating_add(intervals).min(EARLY_CHECKPOINTS_MAX);
        if self.has_output {
            self.hurry();
        }
    }
}
