//! Collects the operators' watermarks for a snapshot, and advances restored operators to theirs.
//!
//! Restored watermarks are not forwarded. Downstream operators have restored their own.

use millrace_protocol::OperatorNotes;
use millrace_types::{Alignment, EventTime, NodeId, TimerClock};

use super::Chain;
use crate::run::segment::Segment;
use crate::run::shared::TaskError;
use crate::run::stored_watermarks::RestoredWatermarks;

impl Chain {
    /// Returns the notes in which a snapshot stores the operators' watermarks.
    pub(crate) fn watermark_notes(&mut self, alignment: Alignment) -> OperatorNotes {
        let guests = self.segments.iter_mut().filter_map(|segment| segment.guest().ok());
        guests.flat_map(|guest| guest.watermark_notes(alignment)).collect()
    }

    /// Returns the watermarks that an operator was restored with.
    pub(crate) fn restored_watermarks(&self, node: NodeId) -> Option<&RestoredWatermarks> {
        match self.segments.get(*self.places.get(&node)?)? {
            Segment::Guest(guest) => guest.restored_watermarks(node),
            _ => None,
        }
    }

    /// Advances a guest operator to a restored watermark, and fires the timers that become due.
    pub(crate) async fn catch_up(&mut self, node: NodeId, watermark: EventTime) -> Result<(), TaskError> {
        if watermark <= self.segment(node)?.guest()?.current_watermark(node) {
            return Ok(());
        }

        self.fire(node, TimerClock::EventTime, watermark).await?;
        self.segment(node)?.watermark(node, watermark).await?;
        self.settle().await?;
        self.advance().await
    }
}
