//! The blob store.

mod copies;
mod ledger;
mod runtimes;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::TryStreamExt;
use millrace_types::{BlobKey, BlobKind, Digest, TenantId};
use object_store::local::LocalFileSystem;
use object_store::{ObjectStore, ObjectStoreExt, PutPayload};

use crate::checkpoint::{remove_old, with_root_cause};
use crate::mount::Mounts;
use crate::write_counter::count_write;
use crate::{StorageLocation, digest_of};
pub use runtimes::StoredRuntime;

/// An unfinished file of this age counts as abandoned. Writing a blob takes only seconds.
const UNFINISHED_AGE: Duration = Duration::from_secs(24 * 60 * 60);

/// The folder with a note for each JobManager of a group. No tenant's name begins with '_'.
const MEMBERS: &str = "_members";

/// An error of the blob store.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// The folder cannot be used.
    #[error("cannot use {location} as the blob store: {cause}; check that the directory or bucket is writable")]
    Open {
        /// The folder or bucket.
        location: String,
        cause: String,
    },
    /// A blob cannot be written.
    #[error(
        "cannot write the blob {blob}: {}; check the disk, or the S3 endpoint and credentials, then try again",
        with_root_cause(cause.as_ref())
    )]
    Write {
        /// The blob, by its full name.
        blob: String,
        cause: Box<object_store::Error>,
    },
    /// A blob cannot be read.
    #[error(
        "cannot read the blob {blob}: {}; check the disk, or the S3 endpoint and credentials, then try again",
        with_root_cause(cause.as_ref())
    )]
    Read {
        /// The blob, by its full name.
        blob: String,
        cause: Box<object_store::Error>,
    },
    /// A blob is missing.
    #[error("the blob {blob} is missing: it was removed from the blob store by hand, or its disk is not mounted")]
    Missing {
        /// The blob, by its full name.
        blob: String,
    },
    /// A blob's bytes do not match its digest.
    #[error("the blob {blob} is damaged: its bytes have the digest {found}; upload the bundle again")]
    Corrupt {
        /// The blob, by its full name.
        blob: String,
        /// The digest of the bytes that were read.
        found: Digest,
    },
    /// A runtime's bytes do not match its digest.
    #[error(
        "the runtime {blob} is damaged: an administrator must restore that file, or run `millrace runtimes install`"
    )]
    CorruptRuntime {
        /// The runtime's file, by its full name.
        blob: String,
    },
    /// A blob cannot be deleted.
    #[error("cannot delete the blob {blob}: {}", with_root_cause(cause.as_ref()))]
    Delete {
        /// The blob, by its full name.
        blob: String,
        cause: Box<object_store::Error>,
    },
    /// A folder of blobs cannot be listed.
    #[error("cannot list the blobs below {prefix}: {}", with_root_cause(cause.as_ref()))]
    List {
        /// The folder within the store.
        prefix: String,
        cause: Box<object_store::Error>,
    },
    /// The process is shutting down.
    #[error("the blob store is shutting down")]
    Closed,
}

/// Blobs by tenant, kind and digest. Clones share the store.
#[derive(Debug, Clone)]
pub struct BlobStore {
    location: StorageLocation,
    store: Arc<dyn ObjectStore>,
    /// Prefix of the blobs' keys.
    prefix: object_store::path::Path,
    mounts: Mounts,
}

impl BlobStore {
    /// Opens the store in a local folder, which is created if it is missing. Blocks.
    ///
    /// # Errors
    /// [`StorageError::Open`].
    pub fn open_local(root: &Path) -> Result<Self, StorageError> {
        let failed = |cause: String| StorageError::Open { location: root.display().to_string(), cause };
        std::fs::create_dir_all(root).map_err(|cause| failed(cause.to_string()))?;
        // Files and their parent folders are synced before a write returns.
        let store = LocalFileSystem::new_with_prefix(root).map_err(|cause| failed(cause.to_string()))?.with_fsync(true);
        Ok(Self::of(root.into(), Arc::new(store)))
    }

    /// Returns the store at a location. For a local location, `store` must be rooted at that folder.
    pub(crate) fn of(location: StorageLocation, store: Arc<dyn ObjectStore>) -> Self {
        let prefix = location.key();
        Self { location, store, prefix, mounts: Mounts::default() }
    }

    pub(crate) fn guarded_by(self, mounts: Mounts) -> Self {
        Self { mounts, ..self }
    }

    /// A write creates its folders, so it must not reach an unmounted directory.
    async fn check_mount(&self) -> object_store::Result<()> {
        let StorageLocation::Local(folder) = self.location.clone() else { return Ok(()) };
        let mounts = self.mounts.clone();
        let checked = tokio::task::spawn_blocking(move || mounts.check(&folder)).await?;
        checked.map_err(|cause| object_store::Error::Generic { store: "mount", source: Box::new(cause) })
    }

