//! Reads ranges of a file in S3 through the task's cache of blocks. All functions here block.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use millrace_state::SEQUENTIAL_READ_BYTES;
use millrace_storage::CheckpointStore;
use tokio::time::Instant;

use super::block_cache::{BLOCK_BYTES, CachedFile};
use crate::log::Level;
use crate::run::uploads::io_error;
use crate::run::waiting::Waiter;

/// Maximum number of a read's requests at a time.
const REQUESTS_MAX: usize = 32;

/// Number of blocks that a sequential reader fetches at once, and of those that one prefetch holds in memory.
const AHEAD_BLOCKS: u64 = 64;
const PREFETCHED_BLOCKS_MAX: u64 = 256;

/// One sequential reader fills at most this fraction of the cache, since a merge has many.
const AHEAD_DIVISOR: u64 = 32;

/// How long a read waits for storage that is away, and how long between two tries.
const AWAY_MAX: Duration = Duration::from_secs(15 * 60);
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// How often the log says that a read waits.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

pub(super) struct RemoteFile {
    pub store: CheckpointStore,
    pub path: Arc<str>,
    pub bytes: u64,
    pub cached: CachedFile,
    pub waiter: Waiter,
}

fn blocks_of(bytes: &Range<u64>) -> Range<u64> {
    bytes.start / BLOCK_BYTES..bytes.end.div_ceil(BLOCK_BYTES)
}

impl RemoteFile {
    pub fn is_cached(&self) -> bool {
        self.cached.count() == self.bytes.div_ceil(BLOCK_BYTES)
    }

    /// Fetches blocks, and tries again for at most `patience`.
    fn fetch(&self, blocks: Range<u64>, patience: Duration) -> impl Future<Output = io::Result<(u64, Bytes)>> + use<> {
        let store = self.store.clone();
        let path = Arc::clone(&self.path);
        let bytes = self.bytes;
        let shared = Arc::clone(&self.waiter.shared);
        async move {
            let range = blocks.start * BLOCK_BYTES..bytes.min(blocks.end * BLOCK_BYTES);
            let began = Instant::now();
            let mut warn_at = began;
            loop {
                match store.read_range(&path, bytes, range.clone()).await {
                    Err(error) if !error.is_state_lost() && began.elapsed() < patience => {
                        if Instant::now() >= warn_at {
                            warn_at = Instant::now() + WARNING_INTERVAL;
                            shared.line(
                                Level::Warn,
                                "",
                                &format!("the task waits for the storage of its state: {error}"),
                            );
                        }
                        tokio::time::sleep(RETRY_PAUSE).await;
                    }
                    result => return result.map(|part| (blocks.start, part)).map_err(|error| io_error(&error)),
                }
            }
        }
    }

    pub fn read_at(&self, offset: u64, len: usize) -> io::Result<Bytes> {
        let mut part = vec![0; len];
        if len > 0 && !self.cached.read(offset, &mut part) {
            let mut blocks = blocks_of(&(offset..offset + len as u64));
            if len == SEQUENTIAL_READ_BYTES {
                blocks.end += AHEAD_BLOCKS.min(self.cached.capacity() / AHEAD_DIVISOR);
            }
            let (first, fetched) = self.waiter.wait(self.fetch(blocks, AWAY_MAX))?;
            self.cached.insert(first, &fetched);
            let start = (offset % BLOCK_BYTES) as usize;
            part.copy_from_slice(fetched.get(start..start + len).ok_or(io::ErrorKind::UnexpectedEof)?);
        }
        Ok(part.into())
    }

    pub fn prefetch(&self, ranges: &[Range<u64>]) {
        let mut missing: Vec<_> = ranges.iter().flat_map(blocks_of).filter(|block| !self.cached.has(*block)).collect();
        missing.dedup();
        missing.truncate(PREFETCHED_BLOCKS_MAX.min(self.cached.capacity() / 2) as usize);
        let neighbours = missing.chunk_by(|one, next| one + 1 == *next);
        let requests: Vec<_> =
            neighbours.map(|run| self.fetch(run[0]..run[0] + run.len() as u64, Duration::ZERO)).collect();
        if !requests.is_empty() {
            let fetched =
                self.waiter.wait(stream::iter(requests).buffer_unordered(REQUESTS_MAX).try_collect::<Vec<_>>());
            for (first, bytes) in fetched.unwrap_or_default() {
                self.cached.insert(first, &bytes);
            }
        }
    }

    pub fn warm(&self, range: &Range<u64>) {
        let mut blocks = blocks_of(range);
        while let Some(first) = blocks.find(|block| !self.cached.has(*block)).filter(|_| self.cached.has_room()) {
            blocks.start = blocks.end.min(first + AHEAD_BLOCKS);
            let fetched = self.waiter.wait(self.fetch(first..blocks.start, Duration::ZERO));
            if !fetched.is_ok_and(|(_, bytes)| self.cached.insert(first, &bytes)) {
                return;
            }
        }
    }
}
