//! Writes one file.
//!
//! Invariant: an existing file is not overwritten. A single-part file uses a conditional write (`create.rs`), and so
//! does the completion of a multipart upload to S3.
//!
//! If two multipart files with the same name complete at the same moment, both writers may report success. Locally, the
//! check and the rename are separate steps. Some S3 servers, such as SeaweedFS, do not evaluate the condition
//! atomically. This race is harmless, because no two writers use the same name (see [`super`]).

use std::fmt;

use bytes::Bytes;
use millrace_protocol::StateBlob;
use object_store::{Error, MultipartUpload, ObjectStoreExt, PutPayload};
use tokio::runtime::Handle;
use xxhash_rust::xxh3::Xxh3;

use super::create::{Found, is_in_doubt};
use super::path::StorePath;
use super::{CheckpointStore, CheckpointStoreError};
use crate::StorageLocation;
use crate::write_counter::count_write;

/// Number of bytes gathered before they are written to a local file.
const LOCAL_PART_BYTES: usize = 1024 * 1024;

/// Number of bytes buffered before they are sent to S3. S3 accepts at most [`PARTS_MAX`] parts, and only the last part
/// may be smaller than 5 MiB.
const S3_PART_BYTES: usize = 8 * 1024 * 1024;

/// Maximum number of parts of a file: S3's limit. With [`S3_PART_BYTES`] that is 78 GiB.
const PARTS_MAX: u32 = 10_000;

/// Writes one file under a temporary name. Leaves nothing behind if it fails or is dropped before the end. Holds one
/// part and one chunk in memory.
pub struct CheckpointFileWriter {
    store: CheckpointStore,
    path: StorePath,
    /// `None` until the first part is full. A smaller file needs no multipart upload.
    upload: Option<Upload>,
    gathered: Vec<Bytes>,
    gathered_bytes: usize,
    parts: u32,
    bytes: u64,
    hasher: Xxh3,
}

impl CheckpointFileWriter {
    pub(super) fn new(store: CheckpointStore, path: StorePath) -> Self {
        let hasher = Xxh3::new();
        Self { store, path, upload: None, gathered: Vec::new(), gathered_bytes: 0, parts: 0, bytes: 0, hasher }
    }

    /// Appends bytes. After an error, the caller must drop the writer.
    ///
    /// # Errors
    /// [`CheckpointStoreError::Full`] or [`CheckpointStoreError::Write`].
    pub async fn append(&mut self, mut chunk: Bytes) -> Result<(), CheckpointStoreError> {
        self.hasher.update(&chunk);
        self.bytes += chunk.len() as u64;
        let part_bytes = if self.store.is_local() { LOCAL_PART_BYTES } else { S3_PART_BYTES };
        // Some S3 servers require all parts but the last to have the same length.
        while self.gathered_bytes + chunk.len() >= part_bytes {
            self.gather(chunk.split_to(part_bytes - self.gathered_bytes));
            self.put_part().await?;
        }
        self.gather(chunk);
        Ok(())
    }

    fn gather(&mut self, chunk: Bytes) {
        self.gathered_bytes += chunk.len();
        if !chunk.is_empty() {
            self.gathered.push(chunk);
        }
    }

    fn take_gathered(&mut self) -> PutPayload {
        self.gathered_bytes = 0;
        PutPayload::from_iter(std::mem::take(&mut self.gathered))
    }

    /// A local file counts as one write, however many parts it has.
    fn count_s3_request(&self) {
        if !self.store.is_local() {
            count_write();
        }
    }

    async fn put_part(&mut self) -> Result<(), CheckpointStoreError> {
        let name = self.store.name_of(&self.path);
        self.parts += 1;
        if self.parts > PARTS_MAX && !self.store.is_local() {
            let cause = format!("an S3 object has at most {PARTS_MAX} parts of {S3_PART_BYTES} bytes").into();
            return Err(CheckpointStoreError::Write { path: name, cause });
        }
        self.count_s3_request();
        let part = self.take_gathered();
        let upload = match &mut self.upload {
            Some(upload) => upload,
            none => {
                count_write();
                let begun = self.store.store.put_multipart(&self.store.key(&self.path)).await;
                let begun = begun.map_err(|cause| CheckpointStoreError::write(name.clone(), cause))?;
                none.insert(Upload { inner: Some(begun), location: self.store.location.clone() })
            }
        };
        upload.put_part(part).await.map_err(|cause| CheckpointStoreError::write(name, cause))
    }

