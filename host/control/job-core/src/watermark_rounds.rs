//! Decides when the readers of a watched source may forward the watermarks of the splits that they have read.
//!
//! Invariant: a watermark is released only when all splits that were known at the time of its report are read, or
//! cannot be made late by it.
//!
//! Waiting until no split at all is unread would stop event time while files keep arriving. So time advances in rounds.
//! A round notes the reported watermarks and the known splits, and releases the former when the latter are read.

use millrace_protocol::{SplitId, WatermarkRelease};
use millrace_types::{EventTime, NodeId};

/// The watermarks of one source, by generator.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct WatermarkRounds {
    highest: Vec<(NodeId, EventTime)>,
    /// The highest watermarks at the start of the current round.
    pending: Vec<(NodeId, EventTime)>,
    /// The current round waits for the splits below this number.
    round_end: u32,
    release: WatermarkRelease,
}

impl WatermarkRounds {
    /// Records watermarks that a reader has reached.
    pub fn report(&mut self, watermarks: &[(NodeId, EventTime)]) {
        raise(&mut self.highest, watermarks);
    }

    /// Releases watermarks that no unassigned split can contradict. Readers still wait for their own splits.
    pub fn release_early(&mut self, watermarks: &[(NodeId, EventTime)]) {
        raise(&mut self.release.watermarks, watermarks);
    }

    /// Ends the round if its splits are read. Splits are numbered as they are found, and `next_id` is not used yet.
    pub fn advance(&mut self, first_unread: Option<SplitId>, next_id: u32) {
        self.release.is_all_read = first_unread.is_none();
        if first_unread.is_some_and(|unread| unread.0 < self.round_end) {
            return;
        }

        let released = if self.release.is_all_read { &self.highest } else { &self.pending };
        raise(&mut self.release.watermarks, released);
        self.pending.clone_from(&self.highest);
        self.round_end = next_id;
    }

    pub fn release(&self) -> &WatermarkRelease {
        &self.release
    }
}

fn raise(watermarks: &mut Vec<(NodeId, EventTime)>, to: &[(NodeId, EventTime)]) {
    for &(node, watermark) in to {
        match watermarks.iter_mut().find(|(known, _)| *known == node) {
            Some((_, known)) => *known = watermark.max(*known),
            None => watermarks.push((node, watermark)),
        }
    }
}
