//! Finds the end of a stream, and appends all waiting requests to it in one object.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use millrace_metadata_core::StreamPosition;
use millrace_protocol::{StagedPart, StreamRecords};
use millrace_storage::{CheckpointStoreError, WriteCounter};
use millrace_types::{STREAM_APPEND_BYTES_MAX, stored_bytes};
use tokio::sync::oneshot;
use xxhash_rust::xxh3::xxh3_64;

use super::keys::{AnswerStart, KEYS_MAX, KnownKey, SNAPSHOT_INTERVAL};
use super::object::{self, Head, Summary};
use super::stream::{Append, Appended, Request, Reserved, Stream, Waiting, Writer, first_absent};
use crate::error::StreamError;

/// Maximum number of requests that wait for a stream's next objects.
const QUEUE_MAX: usize = 50_000;

/// Maximum number of requests in one object. A batch must not push its own keys out.
const BATCH_MAX: usize = KEYS_MAX / 4;

/// How often a write may find its number taken. Only a former leader's last write can cause that.
const TAKEN_MAX: u32 = 8;

/// How often, and at which interval, a writer looks for a lease that was lost for a moment.
const LEASE_CHECKS_MAX: u32 = 200;
const LEASE_CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// Number of heads that are read at the same time.
const HEADS_AT_ONCE: usize = 16;

/// The next object, while it is put together.
#[derive(Default)]
struct Batch<'a> {
    lines: Vec<Bytes>,
    bytes: usize,
    records: u64,
    keys: BTreeMap<u128, KnownKey>,
    committed: BTreeSet<StagedPart>,
    /// Whether a staged part was gone. Another leader may have appended it just now.
    misses_part: bool,
    reserved: Vec<Reserved<'a>>,
    /// The answers to the first requests, which hold once the object is durable.
    answers: Vec<Result<Appended, StreamError>>,
}

fn count(lines: &[u8]) -> u64 {
    memchr::memchr_iter(b'\n', lines).count() as u64
}

impl Stream {
    /// Finds the end and the recent keys of a stream that was just opened.
    pub async fn load(&self) -> Result<(), StreamError> {
        self.check_present().await?;
        let start = self.record()?.start;
        let unpacked = self.load_packs(start.object).await?;
        let present = first_absent(unpacked, |number| async move { Ok(self.head(number).await?.is_some()) }).await?;

        self.end.send_replace(start);
        let snapshot = present.saturating_sub(1) / SNAPSHOT_INTERVAL * SNAPSHOT_INTERVAL;
        let read = |number| async move { self.head(number).await?.ok_or_else(|| self.missing(number)) };
        let mut heads = stream::iter(snapshot.max(start.object)..present).map(read).buffered(HEADS_AT_ONCE);
        let mut writer = self.writer.lock().await;
        while let Some((summary, head)) = heads.try_next().await? {
            self.advance(&mut writer, summary, head);
        }
        self.list_staged().await?;
        self.catch_up(&mut writer).await
    }

    /// Moves the end past an object. A packed one has no head, but a later object repeats its keys.
    fn advance(&self, writer: &mut Writer, summary: Summary, head: Option<Head>) {
        let (keys, committed) = head.map(|head| (head.keys, head.committed)).unwrap_or_default();
        writer.keys.extend(&keys);
        writer.committed = committed;
        writer.appended_at = summary.appended_at;
        self.end.send_replace(summary.next);
    }

    /// Reads the objects that others have written behind the known end, and deletes the parts that they have committed.
    pub(crate) async fn catch_up(&self, writer: &mut Writer) -> Result<(), StreamError> {
        while let Some((summary, head)) = self.head(self.end().object).await? {
            self.delete_committed(writer).await?;
            self.advance(writer, summary, head);
        }
        self.recharge();
        self.delete_committed(writer).await
    }

    pub(crate) async fn delete_committed(&self, writer: &mut Writer) -> Result<(), StreamError> {
        if writer.committed.is_empty() {
            return Ok(());
        }
        self.delete_staged(&writer.committed).await?;
        // A directory that is not mounted would pretend to have deleted them. S3 would answer with an error.
        if self.store.is_local() {
            self.check_present().await?;
        }
        writer.committed.clear();
        Ok(())
    }

