//! The files and directories of a program's `/tmp`, apart from their names.
//!
//! Invariant: an inode is charged to the program's memory until it has neither a name nor an open descriptor.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use crate::limiter::{MemoryAccount, Refusal};

/// `/tmp` may take this fraction of the memory limit.
const MEMORY_PER_TMP_BYTE: u64 = 4;

/// Maximum number of files and directories in `/tmp`. Renaming a directory may have to visit them all.
pub(super) const ENTRIES_MAX: u64 = 4096;

/// Maximum length of a path in `/tmp`, in bytes.
pub(super) const TMP_PATH_BYTES_MAX: usize = 1024;

/// What an empty file or directory is charged: the longest path, and the host's bookkeeping.
pub(super) const ENTRY_BYTES: u64 = TMP_PATH_BYTES_MAX as u64 + 256;

/// The numbers below this one belong to the standard streams.
const FIRST_INODE: u64 = 4;

/// Why an operation on files fails. Each version of WASI has its own codes for these.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FileError {
    Exists,
    Invalid,
    IsDirectory,
    NameTooLong,
    NoEntry,
    NoSpace,
    NotDirectory,
    NotEmpty,
    NotOpenForWriting,
    ReadOnly,
}

pub(crate) type FileResult<T = ()> = Result<T, FileError>;

/// Counts what one `/tmp` holds.
pub(super) struct Space {
    memory: Arc<MemoryAccount>,
    bytes: AtomicU64,
    entries: AtomicU64,
    next_inode: AtomicU64,
}

impl Space {
    pub(super) fn new(memory: Arc<MemoryAccount>) -> Self {
        Self { memory, bytes: 0.into(), entries: 0.into(), next_inode: FIRST_INODE.into() }
    }

    fn reserve(&self, growth: u64) -> FileResult {
        let limit_bytes = self.memory.bytes_max / MEMORY_PER_TMP_BYTE;
        if self.bytes.load(Ordering::Relaxed).saturating_add(growth) > limit_bytes {
            return Err(self.refuse(Refusal::TmpBytes { limit_bytes }));
        }

        self.memory.reserve(growth).map_err(|refusal| self.refuse(refusal))?;
        self.bytes.fetch_add(growth, Ordering::Relaxed);
        Ok(())
    }

    fn release(&self, bytes: u64) {
        self.memory.release(bytes);
        self.bytes.fetch_sub(bytes, Ordering::Relaxed);
    }

    fn refuse(&self, refusal: Refusal) -> FileError {
        self.memory.remember(refusal);
        FileError::NoSpace
    }
}

pub(crate) struct Inode {
    pub(super) number: u64,
    pub(super) is_folder: bool,
    space: Arc<Space>,
    content: Mutex<Content>,
}

pub(super) struct Content {
    pub bytes: Vec<u8>,
    /// Counts from 1970.
    pub modified: Duration,
}

impl Inode {
    pub(super) fn create(space: &Arc<Space>, is_folder: bool) -> FileResult<Arc<Self>> {
        if space.entries.load(Ordering::Relaxed) == ENTRIES_MAX {
            return Err(space.refuse(Refusal::TmpEntries { limit: ENTRIES_MAX }));
        }
        space.reserve(ENTRY_BYTES)?;
        space.entries.fetch_add(1, Ordering::Relaxed);

        Ok(Arc::new(Self {
            number: space.next_inode.fetch_add(1, Ordering::Relaxed),
            is_folder,
            space: Arc::clone(space),
            content: Mutex::new(Content { bytes: Vec::new(), modified: since_1970() }),
        }))
    }

    pub(super) fn content(&self) -> MutexGuard<'_, Content> {
        self.content.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn size(&self) -> u64 {
        self.content().bytes.len() as u64
    }

    /// Truncates the file, or extends it with zeros.
    pub(crate) fn set_size(&self, size: u64) -> FileResult {
        let mut content = self.content();
        let old_size = content.bytes.len() as u64;

        if size > old_size {
            self.space.reserve(size - old_size)?;
            content.bytes.resize(size as usize, 0);
        } else if size < old_size {
            content.bytes.truncate(size as usize);
            content.bytes.shrink_to_fit();
            self.space.release(old_size - size);
        }
        content.modified = since_1970();
        Ok(())
    }

    /// Extends the file, if necessary, so that it includes this range.
    pub(crate) fn allocate(&self, offset: u64, length: u64) -> FileResult {
        if length == 0 {
            return Ok(());
        }
        self.set_size(self.size().max(offset.saturating_add(length)))
    }

    /// Writes all bytes or none.
    pub(crate) fn write_at(&self, offset: u64, bytes: &[u8]) -> FileResult {
        if !bytes.is_empty() {
            self.allocate(offset, bytes.len() as u64)?;
            self.content().bytes[offset as usize..][..bytes.len()].copy_from_slice(bytes);
        }
        Ok(())
    }
}

impl Drop for Inode {
    fn drop(&mut self) {
        self.space.release(ENTRY_BYTES + self.size());
        self.space.entries.fetch_sub(1, Ordering::Relaxed);
    }
}

pub(crate) fn since_1970() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()
}