    /// Writes or replaces a file.
    async fn write(&self, path: &object_store::path::Path, bytes: Bytes) -> object_store::Result<()> {
        self.check_mount().await?;
        self.store.put(path, PutPayload::from_bytes(bytes)).await.map(drop)
    }

    pub fn location(&self) -> &StorageLocation {
        &self.location
    }

    fn name(&self, key: &BlobKey) -> String {
        self.location.join(&key.to_string()).to_string()
    }

    fn path(&self, key: &BlobKey) -> object_store::path::Path {
        self.prefix.parts().chain(object_store::path::Path::from(key.to_string()).parts()).collect()
    }

    /// Writes a blob. When this returns it is durable under its digest.
    ///
    /// # Errors
    /// [`StorageError::Write`]; the blob is then either complete or missing.
    pub async fn put(&self, tenant: &TenantId, kind: BlobKind, bytes: Bytes) -> Result<BlobKey, StorageError> {
        let digest = digest_in_background(bytes.clone()).await?;
        let key = BlobKey { tenant: tenant.clone(), kind, digest };
        self.put_as(&key, bytes).await?;
        Ok(key)
    }

    /// Writes a blob whose digest is known.
    ///
    /// # Errors
    /// As [`Self::put`].
    pub async fn put_as(&self, key: &BlobKey, bytes: Bytes) -> Result<(), StorageError> {
        count_write();

        // Overwrite an existing blob: its writer may have died before the blob was durable, or the blob may have been
        // corrupted since. Every writer of this name writes the same bytes, even a former leader.
        match self.write(&self.path(key), bytes).await {
            Ok(()) => Ok(()),
            Err(cause) => Err(StorageError::Write { blob: self.name(key), cause: Box::new(cause) }),
        }
    }

    /// Reads a blob and checks its bytes.
    ///
    /// # Errors
    /// [`StorageError::Missing`], [`StorageError::Corrupt`] or [`StorageError::Read`].
    pub async fn get(&self, key: &BlobKey) -> Result<Bytes, StorageError> {
        self.read_verified(&self.locate(key).await?, self.name(key), key.digest).await
    }

    async fn read_verified(
        &self,
        path: &object_store::path::Path,
        blob: String,
        digest: Digest,
    ) -> Result<Bytes, StorageError> {
        let failed = |cause| match cause {
            object_store::Error::NotFound { .. } => StorageError::Missing { blob: blob.clone() },
            cause => StorageError::Read { blob: blob.clone(), cause: Box::new(cause) },
        };
        let bytes = self.store.get(path).await.map_err(failed)?.bytes().await.map_err(failed)?;
        let found = digest_in_background(bytes.clone()).await?;
        if found == digest { Ok(bytes) } else { Err(StorageError::Corrupt { blob, found }) }
    }

    /// Returns whether a blob exists. Does not check its bytes.
    ///
    /// # Errors
    /// [`StorageError::Read`].
    pub async fn contains(&self, key: &BlobKey) -> Result<bool, StorageError> {
        match self.store.head(&self.locate(key).await?).await {
            Ok(_) => Ok(true),
            Err(object_store::Error::NotFound { .. }) => Ok(false),
            Err(cause) => Err(StorageError::Read { blob: self.name(key), cause: Box::new(cause) }),
        }
    }

    /// Notes that a member of the group of JobManagers has run with this store. Returns whether it is certain that it
    /// never has before. The note outlives the member's own disk.
    ///
    /// # Errors
    /// [`StorageError::List`] or [`StorageError::Write`].
    pub async fn note_member(&self, member: u64) -> Result<bool, StorageError> {
        if self.members().await?.contains(&member) {
            return Ok(false);
        }
        // Earlier releases stored blobs, but wrote no notes.
        let is_unused = self.tenants().await?.is_empty();
        let written =
            self.store.put(&self.members_folder().join(member.to_string()), PutPayload::from_static(b"\n")).await;
        let blob = self.note_of_member(member).to_string();
        written.map(|_| is_unused).map_err(|cause| StorageError::Write { blob, cause: Box::new(cause) })
    }

    pub fn note_of_member(&self, member: u64) -> StorageLocation {
        self.location.join(&format!("{MEMBERS}/{member}"))
    }

    /// Returns the members that [`Self::note_member`] has noted.
    ///
    /// # Errors
    /// [`StorageError::List`].
    pub async fn members(&self) -> Result<Vec<u64>, StorageError> {
        let notes = self.store.list(Some(&self.members_folder())).try_collect::<Vec<_>>().await;
        let prefix = self.location.join(MEMBERS).to_string();
        let notes = notes.map_err(|cause| StorageError::List { prefix, cause: Box::new(cause) })?;
        Ok(notes.iter().filter_map(|note| note.location.filename()?.parse().ok()).collect())
    }

