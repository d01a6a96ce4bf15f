//! Reads parts of a file.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;

use bytes::{Bytes, BytesMut};
use object_store::{GetOptions, GetRange, ObjectStore, ObjectStoreExt};
use xxhash_rust::xxh3::Xxh3;

use super::CheckpointStoreError;

/// Number of bytes read at once to check a local file.
const CHECK_BYTES: usize = 1024 * 1024;

/// Number of bytes requested from S3 at once. An object up to this size is kept in memory while it is open.
const FETCH_BYTES: u64 = 8 * 1024 * 1024;

/// An open file.
#[derive(Debug)]
pub struct RangedFile {
    content: Content,
    /// The file's name, for error messages.
    name: String,
    bytes: u64,
}

#[derive(Debug)]
enum Content {
    File(File),
    Memory(Bytes),
}

impl RangedFile {
    /// Opens a file and checks only its length.
    pub(super) fn open_unverified(path: &Path, bytes: u64) -> Result<Self, CheckpointStoreError> {
        let name = path.display().to_string();
        let failed = |cause| CheckpointStoreError::read_io(&name, cause);
        let file = File::open(path).map_err(failed)?;
        check_length(&name, bytes, file.metadata().map_err(failed)?.len())?;
        Ok(Self { content: Content::File(file), name, bytes })
    }

    pub(crate) fn open(path: &Path, bytes: u64, checksum: u64) -> Result<Self, CheckpointStoreError> {
        let file = Self::open_unverified(path, bytes)?;
        let mut hasher = Xxh3::new();
        let mut buffer = vec![0; CHECK_BYTES.min(usize::try_from(bytes).unwrap_or(CHECK_BYTES))];
        let mut offset = 0;
        while offset < bytes {
            let length = buffer.len().min(usize::try_from(bytes - offset).unwrap_or(usize::MAX));
            let part = &mut buffer[..length];
            file.read_at(offset, part)?;
            hasher.update(part);
            offset += length as u64;
        }
        check_checksum(&file.name, checksum, hasher.digest())?;
        Ok(file)
    }

    /// Downloads an S3 object in one pass. A small object stays in memory, and a large object goes to an unnamed file
    /// in `scratch`.
    pub(super) async fn fetch(
        store: &dyn ObjectStore,
        key: &object_store::path::Path,
        (name, bytes, checksum): (String, u64, u64),
        scratch: &Path,
    ) -> Result<Self, CheckpointStoreError> {
        let to_disk = bytes > FETCH_BYTES;
        let scratch_failed = |cause| CheckpointStoreError::Scratch { folder: scratch.display().to_string(), cause };
        let file = if to_disk { Some(tempfile::tempfile_in(scratch).map_err(scratch_failed)?) } else { None };
        let mut hasher = Xxh3::new();
        let mut memory = BytesMut::new();
        let mut offset = 0;
        while offset < bytes {
            let end = bytes.min(offset + FETCH_BYTES);
            let part = fetch_range(store, key, &name, bytes, offset..end).await?;
            hasher.update(&part);
            match &file {
                Some(file) => file.write_all_at(&part, offset).map_err(scratch_failed)?,
                None => memory.extend_from_slice(&part),
            }
            offset = end;
        }
        check_checksum(&name, checksum, hasher.digest())?;
        let content = file.map_or_else(|| Content::Memory(memory.freeze()), Content::File);
        Ok(Self { content, name, bytes })
    }

    /// Returns whether a read may wait for another machine. Blocks.
    pub fn is_on_network(&self) -> bool {
        let Content::File(file) = &self.content else { return false };
        millrace_os::files::is_on_network(file)
    }

    /// Returns the file's length in bytes.
    pub fn byte_len(&self) -> u64 {
        self.bytes
    }

    /// Fills `out` with the bytes from `offset` on. Blocks.
    ///
    /// # Errors
    /// [`CheckpointStoreError::Read`], also for bytes beyond the end.
    pub fn read_at(&self, offset: u64, out: &mut [u8]) -> Result<(), CheckpointStoreError> {
        let end = offset.checked_add(out.len() as u64);
        if end.is_none_or(|end| end > self.bytes) {
            let what = format!("{} bytes at offset {offset} were requested, but it has {}", out.len(), self.bytes);
            return Err(CheckpointStoreError::read_io(&self.name, io::Error::new(io::ErrorKind::InvalidInput, what)));
        }
        match &self.content {
            Content::File(file) => {
                file.read_exact_at(out, offset).map_err(|cause| CheckpointStoreError::read_io(&self.name, cause))
            }
            Content::Memory(bytes) => {
                // The range lies within the file, which is in memory.
                let start = usize::try_from(offset).unwrap_or(usize::MAX);
                out.copy_from_slice(&bytes[start..start + out.len()]);
                Ok(())
            }
        }
    }
}

/// Reads a range of an object that must have `bytes` bytes.
pub(super) async fn fetch_range(
    store: &dyn ObjectStore,
    key: &object_store::path::Path,
    name: &str,
    bytes: u64,
    range: Range<u64>,
) -> Result<Bytes, CheckpointStoreError> {
    let options = GetOptions { range: Some(GetRange::Bounded(range.clone())), ..GetOptions::default() };
    let failed = |cause| CheckpointStoreError::read(name.to_owned(), cause);
    let found = match store.get_opts(key, options).await {
        Ok(found) => found,
        // The server refuses a range beyond the end of a truncated object, and no retry would help.
        Err(cause) if range.start > 0 => {
            store.head(key).await.map_or(Ok(()), |found| check_length(name, bytes, found.size))?;
            return Err(failed(cause));
        }
        Err(cause) => return Err(failed(cause)),
    };
    check_length(name, bytes, found.meta.size)?;
    let part = found.bytes().await.map_err(failed)?;
    check_length(name, range.end, range.start + part.len() as u64)?;
    Ok(part)
}

/// Checks a file's length against the one that its writer returned.
pub fn check_length(name: &str, expected: u64, found: u64) -> Result<(), CheckpointStoreError> {
    if found == expected {
        return Ok(());
    }
    let reason = format!("it has {found} bytes, but {expected} were written");
    Err(CheckpointStoreError::Damaged { path: name.to_owned(), reason })
}

/// Checks a file's checksum against the one that its writer returned.
pub fn check_checksum(name: &str, expected: u64, found: u64) -> Result<(), CheckpointStoreError> {
    if found == expected {
        return Ok(());
    }
    let reason = format!("its checksum is {found:016x}, but {expected:016x} was expected");
    Err(CheckpointStoreError::Damaged { path: name.to_owned(), reason })
}
