//! Stores declarations in the tenant's part of the cluster's storage, as `declarations/OWNER/NAME/REVISION`.
//!
//! Invariant: a revision is written once. Of two writers that have read the same revision, one fails.

use std::collections::BTreeSet;

use millrace_job_core::declared::Declaration;
use millrace_storage::{CheckpointStore, StorageAccess, StorageLocation};
use millrace_types::TenantId;

use crate::error::DispatcherError;
use crate::job::declared_name::{DeclaredName, UPGRADES, check_name};
use crate::options::JobManagerOptions;
use crate::tenancy::folders;

/// Maximum size of a revision, in bytes. It has a few versions, each with its arguments and options.
const REVISION_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// Number of revisions that are kept, so that a slow writer finds its number taken.
const REVISIONS_KEPT: u64 = 16;

const READ_TRIES_MAX: u32 = 3;

/// The declarations of a tenant.
pub(crate) struct DeclarationStore<'a> {
    storage: &'a StorageAccess,
    folder: StorageLocation,
}

async fn revisions(store: &CheckpointStore, name: &DeclaredName) -> Result<Vec<u64>, DispatcherError> {
    let objects = store.objects(Some(&name.to_string())).await?;
    Ok(objects.iter().filter_map(|object| object.path.rsplit('/').next()?.parse().ok()).collect())
}

impl<'a> DeclarationStore<'a> {
    pub(crate) fn of(options: &'a JobManagerOptions, tenant: &TenantId) -> Self {
        Self { storage: &options.storage, folder: folders::declarations(options, tenant) }
    }

    /// Returns the names of an owner's jobs.
    pub(crate) async fn names(&self, owner: &str) -> Result<Vec<DeclaredName>, DispatcherError> {
        check_name("an owner", owner)?;
        let Some(store) = folders::open(self.storage, &self.folder.join(owner)).await? else { return Ok(Vec::new()) };
        let mut names = store.folders().await?;
        names.sort();
        Ok(names.iter().filter_map(|name| DeclaredName::new(owner, name).ok()).collect())
    }

    /// Returns the declarations that stand for upgrades.
    pub(crate) async fn upgrades(&self) -> Result<Vec<(DeclaredName, Declaration)>, DispatcherError> {
        let Some(store) = folders::open(self.storage, &self.folder.join(UPGRADES)).await? else {
            return Ok(Vec::new());
        };
        let mut found = Vec::new();
        for name in store.folders().await?.iter().filter_map(|job| job.parse().ok()).map(DeclaredName::of_upgrade) {
            let (_, declaration) = self.read(&name).await?;
            found.push((name, declaration));
        }
        Ok(found)
    }

    /// Returns the names of all the tenant's declarations, with those of upgrades.
    pub(crate) async fn all(&self) -> Result<BTreeSet<DeclaredName>, DispatcherError> {
        let Some(store) = folders::open(self.storage, &self.folder).await? else { return Ok(BTreeSet::new()) };
        let objects = store.objects(None).await?;
        Ok(objects.iter().filter_map(|object| DeclaredName::parse(object.path.rsplit_once('/')?.0)).collect())
    }

    /// Returns the newest revision of a declaration. Revision 0 is the empty one.
    pub(crate) async fn read(&self, name: &DeclaredName) -> Result<(u64, Declaration), DispatcherError> {
        let Some(store) = folders::open(self.storage, &self.folder).await? else { return Ok(Default::default()) };

        // A revision vanishes after it was listed if the declaration is being removed.
        for _ in 0..READ_TRIES_MAX {
            let Some(revision) = revisions(&store, name).await?.into_iter().max() else {
                return Ok(Default::default());
            };
            let path = format!("{name}/{revision}");
            let Some(json) = store.read_start(&path, REVISION_BYTES_MAX).await? else { continue };

            let unreadable =
                |error| DispatcherError::Internal(format!("{} cannot be read: {error}", store.full_name(&path)));
            return Ok((revision, serde_json::from_slice(&json).map_err(unreadable)?));
        }
        Err(DispatcherError::Unavailable(format!("the declaration of {name} has just changed: try again")))
    }

    /// Writes the revision after the one that was read.
    ///
    /// # Errors
    /// [`DispatcherError::Unavailable`] if another writer came first, or the storage fails.
    pub(crate) async fn write(
        &self,
        name: &DeclaredName,
        read: u64,
        next: &Declaration,
    ) -> Result<(), DispatcherError> {
        let json = serde_json::to_vec(next).map_err(|error| DispatcherError::Internal(error.to_string()))?;
        // A write creates only one level of folders.
        let owned = folders::create(self.storage, &self.folder.join(name.folder())).await?;
        owned.write_once(&format!("{}/{}", name.name, read + 1), vec![json.into()]).await?;
        if read < REVISIONS_KEPT {
            return Ok(());
        }

        let tidied = async {
            let store = folders::create(self.storage, &self.folder).await?;
            let old = revisions(&store, name).await?.into_iter().filter(|old| old + REVISIONS_KEPT <= read);
            let old: Vec<_> = old.map(|old| format!("{name}/{old}")).collect();
            Ok::<_, DispatcherError>(store.delete(old).await?)
        };
        if let Err(error) = tidied.await {
            tracing::warn!(%name, %error, "old revisions of a declaration could not be deleted");
        }
        Ok(())
    }

    pub(crate) fn is_in_s3(&self) -> bool {
        matches!(self.folder, StorageLocation::S3 { .. })
    }

    /// Deletes a declaration, and returns its newest revision. Old revisions go first, so that none of them ever becomes
    /// the newest.
    pub(crate) async fn remove(&self, name: &DeclaredName) -> Result<u64, DispatcherError> {
        let Some(store) = folders::open(self.storage, &self.folder).await? else { return Ok(0) };
        let mut revisions = revisions(&store, name).await?;
        revisions.sort_unstable();
        for revision in &revisions {
            store.delete([format!("{name}/{revision}")]).await?;
        }
        self.storage.delete_folder(&self.folder.join(name.folder()).join(&name.name)).await?;
        Ok(revisions.last().copied().unwrap_or(0))
    }
}
