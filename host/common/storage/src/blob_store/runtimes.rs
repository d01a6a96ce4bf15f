//! The cluster's Python and JavaScript runtimes, which all tenants share.
//!
//! Each runtime is one file whose name describes it. One write therefore installs a runtime atomically, and one listing
//! finds them all.

use bytes::Bytes;
use futures::TryStreamExt;
use millrace_types::{BlobKey, BlobKind, Digest, TenantId};
use object_store::ObjectStoreExt;
use object_store::path::Path;

use super::{BlobStore, StorageError};
use crate::manifest::{Runtime, SdkVersion};

/// No tenant's name begins with '_'.
const RUNTIMES: &str = "_runtimes";

const SHIPPED: &str = "shipped";
const INSTALLED: &str = "installed";

/// A runtime in the blob store. Runtimes are ordered from oldest to newest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct StoredRuntime {
    /// Rises with each installation. The highest number of each language is its current runtime.
    pub number: u64,
    pub language: Runtime,
    pub sdk_version: SdkVersion,
    /// Whether it came with a JobManager, and not from an administrator.
    pub is_shipped: bool,
    pub digest: Digest,
    pub size_bytes: u64,
}

impl StoredRuntime {
    fn file_name(&self) -> String {
        let origin = if self.is_shipped { SHIPPED } else { INSTALLED };
        format!("{}-{}-{}-{origin}-{}", self.number, self.language.name(), self.sdk_version, self.digest)
    }

    fn parse(file_name: &str, size_bytes: u64) -> Option<Self> {
        let parts: Vec<&str> = file_name.split('-').collect();
        let [number, language, sdk_version, origin, digest] = parts[..] else { return None };

        Some(Self {
            number: number.parse().ok()?,
            language: Runtime::interpreter(language)?,
            sdk_version: sdk_version.parse().ok()?,
            is_shipped: origin == SHIPPED,
            digest: digest.parse().ok()?,
            size_bytes,
        })
    }
}

impl BlobStore {
    /// Reads a tenant's component, or else the runtime with that digest.
    ///
    /// # Errors
    /// As [`Self::get`], and [`StorageError::List`] or [`StorageError::CorruptRuntime`].
    pub async fn get_code(&self, tenant: &TenantId, digest: Digest) -> Result<Bytes, StorageError> {
        let own = self.get(&BlobKey { tenant: tenant.clone(), kind: BlobKind::Component, digest }).await;
        if !matches!(own, Err(StorageError::Missing { .. })) {
            return own;
        }

        let runtimes = self.list_runtimes().await?;
        match runtimes.into_iter().rfind(|runtime| runtime.digest == digest) {
            Some(runtime) => self.get_runtime(&runtime).await,
            None => own,
        }
    }

    /// Lists the runtimes, oldest first. Skips other files in their folder.
    ///
    /// # Errors
    /// [`StorageError::List`].
    pub async fn list_runtimes(&self) -> Result<Vec<StoredRuntime>, StorageError> {
        let files = self.store.list(Some(&self.prefix.clone().join(RUNTIMES))).try_collect::<Vec<_>>().await;
        let prefix = self.location.join(RUNTIMES).to_string();
        let files = files.map_err(|cause| StorageError::List { prefix, cause: Box::new(cause) })?;

        let mut runtimes: Vec<_> =
            files.iter().filter_map(|file| StoredRuntime::parse(file.location.filename()?, file.size)).collect();
        runtimes.sort();
        Ok(runtimes)
    }

    /// Writes a runtime, atomically and durably.
    ///
    /// # Errors
    /// [`StorageError::Write`].
    pub async fn put_runtime(&self, runtime: &StoredRuntime, bytes: Bytes) -> Result<(), StorageError> {
        let (path, blob) = self.runtime_file(runtime);
        let written = self.write(&path, bytes).await;
        written.map_err(|cause| StorageError::Write { blob, cause: Box::new(cause) })
    }

    /// Deletes a runtime. A missing one is not an error.
    ///
    /// # Errors
    /// [`StorageError::Delete`].
    pub async fn delete_runtime(&self, runtime: &StoredRuntime) -> Result<(), StorageError> {
        let (path, blob) = self.runtime_file(runtime);
        match self.store.delete(&path).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(cause) => Err(StorageError::Delete { blob, cause: Box::new(cause) }),
        }
    }

    /// Moves the intact runtimes of `other` into this store, and returns their number.
    pub(super) async fn take_over_runtimes(&self, other: &Self) -> Result<usize, StorageError> {
        let mut moved = 0;
        for runtime in other.list_runtimes().await? {
            match other.get_runtime(&runtime).await {
                Ok(bytes) => {
                    self.put_runtime(&runtime, bytes).await?;
                    other.delete_runtime(&runtime).await?;
                    moved += 1;
                }
                Err(damaged @ StorageError::CorruptRuntime { .. }) => {
                    tracing::warn!(%damaged, "a runtime was not moved")
                }
                Err(error) => return Err(error),
            }
        }
        Ok(moved)
    }

    async fn get_runtime(&self, runtime: &StoredRuntime) -> Result<Bytes, StorageError> {
        let (path, blob) = self.runtime_file(runtime);
        match self.read_verified(&path, blob, runtime.digest).await {
            Err(StorageError::Corrupt { blob, .. }) => Err(StorageError::CorruptRuntime { blob }),
            outcome => outcome,
        }
    }

    /// Returns a runtime's path in the store, and its full name for errors.
    fn runtime_file(&self, runtime: &StoredRuntime) -> (Path, String) {
        let name = runtime.file_name();
        (self.prefix.clone().join(RUNTIMES).join(name.as_str()), self.location.join(RUNTIMES).join(&name).to_string())
    }
}
