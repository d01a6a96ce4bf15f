//! Copies records that tasks send, for users who inspect them. Each such request is called a peek.
//!
//! Invariants:
//! - Without a peek, a task pays one relaxed atomic load per batch. During a peek, the task never waits, and copies a
//!   bounded number of records of bounded length.
//! - A peek ends when it has enough records, when its time is over, or when its requester is gone.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use millrace_protocol::{PEEK_RECORD_BYTES_MAX, PEEK_RECORDS_MAX, PEEK_WAIT_MS_MAX, PeekRequest, PeekedRecord};
use millrace_types::AttemptId;
use millrace_wire::BatchView;
use tokio::sync::mpsc;
use tokio::time::Instant;

/// Maximum number of simultaneous peeks at one task.
const PEEKS_MAX: usize = 8;

/// Time that a peek continues after its first record.
const SETTLE: Duration = Duration::from_millis(300);

/// A request for records of one edge of a task.
#[derive(Debug)]
struct Peek {
    subtask: u32,
    target_uid: String,
    target_port: u32,
    /// The capacity is the number of records requested.
    records: mpsc::Sender<PeekedRecord>,
}

impl Peek {
    /// Copies records of a batch. Returns whether more are wanted.
    fn copy(&self, batch: &BatchView) -> bool {
        batch.rows().all(|row| {
            let kept = beginning(row.payload);
            let key = row.key.map(|key| Bytes::copy_from_slice(beginning(key)));
            let is_cut = kept.len() < row.payload.len() || key.as_ref().map(Bytes::len) < row.key.map(<[u8]>::len);
            let record = PeekedRecord {
                subtask: self.subtask,
                timestamp: row.timestamp,
                payload: Bytes::copy_from_slice(kept),
                key,
                is_cut,
            };
            self.records.try_send(record).is_ok()
        })
    }
}

/// Truncates bytes to the length that a peek keeps.
fn beginning(bytes: &[u8]) -> &[u8] {
    bytes.get(..PEEK_RECORD_BYTES_MAX).unwrap_or(bytes)
}

/// The peeks at one task's output, shared with the task.
#[derive(Debug, Default)]
pub(crate) struct Peeks {
    wanted: AtomicBool,
    active: Mutex<Vec<Peek>>,
}

impl Peeks {
    /// Returns whether there is any peek.
    pub(crate) fn is_wanted(&self) -> bool {
        self.wanted.load(Ordering::Relaxed)
    }

    /// Copies records of a batch that is sent to an operator's port, for the peeks at that edge.
    pub(crate) fn copy(&self, target_uid: &str, target_port: u32, batch: &BatchView) {
        let mut active = self.lock();
        active.retain(|peek| {
            let is_meant = peek.target_port == target_port && peek.target_uid == target_uid;
            if is_meant { peek.copy(batch) } else { !peek.records.is_closed() }
        });
        self.wanted.store(!active.is_empty(), Ordering::Relaxed);
    }

    fn add(&self, peek: Peek) {
        let mut active = self.lock();
        active.retain(|peek| !peek.records.is_closed());
        if active.len() < PEEKS_MAX {
            active.push(peek);
        }
        self.wanted.store(!active.is_empty(), Ordering::Relaxed);
    }