    /// Commits the file under its final name. When this returns, the file is durable.
    ///
    /// # Errors
    /// [`CheckpointStoreError::Full`] or [`CheckpointStoreError::Write`]; [`CheckpointStoreError::Taken`] if a file
    /// with this name has different content.
    pub async fn finish(mut self) -> Result<StateBlob, CheckpointStoreError> {
        let path = self.path.as_str().to_owned();
        let bytes = self.bytes;
        let checksum = self.hasher.digest();
        if self.upload.is_some() {
            self.complete(checksum).await?;
        } else {
            let payload = self.take_gathered();
            self.store.create(&self.path, payload, checksum).await?;
        }
        Ok(StateBlob::File { path, bytes, checksum })
    }

    /// Completes a multipart upload.
    async fn complete(&mut self, checksum: u64) -> Result<(), CheckpointStoreError> {
        if self.gathered_bytes > 0 {
            self.put_part().await?;
        }
        self.count_s3_request();
        let key = self.store.key(&self.path);
        // Check first: in a local folder, `object_store` would rename the upload over an existing file.
        let is_taken = self.store.is_local() && self.store.store.head(&key).await.is_ok();
        let cause = match &mut self.upload {
            _ if is_taken => Error::AlreadyExists { path: key.to_string(), source: "it was found".into() },
            Some(upload) => match upload.complete().await {
                Ok(()) => return Ok(()),
                Err(cause) => cause,
            },
            None => return Ok(()),
        };
        // A local upload leaves its unfinished file behind if it cannot sync it.
        let _optional = self.store.delete_unfinished(std::slice::from_ref(&self.path)).await;
        // If the server no longer knows the upload, an earlier request may have completed it.
        let in_doubt = is_in_doubt(&cause) || matches!(cause, Error::NotFound { .. });
        let found = if in_doubt { self.store.find(&self.path, self.bytes, checksum).await? } else { Found::Nothing };
        match found {
            Found::Same => Ok(()),
            Found::Other => Err(CheckpointStoreError::Taken { path: self.store.name_of(&self.path) }),
            Found::Nothing => Err(CheckpointStoreError::write(self.store.name_of(&self.path), cause)),
        }
    }
}

impl fmt::Debug for CheckpointFileWriter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let file = self.store.name_of(&self.path);
        f.debug_struct("CheckpointFileWriter").field("file", &file).field("bytes", &self.bytes).finish()
    }
}

/// An upload that is aborted when it is dropped.
struct Upload {
    /// `None` after the upload is complete.
    inner: Option<Box<dyn MultipartUpload>>,
    location: StorageLocation,
}

impl Upload {
    async fn put_part(&mut self, part: PutPayload) -> Result<(), Error> {
        match &mut self.inner {
            Some(upload) => upload.put_part(part).await,
            None => Ok(()),
        }
    }

    async fn complete(&mut self) -> Result<(), Error> {
        if let Some(upload) = &mut self.inner {
            upload.complete().await?;
        }
        self.inner = None;
        Ok(())
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        let (Some(mut upload), Ok(runtime)) = (self.inner.take(), Handle::try_current()) else { return };
        // In a local folder, the upload cleans up by itself.
        if matches!(self.location, StorageLocation::S3 { .. }) {
            let location = self.location.clone();
            runtime.spawn(async move {
                if let Err(error) = upload.abort().await {
                    // The upload has no name, but uses space until a lifecycle rule of the bucket aborts it.
                    tracing::debug!(%location, %error, "an unfinished upload could not be aborted");
                }
            });
        }
    }
}
