//! An open stream: where it ends, what it counts against the quota, and access to its objects.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use bytes::Bytes;
use millrace_metadata_core::{StreamPosition, StreamRecord, TenantChange};
use millrace_protocol::{StagedPart, StreamRecords};
use millrace_storage::{CheckpointStore, StorageLocation, WriteCounter};
use millrace_types::{StreamId, Timestamp};
use tokio::sync::{Semaphore, oneshot, watch};

use super::keys::{AnswerStart, Keys};
use super::object::{self, Decoded, Head, Summary};
use super::pack::Pack;
use super::recent::Recent;
use super::shared_loads::SharedLoads;
use super::staged_cache::StagedCache;
use crate::error::StreamError;

/// A file that each stream has. Without it, a storage that is not mounted would pass for an empty stream.
pub const MARKER: &str = "created";

/// Number of bytes that are read to get an object's head, unless it turns out to be longer.
pub(crate) const HEAD_BYTES: u64 = 16 * 1024;

/// Maximum length of an object's head, in bytes. One with the most keys has about 1 MiB.
const HEAD_BYTES_MAX: u64 = 8 * 1024 * 1024;

/// Maximum number of a tenant's concurrent writes, which share the leader's threads with checkpoints.
const WRITES_PER_TENANT_MAX: usize = 8;

/// Maximum number of a tenant's concurrent reads from storage. Each can load an object of several megabytes.
const READS_PER_TENANT_MAX: usize = 8;

/// What a tenant's streams need of the leader.
#[async_trait]
pub trait Catalog: Send + Sync {
    /// Returns the stream's record; `None` if it was deleted.
    fn record(&self, stream: &StreamId) -> Option<StreamRecord>;

    /// Returns the quota `stream-bytes`.
    fn quota(&self) -> Option<u64>;

    /// Returns whether no other leader can have been elected.
    fn has_lease(&self) -> bool;

    /// Returns the counter for the writes that no request or job has asked for.
    fn write_counter(&self) -> WriteCounter;

    /// Returns the time on the leader's clock, which never jumps.
    fn now(&self) -> Timestamp;

    async fn change(&self, change: TenantChange) -> Result<(), StreamError>;
}

/// What the streams of a tenant share.
pub struct Owner {
    pub catalog: Box<dyn Catalog>,
    /// The size of the open streams, with the writes under way.
    pub bytes: AtomicU64,
    pub(crate) writes: Semaphore,
    pub(crate) reads: Semaphore,
    /// A tenant merges one block at a time, so that tenants take turns.
    pub(crate) merges: Semaphore,
}

impl Owner {
    pub fn new(catalog: Box<dyn Catalog>) -> Arc<Self> {
        Arc::new(Self {
            catalog,
            bytes: AtomicU64::new(0),
            writes: Semaphore::new(WRITES_PER_TENANT_MAX),
            reads: Semaphore::new(READS_PER_TENANT_MAX),
            merges: Semaphore::new(1),
        })
    }

    /// Counts bytes that are about to be written, until the result is dropped.
    pub(crate) fn reserve(&self, bytes: u64) -> Result<Reserved<'_>, StreamError> {
        let before = self.bytes.fetch_add(bytes, Ordering::Relaxed);
        let reserved = Reserved(self, bytes);
        match self.catalog.quota().filter(|limit| bytes > 0 && before + bytes > *limit) {
            Some(limit) => Err(StreamError::OverQuota(limit)),
            None => Ok(reserved),
        }
    }
}

pub(crate) struct Reserved<'a>(&'a Owner, u64);

impl Drop for Reserved<'_> {
    fn drop(&mut self) {
        self.0.bytes.fetch_sub(self.1, Ordering::Relaxed);
    }
}

/// A request to append records.
#[derive(Debug, Clone, Default)]
pub struct Append {
    /// Each ends with a line feed.
    pub lines: Bytes,
    /// A hash of an idempotency key.
    pub key: Option<u128>,
    /// What a repeat with the same key must have in common with this request, if not all of `lines`.
    pub content: Option<Bytes>,
    /// Is remembered with the key.
    pub answer_start: Option<AnswerStart>,
}

/// The outcome of an append.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Appended {
    /// The records have these numbers. `is_repeated`: an earlier request with the same key has appended them.
    Records { first: u64, next: u64, is_repeated: bool },
    /// An earlier request with the same key had other records.
    KeyReused,
}

