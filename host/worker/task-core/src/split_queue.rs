//! The splits of one source subtask: decides which to read next, when to request more, and when all are read. Pure.
//!
//! Invariants:
//! - At most one request is pending. The subtask requests more splits only when it has nothing to read, or when its
//!   splits seem endless. This leaves the remaining splits to other subtasks.
//! - A split is read by one reader at a time, from the last returned offset on, until it is finished. An idle split, or
//!   one whose turn is over, gives way to the others.
//! - A file's split is idle only while it waits for the rest of its last record, which may never come. It is then
//!   *parked*: other splits are read meanwhile. It counts as unread only if a timeout will complete that record.
//! - The reader of a growing source does not end. It keeps requesting, and gets an answer when there are new splits.
//! - The reader holds its watermark back while it may still get splits that the JobMaster knows of.

use std::collections::VecDeque;

use bytes::Bytes;
use millrace_protocol::{ReadReport, ReaderSnapshot, SplitId, SplitPosition};
use millrace_types::{EventTime, NodeId};

/// Number of polls per turn for files. It is high because switching is costly: a reader keeps only one file open, and
/// must read a reopened compressed file from its beginning.
const POLLS_PER_TURN_FILE: u32 = 1024;

/// Number of polls per turn for other sources, which keep nothing open. Each switch costs a call of every operator that
/// generates watermarks. But long turns let a split run ahead, and its records then wait in downstream state.
const POLLS_PER_TURN: u32 = 16;

/// Minimum time between an empty answer and the next request, in milliseconds.
pub const REQUEST_PAUSE_MS: u64 = 100;

/// Reading time per held split, in milliseconds, after which the reader assumes endless splits and requests more. It
/// does not apply to files, which always end.
const SPLIT_WAIT_MS: u64 = 1_000;

/// Maximum time that an idle split waits for its next read, in milliseconds.
const IDLE_MS_MAX: u64 = 60_000;

/// Maximum number of parked splits that are polled because new splits were found.
const WOKEN_MAX: usize = 256;

/// A split and its current offset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Split {
    pub id: SplitId,
    pub bytes: Bytes,
    pub offset: Bytes,
    pub is_parked: bool,
    ready_at_ms: u64,
}

/// The order in which a reader reads its splits, and when it requests more.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reading {
    /// One after the other, each to its end: files.
    Whole,
    /// In turns. The splits may be bounded or not, so the reader requests more once they seem endless.
    InTurns,
    /// In turns, with all splits requested from the start: they are known to be endless, or their records belong
    /// together.
    Together,
}

/// The next step of a reader.
#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    /// Read from [`SplitQueue::front`].
    Read,
    /// Request splits, and report the finished ones.
    Request(Vec<SplitId>),
    /// Wait until this time, in milliseconds, or until splits arrive.
    Wait(Option<u64>),
    /// Watermark alignment holds back all readable splits. The value is the time at which the next idle split becomes
    /// readable, in milliseconds.
    HeldBack(Option<u64>),
    /// All splits were read.
    Done,
}

/// Result of a read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadStatus {
    More,
    IdleMs(u32),
    Finished,
}

/// The splits of a source subtask. Times are milliseconds of any monotonic clock.
#[derive(Debug)]
pub struct SplitQueue {
    active: VecDeque<Split>,
    finished: Vec<SplitId>,
    /// Total number of splits received.
    received: u64,
    requested: bool,
    no_more: bool,
    /// Whether the last answer left no splits waiting.
    has_caught_up: bool,
    request_not_before_ms: u64,
    polls_in_turn: u32,
    reading: Reading,
    /// New splits may be found after the source reported that there are no more.
    grows: bool,
    /// Whether the last answer said that all splits of a watched source are read, by all its readers.
    is_all_read: bool,
    /// Time of the last answer or the last end of a split.
    changed_at_ms: u64,
}

impl SplitQueue {
    /// Returns an empty queue.
    pub fn new(reading: Reading) -> Self {
        Self {
            active: VecDeque::new(),
            finished: Vec::new(),
            received: 0,
            requested: false,
            no_more: false,
            has_caught_up: false,
            request_not_before_ms: 0,
            polls_in_turn: 0,
            reading,
            grows: false,
            is_all_read: false,
            changed_at_ms: 0,
        }
    }

    /// Sets whether the source may find new splits while it runs.
    pub fn growing(self, grows: bool) -> Self {
        Self { grows, ..self }
    }

    /// Returns whether the source keeps finding splits that end. The JobMaster then decides on its watermark.
    pub fn is_watched(&self) -> bool {
        self.grows && self.reading != Reading::Together
    }

