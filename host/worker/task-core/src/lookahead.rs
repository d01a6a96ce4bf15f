//! Decides when a reader whose watermark waits for unassigned splits asks how far it may advance. Pure.
//!
//! The answer may first require previews of those splits, which cost a read each. So a reader asks only after so much
//! input or time that waiting for the last split would keep much state or delay results.
//!
//! Times are milliseconds of any monotonic clock.

use std::collections::VecDeque;

use bytes::Bytes;
use millrace_protocol::SplitId;
use millrace_types::EventTime;

/// A reader asks after this much input, or after reading for this long.
const INTERVAL_BYTES: u64 = 512 * 1024;
const INTERVAL_MS: u64 = 1_000;

/// Time after which a question counts as lost, as with a change of leader.
const ANSWER_TIMEOUT_MS: u64 = 10_000;

/// A split to preview, and its offset.
pub type Preview = (SplitId, Bytes, Bytes);

/// The lookahead of one reader.
#[derive(Debug, Default)]
pub struct LookaheadSchedule {
    /// The time and the reader's total input at the start of the current interval.
    interval: Option<(u64, u64)>,
    is_due: bool,
    asked_at_ms: Option<u64>,
    previews: VecDeque<Preview>,
    starts: Vec<(SplitId, EventTime)>,
}

impl LookaheadSchedule {
    /// Notes a read while the watermark waits. `total_bytes` is all input of the reader so far.
    pub fn read(&mut self, total_bytes: u64, now_ms: u64) {
        let (began_ms, began_bytes) = *self.interval.get_or_insert((now_ms, total_bytes));
        self.is_due |= total_bytes >= began_bytes + INTERVAL_BYTES || now_ms >= began_ms + INTERVAL_MS;
    }

    /// Ends the interval, because the watermark no longer waits.
    pub fn reset(&mut self) {
        self.interval = None;
        self.is_due = false;
    }

    /// Returns the results of previews if it is time to ask.
    pub fn ask(&mut self, now_ms: u64) -> Option<Vec<(SplitId, EventTime)>> {
        let awaits_answer = self.asked_at_ms.is_some_and(|asked_at_ms| now_ms < asked_at_ms + ANSWER_TIMEOUT_MS);
        if awaits_answer || !self.previews.is_empty() || (!self.is_due && self.starts.is_empty()) {
            return None;
        }

        self.reset();
        self.asked_at_ms = Some(now_ms);
        Some(std::mem::take(&mut self.starts))
    }

    pub fn answered(&mut self, previews: Vec<Preview>) {
        self.asked_at_ms = None;
        self.previews = previews.into();
    }

    pub fn next_preview(&mut self) -> Option<Preview> {
        self.previews.pop_front()
    }

    pub fn previewed(&mut self, split: SplitId, start: EventTime) {
        self.starts.push((split, start));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_asks_after_enough_input_and_again_after_its_previews() {
        let mut schedule = LookaheadSchedule::default();
        schedule.read(0, 0);
        assert_eq!(schedule.ask(0), None);
        schedule.read(INTERVAL_BYTES, 1);
        assert_eq!(schedule.ask(1), Some(Vec::new()));

        schedule.answered(vec![(SplitId(4), Bytes::new(), Bytes::new())]);
        assert!(schedule.next_preview().is_some());
        schedule.previewed(SplitId(4), 70);
        assert_eq!(schedule.ask(2), Some(vec![(SplitId(4), 70)]));

        // That question is lost.
        schedule.read(INTERVAL_BYTES, 2);
        schedule.read(INTERVAL_BYTES, 2 + INTERVAL_MS);
        assert_eq!(schedule.ask(2 + INTERVAL_MS), None);
        assert_eq!(schedule.ask(2 + ANSWER_TIMEOUT_MS), Some(Vec::new()));
    }
}
