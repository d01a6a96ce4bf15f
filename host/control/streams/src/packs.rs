//! Finds and loads a stream's packs, and tracks how many bytes of the quota they save.
//!
//! Invariants:
//! - The packs from the block of the stream's start on have no gaps.
//! - A pack wins over an object with the same number, which only a delayed write can have created again.

use std::sync::Arc;

use super::object::Summary;
use super::pack::{self, BLOCK_OBJECTS, PACK_BYTES_MAX, Pack, block_of};
use super::stream::{Stream, first_absent};
use crate::error::StreamError;

impl Stream {
    pub(crate) fn is_packed(&self, number: u64) -> bool {
        block_of(number) < self.lock().packs.until_block
    }

    async fn has_pack(&self, block: u64) -> Result<bool, StreamError> {
        Ok(self.store.read_start(&pack::path(block), 1).await?.is_some())
    }

    /// Returns a pack that has to exist.
    pub(crate) async fn pack(&self, block: u64) -> Result<Arc<Pack>, StreamError> {
        let loading = async move {
            let path = pack::path(block);
            let Some(file) = self.store.read_start(&path, PACK_BYTES_MAX).await? else {
                return Err(self.missing_file(&path, (block + 1) * BLOCK_OBJECTS - 1));
            };

            let pack = Pack::decode(&file, block).map_err(|reason| self.damaged(&path, reason))?;
            let bytes = pack.memory_bytes();
            Ok((Arc::new(pack), bytes))
        };
        self.loaded_packs.get(block, loading).await
    }

    /// Returns the pack of an object's block, if there is one. Another leader may have written it just now.
    pub(crate) async fn find_pack(&self, number: u64) -> Result<Option<Arc<Pack>>, StreamError> {
        let block = block_of(number);
        if self.is_packed(number) || self.has_pack(block).await? { self.pack(block).await.map(Some) } else { Ok(None) }
    }

    pub(crate) async fn packed_summary(&self, number: u64) -> Result<Option<Summary>, StreamError> {
        let pack = self.find_pack(number).await?;
        Ok(pack.and_then(|pack| Some(pack.object(number)?.summary)))
    }

    /// Finds the last pack of a stream that was just opened. Returns the first object that is in no pack.
    pub(crate) async fn load_packs(&self, start: u64) -> Result<u64, StreamError> {
        let until_block = first_absent(block_of(start), |block| self.has_pack(block)).await?;
        if until_block == block_of(start) {
            return Ok(start);
        }

        self.note_pack(&*self.pack(until_block - 1).await?);
        self.count_expired_savings().await?;
        Ok(until_block * BLOCK_OBJECTS)
    }

    /// Notes the newest pack.
    pub(crate) fn note_pack(&self, pack: &Pack) {
        let end = pack.end().object;
        let packs = &mut self.lock().packs;
        packs.until_block = block_of(end);
        packs.saved_bytes = pack.saved_until(end);
        packs.undeleted_block = Some(block_of(end) - 1);

        // If this pack may contain expired objects, their savings have to be counted again.
        packs.expired_until.take_if(|until| block_of(*until) + 1 == block_of(end));
    }

    /// Takes the objects before the stream's start out of the savings.
    pub(crate) async fn count_expired_savings(&self) -> Result<(), StreamError> {
        let start = self.record()?.start.object;
        if self.lock().packs.expired_until == Some(start) {
            return Ok(());
        }

        let saved_on_expired = if self.is_packed(start) {
            self.pack(block_of(start)).await?.saved_until(start)
        } else {
            self.lock().packs.saved_bytes
        };
        let packs = &mut self.lock().packs;
        (packs.saved_on_expired, packs.expired_until) = (saved_on_expired, Some(start));
        Ok(())
    }
}
