//! Keeps the blocks of remote files that a task has used last, in one unnamed file on this machine.
//!
//! Invariant: a full or broken disk only makes blocks miss.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use lru::LruCache;

/// A request for less takes S3 about as long.
pub(super) const BLOCK_BYTES: u64 = 64 * 1024;

/// The local disk that the caches of all tasks share in equal parts.
#[derive(Debug)]
pub(crate) struct CacheSpace {
    folder: PathBuf,
    bytes_max: u64,
    caches: Mutex<Vec<Weak<BlockCache>>>,
}

impl CacheSpace {
    pub fn new(folder: PathBuf, bytes_max: u64) -> Arc<Self> {
        Arc::new(Self { folder, bytes_max, caches: Mutex::default() })
    }

    /// Returns a cache that has no room until the space is divided again.
    pub(super) fn add_cache(&self) -> Arc<BlockCache> {
        let cache = Arc::new(BlockCache {
            folder: self.folder.clone(),
            slots_max: AtomicU64::new(0),
            slots: Mutex::new(Slots { file: None, used: LruCache::unbounded(), free: Vec::new() }),
            files: AtomicU64::new(0),
        });
        self.caches.lock().unwrap_or_else(PoisonError::into_inner).push(Arc::downgrade(&cache));
        cache
    }

    /// Resizes the caches. They leave as much of the disk free as they take, since a task fails if it cannot write its
    /// changes there. Blocks.
    pub(super) fn divide(&self) {
        let mut known = self.caches.lock().unwrap_or_else(PoisonError::into_inner);
        known.retain(|cache| cache.strong_count() > 0);
        let caches: Vec<_> = known.iter().filter_map(Weak::upgrade).collect();
        let taken: u64 = caches.iter().map(|cache| cache.slots().count() * BLOCK_BYTES).sum();
        let free =
            rustix::fs::statvfs(&self.folder).map_or(u64::MAX, |disk| disk.f_bavail.saturating_mul(disk.f_frsize));
        let slots = self.bytes_max.min(taken.midpoint(free)) / BLOCK_BYTES;
        caches.iter().for_each(|cache| cache.resize(slots / caches.len() as u64));
    }
}

#[derive(Debug)]
struct Slots {
    /// Created for the first block.
    file: Option<File>,
    /// By file and block: the slot, and the count of the file's cached blocks.
    used: LruCache<(u64, u64), (u64, Arc<AtomicU64>)>,
    free: Vec<u64>,
}

impl Slots {
    fn count(&self) -> u64 {
        (self.used.len() + self.free.len()) as u64
    }
}

#[derive(Debug)]
pub(super) struct BlockCache {
    folder: PathBuf,
    slots_max: AtomicU64,
    slots: Mutex<Slots>,
    files: AtomicU64,
}

impl BlockCache {
    fn resize(&self, slots_max: u64) {
        let mut slots = self.slots();
        self.slots_max.store(slots_max, Ordering::Relaxed);
        if slots.count() <= slots_max {
            return;
        }
        let Slots { file, used, free } = &mut *slots;
        let beyond: Vec<_> = used.iter().filter(|(_, (slot, _))| *slot >= slots_max).map(|(block, _)| *block).collect();
        for (_, count) in beyond.iter().filter_map(|block| used.pop(block)) {
            count.fetch_sub(1, Ordering::Relaxed);
        }
        free.retain(|slot| *slot < slots_max);
        let _optional = file.as_ref().map(|file| file.set_len(slots_max * BLOCK_BYTES));
    }

    pub fn add_file(self: &Arc<Self>) -> CachedFile {
        let (count, end) = Default::default();
        CachedFile { cache: Arc::clone(self), id: self.files.fetch_add(1, Ordering::Relaxed), count, end }
    }

    fn slots(&self) -> MutexGuard<'_, Slots> {
        self.slots.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The blocks of one file. They leave the cache when this is dropped.
pub(super) struct CachedFile {
    cache: Arc<BlockCache>,
    id: u64,
    count: Arc<AtomicU64>,
    /// No block from this one on was cached.
    end: AtomicU64,
}

impl CachedFile {
    /// Returns the number of its blocks in the cache.
    pub fn count(&self) -> u64 {
        self.count.load(Ordering::Relaxed)
    }

    /// Returns how many blocks of all files the cache can hold.
    pub fn capacity(&self) -> u64 {
        self.cache.slots_max.load(Ordering::Relaxed)
    }

