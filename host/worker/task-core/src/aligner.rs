//! Decides when a task takes its snapshot, from the barriers of all its channels. Flink's `CheckpointedInputGate` and
//! its handlers.
//!
//! Invariants:
//! - Aligned: a snapshot is taken when exactly the items before the barrier were read from every channel. Reading a
//!   channel after its [`AlignerCommand::Block`] breaks this.
//! - Unaligned: the snapshot is taken earlier. Items that are still ahead of the barrier are captured as they arrive
//!   (`in_flight` of [`AlignerCommand::TakeSnapshot`]).
//! - No alignment (at least once): the snapshot is taken after the last barrier, and no channel is ever blocked.
//! - A checkpoint is *settled* once: it is taken, declined or aborted. Its later barriers are counted and ignored.
//!
//! An ended channel counts as having delivered all barriers. When the barrier of a newer checkpoint arrives, the
//! aligner declines an older waiting checkpoint, unless neither checkpoint uses alignment. Deadlines compare the
//! JobMaster's clock with the task's. Clock skew can make a checkpoint switch to unaligned too early or too late, but
//! the checkpoint stays correct.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_types::{Alignment, Barrier, CheckpointId, SnapshotKind, Timestamp};

/// Maximum number of checkpoints that wait for barriers. Above the limit, the aligner declines the oldest. With
/// alignment, only one checkpoint can wait. The limit also applies to aborted checkpoints whose barriers have not
/// arrived: the aligner forgets the oldest of them.
pub const CHECKPOINTS_TRACKED_MAX: usize = 32;

/// A command for the runner. Commands are executed in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AlignerCommand {
    /// Stop reading the channel.
    Block { channel: usize },
    /// Resume reading all channels.
    UnblockAll,
    /// Take the snapshot now and forward the barrier.
    TakeSnapshot {
        barrier: Arc<Barrier>,
        /// Whether the barrier also overtakes pending output.
        unaligned: bool,
        /// The channels whose barrier was not read yet. The snapshot includes their items up to the barrier or the end
        /// of the channel. Empty unless `unaligned`.
        in_flight: Vec<usize>,
    },
    /// Decline the checkpoint: a newer checkpoint arrived before the last barrier.
    Decline {
        checkpoint: CheckpointId,
        /// The newer checkpoint.
        subsumed_by: CheckpointId,
    },
}

/// A checkpoint that waits for barriers.
#[derive(Debug)]
struct Waiting {
    barrier: Arc<Barrier>,
    /// Whether the barrier has arrived, by channel.
    arrived: Vec<bool>,
}

impl Waiting {
    fn aligns(&self) -> bool {
        aligns(&self.barrier)
    }

    fn has_blocked(&self) -> bool {
        self.aligns() && self.arrived.contains(&true)
    }
}

fn aligns(barrier: &Barrier) -> bool {
    barrier.alignment != Alignment::None
}

/// Returns when the checkpoint switches to unaligned; `None` if it never does, as with savepoints.
fn deadline(barrier: &Barrier) -> Option<Timestamp> {
    match (barrier.kind, barrier.alignment) {
        (SnapshotKind::Checkpoint, Alignment::Unaligned { timeout_ms }) => {
            Some(Timestamp(barrier.triggered_at.0.saturating_add(timeout_ms)))
        }
        _ => None,
    }
}

/// Decides when the snapshots of one task are taken.
#[derive(Debug)]
pub struct BarrierAligner {
    ended: Vec<bool>,
    waiting: BTreeMap<CheckpointId, Waiting>,
    /// All checkpoints up to this id are settled, except those in `waiting`.
    settled: Option<CheckpointId>,
    /// Checkpoints aborted before their first barrier.
    aborted: BTreeSet<CheckpointId>,
    stale: u64,
}

impl BarrierAligner {
    /// Returns the aligner of a task with this number of channels, over all its gates.
    pub fn new(channels: usize) -> Self {
        let waiting = BTreeMap::new();
        let aborted = BTreeSet::new();
        Self { ended: vec![false; channels], waiting, settled: None, aborted, stale: 0 }
    }

