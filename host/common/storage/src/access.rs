//! Opens storage locations.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use millrace_protocol::FolderIdentity;
use object_store::aws::AmazonS3;

use crate::checkpoint::CheckpointStoreError;
use crate::checkpoint::delete::{delete_below, delete_local};
use crate::mount::Mounts;
use crate::s3::{Requests, SharedCredentials};
use crate::{BlobStore, CheckpointStore, S3Options, StorageError, StorageLocation};

/// Maximum number of cached bucket clients. A process needs only a few, but API requests may name any bucket that the
/// roots allow.
const CLIENTS_MAX: usize = 64;

/// Opens local folders and prefixes of buckets. Clones share their clients.
#[derive(Debug, Clone)]
pub struct StorageAccess(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    s3: S3Options,
    /// Folder for temporary copies of S3 objects, used for ranged reads.
    scratch: PathBuf,
    requests: Requests,
    credentials: SharedCredentials,
    /// One client per bucket. Each client has its own connections.
    clients: Mutex<BTreeMap<String, Arc<AmazonS3>>>,
    mounts: Mounts,
}

impl Default for StorageAccess {
    /// Uses S3 as the environment configures it, and the system's folder for temporary files.
    fn default() -> Self {
        Self::new(S3Options::default(), std::env::temp_dir())
    }
}

impl StorageAccess {
    /// Uses S3 with these options. For ranged reads, S3 objects are downloaded to unnamed files in `scratch`.
    pub fn new(s3: S3Options, scratch: PathBuf) -> Self {
        Self::with_credentials(SharedCredentials::new(&s3), s3, scratch)
    }

    fn with_credentials(credentials: SharedCredentials, s3: S3Options, scratch: PathBuf) -> Self {
        let (requests, clients) = (Requests::default(), Mutex::default());
        Self(Arc::new(Inner { s3, scratch, requests, credentials, clients, mounts: Mounts::default() }))
    }

    /// Returns access to the same storages that shares only the credentials with this one, and no connections or limits.
    pub(crate) fn with_own_clients(&self, retry_timeout: Duration) -> Self {
        let s3 = S3Options { retry_timeout: Some(retry_timeout), ..self.0.s3.clone() };
        Self::with_credentials(self.0.credentials.clone(), s3, self.0.scratch.clone())
    }

    /// From now on, refuses to use folders below `root` while the folder `landmark` is missing.
    pub fn guard_mount(&self, root: &Path, landmark: &Path) {
        self.0.mounts.guard(root, landmark);
    }

    /// Notes which folder at a landmark's path is the shared one, so that any other is refused. With `None`, any is
    /// accepted.
    pub fn confirm_mount(&self, landmark: &StorageLocation, identity: Option<FolderIdentity>) {
        if let StorageLocation::Local(landmark) = landmark {
            self.0.mounts.confirm(landmark, identity);
        }
    }

    fn check_mount(&self, folder: &Path) -> Result<(), CheckpointStoreError> {
        self.0.mounts.check(folder).map_err(|cause| CheckpointStoreError::Folder {
            folder: folder.display().to_string(),
            cause: Box::new(cause),
        })
    }

    /// Returns the folder for temporary files.
    pub fn scratch(&self) -> &Path {
        &self.0.scratch
    }

    /// Returns whether S3 has answered a request with 429, or with 503 and the code `SlowDown`, within this period.
    pub fn was_throttled_within(&self, period: Duration) -> bool {
        self.0.requests.was_throttled_within(period)
    }

    /// Opens the checkpoint store at a location. Creates a missing local folder. Blocks on local folders; sends no
    /// request to S3 yet.
    ///
    /// # Errors
    /// [`CheckpointStoreError::Folder`].
    pub fn create(&self, location: &StorageLocation) -> Result<CheckpointStore, CheckpointStoreError> {
        match location {
            StorageLocation::Local(folder) => {
                self.check_mount(folder).and_then(|()| CheckpointStore::create_local(folder))
            }
            StorageLocation::S3 { bucket, .. } => self.open_s3(location, bucket),
        }
    }

    /// Opens an existing checkpoint store, to restore a job from it. A missing S3 location is detected only at the
    /// first read.
    ///
    /// # Errors
    /// [`CheckpointStoreError::Missing`] or [`CheckpointStoreError::Folder`].
    pub fn open(&self, location: &StorageLocation) -> Result<CheckpointStore, CheckpointStoreError> {
        match location {
            StorageLocation::Local(folder) => {
                self.check_mount(folder).and_then(|()| CheckpointStore::open_local(folder))
            }
            StorageLocation::S3 { bucket, .. } => self.open_s3(location, bucket),
        }
    }

    /// Like [`StorageAccess::create`], but parses the location first.
    ///
    /// # Errors
    /// [`CheckpointStoreError::Folder`].
    pub fn create_at(&self, location: &str) -> Result<CheckpointStore, CheckpointStoreError> {
        self.create(&parse(location)?)
    }

    /// Like [`StorageAccess::open`], but parses the location first.
    ///
    /// # Errors
    /// [`CheckpointStoreError::Missing`] or [`CheckpointStoreError::Folder`].
    pub fn open_at(&self, location: &str) -> Result<CheckpointStore, CheckpointStoreError> {
        self.open(&parse(location)?)
    }

    /// Opens the blob store at a location. Blocks on local folders.
    ///
    /// # Errors
    /// [`StorageError::Open`].
    pub fn blobs(&self, location: &StorageLocation) -> Result<BlobStore, StorageError> {
        match location {
            StorageLocation::Local(folder) => Ok(BlobStore::open_local(folder)?.guarded_by(self.0.mounts.clone())),
            StorageLocation::S3 { bucket, .. } => {
                let failed = |cause: object_store::Error| StorageError::Open {
                    location: location.to_string(),
                    cause: cause.to_string(),
                };
                Ok(BlobStore::of(location.clone(), self.client(bucket).map_err(failed)?))
            }
        }
    }

    /// Deletes a folder with everything below it. A missing folder is not an error.
    ///
    /// # Errors
    /// [`CheckpointStoreError::Delete`], [`CheckpointStoreError::List`] or [`CheckpointStoreError::Folder`].
    pub async fn delete_folder(&self, location: &StorageLocation) -> Result<(), CheckpointStoreError> {
        match location {
            StorageLocation::Local(folder) => delete_local(folder).await,
            StorageLocation::S3 { bucket, .. } => {
                let store = self.client(bucket).map_err(CheckpointStoreError::unusable(location))?;
                delete_below(store, location, location.key()).await
            }
        }
    }

    fn open_s3(&self, location: &StorageLocation, bucket: &str) -> Result<CheckpointStore, CheckpointStoreError> {
        let client = self.client(bucket).map_err(CheckpointStoreError::unusable(location))?;
        Ok(CheckpointStore::of_s3(location.clone(), client, &self.0.scratch))
    }

    pub(crate) fn client(&self, bucket: &str) -> Result<Arc<AmazonS3>, object_store::Error> {
        let mut clients = self.0.clients.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(client) = clients.get(bucket) {
            return Ok(client.clone());
        }
        let client = Arc::new(self.0.s3.client(bucket, &self.0.requests, &self.0.credentials)?);
        if clients.len() >= CLIENTS_MAX {
            clients.pop_first();
        }
        clients.insert(bucket.to_owned(), client.clone());
        Ok(client)
    }
}

fn parse(location: &str) -> Result<StorageLocation, CheckpointStoreError> {
    StorageLocation::parse(location)
        .map_err(|error| CheckpointStoreError::Folder { folder: location.to_owned(), cause: Box::new(error) })
}
