//! Streams against a list of records, with several writers that know nothing of each other, as two leaders would be.
#![allow(clippy::unwrap_used, reason = "tests")]

mod late_writes;
mod merging;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_metadata_core::{StreamPosition, StreamRecord, TenantChange};
use millrace_protocol::StreamWriter;
use millrace_storage::{CheckpointStore, WriteCounter};
use millrace_types::{JobId, StreamId, Timestamp};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::keys::{AnswerStart, SNAPSHOT_INTERVAL};
use super::stream::{Append, Appended, Catalog, MARKER, Owner, Stream};
use crate::error::StreamError;

/// One stream's part of the metadata log.
#[derive(Clone)]
struct Recorded {
    record: Arc<Mutex<StreamRecord>>,
    quota: Option<u64>,
    /// Only the leader with the newest number has the lease, unless its number is `None`.
    leader: Option<u64>,
    newest_leader: Arc<AtomicU64>,
    /// Advances by a millisecond with each object.
    clock_ms: Arc<AtomicU64>,
    writes: Arc<AtomicU64>,
}

#[async_trait]
impl Catalog for Recorded {
    fn now(&self) -> Timestamp {
        Timestamp(self.clock_ms.fetch_add(1, Ordering::Relaxed))
    }

    fn record(&self, _: &StreamId) -> Option<StreamRecord> {
        Some(self.record.lock().unwrap().clone())
    }

    fn quota(&self) -> Option<u64> {
        self.quota
    }

    fn has_lease(&self) -> bool {
        self.leader.is_none_or(|leader| leader == self.newest_leader.load(Ordering::Relaxed))
    }

    fn write_counter(&self) -> WriteCounter {
        let writes = Arc::clone(&self.writes);
        WriteCounter::new(move || _ = writes.fetch_add(1, Ordering::Relaxed))
    }

    async fn change(&self, change: TenantChange) -> Result<(), StreamError> {
        let TenantChange::TrimStream { start, deleted_until, .. } = change else { panic!("{change:?}") };
        let mut record = self.record.lock().unwrap();
        (record.start, record.deleted_until) = (start, record.deleted_until.max(deleted_until));
        Ok(())
    }
}

struct Stored(tempfile::TempDir, Recorded);

impl Stored {
    fn new(quota: Option<u64>) -> Self {
        let start = StreamPosition::default();
        let record = StreamRecord {
            id: 1,
            created_at: Timestamp(0),
            retention_ms: 86_400_000,
            start,
            deleted_until: 0,
            append_rules: None,
        };
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join(MARKER), "\n").unwrap();
        let record = Arc::new(Mutex::new(record));
        let (newest_leader, clock_ms, writes) = Default::default();
        Self(folder, Recorded { record, quota, leader: None, newest_leader, clock_ms, writes })
    }

    /// Opens the stream as a new leader does.
    async fn open(&self) -> Arc<Stream> {
        self.open_with(self.1.clone()).await
    }

    async fn open_with(&self, catalog: Recorded) -> Arc<Stream> {
        let id = StreamId { name: "s".parse().unwrap(), id: 1 };
        let stream =
            Stream::new(id, Owner::new(Box::new(catalog)), CheckpointStore::open_local(self.0.path()).unwrap());
        stream.load().await.unwrap();
        // Nothing merges in the background, so that tests decide when blocks are merged.
        stream.lock().is_merging = true;
        Arc::new(stream)
    }
}

async fn read(stream: &Stream, mut from: u64) -> Vec<String> {
    let mut found = Vec::new();
    while from < stream.end().record {
        for records in stream.wait_and_read(from).await.unwrap() {
            assert_eq!(records.first, from);
            found.extend(std::str::from_utf8(&records.lines).unwrap().lines().map(str::to_owned));
            from = records.next;
        }
    }
    found
}

fn lines(records: &[String]) -> Bytes {
    records.iter().map(|record| format!("{record}\n")).collect::<String>().into()
}

fn writer(subtask: u32, attempt: u32) -> StreamWriter {
    StreamWriter { job: JobId::from_bytes([1; 16]), sink: 1, subtask, attempt }
}