    /// Handles a barrier that was read from a channel.
    ///
    /// # Panics
    /// If there is no such channel.
    pub fn barrier(&mut self, channel: usize, barrier: &Arc<Barrier>, now: Timestamp, out: &mut Vec<AlignerCommand>) {
        let checkpoint = barrier.checkpoint;
        if self.ended[channel] || !self.begin(barrier, out) {
            self.stale += 1;
            return;
        }
        let Some(waiting) = self.waiting.get_mut(&checkpoint) else { return };
        if std::mem::replace(&mut waiting.arrived[channel], true) {
            self.stale += 1;
            return;
        }
        self.settle(checkpoint, now, out);
        if aligns(barrier) && self.waiting.contains_key(&checkpoint) {
            out.push(AlignerCommand::Block { channel });
        }
    }

    /// Handles the announcement of a barrier that is still in a channel. The alignment timeout applies from now on. If
    /// the barrier has overtaken its producer's unsent output, this task takes an unaligned snapshot at once.
    pub fn announced(
        &mut self,
        barrier: &Arc<Barrier>,
        overtaking: bool,
        now: Timestamp,
        out: &mut Vec<AlignerCommand>,
    ) {
        if deadline(barrier).is_none() || !self.begin(barrier, out) {
            return;
        }
        if overtaking {
            self.take(barrier.checkpoint, true, out);
        } else {
            self.settle(barrier.checkpoint, now, out);
        }
    }

    /// Handles a barrier that comes directly from the JobMaster, because the task has no channels or all its producers
    /// have finished. The task first reads the remaining items of its channels.
    pub fn triggered(&mut self, barrier: &Arc<Barrier>, now: Timestamp, out: &mut Vec<AlignerCommand>) {
        if self.begin(barrier, out) {
            self.settle(barrier.checkpoint, now, out);
        }
    }

    /// Handles the end of a channel.
    ///
    /// # Panics
    /// If there is no such channel.
    pub fn ended(&mut self, channel: usize, now: Timestamp, out: &mut Vec<AlignerCommand>) {
        self.ended[channel] = true;
        self.settle_all(now, out);
    }

    /// Handles the abort of a checkpoint, before or after its first barrier arrived.
    pub fn aborted(&mut self, checkpoint: CheckpointId, out: &mut Vec<AlignerCommand>) {
        match self.waiting.remove(&checkpoint) {
            Some(waiting) if waiting.has_blocked() => out.push(AlignerCommand::UnblockAll),
            _ => {}
        }
        if self.settled.is_none_or(|settled| settled < checkpoint) {
            self.aborted.insert(checkpoint);
            if self.aborted.len() > CHECKPOINTS_TRACKED_MAX {
                self.aborted.pop_first();
            }
        }
    }

    /// Handles the abort of all checkpoints up to this one, including those whose barriers have yet to arrive.
    pub fn aborted_upto(&mut self, checkpoint: CheckpointId, out: &mut Vec<AlignerCommand>) {
        let next = CheckpointId(checkpoint.0.saturating_add(1));
        let left = self.waiting.split_off(&next);
        let given_up = std::mem::replace(&mut self.waiting, left);
        if given_up.values().any(Waiting::has_blocked) {
            out.push(AlignerCommand::UnblockAll);
        }
        self.over(checkpoint);
    }

    /// Takes the snapshots whose timeout has passed.
    pub fn on_time(&mut self, now: Timestamp, out: &mut Vec<AlignerCommand>) {
        self.settle_all(now, out);
    }

