//! Reasons for dropping messages. Each reason is counted: a few dropped messages are normal, but many indicate a
//! problem.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Reason why a message was dropped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DropReason {
    /// The message names a task that the job does not have.
    UnknownTask,
    /// The message is not from the current attempt.
    StaleAttempt,
    /// The task was never deployed.
    NotDeployed,
    /// The task has ended.
    TaskEnded,
    /// The message reports a state that the task has already left.
    OutOfOrder,
    /// The message names a source that its task does not run, or splits that its reader does not have.
    UnknownSplits,
    /// The message names an allocation that the job does not hold.
    UnknownAllocation,
    /// The message offers a slot that the job does not need.
    SurplusSlot,
    /// The message answers a request that is no longer pending.
    AlreadyAnswered,
    /// The message concerns a checkpoint that has ended, or that its task has already acknowledged.
    UnknownCheckpoint,
    /// The message asks for something that the job's state no longer allows.
    TooLate,
}

/// Number of messages dropped for each reason.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Dropped(BTreeMap<DropReason, u64>);

impl Dropped {
    pub(crate) fn count(&mut self, reason: DropReason) {
        *self.0.entry(reason).or_default() += 1;
    }

    /// Returns the number of messages dropped for a reason.
    pub fn of(&self, reason: DropReason) -> u64 {
        self.0.get(&reason).copied().unwrap_or(0)
    }

    /// Returns all reasons that occurred, with their counts.
    pub fn iter(&self) -> impl Iterator<Item = (DropReason, u64)> {
        self.0.iter().map(|(reason, count)| (*reason, *count))
    }
}
