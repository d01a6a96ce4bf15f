//! Gives a reader what it needs to look ahead at unassigned splits.

use millrace_protocol::{Lookahead, SplitId};
use millrace_task_core::lookahead::Preview;
use millrace_types::{EventTime, MIN_EVENT_TIME, NodeId};

use super::Chain;
use crate::run::segment::Segment;

impl Chain {
    /// Returns the size of all records that the chain's native source has emitted.
    pub(crate) fn bytes_read(&self) -> u64 {
        if let Some(Segment::Source(source)) = self.segments.first() { source.bytes_read } else { 0 }
    }

    pub(crate) fn lookahead(&self, generators: &[NodeId], starts: Vec<(SplitId, EventTime)>) -> Lookahead {
        let can_preview = matches!(self.segments.first(), Some(Segment::Source(source)) if source.previewer.is_some());
        Lookahead { watermarks: self.generators.highest(generators), starts, can_preview }
    }

    /// Returns a watermark that makes no record of a split late.
    pub(crate) async fn preview(&mut self, preview: &Preview) -> EventTime {
        let Some((Segment::Source(source), others)) = self.segments.split_first_mut() else { return MIN_EVENT_TIME };
        let Some(previewer) = &mut source.previewer else { return MIN_EVENT_TIME };
        let mut plans = Vec::new();
        for segment in others {
            if let Segment::Guest(guest) = segment {
                plans.push(guest.plan());
            }
        }
        previewer.start_of(preview, &plans).await
    }

    /// Frees the instances that previews have used.
    pub(crate) fn end_previews(&mut self) {
        if let Some(Segment::Source(source)) = self.segments.first_mut()
            && let Some(previewer) = &mut source.previewer
        {
            previewer.close();
        }
    }
}