    /// Returns when to call [`Self::on_time`] next.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        self.waiting.values().filter_map(|waiting| deadline(&waiting.barrier)).min()
    }

    /// Returns the number of outdated barriers.
    pub fn stale(&self) -> u64 {
        self.stale
    }

    /// Registers a checkpoint as waiting. Returns false if it is already settled or aborted.
    fn begin(&mut self, barrier: &Arc<Barrier>, out: &mut Vec<AlignerCommand>) -> bool {
        let checkpoint = barrier.checkpoint;
        if self.waiting.contains_key(&checkpoint) {
            return true;
        }
        if self.settled.is_some_and(|settled| checkpoint <= settled) || self.aborted.contains(&checkpoint) {
            return false;
        }
        let gives_way = |waiting: &Waiting| aligns(barrier) || waiting.aligns();
        self.decline(checkpoint, gives_way, out);
        if self.waiting.len() >= CHECKPOINTS_TRACKED_MAX
            && let Some((oldest, _)) = self.waiting.pop_first()
        {
            out.push(AlignerCommand::Decline { checkpoint: oldest, subsumed_by: checkpoint });
            self.over(oldest);
        }
        if aligns(barrier) {
            self.over(CheckpointId(checkpoint.0.saturating_sub(1)));
        }
        let waiting = Waiting { barrier: Arc::clone(barrier), arrived: vec![false; self.ended.len()] };
        self.waiting.insert(checkpoint, waiting);
        true
    }

    /// Declines the waiting checkpoints that are older than `to` and satisfy `gives_way`.
    fn decline(&mut self, to: CheckpointId, gives_way: impl Fn(&Waiting) -> bool, out: &mut Vec<AlignerCommand>) {
        let older = self.waiting.extract_if(..to, |_, waiting| gives_way(waiting));
        for (checkpoint, waiting) in older {
            out.push(AlignerCommand::Decline { checkpoint, subsumed_by: to });
            if waiting.has_blocked() {
                out.push(AlignerCommand::UnblockAll);
            }
        }
    }

    fn is_complete(&self, checkpoint: CheckpointId) -> bool {
        self.waiting
            .get(&checkpoint)
            .is_some_and(|waiting| waiting.arrived.iter().zip(&self.ended).all(|(arrived, ended)| *arrived || *ended))
    }

    fn settle_all(&mut self, now: Timestamp, out: &mut Vec<AlignerCommand>) {
        let waiting: Vec<CheckpointId> = self.waiting.keys().copied().collect();
        waiting.into_iter().for_each(|checkpoint| self.settle(checkpoint, now, out));
    }

    /// Takes the snapshot of a waiting checkpoint if all barriers have arrived or the alignment timeout has passed.
    fn settle(&mut self, checkpoint: CheckpointId, now: Timestamp, out: &mut Vec<AlignerCommand>) {
        let Some(waiting) = self.waiting.get(&checkpoint) else { return };
        let is_due = deadline(&waiting.barrier).is_some_and(|deadline| deadline <= now);
        if is_due || self.is_complete(checkpoint) {
            self.take(checkpoint, is_due, out);
        }
        debug_assert!(self.waiting.values().filter(|waiting| waiting.aligns()).count() <= 1, "one aligns at a time");
    }

    fn take(&mut self, checkpoint: CheckpointId, unaligned: bool, out: &mut Vec<AlignerCommand>) {
        // Decline all older checkpoints. Even if they could still complete, this checkpoint subsumes them.
        self.decline(checkpoint, |_| true, out);
        let Some(Waiting { barrier, arrived }) = self.waiting.remove(&checkpoint) else { return };
        let missing = |channel: &usize| !arrived[*channel] && !self.ended[*channel];
        let in_flight: Vec<usize> = (0..arrived.len()).filter(missing).collect();
        debug_assert!(unaligned || in_flight.is_empty(), "an aligned snapshot is taken after all barriers");
        let has_blocked = aligns(&barrier) && arrived.contains(&true);
        out.push(AlignerCommand::TakeSnapshot { barrier, unaligned, in_flight });
        if has_blocked {
            out.push(AlignerCommand::UnblockAll);
        }
        self.over(checkpoint);
    }

    /// Marks all checkpoints up to this one as settled.
    fn over(&mut self, checkpoint: CheckpointId) {
        self.settled = self.settled.max(Some(checkpoint));
        self.aborted = self.aborted.split_off(&CheckpointId(checkpoint.0.saturating_add(1)));
    }
}
