//! Writes a complete small file under an unused name.
//!
//! Invariants:
//! - An existing file is never overwritten.
//! - If it is unclear whether a write took effect, the stored file is compared with the expected content.

use std::error::Error as StdError;
use std::fs::File;
use std::io;
use std::time::Duration;

use futures::TryStreamExt;
use object_store::client::{HttpError, HttpErrorKind};
use object_store::{Error, ObjectStoreExt, PutMode, PutPayload};
use xxhash_rust::xxh3::Xxh3;

use super::path::StorePath;
use super::{CheckpointStore, CheckpointStoreError};
use crate::StorageLocation;
use crate::write_counter::count_write;

/// Maximum number of attempts to send a file to S3. A lost response or a conflicting request causes a retry.
const PUTS_MAX: u32 = 5;

/// Delay before the first retry. The delay grows by this amount with each retry.
const PUT_PAUSE: Duration = Duration::from_millis(200);

/// The result of comparing a stored file with the expected content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Found {
    Nothing,
    /// The expected content.
    Same,
    Other,
}

impl CheckpointStore {
    /// Writes a file with this content, unless its name is taken.
    pub(super) async fn create(
        &self,
        path: &StorePath,
        payload: PutPayload,
        checksum: u64,
    ) -> Result<(), CheckpointStoreError> {
        let bytes = payload.content_length() as u64;
        for puts in 1.. {
            let Err(cause) = self.put_new(path, payload.clone()).await else { return Ok(()) };
            let found = if is_in_doubt(&cause) { self.find(path, bytes, checksum).await? } else { Found::Nothing };
            match found {
                Found::Same => return Ok(()),
                Found::Other => return Err(CheckpointStoreError::Taken { path: self.name_of(path) }),
                Found::Nothing if is_in_doubt(&cause) && puts < PUTS_MAX => tokio::time::sleep(PUT_PAUSE * puts).await,
                Found::Nothing => return Err(CheckpointStoreError::write(self.name_of(path), cause)),
            }
        }
        Ok(())
    }

    async fn put_new(&self, path: &StorePath, payload: PutPayload) -> Result<(), Error> {
        count_write();
        let key = self.key(path);
        let put = self.store.put_opts(&key, payload.clone(), PutMode::Create.into()).await;
        match put {
            Ok(_) => Ok(()),
            Err(exists @ Error::AlreadyExists { .. }) => Err(exists),
            // `object_store` creates a hard link, which some file systems do not support.
            Err(cause) if self.is_local() => self.claim(path, payload, cause).await,
            Err(cause) => Err(cause),
        }
    }

    /// Claims a local name by creating an empty file exclusively, and then replaces that file with the content. If this
    /// process dies in between, the empty file remains, but nothing refers to it. If the claim fails although the name
    /// is free, returns `why`, the error of the first attempt.
    async fn claim(&self, path: &StorePath, payload: PutPayload, why: Error) -> Result<(), Error> {
        let StorageLocation::Local(folder) = &self.location else { return Err(why) };
        let file = folder.join(path.as_str());
        let key = self.key(path);
        let name = file.clone();
        match tokio::task::spawn_blocking(move || File::create_new(name)).await {
            Ok(Ok(_)) => {}
            Ok(Err(error)) if error.kind() == io::ErrorKind::AlreadyExists => {
                return Err(Error::AlreadyExists { path: key.to_string(), source: Box::new(error) });
            }
            _ => return Err(why),
        }
        let put = self.store.put(&key, payload).await;
        if put.is_err() {
            // Nothing refers to the empty file.
            let _ = self.store.delete(&key).await;
        }
        put.map(|_| ())
    }