    pub fn has_room(&self) -> bool {
        (self.cache.slots().used.len() as u64) < self.capacity()
    }

    pub fn has(&self, block: u64) -> bool {
        self.cache.slots().used.contains(&(self.id, block))
    }

    /// Reads bytes of the file. Returns false if some are not cached.
    pub fn read(&self, mut offset: u64, mut out: &mut [u8]) -> bool {
        let Slots { file: Some(file), used, .. } = &mut *self.cache.slots() else { return false };
        while !out.is_empty() {
            let (block, within) = (offset / BLOCK_BYTES, offset % BLOCK_BYTES);
            let (part, rest) = out.split_at_mut(out.len().min((BLOCK_BYTES - within) as usize));
            if used
                .get(&(self.id, block))
                .is_none_or(|(slot, _)| file.read_exact_at(part, slot * BLOCK_BYTES + within).is_err())
            {
                return false;
            }
            (offset, out) = (offset + part.len() as u64, rest);
        }
        true
    }

    /// Adds blocks. Only the file's last one may be short. Returns false unless all were written.
    pub fn insert(&self, first: u64, bytes: &[u8]) -> bool {
        (first..)
            .zip(bytes.chunks(BLOCK_BYTES as usize))
            .all(|(block, bytes)| self.insert_block(block, bytes).is_some())
    }

    fn insert_block(&self, block: u64, bytes: &[u8]) -> Option<()> {
        let Slots { file, used, free } = &mut *self.cache.slots();
        if used.contains(&(self.id, block)) {
            return Some(());
        }
        let file = match file {
            Some(file) => file,
            None => file.insert(tempfile::tempfile_in(&self.cache.folder).ok()?),
        };
        let written = |slot: &u64| file.write_all_at(bytes, slot * BLOCK_BYTES).is_ok();
        // The file grows until it has reached its limit or the disk's.
        let appended =
            Some(used.len() as u64).filter(|slot| free.is_empty() && *slot < self.capacity()).filter(written);
        let slot = appended.or_else(|| {
            if free.is_empty() {
                let (_, (slot, count)) = used.pop_lru()?;
                count.fetch_sub(1, Ordering::Relaxed);
                free.push(slot);
            }
            free.pop_if(|slot| written(slot))
        })?;
        used.put((self.id, block), (slot, Arc::clone(&self.count)));
        self.count.fetch_add(1, Ordering::Relaxed);
        self.end.fetch_max(block + 1, Ordering::Relaxed);
        Some(())
    }
}

impl Drop for CachedFile {
    fn drop(&mut self) {
        let Slots { used, free, .. } = &mut *self.cache.slots();
        free.extend((0..*self.end.get_mut()).filter_map(|block| Some(used.pop(&(self.id, block))?.0)));
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{Rng, RngExt, SeedableRng};

    use super::*;

    #[test]
    fn a_read_misses_or_has_the_bytes_of_its_own_file_while_other_tasks_come_and_go() {
        let space = CacheSpace::new(std::env::temp_dir(), 6 * BLOCK_BYTES);
        let cache = space.add_cache();
        let mut random = StdRng::seed_from_u64(1);
        let mut hits = 0;
        let mut contents = [(); 2].map(|()| vec![0; 4 * BLOCK_BYTES as usize - 99]);
        contents.iter_mut().for_each(|content| random.fill_bytes(content));
        let mut files = [cache.add_file(), cache.add_file()];
        for step in 0..1_000 {
            let (at, block) = (random.random_range(0..2), random.random_range(0..4));
            let other = (step % 70 > 60).then(|| space.add_cache());
            space.divide();
            if step % 50 == 0 {
                files[at] = cache.add_file();
            }
            let (file, content) = (&files[at], &contents[at]);
            assert!(
                file.insert(block, content.chunks(BLOCK_BYTES as usize).nth(block as usize).unwrap())
                    && file.has(block)
            );
            let (offset, mut read) = (random.random_range(0..=content.len() - 70_000), vec![0; 70_000]);
            if file.read(offset as u64, &mut read) {
                assert!(read == content[offset..][..70_000]);
                hits += 1;
            }
            assert_eq!(file.count(), (0..4).filter(|block| file.has(*block)).count() as u64);
            let file_bytes = cache.slots().file.as_ref().unwrap().metadata().unwrap().len();
            assert!(file_bytes <= BLOCK_BYTES * if other.is_some() { 3 } else { 6 });
        }
        assert!((100..900).contains(&hits), "{hits}");
    }
}
