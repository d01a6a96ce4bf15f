//! Keeps a stream's newest objects in memory, for readers that keep up. They stay for a minute at most.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use millrace_protocol::StreamRecords;
use tokio::time::Instant;

/// Maximum size and number of one stream's objects.
const STREAM_BYTES_MAX: usize = 1024 * 1024;
const STREAM_OBJECTS_MAX: usize = 1_024;

/// An object is forgotten once this many bytes have been appended after it, to any stream of this process.
const TOTAL_BYTES_MAX: usize = 64 * 1024 * 1024;

/// A reader that has not asked for an object within this time does not keep up anyway.
const AGE_MAX: Duration = Duration::from_secs(60);

/// About how much memory an object takes besides its records.
const OVERHEAD_BYTES: usize = 256;

static ALL_STREAMS: Mutex<History> = Mutex::new(History::new(TOTAL_BYTES_MAX));

type Objects = Mutex<VecDeque<StreamRecords>>;

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Frees the objects that have been in memory for too long. Call it every few seconds.
pub fn forget_old_records() {
    lock(&ALL_STREAMS).forget_old();
}

/// The newest objects of one stream, without gaps.
#[derive(Default)]
pub(crate) struct Recent(Arc<Objects>);

impl Recent {
    pub(crate) fn remember(&self, records: StreamRecords) {
        self.remember_in(&ALL_STREAMS, records);
    }

    fn remember_in(&self, history: &Mutex<History>, records: StreamRecords) {
        let entry = Entry {
            stream: Arc::downgrade(&self.0),
            next: records.next,
            bytes: records.lines.len() + OVERHEAD_BYTES,
            added_at: Instant::now(),
        };

        let mut objects = lock(&self.0);
        if objects.back().is_some_and(|last| last.next != records.first) {
            objects.clear();
        }
        objects.push_back(records);
        let mut bytes: usize = objects.iter().map(|records| records.lines.len()).sum();
        while bytes > STREAM_BYTES_MAX || objects.len() > STREAM_OBJECTS_MAX {
            bytes -= objects.pop_front().map_or(bytes, |oldest| oldest.lines.len());
        }

        let is_kept = !objects.is_empty();
        // The history locks streams, so no stream may be locked while it is.
        drop(objects);
        if is_kept {
            lock(history).add(entry);
        }
    }

    /// Returns the object that has a record, and all later ones. Returns none if that object is not in memory.
    pub(crate) fn starting_at(&self, record: u64) -> Vec<StreamRecords> {
        let objects = lock(&self.0);
        let holding = objects.partition_point(|records| records.next <= record);
        let has_it = objects.get(holding).is_some_and(|records| records.first <= record);
        if has_it { objects.range(holding..).cloned().collect() } else { Vec::new() }
    }

    pub(crate) fn forget_before(&self, record: u64) {
        let mut objects = lock(&self.0);
        while objects.front().is_some_and(|oldest| oldest.first < record) {
            objects.pop_front();
        }
        if objects.is_empty() {
            objects.shrink_to_fit();
        }
    }
}

/// The remembered objects of all streams, oldest first. Their streams may have dropped some already.
struct History {
    entries: VecDeque<Entry>,
    bytes: usize,
    bytes_max: usize,
}

struct Entry {
    stream: Weak<Objects>,
    /// The number of the record after the object.
    next: u64,
    bytes: usize,
    added_at: Instant,
}

impl History {
    const fn new(bytes_max: usize) -> Self {
        Self { entries: VecDeque::new(), bytes: 0, bytes_max }
    }

    fn add(&mut self, entry: Entry) {
        self.bytes += entry.bytes;
        self.entries.push_back(entry);
        self.forget_old();
    }

    fn forget_old(&mut self) {
        let is_old = |entry: &Entry| entry.added_at.elapsed() > AGE_MAX;
        while (self.bytes > self.bytes_max || self.entries.front().is_some_and(is_old))
            && let Some(oldest) = self.entries.pop_front()
        {
            self.bytes -= oldest.bytes;
            if let Some(stream) = oldest.stream.upgrade() {
                Recent(stream).forget_before(oldest.next);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use millrace_types::Timestamp;

    use super::*;

    #[test]
    fn appends_to_one_stream_displace_the_oldest_objects_of_another() {
        let history = Mutex::new(History::new(3 * (OVERHEAD_BYTES + 2)));
        let object = |first| StreamRecords { first, next: first + 1, appended_at: Timestamp(0), lines: "a\n".into() };
        let [quiet, busy] = [Recent::default(), Recent::default()];

        for first in 0..2 {
            quiet.remember_in(&history, object(first));
        }
        for first in 0..2 {
            busy.remember_in(&history, object(first));
        }

        assert_eq!([quiet.starting_at(0).len(), quiet.starting_at(1).len(), busy.starting_at(0).len()], [0, 1, 2]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_quiet_stream_keeps_no_records() {
        let history = Mutex::new(History::new(TOTAL_BYTES_MAX));
        let quiet = Recent::default();
        quiet
            .remember_in(&history, StreamRecords { first: 0, next: 1, appended_at: Timestamp(0), lines: "a\n".into() });

        for (waited, kept) in [(AGE_MAX / 2, 1), (AGE_MAX, 0)] {
            tokio::time::advance(waited).await;
            lock(&history).forget_old();
            assert_eq!(quiet.starting_at(0).len(), kept);
        }
    }
}
