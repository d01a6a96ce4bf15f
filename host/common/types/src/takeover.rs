//! Records of leader changes.

use serde::{Deserialize, Serialize};

use crate::{LeaderEpoch, Timestamp};

/// Maximum number of takeovers kept for a job: the newest ones.
pub const TAKEOVERS_MAX: usize = 16;

/// How a leader took a job over.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Takeover {
    /// The new leader.
    pub epoch: LeaderEpoch,
    pub at: Timestamp,
    /// Whether the job's tasks kept running; otherwise the job restarted from its newest checkpoint.
    pub adopted: bool,
    pub reason: Box<str>,
}

impl Takeover {
    /// Appends this takeover to a job's history, and drops the oldest entries beyond [`TAKEOVERS_MAX`].
    pub fn remember(self, takeovers: &mut Vec<Self>) {
        takeovers.push(self);
        let surplus = takeovers.len().saturating_sub(TAKEOVERS_MAX);
        takeovers.drain(..surplus);
    }
}
