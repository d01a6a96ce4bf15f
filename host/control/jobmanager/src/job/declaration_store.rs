//! Stores declarations in the tenant's part of the cluster's storage, as `declarations/OWNER/NAME/REVISION`.
//!
//! Invariant: a revision is written once. Of two writers that have read the same revision, one fails.

use std::collections::BTreeSet;
use std::fmt;

use millrace_job_core::declared::Declaration;
use millrace_metadata_core::JobSubmission;
use millrace_storage::{CheckpointStore, StorageAccess, StorageLocation};
use millrace_types::{JobId, TenantId};

use crate::error::DispatcherError;
use crate::job::run_settings::DECLARATION;
use crate::options::JobManagerOptions;
use crate::tenancy::folders;

/// Maximum length of an owner and of a job's name, in bytes.
const NAME_BYTES_MAX: usize = 63;

/// Maximum size of a revision, in bytes. It has a few versions, each with its arguments and options.
const REVISION_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// Number of revisions that are kept, so that a slow writer finds its number taken.
const REVISIONS_KEPT: u64 = 16;

const READ_TRIES_MAX: u32 = 3;

/// The owner of the declarations that stand for upgrades. No user can have this name, and release 0.3 skips it.
pub(crate) const UPGRADES: &str = "upgrades.internal";
/// The owner of the versions of materialized tables.
const TABLES: &str = "tables.internal";
/// The owner of deployments. They cannot share one with `apply`, which stops the jobs that its file omits.
const DEPLOYMENTS: &str = "deployments.internal";
/// The owner of the mirrors that `millrace apply` does not manage.
const MIRRORS: &str = "mirrors.internal";

/// Identifies a declared job within its tenant.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct DeclaredName {
    owner: String,
    pub name: String,
}

fn check_name(what: &str, name: &str) -> Result<(), DispatcherError> {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-' || c == '_';
    if (1..=NAME_BYTES_MAX).contains(&name.len()) && name.chars().all(is_allowed) {
        return Ok(());
    }
    Err(DispatcherError::Invalid(format!(
        "\"{name:.80}\" cannot be {what}: use up to {NAME_BYTES_MAX} lower-case letters, digits, - and _"
    )))
}

impl DeclaredName {
    pub(crate) fn new(owner: &str, name: &str) -> Result<Self, DispatcherError> {
        check_name("an owner", owner)?;
        check_name("the name of a declared job", name)?;
        Ok(Self { owner: owner.to_owned(), name: name.to_owned() })
    }

    /// Names a deployment or, with an owner, a job of `millrace apply`.
    pub fn of_deployment(owner: Option<&str>, name: &str) -> Result<Self, DispatcherError> {
        if let Some(owner) = owner {
            return Self::new(owner, name);
        }
        check_name("the name of a deployment", name)?;
        Ok(Self { owner: DEPLOYMENTS.to_owned(), name: name.to_owned() })
    }

    /// Names a mirror, whose name is already in its stored spelling.
    pub fn of_mirror(name: &str) -> Result<Self, DispatcherError> {
        check_name("the name of a mirror", name)?;
        Ok(Self { owner: MIRRORS.to_owned(), name: name.to_owned() })
    }

    /// Returns the declaration that has started a job, if any.
    pub fn of_job(job: &JobSubmission) -> Option<Self> {
        Self::parse(job.settings.get(DECLARATION)?)
    }

    /// Returns whether this is a deployment or a job of `millrace apply`.
    pub fn is_named_job(&self) -> bool {
        ![UPGRADES, TABLES, MIRRORS].contains(&self.owner.as_str())
    }

    /// Returns the owner of a job of `millrace apply`.
    pub fn stated_owner(&self) -> Option<&str> {
        (self.is_named_job() && self.owner != DEPLOYMENTS).then_some(self.owner.as_str())
    }

    /// Names the newest upgrade that was requested for a job's id.
    pub(crate) fn of_upgrade(job: JobId) -> Self {
        Self { owner: UPGRADES.to_owned(), name: job.to_string() }
    }

    /// Names the job of a version of a materialized table.
    pub(crate) fn of_table(table: &str) -> Self {
        Self { owner: TABLES.to_owned(), name: table.to_owned() }
    }

    pub(crate) fn is_deployment(&self) -> bool {
        self.owner == DEPLOYMENTS
    }

    pub(crate) fn is_mirror(&self) -> bool {
        self.owner == MIRRORS
    }

    pub(crate) fn is_upgrade(&self) -> bool {
        self.owner == UPGRADES
    }

    /// Reads what [`fmt::Display`] writes.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        match text.split_once('/')? {
            (UPGRADES, job) => job.parse().ok().map(Self::of_upgrade),
            (TABLES, table) => millrace_connector_api::table::check_name(table).ok().map(|()| Self::of_table(table)),
            (DEPLOYMENTS, name) => Self::of_deployment(None, name).ok(),
            (MIRRORS, name) => Self::of_mirror(name).ok(),
            (owner, name) => Self::new(owner, name).ok(),
        }
    }
}

impl fmt::Display for DeclaredName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.owner, self.name)
    }
}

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
        let owned = folders::create(self.storage, &self.folder.join(&name.owner)).await?;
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

    /// Deletes a declaration. Old revisions go first, so that none of them ever becomes the newest.
    pub(crate) async fn remove(&self, name: &DeclaredName) -> Result<(), DispatcherError> {
        let Some(store) = folders::open(self.storage, &self.folder).await? else { return Ok(()) };
        let mut revisions = revisions(&store, name).await?;
        revisions.sort_unstable();
        for revision in revisions {
            store.delete([format!("{name}/{revision}")]).await?;
        }
        Ok(self.storage.delete_folder(&self.folder.join(&name.owner).join(&name.name)).await?)
    }
}
