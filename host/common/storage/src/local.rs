//! Copies of checkpoint files on a TaskManager's own disks, so that a restarted task need not fetch its state.
//!
//! Invariants:
//! - A copy is optional: if anything is wrong with it, the file in the checkpoint folder is used.
//! - A copy is checked against the original's length and checksum before it is read. A mismatch removes the copy.
//! - Copying never delays a task. A separate thread writes the copies, and a copy is abandoned if that thread lags.
//! - Copies do not outlive the process. Their file names are numbers that only the in-memory index can resolve, and the
//!   process empties the folders at startup.

mod index;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use millrace_types::{CheckpointId, JobId};
use tokio::sync::mpsc;

use crate::checkpoint::RangedFile;
use index::Index;
pub use index::{CopyKey, CopyOwner};

/// Maximum total size of the queued chunks, in bytes. A copy that would exceed it is abandoned.
const WAITING_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// Capacity of the copier thread's queue, including an entry reserved to finish each open copy. Copies are abandoned
/// when the queue is full.
const WAITING_MAX: usize = 16 * 1024;

/// Number of bytes read at once from a file that is copied as a whole.
const READ_BYTES: usize = 1024 * 1024;

/// Metrics of the copies and of restored state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct LocalStats {
    pub copies: u64,
    /// Size of all copies, in bytes.
    pub bytes: u64,
    /// State restored from copies, in bytes.
    pub restored_local_bytes: u64,
    /// State restored from checkpoint folders, in bytes.
    pub restored_remote_bytes: u64,
}

/// The copies of a process; cheap to clone.
#[derive(Clone)]
pub struct LocalCopies(Arc<Inner>);

struct Inner {
    folders: Vec<PathBuf>,
    index: Mutex<Index>,
    work: mpsc::Sender<Work>,
    waiting_bytes: AtomicU64,
    /// Numbers of the copies whose files the thread has to delete.
    gone: Mutex<Vec<u64>>,
    next: AtomicU64,
    restored_local_bytes: AtomicU64,
    restored_remote_bytes: AtomicU64,
}

/// Work for the copier thread.
enum Work {
    Append {
        number: u64,
        chunk: Bytes,
    },
    Finish {
        number: u64,
        key: CopyKey,
        bytes: u64,
        checksum: u64,
    },
    GiveUp {
        number: u64,
    },
    Whole {
        number: u64,
        key: CopyKey,
        file: Arc<RangedFile>,
        checksum: u64,
    },
    /// Wakes the thread to delete obsolete files. The thread also does so after any other work.
    Sweep,
    #[cfg(test)]
    Notify(std::sync::mpsc::Sender<()>),
}

