//! Reads the splits of a chain's source, and tracks which split the operators' watermarks belong to.

use bytes::Bytes;
use millrace_connector_api::Arrived;
use millrace_protocol::SplitId;
use millrace_task_core::Input;
use millrace_task_core::split_queue::{ReadStatus, Split};
use millrace_types::{EventTime, GUEST_POLL_BYTES_MIN, NodeId};
use tokio::time::Instant;

use super::Chain;
use crate::run::generators::{EXPECTED_SPLITS, Generators};
use crate::run::segment::Segment;
use crate::run::shared::TaskError;

impl Chain {
    /// Reads about `bytes` from a split of a source.
    pub(crate) async fn read(
        &mut self,
        node: NodeId,
        split: &Split,
        bytes: u32,
    ) -> Result<(Bytes, ReadStatus), TaskError> {
        if self.generators.current() != Some(split.id) {
            self.turn(split.id).await?;
        }
        self.generators.read_begins(Instant::now());
        let polled = self.segment(node)?.read(node, split, bytes).await?;
        self.deliver(node).await?;
        // If the split has ended, report its last watermark now, while it is still the current split.
        self.note_watermarks(polled.1 == ReadStatus::Finished)?;
        if self.generators.may_idle() {
            self.generators.polled(self.is_ready(node, split), Instant::now());
        }
        match polled.1 {
            ReadStatus::More => self.generators.read_ends(Instant::now()),
            ReadStatus::IdleMs(_) => {}
            ReadStatus::Finished => self.note(|generators| generators.remove(split.id, Instant::now()))?,
        }
        self.advance().await?;
        self.report_slowest_split(node, split);
        Ok(polled)
    }

    /// Returns the size of the next poll, which is `usual_bytes` unless the chain is slow or wants more.
    pub(crate) fn poll_bytes(&mut self, usual_bytes: u32) -> u32 {
        let bytes_min = match self.segments.first() {
            Some(Segment::Source(source)) => source.reader.poll_bytes_min(),
            _ => GUEST_POLL_BYTES_MIN,
        };
        let bytes = self.portion_bytes().unwrap_or(usize::MAX).min(usual_bytes as usize);
        self.demand().poll_bytes(bytes).max(bytes_min) as u32
    }

    /// Returns the size of the last poll's records as lines; `None` for a guest's source, whose records stay inside it.
    pub(crate) fn polled_line_bytes(&self) -> Option<u64> {
        if let Some(Segment::Source(source)) = self.segments.first() { Some(source.polled_line_bytes) } else { None }
    }

    /// Names the split that was just read in the metrics, for as long as it holds the watermark back.
    fn report_slowest_split(&mut self, node: NodeId, split: &Split) {
        let slowest = self.generators.slowest();
        if slowest == self.slowest_split {
            return;
        }

        // Another split gets its name when it is polled next.
        self.slowest_split = slowest.filter(|slowest| [split.id, EXPECTED_SPLITS].contains(slowest));
        let segment = self.places.get(&node).and_then(|place| self.segments.get(*place));
        if let Some((Segment::Source(source), metrics)) = segment.zip(self.metrics.operator(node)) {
            let name = self.slowest_split.and_then(|slowest| match slowest {
                EXPECTED_SPLITS => Some("splits that are not read yet".to_owned()),
                _ => source.reader.split_name(&split.bytes),
            });
            metrics.set_slowest_split(name);
        }
    }

    /// Returns whether the silence of a split means that it has no records.
    pub(crate) fn is_ready(&self, node: NodeId, split: &Split) -> bool {
        let segment = self.places.get(&node).and_then(|place| self.segments.get(*place));
        !matches!(segment, Some(Segment::Source(source)) if !source.reader.is_ready(&split.bytes))
    }

    /// Returns whether a native source may have input that it has not fetched yet.
    pub(crate) fn has_backlog(&self, node: NodeId) -> bool {
        match self.places.get(&node).and_then(|place| self.segments.get(*place)) {
            Some(Segment::Source(source)) => source.reader.backlog().is_some_and(|backlog| backlog.may_be_behind()),
            _ => false,
        }
    }

    /// Returns the signal that idle splits may have more records; `None` if the source has no such signal.
    pub(crate) fn arrivals(&self, node: NodeId) -> Option<Arrived> {
        match self.places.get(&node).and_then(|place| self.segments.get(*place)) {
            Some(Segment::Source(source)) => source.reader.arrived(),
            _ => None,
        }
    }

