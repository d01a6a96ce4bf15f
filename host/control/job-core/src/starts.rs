//! What a job remembers of its starts. `starting.rs` and `avoiding.rs` act on it.

use std::collections::BTreeSet;

use millrace_types::{Backoff, TaskManagerId, Timestamp};

/// How often a job that has stopped to move tries to start, whatever its restart strategy.
const MOVE_RETRIES_MAX: u32 = 10;
const MOVE_BACKOFF: Backoff = Backoff::from_ms(500, 30_000);

#[derive(Debug, Default)]
pub(crate) struct Starts {
    pub has_run: bool,
    /// The TaskManagers on which all tasks last ran.
    pub ran_on: BTreeSet<TaskManagerId>,
    /// Present from a planned restart until all tasks run.
    pub move_retries: Option<MoveRetries>,
}

impl Starts {
    pub fn new(has_run: bool) -> Self {
        Self { has_run, ..Self::default() }
    }
}

/// The attempts that a job has left to start after a planned restart.
#[derive(Debug)]
pub(crate) struct MoveRetries {
    remaining: u32,
    backoff: Backoff,
}

impl Default for MoveRetries {
    fn default() -> Self {
        Self { remaining: MOVE_RETRIES_MAX, backoff: MOVE_BACKOFF }
    }
}

impl MoveRetries {
    /// Uses up a retry and returns the pause before it, or `None` if no retry remains.
    pub fn next_pause_ms(&mut self) -> Option<u64> {
        self.remaining = self.remaining.checked_sub(1)?;
        Some(self.backoff.pause().as_millis() as u64)
    }
}

/// The job has to start again elsewhere, since it cannot work in some of its slots.
#[derive(Debug)]
pub(crate) struct Evacuation {
    pub reason: String,
    /// Since when the job has had other slots.
    pub replaced_at: Option<Timestamp>,
}