impl LocalCopies {
    /// Keeps at most `bytes_max` bytes of copies in these folders. Creates or empties the folders, so nothing else may
    /// use them. Blocks.
    ///
    /// # Errors
    /// If `folders` is empty, a folder cannot be used, or the thread cannot be started.
    pub fn new(folders: Vec<PathBuf>, bytes_max: u64) -> io::Result<Self> {
        if folders.is_empty() {
            return Err(io::Error::other("no directory is available for local copies of state"));
        }
        for folder in &folders {
            match fs::remove_dir_all(folder) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => fs::create_dir_all(folder)?,
            }
        }
        let (work, todo) = mpsc::channel(WAITING_MAX);
        let inner = Arc::new(Inner {
            folders,
            index: Mutex::new(Index::new(bytes_max)),
            work,
            waiting_bytes: AtomicU64::new(0),
            gone: Mutex::default(),
            next: AtomicU64::new(0),
            restored_local_bytes: AtomicU64::new(0),
            restored_remote_bytes: AtomicU64::new(0),
        });
        // The thread ends with the last handle.
        let copier = Copier { inner: Arc::downgrade(&inner), open: BTreeMap::new() };
        std::thread::Builder::new().name("millrace-copies".to_owned()).spawn(move || copier.run(todo))?;
        Ok(Self(inner))
    }

    /// Starts the copy of a file that is being written.
    pub fn begin(&self, key: CopyKey) -> CopyWriter {
        let number = self.0.next.fetch_add(1, Ordering::Relaxed);
        let end = self.0.work.clone().try_reserve_owned().ok();
        CopyWriter { inner: Arc::clone(&self.0), number, open: end.map(|end| (key, end)) }
    }

    /// Copies an open file, unless a copy already exists.
    pub fn copy(&self, key: CopyKey, file: Arc<RangedFile>, checksum: u64) {
        if self.0.index().contains(&key) {
            return;
        }
        let number = self.0.next.fetch_add(1, Ordering::Relaxed);
        // If the queue is full, the file is not copied.
        let _ = self.0.work.try_send(Work::Whole { number, key, file, checksum });
    }

    /// Opens the copy of exactly this file, if there is an intact one. Blocks.
    pub fn open(&self, key: &CopyKey, bytes: u64, checksum: u64) -> Option<RangedFile> {
        let copy = self.0.index().find(key, bytes, checksum)?;
        let path = self.0.path(copy.number);
        match RangedFile::open(&path, bytes, checksum) {
            Ok(file) => Some(file),
            Err(error) => {
                let file = &key.path;
                tracing::warn!(%file, %error, "a local copy of state cannot be used: the checkpoint's file is read instead");
                let gone = self.0.index().remove(key).into_iter().collect();
                self.0.delete_later(gone);
                None
            }
        }
    }

    /// Adds to the metrics of restored state.
    pub fn count_restored(&self, local_bytes: u64, remote_bytes: u64) {
        self.0.restored_local_bytes.fetch_add(local_bytes, Ordering::Relaxed);
        self.0.restored_remote_bytes.fetch_add(remote_bytes, Ordering::Relaxed);
    }

    /// Notes that a subtask has acknowledged a checkpoint that consists of these files.
    pub fn acknowledged(&self, owner: CopyOwner, checkpoint: CheckpointId, files: BTreeSet<CopyKey>) {
        self.0.index().acknowledged(owner, checkpoint, files);
    }

    /// Notes that a checkpoint is complete. Deletes copies that only earlier checkpoints need.
    pub fn completed(&self, owner: CopyOwner, checkpoint: CheckpointId) {
        let gone = self.0.index().completed(owner, checkpoint);
        self.0.delete_later(gone);
    }

    /// Notes that a subtask starts from a checkpoint that consists of these files. Deletes copies of other files that
    /// the subtask acknowledged.
    pub fn restored(&self, owner: CopyOwner, checkpoint: CheckpointId, files: BTreeSet<CopyKey>) {
        let gone = self.0.index().restored(owner, checkpoint, files);
        self.0.delete_later(gone);
    }

    /// Deletes all copies of the jobs that `keep` rejects.
    pub fn retain_jobs(&self, keep: impl Fn(JobId) -> bool) {
        let gone = self.0.index().retain_jobs(keep);
        self.0.delete_later(gone);
    }

    /// Returns the metrics of the copies and of restored state.
    pub fn stats(&self) -> LocalStats {
        let index = self.0.index();
        LocalStats {
            copies: index.count() as u64,
            bytes: index.bytes(),
            restored_local_bytes: self.0.restored_local_bytes.load(Ordering::Relaxed),
            restored_remote_bytes: self.0.restored_remote_bytes.load(Ordering::Relaxed),
        }
    }
}

impl std::fmt::Debug for LocalCopies {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LocalCopies").field("folders", &self.0.folders).field("figures", &self.stats()).finish()
    }
}

impl Inner {
    fn index(&self) -> MutexGuard<'_, Index> {
        // Poisoning is harmless: nothing can panic halfway through a change of the index.
        self.index.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Queues a chunk for the thread; returns false if there is no room.
    fn append(&self, number: u64, chunk: &Bytes) -> bool {
        let bytes = chunk.len() as u64;
        let fits = self.waiting_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes <= WAITING_BYTES_MAX;
        let waits = fits && self.work.try_send(Work::Append { number, chunk: chunk.clone() }).is_ok();
        if !waits {
            self.written(bytes);
        }
        waits
    }

    /// Notes that a chunk has left the queue.
    fn written(&self, bytes: u64) {
        self.waiting_bytes.fetch_sub(bytes, Ordering::Relaxed);
    }

    fn path(&self, number: u64) -> PathBuf {
        let folder = usize::try_from(number).unwrap_or_default() % self.folders.len();
        self.folders[folder].join(format!("copy-{number}"))
    }

    /// Leaves the deletion of files to the copier thread, because deleting can be slow.
    fn delete_later(&self, numbers: Vec<u64>) {
        if numbers.is_empty() {
            return;
        }
        let mut gone = self.gone.lock().unwrap_or_else(PoisonError::into_inner);
        if gone.is_empty() {
            // If the queue is full, the thread deletes the files after its other work anyway.
            let _ = self.work.try_send(Work::Sweep);
        }
        gone.extend(numbers);
    }

    /// Deletes the files of removed copies.
    fn sweep(&self) {
        let gone = std::mem::take(&mut *self.gone.lock().unwrap_or_else(PoisonError::into_inner));
        self.delete(gone);
    }

    fn delete(&self, numbers: impl IntoIterator<Item = u64>) {
        for number in numbers {
            let path = self.path(number);
            if let Err(error) = fs::remove_file(&path)
                && error.kind() != io::ErrorKind::NotFound
            {
                tracing::warn!(path = %path.display(), %error, "a local copy of state cannot be deleted");
            }
        }
    }
}