/// What waits to be appended.
pub(crate) enum Request {
    Lines { key: Option<u128>, lines: Bytes, checksum: u64, records: u64, answer_start: Option<AnswerStart> },
    Staged(StagedPart),
}

pub(crate) struct Waiting {
    pub(crate) request: Request,
    pub(crate) answer: oneshot::Sender<Result<Appended, StreamError>>,
    /// The first request in an object pays for its write.
    pub(crate) counter: WriteCounter,
}

/// What only the writer of the next object uses.
#[derive(Default)]
pub(crate) struct Writer {
    pub(crate) keys: Keys,
    pub(crate) appended_at: Timestamp,
    /// The parts that the newest object has committed, until they are deleted.
    pub(crate) committed: Vec<StagedPart>,
}

/// What is locked only for a moment.
#[derive(Default)]
pub(crate) struct Shared {
    pub(crate) queue: VecDeque<Waiting>,
    pub(crate) is_writing: bool,
    /// The stored size of each staged part.
    pub(crate) staged: BTreeMap<StagedPart, u64>,
    pub(crate) staged_cache: StagedCache,
    /// The staged parts that are marked as superseded.
    pub(crate) superseded: BTreeSet<StagedPart>,
    /// Where recent reads have ended: a record, and an object that begins with it.
    pub(crate) bookmarks: VecDeque<(u64, u64)>,
    pub(crate) packs: Packs,
    pub(crate) is_merging: bool,
    /// The oldest object, and when it was appended.
    pub(crate) oldest: Option<(u64, Timestamp)>,
    /// The size with which the stream counts in [`Owner::bytes`].
    charged: u64,
}

pub struct Stream {
    pub id: StreamId,
    pub owner: Arc<Owner>,
    pub store: CheckpointStore,
    /// The place of the next object.
    pub end: watch::Sender<StreamPosition>,
    pub(crate) writer: tokio::sync::Mutex<Writer>,
    /// Held while a block is merged or records expire, so that neither deletes what the other reads.
    pub(crate) upkeep: tokio::sync::Mutex<()>,
    pub(crate) recent: Recent,
    pub(crate) large_objects: SharedLoads<StreamRecords>,
    pub(crate) loaded_packs: SharedLoads<Arc<Pack>>,
    shared: Mutex<Shared>,
}

impl Drop for Stream {
    fn drop(&mut self) {
        self.owner.bytes.fetch_sub(self.lock().charged, Ordering::Relaxed);
    }
}

/// What an open stream knows of its packs. The metadata log has none of it, because a restored backup could turn it back.
#[derive(Debug, Default)]
pub(crate) struct Packs {
    /// The block after the last pack.
    pub(crate) until_block: u64,
    /// The total that packs have saved up to there.
    pub(crate) saved_bytes: u64,
    /// The same total up to the object `expired_until`.
    pub(crate) saved_on_expired: u64,
    pub(crate) expired_until: Option<u64>,
    /// The newest pack, while the objects that it replaces may still exist.
    pub(crate) undeleted_block: Option<u64>,
}

