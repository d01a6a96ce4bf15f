//! What sources and sinks need of a file system.

use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use millrace_connector_api::ConnectorError;
use serde::{Deserialize, Serialize};

use super::listing::Need;

/// Maximum number of files that one subtask completes or publishes at a time.
const PARALLEL_MAX: usize = 8;

/// A file as a listing has found it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Found {
    pub path: String,
    pub bytes: u64,
    /// Differs after the file was replaced.
    pub version: String,
    /// Whether a program may still be writing it.
    #[serde(skip)]
    pub is_fresh: bool,
}

/// A file that is complete and durable, but not visible.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Staged {
    /// Where it will be.
    pub path: String,
    pub bytes: u64,
    /// The path of the hidden file, or the id of the upload.
    pub hidden: String,
    /// The tags of an upload's parts.
    pub parts: Vec<String>,
}

pub trait FileSystem: Send + Sync {
    /// Checks that the job may use a path or pattern from an option. Contacts no service.
    fn check(&self, path: &str) -> Result<(), ConnectorError>;

    /// Returns the canonical path of a folder, without a slash at its end.
    fn folder(&self, path: &str) -> Result<String, ConnectorError>;

    /// Returns the files that a source's path stands for, sorted.
    fn find(&self, pattern: &str, need: Need) -> Result<Vec<Found>, ConnectorError>;

    /// Opens a file. Reading fails with [`ConnectorError::FileLost`] if it is no longer as it was found.
    fn open(&self, file: &Found) -> Result<Arc<dyn Input>, ConnectorError>;

    /// Returns whether a lost file was really removed or changed. Otherwise its folder may not be mounted here.
    fn shows_loss(&self, _file: &Found) -> bool {
        true
    }

    /// Reads a whole file of a limited size. Returns `None` if it does not exist.
    fn read(&self, path: &str, bytes_max: u64) -> Result<Option<Bytes>, ConnectorError> {
        let Some(file) = self.look(path)? else { return Ok(None) };
        if file.bytes > bytes_max {
            let what = format!("\"{path}\" has {} bytes", file.bytes);
            return Err(ConnectorError::Limit {
                what,
                limit: bytes_max,
                remedy: "check whether another program wrote this file",
            });
        }
        self.open(&file)?.read_at(0, file.bytes as usize).map(Some)
    }

    /// Writes a whole file durably. Nobody may use it before this call has returned.
    fn put(&self, path: &str, content: Bytes) -> Result<(), ConnectorError>;

    /// Begins a file, without any IO. A file system that hides it under another name takes `hidden`.
    fn create(&self, path: &str, hidden: &str) -> Result<Box<dyn Upload>, ConnectorError>;

    /// Makes a file visible, durably. Repeating that changes nothing. Returns false if the file is neither staged nor
    /// visible.
    fn publish(&self, file: &Staged) -> Result<bool, ConnectorError>;

    /// Gives a file another path, durably. Returns false if it does not exist.
    fn rename(&self, from: &str, to: &str) -> Result<bool, ConnectorError>;

    /// Returns the paths of the files in a folder, hidden ones included, and with `is_deep` of those below it.
    fn paths_in(&self, folder: &str, is_deep: bool) -> Result<Vec<String>, ConnectorError>;

    /// Returns `None` if a file does not exist. One that does is durable.
    fn look(&self, path: &str) -> Result<Option<Found>, ConnectorError>;

    fn exists(&self, path: &str) -> Result<bool, ConnectorError> {
        Ok(self.look(path)?.is_some())
    }

    /// Removes a staged file that no checkpoint can refer to.
    fn discard(&self, file: &Staged) -> Result<(), ConnectorError>;

    /// Removes a file if it exists.
    fn delete(&self, path: &str) -> Result<(), ConnectorError>;
}

/// An open file.
pub trait Input: Send + Sync {
    /// Reads exactly this range, which lies within the file.
    fn read_at(&self, start: u64, length: usize) -> Result<Bytes, ConnectorError>;
}

impl Input for Bytes {
    fn read_at(&self, start: u64, length: usize) -> Result<Bytes, ConnectorError> {
        Ok(self.slice(start as usize..start as usize + length))
    }
}

/// Keeps the error of a file system. Decoders wrap it in their own, and would call an unreachable file damaged.
pub struct Watched {
    input: Arc<dyn Input>,
    failure: Mutex<Option<ConnectorError>>,
}

impl Watched {
    pub fn new(input: Arc<dyn Input>) -> Self {
        Self { input, failure: Mutex::default() }
    }

    /// Returns the result of decoding, unless a read has failed meanwhile.
    pub fn explain<T>(&self, decoded: Result<T, ConnectorError>) -> Result<T, ConnectorError> {
        self.failure.lock().unwrap_or_else(PoisonError::into_inner).take().map_or(decoded, Err)
    }
}

impl Input for Watched {
    fn read_at(&self, start: u64, length: usize) -> Result<Bytes, ConnectorError> {
        self.input.read_at(start, length).map_err(|error| {
            *self.failure.lock().unwrap_or_else(PoisonError::into_inner) = Some(error);
            ConnectorError::Interrupted
        })
    }
}

/// A file that is being written.
pub trait Upload: Send {
    fn write(&mut self, bytes: &[u8]) -> Result<(), ConnectorError>;

    /// Returns the number of bytes that wait in memory.
    fn held_bytes(&self) -> usize;

    fn stage(&mut self) -> Result<Staged, ConnectorError>;

    /// Removes what was written.
    fn discard(&mut self) -> Result<(), ConnectorError>;
}

/// Works on several files at a time, since each waits for requests or for the disk. Stops at the first error.
pub fn in_parallel<T: Send>(
    items: impl ExactSizeIterator<Item = T> + Send,
    work: impl Fn(T) -> Result<(), ConnectorError> + Sync,
) -> Result<(), ConnectorError> {
    let further = items.len().min(PARALLEL_MAX).saturating_sub(1);
    let queue = Mutex::new(Some(items));
    let locked = || queue.lock().unwrap_or_else(PoisonError::into_inner);
    let run = || std::iter::from_fn(|| locked().as_mut()?.next()).try_for_each(&work).inspect_err(|_| *locked() = None);
    std::thread::scope(|scope| {
        // If no thread can be started, this one does all of the work.
        let threads: Vec<_> = (0..further).flat_map(|_| std::thread::Builder::new().spawn_scoped(scope, run)).collect();
        let mut result = run();
        for thread in threads {
            result = result.and(thread.join().unwrap_or(Err(ConnectorError::Interrupted)));
        }
        result
    })
}