/// Copies a file while it is written. Leaves nothing behind if it is dropped before the end.
pub struct CopyWriter {
    inner: Arc<Inner>,
    number: u64,
    /// The file's key, and the queue entry reserved to finish the copy. `None` after the copy is finished or abandoned.
    open: Option<(CopyKey, mpsc::OwnedPermit<Work>)>,
}

impl CopyWriter {
    /// Appends bytes. Never waits: if the queue is full, the copy is abandoned.
    pub fn append(&mut self, chunk: &Bytes) {
        if self.open.is_some() && !self.inner.append(self.number, chunk) {
            self.give_up();
        }
    }

    /// Finishes the copy and makes it available. The original file must be durable.
    pub fn finish(mut self, bytes: u64, checksum: u64) {
        if let Some((key, end)) = self.open.take() {
            end.send(Work::Finish { number: self.number, key, bytes, checksum });
        }
    }

    fn give_up(&mut self) {
        if let Some((_, end)) = self.open.take() {
            end.send(Work::GiveUp { number: self.number });
        }
    }
}

impl Drop for CopyWriter {
    fn drop(&mut self) {
        self.give_up();
    }
}

/// The thread that writes copies.
struct Copier {
    inner: std::sync::Weak<Inner>,
    /// Copies in progress, with their lengths so far.
    open: BTreeMap<u64, (File, u64)>,
}

impl Copier {
    fn run(mut self, mut todo: mpsc::Receiver<Work>) {
        while let Some(work) = todo.blocking_recv() {
            let Some(inner) = self.inner.upgrade() else { return };
            match work {
                Work::Append { number, chunk } => {
                    inner.written(chunk.len() as u64);
                    self.append(&inner, number, &chunk);
                }
                Work::Finish { number, key, bytes, checksum } => self.finish(&inner, number, key, bytes, checksum),
                Work::GiveUp { number } => self.give_up(&inner, number),
                Work::Whole { number, key, file, checksum } => self.whole(&inner, number, key, &file, checksum),
                Work::Sweep => {}
                #[cfg(test)]
                Work::Notify(waiter) => {
                    inner.sweep();
                    let _ = waiter.send(());
                }
            }
            inner.sweep();
        }
    }

    fn append(&mut self, inner: &Inner, number: u64, chunk: &[u8]) -> bool {
        let path = inner.path(number);
        match self.try_append(&path, inner.index().bytes_max(), number, chunk) {
            Ok(()) => true,
            Err(error) => {
                tracing::warn!(path = %path.display(), %error, "a local copy of state was discarded");
                self.give_up(inner, number);
                false
            }
        }
    }

    fn try_append(&mut self, path: &Path, bytes_max: u64, number: u64, chunk: &[u8]) -> io::Result<()> {
        let (file, bytes) = match self.open.entry(number) {
            std::collections::btree_map::Entry::Occupied(open) => open.into_mut(),
            std::collections::btree_map::Entry::Vacant(none) => none.insert((File::create_new(path)?, 0)),
        };
        *bytes += chunk.len() as u64;
        if *bytes > bytes_max {
            return Err(io::Error::other("it exceeds the total size limit for local copies"));
        }
        file.write_all(chunk)
    }

    fn finish(&mut self, inner: &Inner, number: u64, key: CopyKey, bytes: u64, checksum: u64) {
        // A length mismatch means that the copy was abandoned.
        match self.open.remove(&number) {
            Some((_, written)) if written == bytes => {
                let gone = inner.index().add(key, number, bytes, checksum);
                inner.delete(gone);
            }
            _ => inner.delete([number]),
        }
    }

    fn give_up(&mut self, inner: &Inner, number: u64) {
        self.open.remove(&number);
        inner.delete([number]);
    }

    fn whole(&mut self, inner: &Inner, number: u64, key: CopyKey, file: &RangedFile, checksum: u64) {
        let bytes = file.byte_len();
        if inner.index().contains(&key) || bytes > inner.index().bytes_max() {
            return;
        }
        let mut buffer = vec![0; READ_BYTES.min(usize::try_from(bytes).unwrap_or(READ_BYTES))];
        let mut offset = 0;
        while offset < bytes {
            let length = buffer.len().min(usize::try_from(bytes - offset).unwrap_or(READ_BYTES));
            let part = &mut buffer[..length];
            if let Err(error) = file.read_at(offset, part) {
                tracing::warn!(%error, "a file of a checkpoint cannot be copied");
                return self.give_up(inner, number);
            }
            if !self.append(inner, number, part) {
                return;
            }
            offset += length as u64;
        }
        self.finish(inner, number, key, bytes, checksum);
    }
}

#[cfg(test)]
mod tests;