impl Stream {
    pub fn new(id: StreamId, owner: Arc<Owner>, store: CheckpointStore) -> Self {
        let (end, writer, upkeep, recent, large_objects, loaded_packs, shared) = Default::default();
        Self { id, owner, store, end, writer, upkeep, recent, large_objects, loaded_packs, shared }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the stream's record as it is now.
    ///
    /// # Errors
    /// [`StreamError::Gone`] if the stream was deleted.
    pub fn record(&self) -> Result<StreamRecord, StreamError> {
        self.owner.catalog.record(&self.id).ok_or_else(|| deleted(&self.id))
    }

    pub fn end(&self) -> StreamPosition {
        *self.end.borrow()
    }

    /// Returns what the stream counts against the quota.
    pub fn bytes(&self) -> u64 {
        self.lock().charged
    }

    /// Updates the size after a change.
    pub fn recharge(&self) {
        let mut shared = self.lock();
        let saved_bytes = shared.packs.saved_bytes.saturating_sub(shared.packs.saved_on_expired);
        let size = |record: StreamRecord| {
            self.end().bytes.saturating_sub(record.start.bytes + saved_bytes) + shared.staged.values().sum::<u64>()
        };
        let bytes = self.record().map_or(0, size);
        let before = std::mem::replace(&mut shared.charged, bytes);
        self.owner.bytes.fetch_add(bytes.wrapping_sub(before), Ordering::Relaxed);
    }

    pub(crate) fn damaged(&self, path: &str, reason: &str) -> StreamError {
        let (name, file) = (&self.id.name, self.store.full_name(path));
        StreamError::Internal(format!(
            "the stream \"{name}\" cannot use {file}: {reason}; ask an admin to check the storage, or delete the stream"
        ))
    }

    /// Checks that a file which was not found is really gone, and not just out of sight with the whole storage.
    pub(crate) async fn check_present(&self) -> Result<(), StreamError> {
        let marker = self.store.read_start(MARKER, 1).await?;
        self.record()?;
        marker.map(drop).ok_or_else(|| absent(&self.id, self.store.location()))
    }

    /// Returns an object's head, the offset of its lines, and about `bytes` of it; `None` if it does not exist.
    pub(crate) async fn read_start(
        &self,
        number: u64,
        bytes: u64,
    ) -> Result<Option<(Head, usize, Bytes)>, StreamError> {
        let path = object::path(number);
        let mut wanted = bytes;
        loop {
            let Some(start) = self.store.read_start(&path, wanted).await? else { return Ok(None) };
            match Head::decode(&start, number).map_err(|reason| self.damaged(&path, reason))? {
                Decoded::Head(head, offset) => return Ok(Some((*head, offset, start))),
                Decoded::Longer(needed) if needed > wanted && needed <= HEAD_BYTES_MAX => wanted = needed,
                Decoded::Longer(_) => return Err(self.damaged(&path, "it is truncated")),
            }
        }
    }

    /// Returns an object's records, unless `lines` differ from what its head describes.
    pub(crate) fn check_records(&self, head: &Head, lines: Bytes) -> Result<StreamRecords, StreamError> {
        head.records(lines).map_err(|reason| self.damaged(&object::path(head.at.object), reason))
    }

    /// Returns an object's summary, and its head unless it is packed; `None` if the object does not exist.
    pub(crate) async fn head(&self, number: u64) -> Result<Option<(Summary, Option<Head>)>, StreamError> {
        if !self.is_packed(number)
            && let Some((head, offset, _)) = self.read_start(number, HEAD_BYTES).await?
        {
            return Ok(Some((head.summary(offset), Some(head))));
        }
        Ok(self.packed_summary(number).await?.map(|summary| (summary, None)))
    }

    /// Returns the summary of an object before the end.
    pub(crate) async fn summary(&self, number: u64) -> Result<Summary, StreamError> {
        let (summary, _) = self.head(number).await?.ok_or_else(|| self.missing(number))?;
        Ok(summary)
    }

    /// Returns the error for an object before the end that does not exist.
    pub(crate) fn missing(&self, number: u64) -> StreamError {
        self.missing_file(&object::path(number), number)
    }

    /// Returns the error for a file that does not exist, although it is needed until an object expires.
    pub(crate) fn missing_file(&self, path: &str, last_object: u64) -> StreamError {
        match self.record() {
            Err(deleted) => deleted,
            Ok(record) if last_object < record.start.object => self.expired(record.start.record),
            Ok(_) => self.damaged(path, "it is missing"),
        }
    }

    pub(crate) fn expired(&self, first: u64) -> StreamError {
        StreamError::Gone(format!(
            "the records of the stream \"{}\" before {first} have expired: resume reading at that record, and \
             increase the stream's retention",
            self.id.name
        ))
    }
}

/// Returns the first number from `first` on that does not exist, given that none after that one does.
pub(crate) async fn first_absent<F: Future<Output = Result<bool, StreamError>>>(
    first: u64,
    exists: impl Fn(u64) -> F,
) -> Result<u64, StreamError> {
    // The numbers before `present` exist, and `absent` does not.
    let (mut present, mut absent) = (first, first);
    while exists(absent).await? {
        present = absent + 1;
        absent = present + (present - first);
    }
    while present < absent {
        let middle = present + (absent - present) / 2;
        if exists(middle).await? { present = middle + 1 } else { absent = middle }
    }
    Ok(present)
}

pub fn deleted(stream: &StreamId) -> StreamError {
    StreamError::Gone(format!(
        "the stream \"{}\" was deleted, so jobs that were reading it cannot continue: cancel the job with `millrace \
         cancel --keep-checkpoints`, then start a new job from the retained checkpoint",
        stream.name
    ))
}

pub fn absent(stream: &StreamId, folder: &StorageLocation) -> StreamError {
    let name = &stream.name;
    StreamError::Unavailable(format!(
        "the stream \"{name}\" is not in {folder}: ask an admin to check the storage, or delete the stream"
    ))
}