    /// Records whether all readers of a watched source have read all known splits.
    pub fn set_all_read(&mut self, is_all_read: bool) {
        self.is_all_read = is_all_read;
    }

    /// Returns whether there is nothing to read until new splits are found.
    pub fn awaits_discovery(&self) -> bool {
        let is_caught_up = if self.is_watched() { self.is_all_read } else { self.has_caught_up };
        self.grows && is_caught_up && self.active.iter().all(|split| split.is_parked)
    }

    /// Returns whether the reader has got splits, or has learnt that there are none for it.
    pub fn has_answer(&self) -> bool {
        self.received > 0 || self.no_more
    }

    /// Returns whether a request is unanswered.
    pub fn has_requested(&self) -> bool {
        self.requested
    }

    /// Returns the report for a watched source. `is_awaited` says whether a parked split is sure to have another record.
    pub fn report(&self, watermarks: Vec<(NodeId, EventTime)>, is_awaited: impl Fn(&Split) -> bool) -> ReadReport {
        let unread = self.active.iter().filter(|split| !split.is_parked || is_awaited(split));
        ReadReport { received: self.received, first_unread: unread.map(|split| split.id).min(), watermarks }
    }

    /// Returns whether a split is parked after a read with this result.
    pub fn parks(&self, status: ReadStatus) -> bool {
        self.reading == Reading::Whole && matches!(status, ReadStatus::IdleMs(_))
    }

    /// Returns the splits that a drain has to poll, since they may be parked.
    pub fn may_be_parked(&self) -> Vec<Split> {
        self.active.iter().filter(|_| self.grows && self.reading == Reading::Whole).cloned().collect()
    }

    /// Returns what to do now. Splits for which `is_ahead` holds are not read.
    pub fn next_step(&mut self, now_ms: u64, is_ahead: impl Fn(SplitId) -> bool) -> Step {
        let asks = !self.requested && (self.grows || !self.no_more);
        let may_ask = asks && self.request_not_before_ms <= now_ms;
        if may_ask && (self.active.iter().all(|split| split.ready_at_ms > now_ms) || self.is_request_due(now_ms)) {
            self.requested = true;
            return Step::Request(std::mem::take(&mut self.finished));
        }
        let is_ready = |split: &Split| split.ready_at_ms <= now_ms;
        if let Some(next) = self.active.iter().position(|split| is_ready(split) && !is_ahead(split.id)) {
            if next > 0 {
                self.active.rotate_left(next);
                self.polls_in_turn = 0;
            }
            return Step::Read;
        }
        let asks_at = asks.then_some(self.request_not_before_ms);
        let ready_at = self.active.iter().filter(|split| !is_ready(split)).map(|split| split.ready_at_ms).min();
        let later = [asks_at, ready_at].into_iter().flatten().min();
        if self.active.iter().any(is_ready) {
            return Step::HeldBack(ready_at);
        }
        if self.active.is_empty() && self.no_more && !self.grows { Step::Done } else { Step::Wait(later) }
    }

    /// Returns whether to request more splits while some are still readable. That is the case if the held splits seem
    /// endless, or if the reader wants all splits from the start.
    fn is_request_due(&self, now_ms: u64) -> bool {
        let wait_ms = SPLIT_WAIT_MS.saturating_mul(self.active.len() as u64);
        match self.reading {
            Reading::Whole => false,
            Reading::InTurns => now_ms.saturating_sub(self.changed_at_ms) >= wait_ms,
            Reading::Together => true,
        }
    }

    /// Returns whether splits that the reader does not have may be unread, so that its watermark has to wait.
    pub fn expects_more(&self) -> bool {
        if self.is_watched() { !self.awaits_discovery() } else { !self.has_caught_up }
    }

    /// Returns the splits that the reader holds.
    pub fn splits(&self) -> impl Iterator<Item = &Split> {
        self.active.iter()
    }

    /// Returns the split to read.
    pub fn front(&self) -> Option<&Split> {
        self.active.front()
    }

    /// Notes that the split at the front was read up to an offset and has more. This does not count towards its turn.
    pub fn read_part(&mut self, offset: Bytes) {
        if let Some(split) = self.active.front_mut() {
            split.offset = offset;
        }
    }

