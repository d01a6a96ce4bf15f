//! The files of the leader's ledger, beside the blobs. The JobManager defines their names and contents.

use bytes::Bytes;
use futures::TryStreamExt;
use object_store::path::Path;
use object_store::{ObjectStoreExt, PutMode};

use super::{BlobStore, StorageError};
use crate::s3::put_under_new_names;
use crate::write_counter::count_write;

/// No tenant's name begins with '_'.
const LEDGER: &str = "_ledger";

impl BlobStore {
    fn ledger_file(&self, name: &str) -> (Path, String) {
        (self.prefix.clone().join(LEDGER).join(name), self.location.join(LEDGER).join(name).to_string())
    }

    /// Returns the names of the ledger's files.
    ///
    /// # Errors
    /// [`StorageError::List`].
    pub async fn list_ledger(&self) -> Result<Vec<String>, StorageError> {
        let files = self.store.list(Some(&self.prefix.clone().join(LEDGER))).try_collect::<Vec<_>>().await;
        let prefix = self.location.join(LEDGER).to_string();
        let files = files.map_err(|cause| StorageError::List { prefix, cause: Box::new(cause) })?;
        Ok(files.iter().filter_map(|file| file.location.filename().map(str::to_owned)).collect())
    }

    /// Reads a file of the ledger; `None` if it is missing.
    ///
    /// # Errors
    /// [`StorageError::Read`].
    pub async fn read_ledger(&self, name: &str) -> Result<Option<Bytes>, StorageError> {
        let (path, blob) = self.ledger_file(name);
        match async { self.store.get(&path).await?.bytes().await }.await {
            Ok(bytes) => Ok(Some(bytes)),
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            Err(cause) => Err(StorageError::Read { blob, cause: Box::new(cause) }),
        }
    }

    /// Writes a file of the ledger whose content never changes, atomically and durably.
    ///
    /// # Errors
    /// [`StorageError::Write`].
    pub async fn write_ledger(&self, name: &str, bytes: Bytes) -> Result<(), StorageError> {
        let (path, blob) = self.ledger_file(name);
        count_write();
        let written = self.write(&path, bytes).await;
        written.map_err(|cause| StorageError::Write { blob, cause: Box::new(cause) })
    }

    /// Writes or replaces a file of the ledger, atomically and durably. `next_name` is called before each attempt. A
    /// failed attempt may still arrive and replace newer content, so its name must never be used again.
    ///
    /// # Errors
    /// [`StorageError::Write`].
    pub async fn replace_in_ledger(
        &self,
        mut next_name: impl FnMut() -> String,
        bytes: Bytes,
    ) -> Result<(), StorageError> {
        let mut blob = self.location.join(LEDGER).to_string();
        self.check_mount().await.map_err(|cause| StorageError::Write { blob: blob.clone(), cause: Box::new(cause) })?;

        let next_key = || {
            let (path, full_name) = self.ledger_file(&next_name());
            blob = full_name;
            Ok(path)
        };
        let written = put_under_new_names(self.store.as_ref(), PutMode::Overwrite, bytes.into(), next_key).await;
        written.map_err(|cause| StorageError::Write { blob, cause: Box::new(cause) })
    }

    /// Deletes a file of the ledger. A missing file is not an error.
    ///
    /// # Errors
    /// [`StorageError::Delete`].
    pub async fn delete_from_ledger(&self, name: &str) -> Result<(), StorageError> {
        let (path, blob) = self.ledger_file(name);
        match self.store.delete(&path).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(cause) => Err(StorageError::Delete { blob, cause: Box::new(cause) }),
        }
    }
}
