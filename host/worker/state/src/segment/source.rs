//! Where the bytes of segments come from.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use bytes::Bytes;
use millrace_protocol::StateBlob;
use millrace_types::KeyGroupRange;

use super::error::SegmentFault;

/// Access to the bytes of a segment.
pub trait SegmentSource: Send + Sync + 'static {
    /// Returns the number of bytes.
    fn len(&self) -> u64;

    fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Reads exactly `len` bytes from `offset` on. Callers never read beyond [`Self::len`]. The kinds `NotFound` and
    /// `UnexpectedEof` mean that the bytes are lost; other errors may pass.
    fn read_at(&self, offset: u64, len: usize) -> io::Result<Bytes>;

    /// Returns the name that errors show, such as its path.
    fn name(&self) -> &str;

    /// Returns whether a read may have to wait for another machine.
    fn is_remote(&self) -> bool {
        false
    }

    /// Announces the next reads, so that a remote source can fetch them together. The reads report any errors.
    fn prefetch(&self, _ranges: &[Range<u64>]) {}

    /// Copies a range of a remote source to this machine, as far as there is room and it works.
    fn warm(&self, _range: Range<u64>) {}

    /// Returns how a checkpoint names the segment, if it is in the job's checkpoint folder.
    fn blob(&self) -> Option<StateBlob> {
        None
    }

    /// Notes that the JobMaster hears of the segment. From then on, only the JobMaster may delete it.
    fn share(&self) {}
}

/// Reads a range; all callers have checked that it lies within the segment's length.
pub(super) fn read(source: &dyn SegmentSource, offset: u64, len: u64) -> Result<Bytes, SegmentFault> {
    let count = usize::try_from(len).unwrap_or(usize::MAX);
    let bytes = source.read_at(offset, count).map_err(|error| SegmentFault::unread(offset, &error))?;
    if bytes.len() != count {
        let needed = offset.saturating_add(len);
        let len = offset.saturating_add(bytes.len() as u64);
        return Err(SegmentFault::Truncated { part: "range that was read", needed, len });
    }
    Ok(bytes)
}

/// A segment that is stored within the metadata.
impl SegmentSource for Bytes {
    fn len(&self) -> u64 {
        self.as_ref().len() as u64
    }

    fn read_at(&self, offset: u64, len: usize) -> io::Result<Bytes> {
        let offset = usize::try_from(offset).unwrap_or(usize::MAX);
        let end = offset.checked_add(len).filter(|end| *end <= self.as_ref().len());
        end.map(|end| self.slice(offset..end)).ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
    }

    fn name(&self) -> &str {
        "within the metadata"
    }

    fn blob(&self) -> Option<StateBlob> {
        Some(StateBlob::Inline(self.clone()))
    }
}

/// A segment in a file.
#[derive(Debug)]
pub struct FileSource {
    file: File,
    len: u64,
    name: String,
}

impl FileSource {
    /// Returns the segment in a file; errors show `name`.
    pub fn new(file: File, name: String) -> io::Result<Self> {
        let len = file.metadata()?.len();
        Ok(Self { file, len, name })
    }
}

impl SegmentSource for FileSource {
    fn len(&self) -> u64 {
        self.len
    }

    fn read_at(&self, offset: u64, len: usize) -> io::Result<Bytes> {
        let mut bytes = vec![0; len];
        self.file.read_exact_at(&mut bytes, offset)?;
        Ok(bytes.into())
    }

    fn name(&self) -> &str {
        &self.name
    }
}

/// A segment, and the key groups to read from it.
#[derive(Clone)]
pub struct SegmentInput {
    pub source: Arc<dyn SegmentSource>,
    /// Readers skip the entries of other key groups. Another subtask owns those entries and may have changed them
    /// since.
    pub key_groups: KeyGroupRange,
}