    /// Applies the result of reading the split at the front.
    pub fn read(&mut self, offset: Bytes, status: ReadStatus, now_ms: u64) {
        self.polls_in_turn += 1;
        let polls_per_turn = if self.reading == Reading::Whole { POLLS_PER_TURN_FILE } else { POLLS_PER_TURN };
        let turn_is_over = self.polls_in_turn >= polls_per_turn;
        let parks = self.parks(status);
        let Some(split) = self.active.front_mut() else {
            return;
        };
        split.offset = offset;
        split.is_parked = parks;
        match status {
            ReadStatus::More if !turn_is_over => return,
            ReadStatus::More => self.active.rotate_left(1),
            ReadStatus::IdleMs(ms) => {
                split.ready_at_ms = now_ms + u64::from(ms).clamp(1, IDLE_MS_MAX);
                self.active.rotate_left(1);
            }
            ReadStatus::Finished => {
                self.finished.extend(self.active.pop_front().map(|split| split.id));
                self.changed_at_ms = now_ms;
            }
        }
        self.polls_in_turn = 0;
    }

    /// Adds splits that arrived, requested or not.
    pub fn assign(&mut self, splits: Vec<(SplitId, Vec<u8>, Bytes)>, no_more: bool, now_ms: u64) {
        self.requested = false;
        self.no_more |= no_more;
        self.changed_at_ms = now_ms;
        if splits.is_empty() && !no_more {
            self.request_not_before_ms = now_ms + REQUEST_PAUSE_MS;
        }
        if std::mem::replace(&mut self.has_caught_up, no_more) {
            self.wake_parked(now_ms);
        }
        for (id, bytes, offset) in splits {
            let split = Split { id, bytes: Bytes::from(bytes), offset, is_parked: false, ready_at_ms: now_ms };
            self.active.push_back(split);
            self.received += 1;
        }
    }

    /// Makes the newest parked splits ready. If a log has grown, its unfinished line then comes before the new lines.
    fn wake_parked(&mut self, now_ms: u64) {
        let mut parked: Vec<_> = self.active.iter_mut().filter(|split| split.is_parked).collect();
        parked.sort_unstable_by_key(|split| split.id);
        for split in parked.into_iter().rev().take(WOKEN_MAX) {
            split.ready_at_ms = split.ready_at_ms.min(now_ms);
        }
    }

    /// Makes idle splits ready: they may have more records.
    pub fn wake(&mut self, now_ms: u64) {
        for split in &mut self.active {
            split.ready_at_ms = split.ready_at_ms.min(now_ms);
        }
    }

    /// Returns the reader's position, for a checkpoint.
    pub fn snapshot(&self) -> ReaderSnapshot {
        let held = self.active.iter().map(|split| SplitPosition { id: split.id, offset: split.offset.clone() });
        ReaderSnapshot { received: self.received, held: held.collect() }
    }

