//! What a connector knows about its subtask, and what it gets from the host.

use std::time::Duration;

use crate::error::Result;
use crate::host::Level;
use crate::outside;

/// The subtask that a connector is opened for. A source that lists its splits has subtask 0.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct ConnectorContext {
    /// The subtask, from 0.
    pub subtask: u32,
    /// The number of subtasks.
    pub parallelism: u32,
    /// Rises with each start of the subtask, so a target can fence earlier attempts.
    pub attempt: u32,
    /// Whether the job takes periodic checkpoints.
    pub checkpointed: bool,
    /// For a connector that is offered to other components: its options, as a JSON object.
    pub options: String,
}

impl ConnectorContext {
    /// Returns the current value of a secret that the connector lists.
    pub fn secret(&self, name: &str) -> Result<String> {
        outside::secret(name)
    }

    /// Returns the wall clock, in milliseconds since 1970.
    pub fn now_ms(&self) -> i64 {
        outside::now_ms()
    }

    /// Waits, for example before a retry.
    pub fn sleep(&self, time: Duration) {
        outside::sleep(time);
    }

    /// Writes a line to the task's log.
    pub fn log(&self, level: Level, message: &str) {
        outside::log(level, message);
    }
}
