//! The folders of checkpoints and savepoints, and who may access them.
//!
//! Invariants:
//! - Every location returned here means the same in every process: local paths are absolute.
//! - A folder that a client names lies within the roots of file connectors if it is local, and within those of S3
//!   otherwise. A folder from the cluster's configuration may lie elsewhere: then only the tenant that wrote its files
//!   may restore them.
//! - Of the cluster's own folders, a client can name only its tenant's part of those for checkpoints and savepoints.

use std::path::Path;
use std::sync::PoisonError;

use millrace_connector_api::{Contents, FileRoots};
use millrace_storage::{METADATA_FILE, StorageLocation};
use millrace_types::{JobId, SAVEPOINT_FOLDER_BYTES_MAX, TenantId};

use crate::error::{DispatcherError, lost_task};
use crate::options::JobManagerOptions;
use crate::tenancy::folders;

/// The folders of the cluster in which a client may place state.
const WRITABLE: &[Contents] = &[Contents::Checkpoints, Contents::Savepoints];

/// The folders of the cluster from which a client may restore what another tenant wrote: savepoints can be moved there.
const READABLE: &[Contents] = &[Contents::Savepoints];

/// A folder that state is restored from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RestoreFolder {
    pub(crate) location: StorageLocation,
    /// Whether the folder is outside the roots. Only the tenant that wrote such a folder may read it.
    pub(crate) own_only: bool,
}

/// Resolves a folder that a client named. Fails if the folder is outside the roots.
pub(crate) async fn within_roots(
    options: &JobManagerOptions,
    tenant: &TenantId,
    path: &str,
) -> Result<StorageLocation, DispatcherError> {
    resolve(options, tenant, folders::roots_with_own(options, tenant).for_state_of(tenant, WRITABLE), path).await
}

async fn resolve(
    options: &JobManagerOptions,
    tenant: &TenantId,
    roots: FileRoots,
    path: &str,
) -> Result<StorageLocation, DispatcherError> {
    if StorageLocation::is_s3_text(path) {
        let location = s3(path)?;
        if !options.s3_roots.of_tenant(tenant).cover(&location) {
            return Err(outside(&location));
        }
        let is_reserved = roots.is_reserved(Path::new(&location.to_string()));
        return if is_reserved { Err(reserved(&location)) } else { check_length(location) };
    }
    let path = local(path).to_owned();
    let resolved =
        tokio::task::spawn_blocking(move || roots.resolve(&path)).await.map_err(|error| lost_task(&error))?;
    let resolved = resolved.map_err(|error| DispatcherError::Invalid(error.to_string()))?;
    check_length(StorageLocation::Local(resolved))
}

fn s3(path: &str) -> Result<StorageLocation, DispatcherError> {
    StorageLocation::parse(path).map_err(|error| DispatcherError::Invalid(error.to_string()))
}

fn outside(location: &StorageLocation) -> DispatcherError {
    DispatcherError::Invalid(format!(
        "{location} is outside the allowed locations: add it, or a prefix of it, to the cluster's option file.roots"
    ))
}

fn reserved(location: &StorageLocation) -> DispatcherError {
    DispatcherError::Invalid(format!("the cluster keeps its own files in {location}: choose another directory"))
}

/// Returns a tenant's part of a folder of the cluster. The default tenant has the folder itself, as in Flink.
pub(crate) fn of_tenant(folder: &StorageLocation, tenant: &TenantId) -> StorageLocation {
    if *tenant == TenantId::default_tenant() { folder.clone() } else { folder.join(tenant.as_str()) }
}

/// Returns a new folder for a savepoint, with a name like Flink's.
pub(crate) async fn savepoint_folder(
    options: &JobManagerOptions,
    configured: Option<&StorageLocation>,
    stated: Option<&str>,
    (tenant, job): (&TenantId, JobId),
) -> Result<StorageLocation, DispatcherError> {
    let parent = match (stated.filter(|path| !path.is_empty()), configured) {
        (Some(path), _) => within_roots(options, tenant, path).await?,
        (None, Some(folder)) => of_tenant(folder, tenant),
        (None, None) => folders::savepoints(options, tenant),
    };
    let job = job.to_string();
    let random: [u8; 6] = rand::random();
    let random: String = random.iter().map(|byte| format!("{byte:02x}")).collect();
    check_length(parent.join(&format!("savepoint-{}-{random}", job.get(..6).unwrap_or_default())))
}

