//! Reads state segments from checkpoint files. All functions here block, so they run on blocking threads.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use millrace_protocol::StateBlob;
use millrace_state::SegmentSource;
use millrace_storage::{CheckpointStore, CheckpointStoreError, RangedFile, StorageAccess};
use millrace_task_core::SegmentHandle;

/// Converts an error for [`SegmentSource::read_at`].
pub(crate) fn io_error(error: &CheckpointStoreError) -> io::Error {
    io::Error::new(
        if error.is_state_lost() { io::ErrorKind::NotFound } else { io::ErrorKind::Other },
        error.to_string(),
    )
}

/// A blob that can be read in parts.
pub(crate) enum BlobReader {
    Inline(Bytes),
    File { file: Arc<RangedFile>, name: String },
}

impl BlobReader {
    /// Opens a blob of a folder. Blocks.
    pub(crate) fn open(store: &CheckpointStore, blob: &StateBlob) -> Result<Self, CheckpointStoreError> {
        Ok(match blob {
            StateBlob::Inline(bytes) => Self::Inline(bytes.clone()),
            StateBlob::File { path, bytes, checksum } => {
                let file = Arc::new(store.open_ranged(path, *bytes, *checksum)?);
                Self::File { file, name: store.full_name(path) }
            }
        })
    }
}

impl SegmentSource for BlobReader {
    fn len(&self) -> u64 {
        match self {
            Self::Inline(bytes) => bytes.len() as u64,
            Self::File { file, .. } => file.byte_len(),
        }
    }

    fn read_at(&self, offset: u64, len: usize) -> io::Result<Bytes> {
        match self {
            Self::Inline(bytes) => bytes.read_at(offset, len),
            Self::File { file, .. } => {
                let mut part = vec![0; len];
                file.read_at(offset, &mut part).map_err(|error| io_error(&error))?;
                Ok(part.into())
            }
        }
    }

    fn name(&self) -> &str {
        match self {
            Self::Inline(_) => "the checkpoint's metadata",
            Self::File { name, .. } => name,
        }
    }
}

/// Opens a segment in its original folder. Blocks.
pub(crate) fn open_segment(
    storage: &StorageAccess,
    handle: &SegmentHandle,
    job_folder: &str,
) -> Result<BlobReader, CheckpointStoreError> {
    if let StateBlob::Inline(bytes) = &handle.blob {
        return Ok(BlobReader::Inline(bytes.clone()));
    }
    let folder = handle.folder.as_deref().unwrap_or(job_folder);
    BlobReader::open(&storage.open_at(folder)?, &handle.blob)
}
