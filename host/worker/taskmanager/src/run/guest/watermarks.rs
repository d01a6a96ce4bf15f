//! Delivers watermarks to a segment's operators, keeps them for snapshots, and warns of one that is far in the future.
//!
//! Invariant: the watermark that an operator sees never goes back, although its inputs start without one after a restore.

use millrace_protocol::{DataCounter, FUTURE_TIMESTAMP_OPTION, OperatorNotes, RESTORED_WATERMARK_OPTION};
use millrace_types::{Alignment, EventTime, MAX_EVENT_TIME, NodeId, StateKind, Timestamp};

use super::GuestSegment;
use super::call::Call;
use crate::log::Level;
use crate::run::shared::{TaskError, wall_clock_ms};
use crate::run::stored_watermarks::{self, RestoredWatermarks};

/// A watermark that is further ahead of the wall clock causes a warning. Local times are up to 14 hours ahead.
const PLAUSIBLE_LEAD_MS: u64 = 24 * 60 * 60 * 1000;

impl GuestSegment {
    /// Returns the watermarks that an operator was restored with.
    pub(crate) fn restored_watermarks(&self, node: NodeId) -> Option<&RestoredWatermarks> {
        self.plan.restored_watermarks.get(&node)
    }

    /// Returns the watermark that an operator sees.
    pub(crate) fn current_watermark(&self, node: NodeId) -> EventTime {
        self.plan.operator(node).watermark
    }

    pub(crate) async fn watermark(&mut self, node: NodeId, timestamp: EventTime) -> Result<(), TaskError> {
        if timestamp <= self.current_watermark(node) {
            return Ok(());
        }

        self.call(node, Call::Watermark(timestamp)).await?;
        self.keep_watermark(node, timestamp);
        Ok(())
    }

    /// Starts to keep the watermarks of the operators that have keyed state. Other operators have no windows, and may
    /// get the records of any split after a restore.
    pub(super) fn track_watermarks(&mut self) {
        for node in self.plan.nodes() {
            if self.host().declared.values().any(|state| state.node == node && state.kind == StateKind::Keyed) {
                self.kept_watermarks.entry(node).or_insert(EventTime::MIN);
                self.keep_watermark(node, self.current_watermark(node));
            }
        }
    }

    fn keep_watermark(&mut self, node: NodeId, watermark: EventTime) {
        // The final watermark would make every record of a resumed job late.
        if watermark == MAX_EVENT_TIME {
            return;
        }
        let Some(kept) = self.kept_watermarks.get_mut(&node) else { return };
        *kept = watermark;

        let lead_ms_max = self.host().watermarks.future_ms_max.unwrap_or(0).max(PLAUSIBLE_LEAD_MS);
        if !self.has_warned_of_future && watermark > wall_clock_ms().saturating_add_unsigned(lead_ms_max) {
            self.has_warned_of_future = true;
            self.shared.metrics.add_count(node, DataCounter::FutureWatermarks.name(), 1);

            let text = format!(
                "the watermark is {}, far in the future, so records with current timestamps are late. Stop the job, \
                 and resume it with {RESTORED_WATERMARK_OPTION} set to the last correct event time and with \
                 {FUTURE_TIMESTAMP_OPTION}",
                Timestamp(watermark.unsigned_abs()).rfc3339()
            );
            self.shared.line(Level::Warn, &self.plan.operator(node).name, &text);
        }
    }

    /// Returns the notes in which a snapshot stores the operators' watermarks.
    pub(crate) fn watermark_notes(&mut self, alignment: Alignment) -> OperatorNotes {
        let restored_max = self.host().watermarks.restored_max;

        let mut by_uid = OperatorNotes::new();
        for (node, watermark) in &self.kept_watermarks {
            let notes = stored_watermarks::notes(self.plan.spec.subtask, *watermark, alignment, restored_max);
            by_uid.insert(self.plan.operator(*node).uid.clone(), notes);
        }
        by_uid
    }
}
