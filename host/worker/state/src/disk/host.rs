//! What the disk store needs from its task.

use std::fmt;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use crate::segment::{SegmentError, SegmentSink, SegmentSource};

/// Passes the bytes of one segment to a sink.
pub type Producer<'a> = dyn FnMut(&mut SegmentSink<'_>) -> Result<(), SegmentError> + 'a;

/// Shared storage, threads, a clock and a log. Any thread may call these, and they may block.
pub trait DiskHost: fmt::Debug + Send + Sync {
    /// Writes a durable segment to the job's checkpoint folder. It is deleted when the source is dropped, unless
    /// [`SegmentSource::share`] was called.
    fn store(&self, produce: &mut Producer<'_>) -> Result<Arc<dyn SegmentSource>, SegmentError>;

    /// Runs work in the background, at low priority.
    fn spawn(&self, work: Box<dyn FnOnce() + Send>) -> io::Result<()>;

    /// Is called often during long work and waits, and may pause them. Fails once the task has ended.
    fn pace(&self) -> io::Result<()>;

    /// Returns the wall clock's time, in milliseconds since 1970.
    fn now_ms(&self) -> i64;

    fn warn(&self, text: &str);
}

/// The places and limits of state on disk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiskOptions {
    /// The folder of scratch files. They have no names, so they disappear with the process, even in a crash.
    pub folder: PathBuf,
    /// Size of the buffer of changes and the cache of nodes together, in bytes.
    pub memory_bytes: u64,
    /// Maximum length of all runs, in bytes.
    pub disk_bytes_max: u64,
    /// Merges split their results by key groups into files of about this length, in bytes.
    pub file_bytes: u64,
}

impl DiskOptions {
    /// Far below the greatest object of S3, even if the key groups differ much in size.
    pub const FILE_BYTES: u64 = 1024 * 1024 * 1024;

    /// A barrier waits until the buffer is written.
    const BUFFER_BYTES_MAX: u64 = 64 * 1024 * 1024;

    pub(super) fn buffer_bytes(&self) -> u64 {
        (self.memory_bytes / 4).min(Self::BUFFER_BYTES_MAX)
    }
}
