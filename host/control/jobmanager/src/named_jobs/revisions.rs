//! The files with the revisions of a tenant's declarations: `declarations/OWNER/NAME/REVISION` in the cluster's storage.
//!
//! A file has a whole declaration, with its history. The metadata log says which revision is current (`store.rs`).
//!
//! Invariant: a file is written once.

use std::collections::BTreeMap;

use millrace_job_core::declared::Declaration;
use millrace_storage::{StorageAccess, StorageLocation};
use millrace_types::TenantId;

use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::options::JobManagerOptions;
use crate::tenancy::folders;

/// Maximum size of a revision, in bytes. It has a few versions, each with its arguments and options.
const REVISION_BYTES_MAX: u64 = 16 * 1024 * 1024;

pub(crate) struct RevisionFiles<'a> {
    storage: &'a StorageAccess,
    folder: StorageLocation,
}

pub(super) fn to_json(declaration: &Declaration) -> Result<Vec<u8>, DispatcherError> {
    serde_json::to_vec(declaration).map_err(|error| DispatcherError::Internal(error.to_string()))
}

pub(super) fn from_json(name: &DeclaredName, revision: u64, json: &[u8]) -> Result<Declaration, DispatcherError> {
    let unreadable = |error| {
        format!(
            "revision {revision} of the declaration {name} is damaged ({error}): an admin has to restore or delete its file"
        )
    };
    serde_json::from_slice(json).map_err(|error| DispatcherError::Internal(unreadable(error)))
}

impl<'a> RevisionFiles<'a> {
    pub(crate) fn of(options: &'a JobManagerOptions, tenant: &TenantId) -> Self {
        Self { storage: &options.storage, folder: folders::declarations(options, tenant) }
    }

    /// Returns the revisions of one name, or of all.
    pub(super) async fn list(&self, only: Option<&DeclaredName>) -> Result<Vec<(DeclaredName, u64)>, DispatcherError> {
        let Some(store) = folders::open(self.storage, &self.folder).await? else { return Ok(Vec::new()) };
        let objects = store.objects(only.map(DeclaredName::to_string).as_deref()).await?;
        let parse = |path: &str| {
            let (name, revision) = path.rsplit_once('/')?;
            Some((DeclaredName::parse(name)?, revision.parse().ok()?))
        };
        Ok(objects.iter().filter_map(|object| parse(&object.path)).collect())
    }

    /// Returns the highest revision of one name, or of each.
    pub(super) async fn newest(
        &self,
        only: Option<&DeclaredName>,
    ) -> Result<BTreeMap<DeclaredName, u64>, DispatcherError> {
        let mut revisions = self.list(only).await?;
        revisions.sort();
        Ok(revisions.into_iter().collect())
    }

    /// Returns `None` if the file is missing.
    pub(super) async fn read(
        &self,
        name: &DeclaredName,
        revision: u64,
    ) -> Result<Option<Declaration>, DispatcherError> {
        let Some(store) = folders::open(self.storage, &self.folder).await? else { return Ok(None) };
        let json = store.read_start(&format!("{name}/{revision}"), REVISION_BYTES_MAX).await?;
        json.map(|json| from_json(name, revision, &json)).transpose()
    }

    /// # Errors
    /// [`DispatcherError::Unavailable`] if the file exists, or the storage fails.
    pub(super) async fn write(
        &self,
        name: &DeclaredName,
        revision: u64,
        declaration: &Declaration,
    ) -> Result<(), DispatcherError> {
        // A write creates only one level of folders.
        let of_owner = folders::create(self.storage, &self.folder.join(name.owner())).await?;
        Ok(of_owner.write_once(&format!("{}/{revision}", name.name), vec![to_json(declaration)?.into()]).await?)
    }

    pub(super) async fn delete(&self, revisions: &[(DeclaredName, u64)]) -> Result<(), DispatcherError> {
        let Some(store) = folders::open(self.storage, &self.folder).await? else { return Ok(()) };
        store.delete(revisions.iter().map(|(name, revision)| format!("{name}/{revision}"))).await?;

        if let StorageLocation::Local(folder) = &self.folder {
            for (name, _) in revisions {
                // This fails unless the name's last revision is gone.
                let _ = tokio::fs::remove_dir(folder.join(name.to_string())).await;
            }
        }
        Ok(())
    }
}