    /// Compares the stored file with the expected length and checksum.
    pub(super) async fn find(
        &self,
        path: &StorePath,
        bytes: u64,
        checksum: u64,
    ) -> Result<Found, CheckpointStoreError> {
        let failed = |cause| CheckpointStoreError::read(self.name_of(path), cause);
        let found = match self.store.get(&self.key(path)).await {
            Err(Error::NotFound { .. }) => return Ok(Found::Nothing),
            found => found.map_err(failed)?,
        };
        if found.meta.size != bytes {
            return Ok(Found::Other);
        }
        let mut hasher = Xxh3::new();
        let mut stream = found.into_stream();
        while let Some(part) = stream.try_next().await.map_err(failed)? {
            hasher.update(&part);
        }
        Ok(if hasher.digest() == checksum { Found::Same } else { Found::Other })
    }
}

/// Returns whether a failed write may have taken effect. This is the case if:
/// - the name was taken, perhaps by an earlier request of this write;
/// - S3 was busy with another request for the name (409); or
/// - the response was lost.
pub(super) fn is_in_doubt(error: &Error) -> bool {
    if matches!(error, Error::AlreadyExists { .. } | Error::Precondition { .. }) {
        return true;
    }
    let mut next: Option<&(dyn StdError + 'static)> = Some(error);
    while let Some(error) = next {
        if let Some(lost) = error.downcast_ref::<HttpError>() {
            // `object_store` itself retries a request that was not sent.
            return !matches!(lost.kind(), HttpErrorKind::Connect | HttpErrorKind::Request);
        }
        next = error.source();
    }
    false
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::fmt;
    use std::path::Path as LocalPath;
    use std::sync::Arc;

    use async_trait::async_trait;
    use bytes::Bytes;
    use futures::stream::BoxStream;
    use object_store::local::LocalFileSystem;
    use object_store::path::Path;
    use object_store::{
        CopyOptions, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore, PutMultipartOptions,
        PutOptions, PutResult, Result,
    };

    use super::*;

    /// A file system without hard links, such as FAT. Writes that need a hard link fail.
    #[derive(Debug)]
    struct NoLinks(LocalFileSystem);

    impl fmt::Display for NoLinks {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            self.0.fmt(f)
        }
    }

    #[async_trait]
    impl ObjectStore for NoLinks {
        async fn put_opts(&self, location: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
            match options.mode {
                PutMode::Create => {
                    let source = Box::new(io::Error::from(io::ErrorKind::PermissionDenied));
                    Err(Error::Generic { store: "LocalFileSystem", source })
                }
                _ => self.0.put_opts(location, payload, options).await,
            }
        }

        async fn put_multipart_opts(
            &self,
            location: &Path,
            options: PutMultipartOptions,
        ) -> Result<Box<dyn MultipartUpload>> {
            self.0.put_multipart_opts(location, options).await
        }

        async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
            self.0.get_opts(location, options).await
        }

        fn delete_stream(&self, locations: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
            self.0.delete_stream(locations)
        }

        fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
            self.0.list(prefix)
        }

        async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
            self.0.list_with_delimiter(prefix).await
        }

        async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
            self.0.copy_opts(from, to, options).await
        }
    }

    fn without_links(folder: &LocalPath) -> CheckpointStore {
        let mut store = CheckpointStore::create_local(folder).unwrap();
        store.store = Arc::new(NoLinks(LocalFileSystem::new_with_prefix(folder).unwrap()));
        store
    }

    #[tokio::test]
    async fn a_name_is_taken_once_where_there_are_no_hard_links() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join("shared")).unwrap();
        let store = without_links(folder.path());
        let write = |content: &'static str| store.write("shared/a", [Bytes::from_static(content.as_bytes())]);
        let written = write("content").await.unwrap();
        assert_eq!(store.read_blob(&written).await.unwrap(), "content");
        assert_eq!(write("content").await.unwrap(), written, "it is there already");
        assert!(matches!(write("other").await, Err(CheckpointStoreError::Taken { .. })));
        assert_eq!(store.read_blob(&written).await.unwrap(), "content");
        assert_eq!(std::fs::read_dir(folder.path().join("shared")).unwrap().count(), 1);
        // If the folder is not writable, the first attempt's error is returned.
        let error = store.write("missing/a", [Bytes::new()]).await.unwrap_err();
        assert!(error.to_string().contains("permission denied"), "{error}");
    }
}
