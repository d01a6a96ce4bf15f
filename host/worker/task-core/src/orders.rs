//! Orders that a task has not executed yet.
//!
//! Invariant: the size is bounded, and no relevant order is lost. Duplicate and superseded orders take no extra space.

use std::collections::{BTreeMap, BTreeSet};

use millrace_protocol::{TaskOrder, UpgradeOrder};
use millrace_types::{Barrier, CheckpointId, EventTime, NodeId};

/// Maximum number of pending triggers, and of pending aborts. Above the limit, the oldest are dropped. This is safe: a
/// JobMaster has fewer checkpoints in progress, and aborts any checkpoint that is not acknowledged.
pub const ORDERED_CHECKPOINTS_MAX: usize = 64;

/// The orders that have arrived since the task last took its orders.
#[derive(Debug, Default)]
pub struct Orders {
    /// Checkpoints to trigger, in order.
    pub triggers: BTreeMap<CheckpointId, Barrier>,
    /// The newest complete checkpoint.
    pub completed: Option<CheckpointId>,
    /// Aborted checkpoints.
    pub aborted: BTreeSet<CheckpointId>,
    /// All checkpoints up to this one were aborted.
    pub aborted_upto: Option<CheckpointId>,
    /// The source has to end.
    pub drain: bool,
    /// The maximum watermark of each source that uses watermark alignment.
    pub limits: BTreeMap<NodeId, EventTime>,
    /// The newest order about an upgrade, which replaces earlier ones.
    pub upgrade: Option<UpgradeOrder>,
}

impl Orders {
    pub fn add(&mut self, order: TaskOrder) {
        match order {
            TaskOrder::TriggerCheckpoint(barrier) => drop(self.triggers.insert(barrier.checkpoint, barrier)),
            TaskOrder::CheckpointCompleted(checkpoint) | TaskOrder::MoveCompleted(checkpoint) => {
                self.completed = self.completed.max(Some(checkpoint));
            }
            TaskOrder::CheckpointAborted(checkpoint) => drop(self.aborted.insert(checkpoint)),
            TaskOrder::Adopt { completed, over } => {
                self.completed = self.completed.max(completed);
                self.aborted_upto = self.aborted_upto.max(Some(over));
            }
            TaskOrder::DrainSource => self.drain = true,
            TaskOrder::LimitWatermark(limit) => drop(self.limits.insert(limit.node, limit.watermark_max)),
            TaskOrder::Upgrade(order) => self.upgrade = Some(order),
        }
        self.bound();
    }

    /// Merges later orders into these.
    pub fn join(&mut self, later: Self) {
        self.triggers.extend(later.triggers);
        self.completed = self.completed.max(later.completed);
        self.aborted.extend(later.aborted);
        self.aborted_upto = self.aborted_upto.max(later.aborted_upto);
        self.drain |= later.drain;
        self.limits.extend(later.limits);
        self.upgrade = later.upgrade.or(self.upgrade.take());
        self.bound();
    }

    /// Takes the orders that fix a source's position.
    pub fn take_barriers(&mut self) -> Self {
        Self { triggers: std::mem::take(&mut self.triggers), drain: std::mem::take(&mut self.drain), ..Self::default() }
    }

    /// Returns whether an incomplete checkpoint was aborted.
    pub fn has_aborted(&self, checkpoint: CheckpointId) -> bool {
        self.aborted.contains(&checkpoint) || Some(checkpoint) <= self.aborted_upto
    }

    fn bound(&mut self) {
        let over = self.aborted_upto;
        self.triggers.retain(|checkpoint, _| !self.aborted.contains(checkpoint) && Some(*checkpoint) > over);
        while self.triggers.len() > ORDERED_CHECKPOINTS_MAX {
            self.triggers.pop_first();
        }
        while self.aborted.len() > ORDERED_CHECKPOINTS_MAX {
            self.aborted.pop_first();
        }
    }

    /// Returns whether there are no orders.
    pub fn is_empty(&self) -> bool {
        let nothing = self.triggers.is_empty() && self.completed.is_none() && self.aborted.is_empty();
        let quiet = !self.drain && self.limits.is_empty() && self.upgrade.is_none();
        nothing && quiet && self.aborted_upto.is_none()
    }
}
