//! Stores a blob in S3 under a name that is never used again: `DIGEST.copies/UNIQUE`.
//!
//! S3 may carry out an abandoned deletion at any later time. Under its digest alone, that would hit a blob that was
//! uploaded again meanwhile. A blob that has no copy is read from that plain name.

use bytes::Bytes;
use futures::TryStreamExt;
use millrace_types::BlobKey;
use object_store::path::Path;

use super::{BlobStore, StorageError};
use crate::StorageLocation;
use crate::write_counter::count_write;

/// Follows the digest in the name of the folder with a blob's copies.
pub(super) const SUFFIX: &str = ".copies";

impl BlobStore {
    /// Like [`Self::put_as`], but no earlier deletion can hit the blob. `unique` must be a random number. Release 0.7
    /// cannot read such a blob.
    ///
    /// # Errors
    /// [`StorageError::Read`] or [`StorageError::Write`].
    pub async fn put_copy(&self, key: &BlobKey, unique: u64, bytes: Bytes) -> Result<(), StorageError> {
        if matches!(self.location, StorageLocation::Local(_)) {
            return self.put_as(key, bytes).await;
        }

        // A repeated upload repairs the existing copy, instead of adding one.
        let existing = self.copies(key).await?.pop();
        let path = existing.unwrap_or_else(|| self.folder_of_copies(key).join(format!("{unique:016x}")));
        count_write();
        let written = self.write(&path, bytes).await;
        written.map_err(|cause| StorageError::Write { blob: self.name(key), cause: Box::new(cause) })
    }

    /// Returns the path from which a blob is read.
    pub(super) async fn locate(&self, key: &BlobKey) -> Result<Path, StorageError> {
        Ok(self.copies(key).await?.pop().unwrap_or_else(|| self.path(key)))
    }

    pub(super) async fn copies(&self, key: &BlobKey) -> Result<Vec<Path>, StorageError> {
        let listing = self.store.list(Some(&self.folder_of_copies(key))).map_ok(|object| object.location);
        let listed = listing.try_collect().await;
        listed.map_err(|cause| StorageError::Read { blob: self.name(key), cause: Box::new(cause) })
    }

    fn folder_of_copies(&self, key: &BlobKey) -> Path {
        self.prefix.parts().chain(Path::from(format!("{key}{SUFFIX}")).parts()).collect()
    }
}
