//! What leaves a table: changes, retired scopes, and entries that were not used lately. Eviction frees the oldest block, and gives
//! the entries in it that were used another round.
//!
//! The entries of a retired scope are never written. Most windows close before a flush, so the host never sees their values.

use millrace::raw::append;

use super::{CHANGED, EMPTIED, MOVED, SMALL_BYTES, STORED, Slot, TAG_SHIFT, Table, USED};
use crate::state::arena::{Word, read, write};
use crate::state::backend::{Cache, Scope};

/// The number of blocks whose garbage is collected between two batches.
const TIDIED_BLOCKS_MAX: usize = 4;
const RETIRED_MAX: usize = 64 * 1024;
/// A block is freed if this many of its first entries are retired. Most of the others then are too.
const SAMPLED_ENTRIES: usize = 16;

impl Table {
    /// Deletes the values of a scope that is never used again.
    pub fn retire(&mut self, scope: Scope<'_>) {
        self.retired.insert(scope);
    }

    /// Returns whether retired scopes have waited long for a flush. They cannot be deleted before it.
    pub fn needs_flush(&self) -> bool {
        self.retired.len() > RETIRED_MAX || !self.retired.is_empty() && self.evicted_bytes > self.arena.bytes
    }

    /// The owner may still refer to an entry with a tag.
    #[inline(always)]
    fn is_droppable(&self, address: u32) -> bool {
        self.retired.contains(self.key_at(address)) && read(self.arena.get(address), Word::Flags) >> TAG_SHIFT == 0
    }

    /// Frees the oldest blocks while they are mostly retired. Windows close in about the order in which they were filled.
    fn free_retired_blocks(&mut self) {
        while !self.retired.is_empty()
            && self.arena.bytes > SMALL_BYTES
            && self.arena.peek_oldest().take(SAMPLED_ENTRIES).all(|address| self.is_droppable(address))
        {
            self.free_block(false);
        }
    }

    /// Sends an entry to the host if it has changed, and returns its flags.
    #[inline(always)]
    fn write_back(&mut self, address: u32) -> u32 {
        let flags = read(self.arena.get(address), Word::Flags);
        if flags & CHANGED == 0 {
            return flags;
        }

        if self.retired.contains(self.key_at(address)) {
            // The next flush deletes what the host has of its scope.
            return self.change_flags(address, 0, CHANGED | STORED) & !(CHANGED | STORED);
        }

        let expiry = if self.expires() { self.expiry(Slot(address)) } else { i64::MAX };
        let entry = self.arena.get_mut(address);
        let key_len = read(entry, Word::KeyLen) as usize;
        let value_len = read(entry, Word::ValueLen) as usize;
        let stored = if value_len == 0 { 0 } else { STORED };
        let new_flags = flags & !(CHANGED | STORED) | stored;
        write(entry, Word::Flags, new_flags);

        let (key, rest) = entry[self.key_offset..].split_at(key_len);
        if value_len > 0 {
            self.backend.set(
                key,
                expiry,
                #[inline(always)]
                |out| append(out, &rest[..value_len]),
            );
        } else if flags & STORED != 0 {
            self.backend.delete(key);
        }
        new_flags
    }

    /// Frees the oldest block. Unless it `evicts`, it keeps all entries that have a value and are not retired.
    fn free_block(&mut self, evicts: bool) {
        let entries = self.arena.oldest();
        let hashes: Vec<u32> = entries.iter().map(|address| read(self.arena.get(*address), Word::Hash)).collect();
        self.preload_places(&hashes);

        for address in entries {
            let flags = self.change_flags(address, 0, USED | EMPTIED);
            let entry = self.arena.get(address);
            let [hash, len, size] = [Word::Hash, Word::ValueLen, Word::Size].map(|word| read(entry, word));
            let used = self.value_offset(entry) + len as usize;
            self.garbage_bytes -= if flags & (MOVED | EMPTIED) != 0 { size as usize } else { 0 };
            if flags & MOVED != 0 {
                continue;
            }
            if self.is_droppable(address) {
                self.index.remove(hash, address);
                continue;
            }
            let tag = (flags >> TAG_SHIFT) as usize;
            if tag != 0 || flags & USED != 0 && flags & EMPTIED == 0 || !evicts && len > 0 {
                let new = self.relocate(address, used, (size as usize).min(2 * used));
                self.garbage_bytes -= size as usize;
                self.moved.extend((tag != 0).then_some((tag, Slot(new))));
                continue;
            }
            if self.write_back(address) & STORED != 0 && self.is_new == Some(true) {
                self.evicted.insert(hash);
            }
            self.index.remove(hash, address);
            self.evicted_bytes += size as usize;
        }
        self.arena.free_oldest();
        self.index.shrink();
    }
}

impl Cache for Table {
    fn flush(&mut self) {
        let mut position = 0;
        while let Some(changed) = self.arena.take_changes(position) {
            for address in changed {
                self.write_back(address);
            }
            position += 1;
        }
        self.retired.take().iter().for_each(|prefix| self.backend.delete_all(prefix));
        self.evicted_bytes = 0;
        self.backend.send();
    }

    fn bytes(&self) -> usize {
        self.arena.bytes + self.index.bytes()
    }

    fn affordable(&self, keys: &[&[u8]]) -> usize {
        if self.is_by_key { self.affordable_keys(keys) } else { keys.len() }
    }

    fn evict_part(&mut self) {
        self.free_block(true);
    }

    fn has_only_missed(&self) -> bool {
        !self.has_hit
    }

    fn tidy(&mut self) {
        self.has_hit = false;
        // An owner with decoded values has just asked the same, and flushed those first. So nothing may change before this.
        if self.needs_flush() {
            self.flush();
        }

        self.free_retired_blocks();
        for _ in 0..TIDIED_BLOCKS_MAX {
            if self.garbage_bytes > SMALL_BYTES.max(self.arena.bytes / 2) {
                self.free_block(false);
            }
        }
    }
}
