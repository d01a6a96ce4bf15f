//! Files that are found by their names, and not through metadata that has their lengths and checksums. The reader has
//! to check their content itself.

use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use millrace_types::Timestamp;
use object_store::{Error, GetOptions, GetRange, ObjectStoreExt, PutMode, PutPayload};
use xxhash_rust::xxh3::Xxh3;

use super::create::Found;
use super::path::StorePath;
use super::{CheckpointStore, CheckpointStoreError};
use crate::s3::put_under_new_names;
use crate::write_counter::count_write;

/// The beginning of the name of a local file while it is written.
const UNNAMED: &str = ".writing-";

/// Age at which such a file counts as left by a process that was killed.
const INTERRUPTED_AFTER: Duration = Duration::from_secs(3_600);

/// A file of a store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredObject {
    /// Its path within the store.
    pub path: String,
    pub bytes: u64,
    pub modified_at: Timestamp,
}

/// Gives a complete, durable file its name if that is free. Never creates `root`, which may be a missing mount.
fn create_local(root: &Path, name: &str, chunks: &[Bytes]) -> io::Result<()> {
    let path = root.join(name);
    let folder = path.parent().unwrap_or(root);
    if folder != root && !folder.exists() {
        fs::create_dir(folder)
            .or_else(|error| if error.kind() == ErrorKind::AlreadyExists { Ok(()) } else { Err(error) })?;
        File::open(root)?.sync_all()?;
    }
    let mut file =
        tempfile::Builder::new().prefix(UNNAMED).permissions(Permissions::from_mode(0o666)).tempfile_in(root)?;
    chunks.iter().try_for_each(|chunk| file.as_file_mut().write_all(chunk))?;
    file.as_file().sync_all()?;
    file.persist_noclobber(&path)?;
    File::open(folder)?.sync_all()
}

impl CheckpointStore {
    /// Writes a file whose name other writers may want, too. One of them gets it, and it never names part of a file.
    ///
    /// # Errors
    /// [`CheckpointStoreError::Taken`] if the name has other content; else as [`CheckpointStore::write`].
    pub async fn write_once(&self, path: &str, chunks: Vec<Bytes>) -> Result<(), CheckpointStoreError> {
        let path = StorePath::parse(path)?;
        let checksum = || {
            let mut hasher = Xxh3::new();
            chunks.iter().for_each(|chunk| hasher.update(chunk));
            hasher.digest()
        };
        let crate::StorageLocation::Local(root) = &self.location else {
            // One request whatever the size: not all servers complete a multipart upload atomically.
            return self.create(&path, PutPayload::from_iter(chunks.clone()), checksum()).await;
        };
        count_write();
        let (root, name, content) = (root.clone(), path.as_str().to_owned(), chunks.clone());
        let created = tokio::task::spawn_blocking(move || create_local(&root, &name, &content));
        match created.await.map_err(|_| CheckpointStoreError::Closed)? {
            Ok(()) => Ok(()),
            // NFS may answer so to its own repeated request.
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                match self.find(&path, chunks.iter().map(|chunk| chunk.len() as u64).sum(), checksum()).await? {
                    Found::Same => Ok(()),
                    Found::Other | Found::Nothing => Err(CheckpointStoreError::Taken { path: self.name_of(&path) }),
                }
            }
            Err(error) => {
                let cause = Error::Generic { store: "a local directory", source: Box::new(error) };
                Err(CheckpointStoreError::write(self.name_of(&path), cause))
            }
        }
    }

    /// Writes a file whose absence will mean something, so that no late request may bring it back after its deletion.
    /// `next_path` is called before each attempt, and returns a path that was never used. On success, the file has the
    /// last one. Files with the earlier paths may appear at any time.
    ///
    /// # Errors
    /// As [`CheckpointStore::write`].
    pub async fn write_under_new_name(
        &self,
        mut next_path: impl FnMut() -> String,
        chunks: Vec<Bytes>,
    ) -> Result<(), CheckpointStoreError> {
        if self.is_local() {
            return self.write_once(&next_path(), chunks).await;
        }

        let mut path = String::new();
        let next_key = || {
            path = next_path();
            Ok(self
                .key(&StorePath::parse(&path).map_err(|error| Error::Generic { store: "S3", source: error.into() })?))
        };
        let payload = PutPayload::from_iter(chunks);
        let written = put_under_new_names(self.store.as_ref(), PutMode::Create, payload, next_key).await;
        written.map_err(|cause| CheckpointStoreError::write(self.full_name(&path), cause))
    }

    /// Deletes what [`Self::write_once`] has left in a local folder when its process was killed.
    ///
    /// # Errors
    /// [`CheckpointStoreError::Delete`].
    pub async fn delete_interrupted_writes(&self) -> Result<(), CheckpointStoreError> {
        let crate::StorageLocation::Local(root) = self.location.clone() else { return Ok(()) };
        let is_old =
            |file: fs::Metadata| file.modified().is_ok_and(|at| at.elapsed().is_ok_and(|age| age > INTERRUPTED_AFTER));
        let delete = move || {
            let unnamed =
                root.read_dir()?.flatten().filter(|entry| entry.file_name().to_string_lossy().starts_with(UNNAMED));
            unnamed
                .filter(|entry| entry.metadata().is_ok_and(is_old))
                .try_for_each(|entry| fs::remove_file(entry.path()))
        };
        let deleted = tokio::task::spawn_blocking(delete).await.map_err(|_| CheckpointStoreError::Closed)?;
        deleted
            .map_err(|cause| CheckpointStoreError::Delete { path: self.location.to_string(), cause: Box::new(cause) })
    }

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

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn one_of_several_writers_gets_a_name_whatever_the_size() {
        let folder = tempfile::tempdir().unwrap();
        let store = CheckpointStore::open_local(folder.path()).unwrap();
        for name in (0..20).map(|round| format!("below/{round}")) {
            let write = |writer| store.write_once(&name, vec![vec![writer; 1_100_000].into()]);
            let outcomes = futures::future::join_all((0..4).map(write)).await;
            let stored = store.read_start(&name, 1).await.unwrap().unwrap()[0];
            for (writer, outcome) in (0..).zip(outcomes) {
                assert_eq!(matches!(outcome, Err(CheckpointStoreError::Taken { .. })), writer != stored, "{outcome:?}");
            }
        }
        let left = |name| File::create(folder.path().join(format!("{UNNAMED}{name}"))).unwrap();
        left("recent");
        left("old").set_modified(std::time::UNIX_EPOCH).unwrap();
        store.delete_interrupted_writes().await.unwrap();
        assert_eq!(store.objects(None).await.unwrap().len(), 21);
    }
}
