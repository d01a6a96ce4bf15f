//! Merges the small objects of a stream into packs, in the background.
//!
//! Invariants:
//! - Blocks are packed in order, and never the block with the newest object. So idempotency keys and committed parts are
//!   always in objects.
//! - Objects are deleted only after their pack is durable and this leader's lease was confirmed, and before the next
//!   block is packed. So a new leader has to repeat only the deletions of the newest pack.
//! - Appends never wait for a merge.

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use millrace_storage::CheckpointStoreError;
use tokio::sync::Semaphore;

use super::object;
use super::pack::{self, BLOCK_OBJECTS, LINES_BYTES_MAX, Pack, PackedObject, block_of};
use super::stream::{HEAD_BYTES, Stream};
use crate::error::StreamError;

/// Limits the blocks that this process merges at once. Their requests share the storage with appends and checkpoints.
static MERGES: Semaphore = Semaphore::const_new(3);

/// Number of objects that one merge reads at the same time.
const OBJECTS_AT_ONCE: usize = 8;

/// After this many failures in a row, merging waits for the next request to append to the stream.
const FAILURES_MAX: u32 = 5;

/// The pause after a failure.
const PAUSE: Duration = Duration::from_secs(10);

/// A pack is deleted only when all of its records have expired. If a block spans more than the retention divided by
/// this number, its records stay in their own objects, so that the oldest ones can be deleted on time.
const RETENTION_PER_BLOCK_MIN: u64 = 10;

impl Stream {
    /// Merges all complete blocks, unless that is under way.
    pub fn merge_in_background(self: &Arc<Self>) {
        if self.has_merge_work() && !std::mem::replace(&mut self.lock().is_merging, true) {
            tokio::spawn(self.owner.catalog.write_counter().count(merge_all(Arc::downgrade(self))));
        }
    }

    fn has_merge_work(&self) -> bool {
        let has_deletions = self.lock().packs.undeleted_block.is_some();
        has_deletions || self.next_block().is_some()
    }

    /// Returns the next block to pack, if one is complete.
    fn next_block(&self) -> Option<u64> {
        let start = self.record().ok()?.start.object;
        let block = self.lock().packs.until_block.max(block_of(start));
        ((block + 1) * BLOCK_OBJECTS < self.end().object).then_some(block)
    }

    /// Completes the previous merge, and then merges the next block.
    pub(crate) async fn merge_next_block(&self) -> Result<(), StreamError> {
        // Neither semaphore is ever closed.
        let _turn_of_tenant = self.owner.merges.acquire().await;
        let _turn = MERGES.acquire().await;
        let _upkeep = self.upkeep.lock().await;

        self.delete_packed_objects().await?;
        let Some(block) = self.next_block() else { return Ok(()) };

        let pack = self.store_pack(block).await?;
        self.note_pack(&pack);
        self.count_expired_savings().await?;
        self.recharge();
        self.delete_packed_objects().await
    }

    /// Writes the pack of a block, or returns the one that another leader has written.
    async fn store_pack(&self, block: u64) -> Result<Arc<Pack>, StreamError> {
        let pack = self.read_block(block).await?;
        let file = pack.encode().map_err(|error| StreamError::Internal(error.to_string()))?;
        let path = pack::path(block);

        self.record()?;
        match self.store.write_once(&path, vec![file]).await {
            Err(CheckpointStoreError::Taken { .. }) => return self.pack(block).await,
            written => written?,
        }

        // The stream's deletion may have overtaken the write.
        if let Err(deleted) = self.record() {
            self.store.delete([path]).await?;
            return Err(deleted);
        }
        Ok(Arc::new(pack))
    }

    async fn read_block(&self, block: u64) -> Result<Pack, StreamError> {
        let record = self.record()?;
        let numbers = record.start.object.max(block * BLOCK_OBJECTS)..(block + 1) * BLOCK_OBJECTS;
        let reads = stream::iter(numbers).map(|number| self.read_for_pack(number));
        let mut objects: Vec<PackedObject> = reads.buffered(OBJECTS_AT_ONCE).try_collect().await?;

        if let [first, .., last] = &objects[..]
            && last.summary.appended_at.since_ms(first.summary.appended_at)
                > record.retention_ms / RETENTION_PER_BLOCK_MIN
        {
            objects.iter_mut().for_each(|object| object.lines = None);
        }
        Ok(Pack { saved_before: self.lock().packs.saved_bytes, objects })
    }

    async fn read_for_pack(&self, number: u64) -> Result<PackedObject, StreamError> {
        let read = |bytes| async move { self.read_start(number, bytes).await?.ok_or_else(|| self.missing(number)) };
        let (head, offset, mut content) = read(HEAD_BYTES).await?;
        let summary = head.summary(offset);
        if head.lines_bytes > LINES_BYTES_MAX {
            return Ok(PackedObject { summary, lines: None });
        }

        let length = offset as u64 + head.lines_bytes;
        if (content.len() as u64) < length {
            (.., content) = read(length).await?;
        }
        let records = self.check_records(&head, content.slice(offset.min(content.len())..))?;
        Ok(PackedObject { summary, lines: Some(records.lines) })
    }

    async fn delete_packed_objects(&self) -> Result<(), StreamError> {
        let Some(block) = self.lock().packs.undeleted_block else { return Ok(()) };

        // Retention deletes the objects of a block that has expired.
        if block >= block_of(self.record()?.start.object) {
            let pack = self.pack(block).await?;
            let packed = pack.objects.iter().filter(|object| object.lines.is_some());
            let paths: Vec<String> = packed.map(|object| object::path(object.summary.at.object)).collect();

            // A successor that has not seen the pack would let a delayed write stand in for a deleted object.
            self.confirm_lease().await?;
            self.store.delete(paths).await?;
        }

        self.lock().packs.undeleted_block = None;
        Ok(())
    }
}

async fn merge_all(stream: Weak<Stream>) {
    let mut failures = 0;
    while let Some(stream) = stream.upgrade() {
        if failures == FAILURES_MAX || stream.record().is_err() || !stream.has_merge_work() {
            stream.lock().is_merging = false;

            // A block may have been completed just before that.
            if failures == 0 && stream.record().is_ok() {
                stream.merge_in_background();
            }
            return;
        }

        let Err(error) = Box::pin(stream.merge_next_block()).await else {
            failures = 0;
            continue;
        };
        failures += 1;
        if !matches!(error, StreamError::Gone(_)) {
            tracing::warn!(stream = %stream.id.name, %error, "the small objects of a stream could not be merged");
        }

        drop(stream);
        tokio::time::sleep(PAUSE).await;
    }
}