    /// Appends lines, each of which ends with a line feed. `key` is a hash of an idempotency key.
    ///
    /// # Errors
    /// After [`StreamError::Unavailable`], the records may have been appended.
    pub async fn append(self: &Arc<Self>, key: Option<u128>, lines: Bytes) -> Result<Appended, StreamError> {
        self.append_request(Append { lines, key, ..Append::default() }).await
    }

    /// Like [`Self::append`], with all details of a client's request.
    ///
    /// # Errors
    /// As [`Self::append`].
    pub async fn append_request(self: &Arc<Self>, append: Append) -> Result<Appended, StreamError> {
        let Append { lines, key, content, answer_start } = append;
        if lines.last().is_some_and(|last| *last != b'\n') {
            return Err(StreamError::Invalid("the last record has no line feed".to_owned()));
        }

        let checksum = xxh3_64(&content.unwrap_or_else(|| lines.clone()));
        let request = Request::Lines { key, checksum, records: count(&lines), lines, answer_start };
        self.enqueue(request)?.await.map_err(|_| interrupted())?
    }

    /// Returns the [`Append::answer_start`] of the request that was appended with a key.
    pub async fn answer_start(&self, key: u128) -> Option<AnswerStart> {
        self.writer.lock().await.keys.get(key)?.answer_start
    }

    /// Appends those of the parts that are still staged, in order.
    pub async fn commit(self: &Arc<Self>, parts: Vec<StagedPart>) -> Result<(), StreamError> {
        if let Some(first) = parts.first() {
            self.supersede_earlier(first.writer).await?;
        }

        // One at a time: a part must not overtake an earlier one that has failed.
        for part in parts {
            self.enqueue(Request::Staged(part))?.await.map_err(|_| interrupted())??;
        }
        Ok(())
    }

    fn enqueue(
        self: &Arc<Self>,
        request: Request,
    ) -> Result<oneshot::Receiver<Result<Appended, StreamError>>, StreamError> {
        let (sender, answer) = oneshot::channel();
        let counter = WriteCounter::current().unwrap_or_else(|| self.owner.catalog.write_counter());
        let mut shared = self.lock();
        if shared.queue.len() >= QUEUE_MAX {
            return Err(StreamError::Unavailable(format!(
                "{QUEUE_MAX} appends are already waiting to be written to storage: try again later"
            )));
        }
        shared.queue.push_back(Waiting { request, answer: sender, counter });
        if !std::mem::replace(&mut shared.is_writing, true) {
            tokio::spawn(Arc::clone(self).write_queue());
        }
        Ok(answer)
    }

    async fn write_queue(self: Arc<Self>) {
        loop {
            // For one object at a time, so that retention gets its turn on a stream that is never idle.
            let mut writer = self.writer.lock().await;
            let mut waiting: Vec<Waiting> = {
                let mut shared = self.lock();
                shared.is_writing = !shared.queue.is_empty();
                let taken = shared.queue.len().min(BATCH_MAX);
                shared.queue.drain(..taken).collect()
            };
            let Some(counter) = waiting.first().map(|first| first.counter.clone()) else { return };

            let answers = match counter.count(self.write_object(&mut writer, &waiting)).await {
                Ok(answers) => answers,
                Err(error) => vec![Err(error); waiting.len()],
            };
            for left in waiting.drain(answers.len()..).rev() {
                self.lock().queue.push_front(left);
            }
            for (waiting, answer) in waiting.into_iter().zip(answers) {
                // The caller may be gone.
                let _ = waiting.answer.send(answer);
            }

            // Also after a refusal: if an earlier merge has failed, the next one may free enough of the quota.
            self.merge_in_background();
        }
    }

    /// Writes as many of the requests as fit into one object, and returns their answers.
    async fn write_object(
        &self,
        writer: &mut Writer,
        waiting: &[Waiting],
    ) -> Result<Vec<Result<Appended, StreamError>>, StreamError> {
        // The semaphore is never closed.
        let _turn = self.owner.writes.acquire().await;
        for _ in 0..TAKEN_MAX {
            self.record()?;
            self.delete_committed(writer).await?;
            let at = self.end();
            let mut batch = Batch::default();
            for Waiting { request, .. } in waiting {
                if !self.add(&mut batch, writer, request).await {
                    break;
                }
            }
            if batch.records > 0 && !self.put(writer, at, &mut batch).await? {
                self.catch_up(writer).await?;
            } else if batch.records == 0 && batch.misses_part {
                self.catch_up(writer).await?;
                return Ok(batch.answers);
            } else {
                return Ok(batch.answers);
            }
        }
        Err(StreamError::Unavailable("another JobManager is still writing to the stream: try again".to_owned()))
    }

