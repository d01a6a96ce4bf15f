//! The streams through which components read and write files, and the error codes of WASI 0.2.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use wasmtime_wasi::p2::FsError;
use wasmtime_wasi::p2::bindings::filesystem::types::ErrorCode;
use wasmtime_wasi_io::poll::Pollable;
use wasmtime_wasi_io::streams::{InputStream, OutputStream, StreamError, StreamResult};

use super::inode::{FileError, Inode};
use super::opened::Opened;

/// Maximum size of one read, in bytes. The host holds a copy until the guest has made room for it.
const READ_BYTES_MAX: usize = 32 * 1024 * 1024;

/// Maximum size of one write to a stream, in bytes.
const WRITE_BYTES_MAX: usize = 1024 * 1024;

/// Reads up to `length` bytes. Returns `None` at the end of the file.
pub(super) fn read_at(file: &Opened, offset: u64, length: usize) -> Option<Vec<u8>> {
    file.read_from(offset, |rest| {
        let length = length.min(rest.len()).min(READ_BYTES_MAX);
        (!rest.is_empty()).then(|| rest[..length].to_vec())
    })
}

pub(super) struct Reader {
    pub file: Opened,
    pub position: u64,
}

#[async_trait]
impl Pollable for Reader {
    async fn ready(&mut self) {}
}

impl InputStream for Reader {
    fn read(&mut self, size: usize) -> StreamResult<Bytes> {
        let bytes = read_at(&self.file, self.position, size).ok_or(StreamError::Closed)?;
        self.position += bytes.len() as u64;
        Ok(bytes.into())
    }
}

pub(super) struct Writer {
    pub file: Arc<Inode>,
    /// `None` appends.
    pub position: Option<u64>,
}

#[async_trait]
impl Pollable for Writer {
    async fn ready(&mut self) {}
}

impl OutputStream for Writer {
    fn write(&mut self, bytes: Bytes) -> StreamResult<()> {
        let offset = self.position.unwrap_or_else(|| self.file.size());
        self.file.write_at(offset, &bytes).map_err(|error| StreamError::LastOperationFailed(code_of(error).into()))?;

        if let Some(position) = &mut self.position {
            *position += bytes.len() as u64;
        }
        Ok(())
    }

    fn flush(&mut self) -> StreamResult<()> {
        Ok(())
    }

    fn check_write(&mut self) -> StreamResult<usize> {
        Ok(WRITE_BYTES_MAX)
    }
}

fn code_of(error: FileError) -> ErrorCode {
    match error {
        FileError::Exists => ErrorCode::Exist,
        FileError::Invalid => ErrorCode::Invalid,
        FileError::IsDirectory => ErrorCode::IsDirectory,
        FileError::NameTooLong => ErrorCode::NameTooLong,
        FileError::NoEntry => ErrorCode::NoEntry,
        FileError::NoSpace => ErrorCode::InsufficientSpace,
        FileError::NotDirectory => ErrorCode::NotDirectory,
        FileError::NotEmpty => ErrorCode::NotEmpty,
        FileError::NotOpenForWriting => ErrorCode::BadDescriptor,
        FileError::ReadOnly => ErrorCode::ReadOnly,
    }
}

impl From<FileError> for FsError {
    fn from(error: FileError) -> Self {
        code_of(error).into()
    }
}