#[tokio::test]
async fn two_leaders_append_each_request_and_each_part_once() {
    let mut random = StdRng::seed_from_u64(34);
    let stored = Stored::new(None);
    let mut leaders = [stored.open().await, stored.open().await];
    let (mut expected, mut requests, mut parts) = (Vec::new(), Vec::new(), Vec::new());
    for step in 0..700u64 {
        let which = usize::from(random.random_ratio(1, 8));
        let leader = leaders[which].clone();
        let length = if random.random_ratio(1, 100) { 400_000 } else { 3 };
        let records: Vec<_> =
            (0..random.random_range(1..5)).map(|row| format!("{step}.{row}{}", "x".repeat(length))).collect();
        let first = expected.len() as u64;
        match random.random_range(0..20) {
            0 => leaders[which] = stored.open().await,
            1..=3 if !requests.is_empty() => {
                let (key, lines, first, next): &(u128, Bytes, u64, u64) =
                    &requests[random.random_range(0..requests.len())];
                let repeated = Appended::Records { first: *first, next: *next, is_repeated: true };
                assert_eq!(leader.append(Some(*key), lines.clone()).await.unwrap(), repeated, "step {step}");
                assert_eq!(leader.append(Some(*key), Bytes::from("other\n")).await.unwrap(), Appended::KeyReused);
            }
            4..=6 => {
                parts.push(leader.stage(writer(0, 0), step, lines(&records)).await.unwrap());
                let again = parts[parts.len().saturating_sub(3)..].to_vec();
                let (one, other) = tokio::join!(leaders[0].commit(again.clone()), leaders[1].commit(again));
                one.and(other).unwrap();
                expected.extend(records);
            }
            _ => {
                let next = first + records.len() as u64;
                let appended = leader.append(Some(step.into()), lines(&records)).await.unwrap();
                assert_eq!(appended, Appended::Records { first, next, is_repeated: false }, "step {step}");
                requests.push((step.into(), lines(&records), first, next));
                expected.extend(records);
            }
        }
    }
    let reader = stored.open().await;
    assert!(reader.end().object > 2 * super::keys::SNAPSHOT_INTERVAL);
    for from in [0, 1, expected.len() / 2, expected.len() - 1, random.random_range(0..expected.len())] {
        assert!(read(&reader, from as u64).await == expected[from..], "from {from}");
    }
}

#[tokio::test]
async fn requests_that_wait_share_an_object() {
    let stored = Stored::new(None);
    let stream = stored.open().await;
    let appends =
        (0..64u32).map(|number| stream.append(Some((number % 32).into()), format!("{}\n", number % 32).into()));
    futures::future::try_join_all(appends).await.unwrap();
    assert_eq!((stream.end().object, stream.end().record), (1, 32));
}

#[tokio::test]
async fn expired_records_are_an_error_and_free_their_room() {
    let stored = Stored::new(Some(3 * 4096));
    let stream = stored.open().await;
    for _ in 0..3 {
        stream.append(None, Bytes::from("a\nb\n")).await.unwrap();
    }
    let refused = stream.append(None, Bytes::from("c\n")).await.unwrap_err();
    assert!(matches!(&refused, StreamError::OverQuota(_)), "{refused}");
    stream.expire_before(Timestamp(u64::MAX)).await.unwrap();
    assert_eq!(stored.0.path().read_dir().unwrap().count(), 1, "only the marker is left");
    let stream = stored.open().await;
    assert!(matches!(stream.wait_and_read(5).await, Err(StreamError::Gone(_))));
    stream.append(None, Bytes::from("c\n")).await.unwrap();
    assert_eq!(read(&stream, 6).await, ["c"]);
}

#[tokio::test]
async fn a_new_attempt_drops_only_its_predecessors_parts_that_no_savepoint_has() {
    let stored = Stored::new(None);
    let stream = stored.open().await;
    let mut parts = Vec::new();
    for (of, number, text) in
        [(writer(0, 0), 0, "saved"), (writer(0, 0), 1, "x"), (writer(2, 0), 0, "y"), (writer(1, 0), 0, "other")]
    {
        parts.push(stream.stage(of, number, format!("{text}\n").into()).await.unwrap());
    }
    stream.keep(parts[0]).await.unwrap();
    let stream = stored.open().await;
    stream.drop_earlier(writer(0, 1), 2).await.unwrap();
    stream.commit(parts).await.unwrap();
    assert_eq!(read(&stream, 0).await, ["saved", "other"]);
}

#[tokio::test]
async fn a_damaged_object_is_an_error_and_never_other_records() {
    let stored = Stored::new(None);
    let stream = stored.open().await;
    for text in ["first\n", "second\n"] {
        stream.append(None, Bytes::from(text)).await.unwrap();
    }
    let (reader, path) = (stored.open().await, stored.0.path().join(super::object::path(0)));
    let whole = std::fs::read(&path).unwrap();
    for at in 0..whole.len() {
        let mut flipped = whole.clone();
        flipped[at] ^= 0x10;
        for damaged in [&flipped[..], &whole[..at]] {
            std::fs::write(&path, damaged).unwrap();
            assert!(reader.wait_and_read(0).await.is_err(), "byte {at}");
        }
    }
}

#[tokio::test]
async fn a_storage_that_is_away_acknowledges_nothing() {
    let stored = Stored::new(None);
    let stream = stored.open().await;
    stream.append(None, Bytes::from("before\n")).await.unwrap();
    let part = stream.stage(writer(0, 0), 0, Bytes::from("staged\n")).await.unwrap();
    let away = stored.0.path().with_extension("away");
    std::fs::rename(stored.0.path(), &away).unwrap();
    assert!(stream.append(None, Bytes::from("lost\n")).await.is_err());
    assert!(stream.stage(writer(0, 0), 1, Bytes::from("lost\n")).await.is_err());
    assert!(stream.commit(vec![part]).await.is_err());
    std::fs::rename(&away, stored.0.path()).unwrap();
    stream.commit(vec![part]).await.unwrap();
    assert_eq!(read(&*stored.open().await, 0).await, ["before", "staged"]);
}

