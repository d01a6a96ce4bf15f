//! A checkpoint folder in memory whose writes can fail, and merges that run when a test lets them.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::{fmt, io};

use bytes::Bytes;
use millrace_protocol::StateBlob;
use millrace_state::{DiskHost, Producer, SegmentError, SegmentSource};

#[derive(Default)]
pub struct Contents {
    pub files: BTreeMap<String, Bytes>,
    pub writes: usize,
    /// The number of a write that fails.
    pub failing_write: Option<usize>,
    pub read_bytes: usize,
    /// So many merges may wait before the first one runs.
    pub waiting_max: usize,
    pub waiting: Vec<Box<dyn FnOnce() + Send>>,
    pub now_ms: i64,
    pub warnings: Vec<String>,
}

#[derive(Clone, Default)]
pub struct SharedStorage(Arc<Mutex<Contents>>);

impl fmt::Debug for SharedStorage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SharedStorage")
    }
}

impl SharedStorage {
    pub fn lock(&self) -> MutexGuard<'_, Contents> {
        self.0.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    pub fn open(&self, blob: &StateBlob) -> Arc<dyn SegmentSource> {
        Arc::new(Object { storage: self.clone(), blob: blob.clone(), is_shared: true.into() })
    }

    /// Runs one of the waiting merges. Returns whether there was any.
    pub fn merge(&self, which: usize) -> bool {
        let mut contents = self.lock();
        let merge = which.checked_rem(contents.waiting.len()).map(|at| contents.waiting.remove(at));
        drop(contents);
        merge.map(|merge| merge()).is_some()
    }
}

impl DiskHost for SharedStorage {
    fn store(&self, produce: &mut Producer<'_>) -> Result<Arc<dyn SegmentSource>, SegmentError> {
        let mut bytes = Vec::new();
        produce(&mut |chunk| io::Write::write_all(&mut bytes, &chunk))?;
        let mut contents = self.lock();
        contents.writes += 1;
        if contents.failing_write == Some(contents.writes) {
            return Err(SegmentError::unwritten("the storage is away"));
        }
        let path = contents.writes.to_string();
        let blob = StateBlob::File { path: path.clone(), bytes: bytes.len() as u64, checksum: 0 };
        contents.files.insert(path, bytes.into());
        Ok(Arc::new(Object { storage: self.clone(), blob, is_shared: false.into() }))
    }

    fn spawn(&self, work: Box<dyn FnOnce() + Send>) -> io::Result<()> {
        let mut contents = self.lock();
        contents.waiting.push(work);
        let is_due = contents.waiting.len() > contents.waiting_max;
        drop(contents);
        if is_due {
            self.merge(0);
        }
        Ok(())
    }

    fn pace(&self) -> io::Result<()> {
        Ok(())
    }

    fn now_ms(&self) -> i64 {
        self.lock().now_ms
    }

    fn warn(&self, text: &str) {
        self.lock().warnings.push(text.to_owned());
    }
}

/// As in S3, a reader loses it when it is deleted.
struct Object {
    storage: SharedStorage,
    blob: StateBlob,
    is_shared: AtomicBool,
}

impl SegmentSource for Object {
    fn len(&self) -> u64 {
        self.blob.byte_len()
    }

    fn read_at(&self, offset: u64, len: usize) -> io::Result<Bytes> {
        let mut contents = self.storage.lock();
        contents.read_bytes += len;
        contents.files.get(self.name()).ok_or(io::ErrorKind::NotFound)?.read_at(offset, len)
    }

    fn name(&self) -> &str {
        self.blob.path().unwrap()
    }

    fn blob(&self) -> Option<StateBlob> {
        Some(self.blob.clone())
    }

    fn share(&self) {
        self.is_shared.store(true, Ordering::Relaxed);
    }
}

impl Drop for Object {
    fn drop(&mut self) {
        if !*self.is_shared.get_mut() {
            self.storage.lock().files.remove(self.name());
        }
    }
}