    /// Records the last read of a split before a drain, which need not be the split at the front.
    pub fn read_last(&mut self, id: SplitId, offset: Bytes, status: ReadStatus) {
        if status == ReadStatus::Finished {
            self.active.retain(|split| split.id != id);
        } else if let Some(split) = self.active.iter_mut().find(|split| split.id == id) {
            split.offset = offset;
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    const NEVER: fn(SplitId) -> bool = |_| false;

    fn split(id: u32) -> (SplitId, Vec<u8>, Bytes) {
        (SplitId(id), vec![id as u8], Bytes::new())
    }

    fn front(queue: &SplitQueue) -> u32 {
        queue.front().unwrap().id.0
    }

    #[test]
    fn a_parked_split_lets_the_reader_rest_and_is_polled_before_new_splits() {
        let mut queue = SplitQueue::new(Reading::Whole).growing(true);
        queue.assign(vec![split(1)], true, 0);
        queue.read(Bytes::from_static(b"7"), ReadStatus::IdleMs(9_000), 0);
        assert_eq!(queue.report(Vec::new(), |_| true).first_unread, Some(SplitId(1)));
        assert_eq!(queue.report(Vec::new(), |_| false).first_unread, None);
        queue.set_all_read(true);
        assert!(queue.awaits_discovery());
        assert_eq!(queue.next_step(0, NEVER), Step::Request(vec![]));
        assert_eq!((queue.snapshot().held.len(), queue.may_be_parked().len()), (1, 1));
        queue.assign(vec![split(2)], true, 5);
        assert!(!queue.awaits_discovery());
        assert_eq!((queue.next_step(5, NEVER), front(&queue)), (Step::Read, 1));
        queue.read(Bytes::from_static(b"7"), ReadStatus::More, 5);
        assert!(!queue.front().unwrap().is_parked);
    }

    #[test]
    fn asks_once_reads_to_the_end_reports_and_asks_again() {
        let mut queue = SplitQueue::new(Reading::InTurns);
        assert_eq!(queue.next_step(0, NEVER), Step::Request(vec![]));
        assert_eq!(queue.next_step(0, NEVER), Step::Wait(None), "one request at a time");
        queue.assign(vec![split(7)], false, 0);
        assert_eq!(queue.next_step(0, NEVER), Step::Read);
        assert!(queue.front().unwrap().offset.is_empty());
        queue.read(Bytes::from_static(b"here"), ReadStatus::More, 0);
        assert_eq!(queue.next_step(0, NEVER), Step::Read);
        assert_eq!(queue.front().unwrap().offset, "here");
        queue.read(Bytes::new(), ReadStatus::Finished, 0);
        assert_eq!(queue.next_step(0, NEVER), Step::Request(vec![SplitId(7)]));
        queue.assign(vec![split(8)], true, 0);
        assert_eq!(queue.next_step(0, NEVER), Step::Read);
        queue.read(Bytes::new(), ReadStatus::Finished, 0);
        assert_eq!(queue.next_step(0, NEVER), Step::Done);
    }

    #[test]
    fn an_idle_split_lets_others_go_first_and_is_read_when_its_time_comes() {
        let mut queue = SplitQueue::new(Reading::InTurns);
        queue.assign(vec![split(1), split(2)], true, 0);
        assert_eq!((queue.next_step(0, NEVER), front(&queue)), (Step::Read, 1));
        queue.read(Bytes::new(), ReadStatus::IdleMs(10), 0);
        assert_eq!((queue.next_step(0, NEVER), front(&queue)), (Step::Read, 2));
        queue.read(Bytes::new(), ReadStatus::IdleMs(30), 0);
        assert_eq!(queue.next_step(0, NEVER), Step::Wait(Some(10)));
        assert_eq!((queue.next_step(10, NEVER), front(&queue)), (Step::Read, 1));
        queue.read(Bytes::new(), ReadStatus::Finished, 10);
        assert_eq!(queue.next_step(10, NEVER), Step::Wait(Some(30)), "not done while a split is idle");
        assert_eq!((queue.next_step(30, NEVER), front(&queue)), (Step::Read, 2));
    }

    #[test]
    fn an_empty_answer_is_asked_again_but_not_in_a_hurry() {
        let mut queue = SplitQueue::new(Reading::InTurns);
        assert_eq!(queue.next_step(0, NEVER), Step::Request(vec![]));
        queue.assign(vec![], false, 0);
        assert_eq!(queue.next_step(1, NEVER), Step::Wait(Some(REQUEST_PAUSE_MS)));
        assert_eq!(queue.next_step(REQUEST_PAUSE_MS, NEVER), Step::Request(vec![]));
        queue.assign(vec![split(1)], false, REQUEST_PAUSE_MS);
        assert_eq!(queue.next_step(REQUEST_PAUSE_MS, NEVER), Step::Read);
    }

    #[test]
    fn a_reader_whose_splits_wait_asks_for_more() {
        let mut queue = SplitQueue::new(Reading::InTurns);
        assert_eq!(queue.next_step(0, NEVER), Step::Request(vec![]));
        queue.assign(vec![split(1)], false, 0);
        assert_eq!((queue.next_step(0, NEVER), queue.expects_more()), (Step::Read, true));
        queue.read(Bytes::new(), ReadStatus::IdleMs(5_000), 0);
        assert_eq!(queue.next_step(0, NEVER), Step::Request(vec![]));
        assert_eq!(queue.next_step(1, NEVER), Step::Wait(Some(5_000)));
        queue.assign(vec![], false, 1);
        assert_eq!(queue.next_step(1, NEVER), Step::Wait(Some(1 + REQUEST_PAUSE_MS)), "others have not begun");
        assert_eq!(queue.next_step(1 + REQUEST_PAUSE_MS, NEVER), Step::Request(vec![]));
        queue.assign(vec![split(2)], true, 200);
        assert_eq!((queue.next_step(200, NEVER), front(&queue), queue.expects_more()), (Step::Read, 2, false));
        queue.read(Bytes::new(), ReadStatus::IdleMs(5_000), 200);
        assert_eq!(queue.next_step(200, NEVER), Step::Wait(Some(5_000)), "there are no more");
    }

    #[test]
    fn a_reader_whose_splits_go_on_and_on_asks_for_more_unless_they_are_files() {
        for (reading, expected) in
            [(Reading::Whole, vec![]), (Reading::InTurns, vec![SPLIT_WAIT_MS, 3 * SPLIT_WAIT_MS])]
        {
            let mut queue = SplitQueue::new(reading);
            queue.next_step(0, NEVER);
            queue.assign(vec![split(1)], false, 0);
            let mut asked = Vec::new();
            for now_ms in 0..4 * SPLIT_WAIT_MS {
                match queue.next_step(now_ms, NEVER) {
                    Step::Read => queue.read(Bytes::new(), ReadStatus::More, now_ms),
                    Step::Request(_) => {
                        asked.push(now_ms);
                        queue.assign(vec![split(asked.len() as u32 + 1)], false, now_ms);
                    }
                    other => panic!("{other:?}"),
                }
            }
            assert_eq!(asked, expected, "{reading:?}");
            assert!(queue.expects_more(), "splits are still unassigned");
        }
    }

    #[test]
    fn splits_that_belong_together_are_all_had_before_the_watermark_may_pass() {
        let mut queue = SplitQueue::new(Reading::Together);
        assert_eq!(queue.next_step(0, NEVER), Step::Request(vec![]));
        queue.assign(vec![split(1)], false, 0);
        assert_eq!(queue.next_step(0, NEVER), Step::Request(vec![]), "before it reads");
        assert_eq!(queue.next_step(0, NEVER), Step::Read, "while it waits for the answer");
        queue.read(Bytes::new(), ReadStatus::IdleMs(5_000), 0);
        assert!(queue.expects_more());
        queue.assign(vec![split(2)], true, 10);
        assert!(!queue.expects_more());
        assert_eq!((queue.next_step(10, NEVER), front(&queue)), (Step::Read, 2));
        queue.read(Bytes::new(), ReadStatus::IdleMs(5_000), 10);
        assert_eq!(queue.next_step(10, NEVER), Step::Wait(Some(5_000)));
        queue.wake(20);
        assert_eq!(queue.next_step(20, NEVER), Step::Read, "something has arrived");
    }

    #[test]
    fn the_reader_of_a_source_that_grows_waits_for_more() {
        for (reading, asks_while_it_reads) in [(Reading::Whole, false), (Reading::Together, true)] {
            let mut queue = SplitQueue::new(reading).growing(true);
            assert_eq!(queue.next_step(0, NEVER), Step::Request(vec![]));
            queue.assign(vec![split(1)], true, 0);
            assert_eq!((queue.expects_more(), queue.awaits_discovery()), (queue.is_watched(), false));
            let asked = if asks_while_it_reads { Step::Request(vec![]) } else { Step::Read };
            assert_eq!(queue.next_step(0, NEVER), asked, "{reading:?}");
            assert_eq!(queue.next_step(0, NEVER), Step::Read);
            queue.read(Bytes::new(), ReadStatus::Finished, 0);
            if !asks_while_it_reads {
                assert!(queue.expects_more(), "other readers may have unread splits");
                queue.set_all_read(true);
                assert_eq!(queue.next_step(0, NEVER), Step::Request(vec![SplitId(1)]));
            }
            assert_eq!((queue.next_step(0, NEVER), queue.awaits_discovery()), (Step::Wait(None), true));
            queue.assign(vec![split(2)], true, 9_000);
            assert!(!queue.awaits_discovery());
        }
    }

    #[test]
    fn a_split_that_always_has_more_cannot_starve_the_others() {
        let mut queue = SplitQueue::new(Reading::InTurns);
        queue.assign(vec![split(1), split(2)], true, 0);
        let mut seen = Vec::new();
        for _ in 0..2 * POLLS_PER_TURN {
            assert_eq!(queue.next_step(0, NEVER), Step::Read);
            seen.push(front(&queue));
            queue.read(Bytes::new(), ReadStatus::More, 0);
        }
        assert_eq!(seen.iter().filter(|id| **id == 2).count(), POLLS_PER_TURN as usize);
    }

    #[test]
    fn a_split_that_is_ahead_waits_and_the_others_are_read() {
        let mut queue = SplitQueue::new(Reading::Whole);
        queue.assign(vec![split(1), split(2), split(3)], true, 0);
        let only = |ahead: u32| move |id: SplitId| id.0 == ahead;
        assert_eq!((queue.next_step(0, only(1)), front(&queue)), (Step::Read, 2));
        queue.read(Bytes::new(), ReadStatus::IdleMs(10), 0);
        assert_eq!((queue.next_step(0, only(1)), front(&queue)), (Step::Read, 3));
        queue.read(Bytes::new(), ReadStatus::Finished, 0);
        assert_eq!(queue.next_step(0, only(1)), Step::HeldBack(Some(10)));
        assert_eq!(queue.next_step(10, |_| true), Step::HeldBack(None));
        assert_eq!((queue.next_step(10, NEVER), front(&queue)), (Step::Read, 1));
    }
}