/// Returns the folder of a savepoint or retained checkpoint. The client names the folder or the `_metadata` file in it.
pub(crate) async fn restore_folder(
    options: &JobManagerOptions,
    tenant: &TenantId,
    path: &str,
) -> Result<RestoreFolder, DispatcherError> {
    let path = local(path);
    let folder = path.strip_suffix(METADATA_FILE).filter(|rest| rest.ends_with('/')).unwrap_or(path);
    let roots = folders::roots_with_own(options, tenant).for_state_of(tenant, READABLE);
    let found = match resolve(options, tenant, roots.clone(), folder).await {
        Ok(location) => RestoreFolder { location, own_only: false },
        // Uploaded savepoints have the name of a tenant of another cluster.
        Err(_) if let Some(location) = within(folder, [&folders::savepoints(options, tenant)]).await => {
            RestoreFolder { location: check_length(location)?, own_only: false }
        }
        Err(refused) => {
            let former = options.former_checkpoint_dirs.lock().unwrap_or_else(PoisonError::into_inner).clone();
            let configured: Vec<_> =
                [&options.checkpoint_dir].into_iter().chain(&options.savepoint_dir).chain(&former).collect();
            RestoreFolder { location: check_length(within(folder, configured).await.ok_or(refused)?)?, own_only: true }
        }
    };
    // A disposal deletes the folder with everything in it.
    let encloses = roots.encloses_reserved(Path::new(&found.location.to_string()));
    if encloses { Err(reserved(&found.location)) } else { Ok(found) }
}

/// Resolves a folder that lies in one of the cluster's.
async fn within<'a>(
    folder: &str,
    of_cluster: impl IntoIterator<Item = &'a StorageLocation, IntoIter: Send> + Send,
) -> Option<StorageLocation> {
    let location = canonical(StorageLocation::parse(folder).ok()?).await?;
    for known in of_cluster {
        if canonical(known.clone()).await.is_some_and(|known| location.is_within(&known)) {
            return Some(location);
        }
    }
    None
}

async fn canonical(location: StorageLocation) -> Option<StorageLocation> {
    match location {
        StorageLocation::Local(path) => Some(StorageLocation::Local(match tokio::fs::canonicalize(&path).await {
            Ok(path) => path,
            // A savepoint that was deleted should be reported as missing, and not as forbidden.
            Err(_) if tokio::fs::symlink_metadata(&path).await.is_err() => {
                tokio::fs::canonicalize(path.parent()?).await.ok()?.join(path.file_name()?)
            }
            Err(_) => return None,
        })),
        StorageLocation::S3 { .. } => Some(location),
    }
}

/// Strips the scheme of a local path as Flink writes it: `file:/a` is `/a`.
fn local(path: &str) -> &str {
    match path.strip_prefix("file:") {
        Some(rest) if rest.starts_with('/') && !rest.starts_with("//") => rest,
        _ => path,
    }
}