    /// Adds a request to the batch, or at least its answer. Returns false if it has to wait for the next object.
    async fn add<'a>(&'a self, batch: &mut Batch<'a>, writer: &Writer, request: &Request) -> bool {
        let first = self.end().record + batch.records;
        let nothing = Ok(Appended::Records { first, next: first, is_repeated: true });
        let (lines, records) = match request {
            Request::Lines { key, lines, checksum, records, .. } => {
                if let Some(known) = key.and_then(|key| writer.keys.get(key).or(batch.keys.get(&key).copied())) {
                    let same =
                        Appended::Records { first: known.first, next: known.first + known.records, is_repeated: true };
                    batch.answers.push(Ok(if known.checksum == *checksum { same } else { Appended::KeyReused }));
                    return true;
                }
                (lines.clone(), *records)
            }
            Request::Staged(part) => {
                let found = if batch.committed.contains(part) { Ok(None) } else { self.read_staged(part).await };
                let Ok(Some(lines)) = found else {
                    batch.misses_part = true;
                    batch.answers.push(found.and(nothing));
                    return true;
                };
                let records = count(&lines);
                (lines, records)
            }
        };
        if batch.bytes > 0 && batch.bytes + lines.len() > STREAM_APPEND_BYTES_MAX {
            return false;
        }
        match *request {
            // A staged part has its room already.
            Request::Staged(part) => drop(batch.committed.insert(part)),
            Request::Lines { key, checksum, answer_start, .. } => {
                let stored = |bytes: usize| if bytes == 0 { 0 } else { stored_bytes(bytes as u64) };
                match self.owner.reserve(stored(batch.bytes + lines.len()) - stored(batch.bytes)) {
                    Ok(reserved) => batch.reserved.push(reserved),
                    Err(error) => {
                        batch.answers.push(Err(error));
                        return true;
                    }
                }
                if let Some(key) = key
                    && records > 0
                {
                    batch.keys.insert(key, KnownKey { key, checksum, first, records, answer_start });
                }
            }
        }
        batch.bytes += lines.len();
        batch.records += records;
        batch.lines.push(lines);
        batch.answers.push(Ok(Appended::Records { first, next: first + records, is_repeated: false }));
        true
    }

    /// Writes a batch. Returns false if its number is taken.
    async fn put(&self, writer: &mut Writer, at: StreamPosition, batch: &mut Batch<'_>) -> Result<bool, StreamError> {
        let lines = match std::mem::take(&mut batch.lines).as_slice() {
            [only] => only.clone(),
            several => several.concat().into(),
        };
        let mut new_keys: Vec<KnownKey> = batch.keys.values().copied().collect();
        new_keys.sort_by_key(|known| known.first);
        let head = Head {
            at,
            records: batch.records,
            appended_at: self.owner.catalog.now().max(writer.appended_at),
            nonce: rand::random(),
            lines_bytes: lines.len() as u64,
            lines_checksum: xxh3_64(&lines),
            keys: [writer.keys.repeated_in(at.object), new_keys].concat(),
            committed: batch.committed.iter().copied().collect(),
        };
        let encoded = head.encode().map_err(|error| StreamError::Internal(error.to_string()))?;
        let summary = head.summary(encoded.len());
        match self.store.write_once(&object::path(at.object), vec![encoded, lines.clone()]).await {
            Err(CheckpointStoreError::Taken { .. }) => return Ok(false),
            written => written?,
        }
        // A successor may have let this number expire, and a deletion may have overtaken the write.
        self.confirm_lease().await?;
        self.record()?;
        self.recent.remember(StreamRecords {
            first: at.record,
            next: summary.next.record,
            appended_at: head.appended_at,
            lines,
        });
        self.advance(writer, summary, Some(head));
        self.recharge();
        batch.reserved.clear();
        self.delete_committed(writer).await.map(|()| true)
    }

    pub(crate) async fn confirm_lease(&self) -> Result<(), StreamError> {
        for _ in 0..LEASE_CHECKS_MAX {
            if self.owner.catalog.has_lease() {
                return Ok(());
            }
            tokio::time::sleep(LEASE_CHECK_INTERVAL).await;
        }
        Err(interrupted())
    }
}

fn interrupted() -> StreamError {
    StreamError::Unavailable("this JobManager has lost its leadership during the append".to_owned())
}