#[tokio::test]
async fn records_expire_in_a_stream_that_is_never_idle() {
    let stored = Stored::new(None);
    let stream = stored.open().await;
    stream.append(None, Bytes::from("old\n")).await.unwrap();
    let post = async || loop {
        stream.append(None, Bytes::from("new\n")).await.unwrap();
        tokio::task::yield_now().await;
    };
    tokio::select! {
        _ = futures::future::join_all((0..3_000).map(|_| post())) => unreachable!(),
        expired = stream.expire_before(Timestamp(u64::MAX)) => expired.unwrap(),
    }
    assert!(stream.record().unwrap().start.record > 0);
}

#[tokio::test]
async fn a_part_is_superseded_once_a_later_attempt_commits() {
    let stored = Stored::new(None);
    let stream = stored.open().await;
    let saved = stream.stage(writer(1, 0), 0, Bytes::from("a\n")).await.unwrap();
    let of_sibling = stream.stage(writer(0, 0), 0, Bytes::from("b\n")).await.unwrap();
    stream.commit(vec![of_sibling]).await.unwrap();
    let again = stream.stage(writer(0, 1), 0, Bytes::from("a\n")).await.unwrap();
    assert!(!stream.is_superseded(&saved));

    stream.commit(vec![again]).await.unwrap();
    assert!(stored.open().await.is_superseded(&saved));
}

#[tokio::test]
async fn an_expired_part_does_not_pass_for_a_committed_one() {
    let stored = Stored::new(None);
    let stream = stored.open().await;
    let committed = stream.stage(writer(0, 0), 0, Bytes::from("a\n")).await.unwrap();
    let abandoned = stream.stage(writer(0, 0), 1, Bytes::from("b\n")).await.unwrap();
    stream.commit(vec![committed]).await.unwrap();
    stream.drop_abandoned(Timestamp(u64::MAX), |_| true).await.unwrap();

    let stream = stored.open().await;
    stream.commit(vec![committed]).await.unwrap();
    assert!(matches!(stream.commit(vec![abandoned]).await, Err(StreamError::Gone(_))));
}

#[tokio::test]
async fn only_reads_from_storage_wait_for_the_tenants_other_reads() {
    let stored = Stored::new(None);
    stored.open().await.append(None, Bytes::from("stored\n")).await.unwrap();
    let stream = stored.open().await;
    stream.append(None, Bytes::from("recent\n")).await.unwrap();

    let reads = &stream.owner.reads;
    let other_reads = reads.try_acquire_many(reads.available_permits() as u32).unwrap();
    assert_eq!(read(&stream, 1).await, ["recent"]);
    assert!(tokio::time::timeout(Duration::from_millis(100), read(&stream, 0)).await.is_err());

    drop(other_reads);
    assert_eq!(read(&stream, 0).await, ["stored", "recent"]);
}

#[tokio::test]
async fn readers_share_a_large_object_and_hold_only_their_own_records() {
    let stored = Stored::new(None);
    let lines: String = (0..20_000).map(|number| format!("{number:09}\n")).collect();
    stored.open().await.append(None, lines.into()).await.unwrap();
    let stream = stored.open().await;

    let (one, other) = tokio::join!(stream.wait_and_read(0), stream.wait_and_read(0));
    let whole = &one.unwrap()[0].lines;
    assert_eq!(whole.as_ptr(), other.unwrap()[0].lines.as_ptr());

    let page = &stream.wait_and_read_until(15_000, 15_002).await.unwrap()[0];
    assert_eq!((page.first, page.next, &page.lines[..]), (15_000, 15_002, &b"000015000\n000015001\n"[..]));
    assert!(!whole.as_ptr_range().contains(&page.lines.as_ptr()));
}

#[tokio::test]
async fn a_new_leader_knows_where_the_answers_to_earlier_requests_begin() {
    let stored = Stored::new(None);
    let stream = stored.open().await;
    let start_of = |key: u64| key.is_multiple_of(2).then_some(AnswerStart { stream: 7, record: key * 3 });

    // The new leader finds the older keys only in the object that repeats them.
    let keys = 0..SNAPSHOT_INTERVAL + 3;
    for key in keys.clone() {
        let append = Append { lines: "a\n".into(), key: Some(key.into()), content: None, answer_start: start_of(key) };
        stream.append_request(append).await.unwrap();
    }

    let successor = stored.open().await;
    for key in keys {
        assert_eq!(successor.answer_start(key.into()).await, start_of(key));
    }
}

#[tokio::test]
async fn a_part_is_committed_only_once_it_is_appended() {
    let stored = Stored::new(None);
    let stream = stored.open().await;
    let part = stream.stage(writer(0, 0), 0, "a\n".into()).await.unwrap();
    assert!(!stream.is_committed(&part).await.unwrap());

    stream.commit(vec![part]).await.unwrap();
    assert!(stream.is_committed(&part).await.unwrap());
}