fn check_length(location: StorageLocation) -> Result<StorageLocation, DispatcherError> {
    let bytes = location.to_string().len();
    let unwritable = matches!(&location, StorageLocation::Local(path) if path.to_str().is_none());
    if bytes > SAVEPOINT_FOLDER_BYTES_MAX || unwritable {
        return Err(DispatcherError::Invalid(format!(
            "the checkpoint directory's path has {bytes} bytes, but must be UTF-8 of at most \
             {SAVEPOINT_FOLDER_BYTES_MAX} bytes"
        )));
    }
    Ok(location)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use millrace_connector_api::{AccessPolicy, Reserved};
    use millrace_storage::S3Roots;

    use super::*;

    fn options(roots: FileRoots) -> JobManagerOptions {
        JobManagerOptions {
            policy: AccessPolicy { files: roots, ..AccessPolicy::none() },
            ..JobManagerOptions::default()
        }
    }

    fn tenant() -> TenantId {
        TenantId::default_tenant()
    }

    #[tokio::test]
    async fn savepoints_are_made_within_the_roots_or_where_the_cluster_says() {
        let allowed = tempfile::tempdir().unwrap();
        let elsewhere = tempfile::tempdir().unwrap();
        let options = options(FileRoots::only([allowed.path()]).unwrap());
        let job = JobId::from_bytes([0xab; 16]);
        let target = format!("file:{}", allowed.path().join("mine").display());
        let made = savepoint_folder(&options, None, Some(&target), (&tenant(), job)).await.unwrap();
        let name = made.name().unwrap().to_owned();
        assert!(name.starts_with("savepoint-ababab-") && name.len() == 29, "{name}");
        let refused =
            savepoint_folder(&options, None, Some(&elsewhere.path().to_string_lossy()), (&tenant(), job)).await;
        assert!(matches!(refused, Err(DispatcherError::Invalid(_))), "{refused:?}");
        let configured =
            savepoint_folder(&options, Some(&elsewhere.path().into()), None, (&tenant(), job)).await.unwrap();
        assert!(configured.is_within(&elsewhere.path().into()));
        let options = JobManagerOptions { tenants_dir: elsewhere.path().into(), ..options };
        let unnamed = savepoint_folder(&options, None, None, (&tenant(), job)).await.unwrap();
        assert!(unnamed.is_within(&options.tenants_dir.join(tenant().as_str())), "{unnamed}");
    }

    #[tokio::test]
    async fn the_clusters_own_folders_are_read_by_their_writers_only() {
        let roots = tempfile::tempdir().unwrap();
        let checkpoints = tempfile::tempdir().unwrap();
        let mut options = options(FileRoots::only([roots.path()]).unwrap());
        options.checkpoint_dir = checkpoints.path().into();
        let own = checkpoints.path().join("chk-1");
        std::fs::create_dir(&own).unwrap();
        let found = restore_folder(&options, &tenant(), &format!("{}/_metadata", own.display())).await.unwrap();
        assert_eq!(found, RestoreFolder { location: own.canonicalize().unwrap().as_path().into(), own_only: true });
        let free = roots.path().join("savepoint-1");
        let found = restore_folder(&options, &tenant(), &free.to_string_lossy()).await.unwrap();
        assert!(!found.own_only);
        for outside in ["/etc", "/", "relative"] {
            assert!(restore_folder(&options, &tenant(), outside).await.is_err(), "{outside}");
        }
    }

    #[tokio::test]
    async fn s3_is_reached_within_its_roots_and_where_the_cluster_says() {
        let at = |text: &str| StorageLocation::parse(text).unwrap();
        let mut options = options(FileRoots::unrestricted());
        options.checkpoint_dir = at("s3://cluster/checkpoints");
        options.s3_roots = S3Roots::Only(vec![at("s3://shared/savepoints")]);
        let job = JobId::from_bytes([0xab; 16]);
        let made =
            savepoint_folder(&options, None, Some("s3://shared/savepoints/mine/"), (&tenant(), job)).await.unwrap();
        assert!(
            made.is_within(&at("s3://shared/savepoints/mine")) && made.name().unwrap().starts_with("savepoint-ababab")
        );
        for outside in [
            "s3://shared",
            "s3://shared/savepoints2",
            "s3://cluster/checkpoints",
            "s3://x",
            "s3://shared/savepoints/../x",
        ] {
            let refused = savepoint_folder(&options, None, Some(outside), (&tenant(), job)).await;
            assert!(matches!(refused, Err(DispatcherError::Invalid(_))), "{outside}: {refused:?}");
        }
        for (text, own_only) in
            [("s3://cluster/checkpoints/j/chk-1/_metadata", true), ("s3://shared/savepoints/s", false)]
        {
            let found = restore_folder(&options, &tenant(), text).await.unwrap();
            assert_eq!(found, RestoreFolder { location: at(text.trim_end_matches("/_metadata")), own_only });
        }
        assert!(restore_folder(&options, &tenant(), "s3://elsewhere/s").await.is_err());
    }

    #[tokio::test]
    async fn inside_a_root_a_tenant_names_only_its_own_part_of_the_clusters_folders() {
        let temp = tempfile::tempdir().unwrap();
        let root = temp.path().canonicalize().unwrap();
        std::fs::create_dir_all(root.join("ha/checkpoints/acme/job/chk-1")).unwrap();
        for root in [StorageLocation::Local(root), StorageLocation::parse("s3://bucket").unwrap()] {
            let at = |below: &str| root.join(below).to_string();
            let checkpoints = Reserved { contents: Contents::Checkpoints, ..Reserved::whole(at("ha/checkpoints")) };
            let roots = if let StorageLocation::Local(root) = &root {
                FileRoots::only([root]).unwrap()
            } else {
                FileRoots::none()
            };
            let mut options = options(roots.without([Reserved::whole(at("ha/blob")), checkpoints]));
            options.s3_roots = S3Roots::Only(vec![root.clone()]);
            options.checkpoint_dir = root.join("ha/checkpoints");
            let named_like_it = TenantId::new("ha").unwrap();
            for (tenant, below, is_allowed) in [
                (&tenant(), "ha/checkpoints", true),
                (&tenant(), "ha/blob/acme", false),
                (&named_like_it, "ha/mine", true),
                (&named_like_it, "ha/checkpoints/acme", false),
            ] {
                assert_eq!(within_roots(&options, tenant, &at(below)).await.is_ok(), is_allowed, "{}", at(below));
            }
            for tenant in [&tenant(), &named_like_it] {
                assert!(restore_folder(&options, tenant, &at("ha/checkpoints/acme/job/chk-1")).await.unwrap().own_only);
                for below in ["ha", "ha/blob/acme"] {
                    assert!(restore_folder(&options, tenant, &at(below)).await.is_err(), "{}", at(below));
                }
            }
        }
    }

    #[tokio::test]
    async fn tenants_have_folders_of_their_own() {
        let roots = tempfile::tempdir().unwrap();
        let savepoints = tempfile::tempdir().unwrap();
        let options = options(FileRoots::only([roots.path()]).unwrap());
        let acme = TenantId::new("acme").unwrap();
        let job = JobId::from_bytes([0xab; 16]);
        let target = |folder: &str| roots.path().join(folder).to_string_lossy().into_owned();
        let made = async |folder: &str| savepoint_folder(&options, None, Some(&target(folder)), (&acme, job)).await;
        assert!(made("acme/savepoints").await.is_ok());
        assert!(made("rival").await.is_err() && restore_folder(&options, &acme, &target("rival/s")).await.is_err());
        let configured = savepoint_folder(&options, Some(&savepoints.path().into()), None, (&acme, job)).await.unwrap();
        assert!(configured.is_within(&savepoints.path().join("acme").as_path().into()));
    }
}
