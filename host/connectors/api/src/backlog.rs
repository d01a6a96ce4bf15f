//! The input that a source's reader has yet to read: Flink's `pendingRecords`.
//!
//! Invariant: a backlog can be read at any time, without the task. A task that is behind may not poll for a long time.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use millrace_protocol::PendingRecords;
use tokio::sync::Notify;
use tokio::task::JoinHandle;

use crate::clock::now_ms;

/// Number of intervals between two requests for the ends of its logs, while a reader has no backlog.
const INTERVALS_WITHOUT_BACKLOG: u64 = 5;

/// After this time without an answer, the ends of logs count as unknown.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// The backlog of a reader.
pub trait Backlog: Debug + Send + Sync {
    /// Returns the backlog now, or `None` if it is not known. Must not block.
    fn pending(&self) -> Option<PendingRecords>;

    /// Returns whether input may be left although the reader's polls are idle, as while a fetch is under way.
    fn may_be_behind(&self) -> bool {
        false
    }

    /// Returns further measures of the backlog by name, which become metrics of the source. Must not block.
    fn gauges(&self) -> Vec<(&'static str, i64)> {
        Vec::new()
    }
}

/// A reader's place in a log of numbered records.
#[derive(Debug, Clone, Copy)]
struct Place {
    next: u64,
    /// The record before which a bounded reader stops.
    stop: Option<u64>,
    /// The end of the log, as its service last reported it.
    end: Option<u64>,
    /// Whether the last poll returned records.
    is_moving: bool,
}

/// The distance between a reader and the ends of its logs, such as partitions.
#[derive(Debug)]
pub struct Lag<Log> {
    places: Mutex<BTreeMap<Log, Place>>,
    /// Set if the reader calls [`Self::note_arrival`].
    arrivals: Option<Notify>,
}

impl<Log> Default for Lag<Log> {
    fn default() -> Self {
        Self { places: Mutex::default(), arrivals: None }
    }
}

/// Asks for the ends of logs until it is dropped.
pub struct EndWatch(JoinHandle<()>);

impl Drop for EndWatch {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl<Log: Ord + Clone + Send + 'static> Lag<Log> {
    fn places(&self) -> MutexGuard<'_, BTreeMap<Log, Place>> {
        self.places.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// For a reader that learns of new records even while it is not polled. While it has no backlog, nothing asks for
    /// the ends of its logs.
    pub fn with_arrivals() -> Self {
        Self { arrivals: Some(Notify::new()), ..Self::default() }
    }

    pub fn note_arrival(&self) {
        self.arrivals.iter().for_each(Notify::notify_one);
    }

    fn is_behind_or_moving(&self) -> bool {
        self.places().values().any(|place| place.is_moving || place.end.is_none_or(|end| end > place.next))
    }

    /// Records where a poll has ended.
    pub fn polled(&self, log: &Log, next: u64, stop: Option<u64>) {
        let mut places = self.places();
        match places.get_mut(log) {
            _ if stop.is_some_and(|stop| next >= stop) => drop(places.remove(log)),
            Some(place) => *place = Place { next, is_moving: next != place.next, ..*place },
            None => drop(places.insert(log.clone(), Place { next, stop, end: None, is_moving: true })),
        }
    }

    /// Calls `ask` for the ends of the logs at intervals. It leaves out those that it cannot find.
    pub fn watch<Ends: Future<Output = BTreeMap<Log, u64>> + Send>(
        self: &Arc<Self>,
        interval: Duration,
        ask: impl Fn(Vec<Log>) -> Ends + Send + 'static,
    ) -> EndWatch {
        let lag = Arc::clone(self);
        let interval_ms = u64::try_from(interval.as_millis()).unwrap_or(u64::MAX).max(1);
        EndWatch(tokio::spawn(async move {
            loop {
                let turn = now_ms().unsigned_abs() / interval_ms % INTERVALS_WITHOUT_BACKLOG;
                let is_due = turn == 0 || lag.arrivals.is_some() || lag.is_behind_or_moving();
                let logs: Vec<Log> = lag.places().keys().cloned().collect();
                if !logs.is_empty() && is_due {
                    let ends = tokio::time::timeout(ANSWER_TIMEOUT, ask(logs)).await.unwrap_or_default();
                    lag.places().iter_mut().for_each(|(log, place)| place.end = ends.get(log).copied());
                }

                if let Some(arrivals) = &lag.arrivals
                    && !lag.is_behind_or_moving()
                {
                    arrivals.notified().await;
                }

                // All readers wake at the same instants, which costs far less than a wake-up for each.
                let pause_ms = interval_ms - now_ms().unsigned_abs() % interval_ms;
                tokio::time::sleep(Duration::from_millis(pause_ms)).await;
            }
        }))
    }
}

impl<Log: Ord + Clone + Debug + Send + 'static> Backlog for Lag<Log> {
    fn pending(&self) -> Option<PendingRecords> {
        let behind = |place: &Place| Some(place.stop.or(place.end)?.saturating_sub(place.next));
        let records = self.places().values().try_fold(0u64, |sum, place| Some(sum.saturating_add(behind(place)?)))?;
        Some(PendingRecords { records, per_waiting_split: 0 })
    }

    fn may_be_behind(&self) -> bool {
        self.pending().is_none_or(|pending| pending.records > 0)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_backlog_grows_while_the_reader_does_not_poll() {
        let lag = Arc::new(Lag::<u8>::default());
        let records = || lag.pending().map(|pending| pending.records);
        let end = Arc::new(AtomicU64::new(100));
        let known = Arc::clone(&end);
        let _watch = lag.watch(Duration::from_secs(1), move |logs| {
            let end = Some(known.load(Ordering::Relaxed)).filter(|end| *end > 0);
            std::future::ready(logs.into_iter().filter_map(|log| Some((log, end?))).collect())
        });
        lag.polled(&0, 10, None);
        lag.polled(&1, 20, Some(50));
        assert_eq!(records(), None, "an end is not known yet");
        for (now, expected) in [(100, Some(120)), (300, Some(320)), (0, None), (5, Some(30))] {
            end.store(now, Ordering::Relaxed);
            tokio::time::sleep(Duration::from_millis(1_100)).await;
            assert_eq!(records(), expected);
        }
        lag.polled(&1, 50, Some(50));
        assert_eq!(records(), Some(0));
    }

    #[tokio::test(start_paused = true)]
    async fn a_reader_that_learns_of_arrivals_asks_for_nothing_until_then() {
        let lag = Arc::new(Lag::<u8>::with_arrivals());
        let end = Arc::new(AtomicU64::new(10));
        let known = Arc::clone(&end);
        lag.polled(&0, 10, None);
        lag.polled(&0, 10, None);
        let _watch =
            lag.watch(Duration::from_secs(1), move |_| std::future::ready([(0, known.load(Ordering::Relaxed))].into()));
        let records_later = async || {
            tokio::time::sleep(Duration::from_secs(60)).await;
            lag.pending().map(|pending| pending.records)
        };
        assert_eq!(records_later().await, Some(0));

        end.store(15, Ordering::Relaxed);
        assert_eq!(records_later().await, Some(0));
        lag.note_arrival();
        assert_eq!(records_later().await, Some(5));

        end.store(20, Ordering::Relaxed);
        assert_eq!(records_later().await, Some(10));
    }
}
