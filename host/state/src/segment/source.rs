//! Where the bytes of segments come from.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use bytes::Bytes;
use millrace_types::KeyGroupRange;

/// Access to the bytes of a segment.
pub trait SegmentSource {
    /// Returns the number of bytes.
    fn len(&self) -> u64;

    fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Reads exactly `len` bytes from `offset` on. Callers never read beyond [`Self::len`].
    fn read_at(&self, offset: u64, len: usize) -> io::Result<Bytes>;

    /// Returns the name that errors show, such as its path.
    fn name(&self) -> &str;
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
}

impl SegmentSource for Box<dyn SegmentSource + Send> {
    fn len(&self) -> u64 {
        self.as_ref().len()
    }

    fn read_at(&self, offset: u64, len: usize) -> io::Result<Bytes> {
        self.as_ref().read_at(offset, len)
    }

    fn name(&self) -> &str {
        self.as_ref().name()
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
#[derive(Debug, Clone)]
pub struct SegmentInput<S> {
    pub source: S,
    /// Readers skip the entries of other key groups. Another subtask owns those entries and may have changed them
    /// since.
    pub key_groups: KeyGroupRange,
}
