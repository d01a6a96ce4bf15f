//! Reads files whose length and checksum the reader does not know beforehand. It has to check their content itself.

use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use millrace_types::Timestamp;
use object_store::{Error, GetOptions, GetRange, ObjectStoreExt};

use super::path::StorePath;
use super::{CheckpointStore, CheckpointStoreError};

/// A file of a store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredObject {
    /// Its path within the store.
    pub path: String,
    pub bytes: u64,
    pub modified_at: Timestamp,
}

impl CheckpointStore {
    /// Returns the first bytes of a file that is not empty, at most `bytes_max`; `None` if it does not exist.
    ///
    /// # Errors
    /// [`CheckpointStoreError::BadPath`] or [`CheckpointStoreError::Read`].
    pub async fn read_start(&self, path: &str, bytes_max: u64) -> Result<Option<Bytes>, CheckpointStoreError> {
        let path = StorePath::parse(path)?;
        let options = GetOptions { range: Some(GetRange::Bounded(0..bytes_max)), ..GetOptions::default() };
        let read = async { self.store.get_opts(&self.key(&path), options).await?.bytes().await };
        match read.await {
            Ok(bytes) => Ok(Some(bytes)),
            Err(Error::NotFound { .. }) => Ok(None),
            Err(cause) => Err(CheckpointStoreError::read(self.name_of(&path), cause)),
        }
    }

    /// Returns the content of a file in chunks.
    ///
    /// # Errors
    /// [`CheckpointStoreError::BadPath`], [`CheckpointStoreError::Missing`] or [`CheckpointStoreError::Read`].
    pub async fn read_chunks(
        &self,
        path: &str,
    ) -> Result<BoxStream<'static, Result<Bytes, CheckpointStoreError>>, CheckpointStoreError> {
        let path = StorePath::parse(path)?;
        let name = self.name_of(&path);
        let failed = move |cause| CheckpointStoreError::read(name.clone(), cause);
        let found = self.store.get(&self.key(&path)).await.map_err(&failed)?;
        Ok(found.into_stream().map_err(failed).boxed())
    }

    /// Makes the deletions in a folder of the store survive a loss of power. S3 needs nothing.
    ///
    /// # Errors
    /// [`CheckpointStoreError::BadPath`] or [`CheckpointStoreError::Delete`].
    pub async fn sync_deletions(&self, folder: &str) -> Result<(), CheckpointStoreError> {
        let crate::StorageLocation::Local(root) = &self.location else { return Ok(()) };
        let folder = root.join(StorePath::parse(folder)?.as_str());
        let sync = move || match std::fs::File::open(&folder).and_then(|folder| folder.sync_all()) {
            Err(cause) if cause.kind() != std::io::ErrorKind::NotFound => {
                Err(CheckpointStoreError::Delete { path: folder.display().to_string(), cause: Box::new(cause) })
            }
            _ => Ok(()),
        };
        tokio::task::spawn_blocking(sync).await.unwrap_or(Err(CheckpointStoreError::Closed))
    }

    /// Lists the files below a folder of the store, or all files if `None`, in any order.
    ///
    /// # Errors
    /// [`CheckpointStoreError::BadPath`] or [`CheckpointStoreError::List`].
    pub async fn objects(&self, folder: Option<&str>) -> Result<Vec<StoredObject>, CheckpointStoreError> {
        let folder = folder.map(StorePath::parse).transpose()?;
        let below = folder.as_ref().map_or_else(|| self.prefix.clone(), |folder| self.key(folder));
        let objects = self.store.list(Some(&below)).try_collect::<Vec<_>>().await;
        let objects = objects.map_err(|cause| self.unlisted(folder.as_ref(), cause))?;
        let described = objects.iter().filter_map(|object| {
            let path: object_store::path::Path = object.location.prefix_match(&self.prefix)?.collect();
            let modified_at = Timestamp(u64::try_from(object.last_modified.timestamp_millis()).unwrap_or(0));
            Some(StoredObject { path: path.into(), bytes: object.size, modified_at })
        });
        Ok(described.collect())
    }
}