    /// Removes peeks whose requester is gone.
    fn settle(&self) {
        let mut active = self.lock();
        active.retain(|peek| !peek.records.is_closed());
        self.wanted.store(!active.is_empty(), Ordering::Relaxed);
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Peek>> {
        self.active.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the next records that some tasks send along an edge.
pub(crate) async fn peek(tasks: Vec<(AttemptId, Arc<Peeks>)>, wanted: &PeekRequest) -> Vec<PeekedRecord> {
    let records_max = wanted.records_max.clamp(1, PEEK_RECORDS_MAX) as usize;
    let (sender, mut receiver) = mpsc::channel(records_max);
    for (attempt, peeks) in &tasks {
        peeks.add(Peek {
            subtask: attempt.subtask,
            target_uid: wanted.target_uid.clone(),
            target_port: wanted.target_port,
            records: sender.clone(),
        });
    }
    // Closes the channel once the last task is gone.
    drop(sender);
    let mut deadline = Instant::now() + Duration::from_millis(wanted.wait_ms.min(PEEK_WAIT_MS_MAX));
    let mut records = Vec::new();
    while records.len() < records_max {
        let Ok(Some(record)) = tokio::time::timeout_at(deadline, receiver.recv()).await else { break };
        if records.is_empty() {
            deadline = deadline.min(Instant::now() + SETTLE);
        }
        records.push(record);
    }
    drop(receiver);
    tasks.iter().for_each(|(_, peeks)| peeks.settle());
    records
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use millrace_types::{JobId, VertexId};
    use millrace_wire::{BatchBuilder, BatchFlags};

    use super::*;

    fn batch(rows: &[&[u8]]) -> BatchView {
        let mut builder = BatchBuilder::new(BatchFlags { timestamped: true, keyed: false });
        for row in rows {
            builder.push(Some(7), None, row);
        }
        builder.finish_view()
    }

    fn task(subtask: u32) -> (AttemptId, Arc<Peeks>) {
        let job = JobId::from_bytes([1; 16]);
        let vertex = VertexId::from_bytes([2; 16]);
        (AttemptId { job, vertex, subtask, attempt: 0 }, Arc::default())
    }

    fn wanted(records_max: u32) -> PeekRequest {
        let (attempt, _) = task(0);
        let target_uid = "sink".to_owned();
        PeekRequest {
            job: attempt.job,
            vertex: attempt.vertex,
            target_uid,
            target_port: 1,
            records_max,
            wait_ms: 5_000,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_next_records_of_the_edge_are_copied_and_no_others() {
        let tasks = vec![task(0), task(3)];
        let others = tasks.clone();
        let peeking = tokio::spawn(async move { peek(tasks, &wanted(3)).await });
        while !others[1].1.is_wanted() {
            tokio::task::yield_now().await;
        }
        let peeks = &others[1].1;
        peeks.copy("sink", 0, &batch(&[b"another port"]));
        peeks.copy("other", 1, &batch(&[b"another operator"]));
        let long = [b'x'; PEEK_RECORD_BYTES_MAX + 1];
        peeks.copy("sink", 1, &batch(&[b"a", &long]));
        others[0].1.copy("sink", 1, &batch(&[b"c", b"one too many"]));
        let found = peeking.await.unwrap();
        let short: Vec<_> = found.iter().map(|record| (record.subtask, record.payload.len(), record.is_cut)).collect();
        assert_eq!(short, [(3, 1, false), (3, PEEK_RECORD_BYTES_MAX, true), (0, 1, false)]);
        assert_eq!(found[0].timestamp, Some(7));
        assert!(others.iter().all(|(_, peeks)| !peeks.is_wanted()));
    }

    #[tokio::test(start_paused = true)]
    async fn keys_are_copied_too_since_some_records_are_nothing_else() {
        let tasks = vec![task(0)];
        let peeks = tasks[0].1.clone();
        let peeking = tokio::spawn(async move { peek(tasks, &wanted(2)).await });
        while !peeks.is_wanted() {
            tokio::task::yield_now().await;
        }
        let mut builder = BatchBuilder::new(BatchFlags { timestamped: false, keyed: true });
        builder.push(None, Some(b"word"), b"");
        builder.push(None, Some(&[b'k'; PEEK_RECORD_BYTES_MAX + 1]), b"v");
        peeks.copy("sink", 1, &builder.finish_view());
        let found = peeking.await.unwrap();
        let keys: Vec<_> = found.iter().map(|record| (record.key.as_ref().unwrap().len(), record.is_cut)).collect();
        assert_eq!(keys, [(4, false), (PEEK_RECORD_BYTES_MAX, true)]);
        assert_eq!((found[0].key.as_deref(), found[1].payload.as_ref()), (Some(b"word".as_slice()), b"v".as_slice()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_look_ends_with_its_time_and_shortly_after_its_first_record() {
        let began = Instant::now();
        let tasks = vec![task(0)];
        assert_eq!(peek(tasks.clone(), &wanted(3)).await, []);
        assert_eq!(began.elapsed().as_millis(), 5_000);
        assert!(!tasks[0].1.is_wanted());
        let began = Instant::now();
        let others = tasks.clone();
        let peeking = tokio::spawn(async move { peek(tasks, &wanted(3)).await });
        while !others[0].1.is_wanted() {
            tokio::task::yield_now().await;
        }
        others[0].1.copy("sink", 1, &batch(&[b"a"]));
        assert_eq!(peeking.await.unwrap().len(), 1);
        assert_eq!(began.elapsed(), SETTLE);
    }

    #[tokio::test]
    async fn few_may_look_at_once() {
        let (attempt, peeks) = task(0);
        let (sender, receiver) = mpsc::channel(1);
        for _ in 0..PEEKS_MAX + 3 {
            let target_uid = "sink".to_owned();
            peeks.add(Peek { subtask: attempt.subtask, target_uid, target_port: 0, records: sender.clone() });
        }
        assert_eq!(peeks.lock().len(), PEEKS_MAX);
        drop(receiver);
        // A requester that disappeared is noticed with the next batch.
        peeks.copy("other", 0, &batch(&[b"a"]));
        assert!(!peeks.is_wanted());
    }
}