    fn members_folder(&self) -> object_store::path::Path {
        self.prefix.clone().join(MEMBERS)
    }

    /// Returns the tenants that have a folder in this store.
    async fn tenants(&self) -> Result<Vec<TenantId>, StorageError> {
        let failed = |cause| StorageError::List { prefix: self.location.to_string(), cause: Box::new(cause) };
        let folders = self.store.list_with_delimiter(Some(&self.prefix)).await.map_err(failed)?.common_prefixes;
        Ok(folders.iter().filter_map(|folder| TenantId::new(folder.filename()?).ok()).collect())
    }

    /// Deletes a blob. A missing blob is not an error.
    ///
    /// # Errors
    /// [`StorageError::Read`] or [`StorageError::Delete`].
    pub async fn delete(&self, key: &BlobKey) -> Result<(), StorageError> {
        for path in self.copies(key).await?.into_iter().chain([self.path(key)]) {
            match self.store.delete(&path).await {
                Ok(()) | Err(object_store::Error::NotFound { .. }) => {}
                Err(cause) => return Err(StorageError::Delete { blob: self.name(key), cause: Box::new(cause) }),
            }
        }
        Ok(())
    }

    /// Lists a tenant's blobs of one kind, in the order of their digests. Skips other files in the folder.
    ///
    /// # Errors
    /// [`StorageError::List`].
    pub async fn list(&self, tenant: &TenantId, kind: BlobKind) -> Result<Vec<BlobKey>, StorageError> {
        let folder: object_store::path::Path = format!("{tenant}/{}", kind.folder()).into();
        let folder: object_store::path::Path = self.prefix.parts().chain(folder.parts()).collect();
        let objects = self.store.list(Some(&folder)).try_collect::<Vec<_>>().await;
        let prefix = self.location.join(&format!("{tenant}/{}", kind.folder())).to_string();
        let objects = objects.map_err(|cause| StorageError::List { prefix, cause: Box::new(cause) })?;
        let digests = objects.iter().filter_map(|object| {
            let name = object.location.prefix_match(&folder)?.next()?;
            name.as_ref().trim_end_matches(copies::SUFFIX).parse::<Digest>().ok()
        });
        let mut keys: Vec<BlobKey> = digests.map(|digest| BlobKey { tenant: tenant.clone(), kind, digest }).collect();
        keys.sort();
        keys.dedup();
        Ok(keys)
    }

    /// Removes old unfinished files of killed writers from a local folder. Returns the number of files.
    ///
    /// # Errors
    /// [`StorageError::List`].
    pub async fn remove_unfinished(&self) -> Result<usize, StorageError> {
        let StorageLocation::Local(root) = self.location.clone() else { return Ok(0) };
        let removed = tokio::task::spawn_blocking(move || remove_old(&root, UNFINISHED_AGE)).await;
        removed.map_err(|_| StorageError::Closed)?.map_err(|error| {
            let cause = Box::new(object_store::Error::Generic { store: "LocalFileSystem", source: Box::new(error) });
            StorageError::List { prefix: self.location.to_string(), cause }
        })
    }

    /// Moves all blobs from `other` into this store, and returns their number. Deletes each original after its copy is
    /// durable. Damaged blobs and other files stay in `other`.
    ///
    /// # Errors
    /// [`StorageError::List`], [`StorageError::Read`], [`StorageError::Write`] or [`StorageError::Delete`]: the
    /// remaining blobs stay where they were, and another call continues with them.
    pub async fn take_over(&self, other: &Self) -> Result<usize, StorageError> {
        let tenants = other.tenants().await?.into_iter();
        let mut moved = self.take_over_runtimes(other).await?;
        for (tenant, kind) in tenants.flat_map(|tenant| BlobKind::ALL.map(|kind| (tenant.clone(), kind))) {
            for key in other.list(&tenant, kind).await? {
                match other.get(&key).await {
                    Ok(bytes) => self.put_as(&key, bytes).await?,
                    Err(damaged @ (StorageError::Corrupt { .. } | StorageError::Missing { .. })) => {
                        tracing::warn!(%damaged, "a damaged or missing blob was not moved");
                        continue;
                    }
                    Err(error) => return Err(error),
                };
                other.delete(&key).await?;
                moved += 1;
            }
        }
        Ok(moved)
    }
}

/// Hashes a blob on a blocking thread, because a large blob would stall an async worker thread.
async fn digest_in_background(bytes: Bytes) -> Result<Digest, StorageError> {
    tokio::task::spawn_blocking(move || digest_of(&bytes)).await.map_err(|_| StorageError::Closed)
}