    /// Returns whether a native source has emitted only a part of a transaction.
    pub(crate) fn is_within_transaction(&self, node: NodeId) -> bool {
        let segment = self.places.get(&node).and_then(|place| self.segments.get(*place));
        matches!(segment, Some(Segment::Source(source)) if source.reader.is_within_transaction())
    }

    /// Adds the backlog of a native source to the task's metrics.
    pub(crate) fn watch_backlog(&self, node: NodeId) {
        if let Some(Segment::Source(source)) = self.places.get(&node).and_then(|place| self.segments.get(*place))
            && let Some((metrics, backlog)) = self.metrics.operator(node).zip(source.reader.backlog())
        {
            metrics.watch(backlog);
        }
    }

    /// Tells a native source's reader of a split that the task has received.
    pub(crate) fn announce_split(&mut self, node: NodeId, split: &[u8], offset: &[u8]) {
        if let Some(Segment::Source(source)) = self.places.get(&node).and_then(|place| self.segments.get_mut(*place)) {
            source.reader.assigned(split, offset);
        }
    }

    /// Tells a native source's reader that the job is drained.
    pub(crate) fn drain_reader(&mut self, node: NodeId) {
        if let Some(Segment::Source(source)) = self.places.get(&node).and_then(|place| self.segments.get_mut(*place)) {
            source.reader.drain();
        }
    }

    /// Switches the source's operators to another split.
    pub(super) async fn turn(&mut self, split: SplitId) -> Result<(), TaskError> {
        // Earlier output belongs to the previous split.
        self.note_watermarks(true)?;
        self.advance().await?;
        for (node, watermark) in self.generators.turn(split) {
            if let Segment::Guest(guest) = self.segment(node)? {
                guest.turn(node, split, watermark).await?;
            }
        }
        self.settle().await
    }

    /// Adds splits to the source's reader. They hold back the watermarks from now on.
    pub(crate) async fn add_splits(&mut self, splits: impl IntoIterator<Item = SplitId>) -> Result<(), TaskError> {
        for split in splits {
            self.note(|generators| generators.add(split))?;
        }
        self.advance().await
    }

    /// Removes splits that the reader abandons before their end.
    pub(crate) async fn drop_splits(&mut self, splits: impl IntoIterator<Item = SplitId>) -> Result<(), TaskError> {
        self.note_watermarks(true)?;
        for split in splits {
            self.note(|generators| generators.remove(split, Instant::now()))?;
        }
        self.advance().await
    }

    /// Marks the source as idle until new splits are found, so that it does not hold back watermarks.
    pub(crate) async fn mark_source_idle(&mut self) -> Result<(), TaskError> {
        self.note_watermarks(true)?;
        self.note(Generators::mark_idle)?;
        self.advance().await
    }

    /// Forwards the watermarks that the JobMaster has released, as far as the reader's own splits allow.
    pub(crate) async fn release(&mut self, watermarks: &[(NodeId, EventTime)]) -> Result<(), TaskError> {
        for &(node, watermark) in watermarks {
            self.note(|generators| generators.release(node, watermark))?;
        }
        self.advance().await
    }

    /// Forwards the watermarks of held generators whose sources have read all known splits. Returns whether there were any.
    pub(crate) async fn release_held(&mut self) -> Result<bool, TaskError> {
        let can_release = self.progress.can_release();
        if can_release {
            Box::pin(self.apply(Input::Release)).await?;
        }
        Ok(can_release)
    }

    /// Returns each generator's highest watermark among the splits that have ended.
    pub(crate) fn highest_ended(&self) -> Vec<(NodeId, EventTime)> {
        self.generators.highest_ended()
    }

    /// Returns the watermark to report for alignment. It ignores unread splits elsewhere, which can get a reader only if
    /// the current ones are not paused. Returns `None` if the reader has no active split.
    pub(crate) fn alignment_watermark(&self, node: NodeId) -> Option<EventTime> {
        self.generators.lowest_of_own(node).map(|lowest| lowest.max(self.output_watermark(node)))
    }

    /// Returns the watermark that an operator emitted for a split.
    pub(crate) fn split_watermark(&self, node: NodeId, split: SplitId) -> EventTime {
        self.generators.of_split(node, split)
    }
}
