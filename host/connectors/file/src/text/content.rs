//! The decompressed bytes of an open file, up to a fixed length of the file. All functions block.
//!
//! Invariant: each stream has its own position. None uses the offset of the file descriptor, which all of them share.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use crate::format::Piece;
use crate::format::window::Window;
use millrace_connector_api::{ConnectorError, FileRoots};

use super::compression::{Bytes, Codec};
use super::mark::{Fingerprint, MARK_BYTES, Mark};
use crate::file_system::stamp::FoundFile;

/// Size of a read, in bytes. Reads are big, so that switching to a blocking thread costs little.
pub const CHUNK_BYTES: usize = 512 * 1024;

#[derive(Clone)]
pub enum Store {
    /// A local file, which may grow.
    File(Arc<File>),
    /// A file in any store that is written once.
    Once(Piece),
}

/// The content of a file. Cheap to clone.
#[derive(Clone)]
pub struct Content {
    pub store: Store,
    pub codec: Codec,
    /// Number of the file's bytes that count; for a compressed file, compressed bytes.
    pub length: u64,
}

impl Content {
    /// Opens a file, without decompressing it. Also returns its metadata at this moment.
    pub fn open(path: &Path, roots: &FileRoots) -> Result<(Self, FoundFile), ConnectorError> {
        let file = roots.open_file(path)?;
        let metadata = file.metadata().map_err(ConnectorError::io("look at", path))?;
        let content = Self { store: Store::File(Arc::new(file)), codec: Codec::None, length: metadata.len() };
        Ok((content, FoundFile::new(path.to_owned(), path, &metadata)))
    }

    pub fn with_codec(&self, codec: Codec) -> Self {
        Self { codec, ..self.clone() }
    }

    pub fn with_length(&self, length: u64) -> Self {
        Self { length, ..self.clone() }
    }

    /// Returns the bytes from the beginning.
    pub fn stream(&self) -> io::Result<Bytes> {
        self.codec.decompress(self.own_bytes(0))
    }

    fn own_bytes(&self, position: u64) -> Bytes {
        match &self.store {
            Store::File(file) => Box::new(Section { file: Arc::clone(file), position, end: self.length }),
            Store::Once(piece) => Box::new(Window::of_text(piece, position).take(self.length.saturating_sub(position))),
        }
    }

    /// Returns the bytes from a position on. A compressed file is read up to there.
    pub fn stream_from(&self, position: u64) -> io::Result<Bytes> {
        if self.codec == Codec::None {
            return Ok(self.own_bytes(position));
        }
        let mut stream = self.stream()?;
        io::copy(&mut stream.by_ref().take(position), &mut io::sink())?;
        Ok(stream)
    }

    /// Returns `count` bytes from a position on, or fewer if the content ends or cannot be decompressed any further.
    pub fn bytes_at(&self, position: u64, count: usize) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::with_capacity(count);
        match self.stream_from(position).and_then(|stream| stream.take(count as u64).read_to_end(&mut bytes)) {
            // Decoder errors carry no OS error code.
            Err(error) if error.raw_os_error().is_some() => Err(error),
            _ => Ok(bytes),
        }
    }

    /// Returns the bytes that a mark at this position covers, or `None` if the content is shorter.
    fn before(&self, position: u64) -> io::Result<Option<Vec<u8>>> {
        let count = position.min(MARK_BYTES as u64);
        Ok(Some(self.bytes_at(position - count, count as usize)?).filter(|bytes| bytes.len() as u64 == count))
    }

    /// Returns the mark of a position, or `None` if the content is shorter.
    pub fn mark(&self, position: u64) -> io::Result<Option<Mark>> {
        Ok(self.before(position)?.map(|bytes| Mark::after(&bytes, position)))
    }

    pub fn has_mark(&self, mark: &Mark) -> io::Result<bool> {
        Ok(self.before(mark.position)?.is_some_and(|bytes| mark.ends(&bytes)))
    }

    /// Returns the fingerprint up to a position, or `None` if the content is shorter.
    pub fn fingerprint(&self, position: u64) -> io::Result<Option<Fingerprint>> {
        let head = self.mark(position.min(MARK_BYTES as u64))?;
        Ok(head.zip(self.mark(position)?).map(|(head, end)| Fingerprint { head, end }))
    }

    pub fn has(&self, fingerprint: &Fingerprint) -> io::Result<bool> {
        Ok(self.has_mark(&fingerprint.head)? && self.has_mark(&fingerprint.end)?)
    }

    /// Returns the number of decompressed bytes.
    pub fn measure(&self) -> io::Result<Measured> {
        match self.codec {
            Codec::None => Ok(Measured { bytes: self.length, is_truncated: false }),
            _ => Measured::of(self.stream()?),
        }
    }
}

/// The length of a stream.
#[derive(Debug, Clone, Copy)]
pub struct Measured {
    pub bytes: u64,
    /// Whether the stream ends within compressed data or within a character.
    pub is_truncated: bool,
}

impl Measured {
    /// Reads a stream to its end.
    pub fn of(stream: impl Read) -> io::Result<Self> {
        let mut counted = stream.take(u64::MAX);
        let is_truncated = is_truncated(io::copy(&mut counted, &mut io::sink()))?;
        Ok(Self { bytes: u64::MAX - counted.limit(), is_truncated })
    }
}

/// Returns whether a read failed only because its stream is truncated.
pub fn is_truncated<T>(read: io::Result<T>) -> io::Result<bool> {
    match read {
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(true),
        read => read.map(|_| false),
    }
}

/// Reads a range of a file.
struct Section {
    file: Arc<File>,
    position: u64,
    end: u64,
}

impl Read for Section {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let wanted = self.end.saturating_sub(self.position).min(buffer.len() as u64) as usize;
        let count = if wanted == 0 { 0 } else { self.file.read_at(&mut buffer[..wanted], self.position)? };
        self.position += count as u64;
        Ok(count)
    }
}
