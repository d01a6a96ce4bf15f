//! Where a tenant's data lies, and the settings that its tasks get.

use std::path::PathBuf;

use millrace_connector_api::FileRoots;
use millrace_metadata_core::MetadataState;
use millrace_protocol::{OwnFolder, TenantSettings};
use millrace_storage::{CheckpointStore, CheckpointStoreError, StorageAccess, StorageLocation};
use millrace_types::{JobId, Quota, TenantId};

use crate::error::{DispatcherError, blocking};
use crate::options::JobManagerOptions;
use crate::planning::instance_quotas::InstanceQuotas;

/// Returns the tenant's part of the cluster's storage.
pub(crate) fn stored(options: &JobManagerOptions, tenant: &TenantId) -> StorageLocation {
    options.tenants_dir.join(tenant.as_str())
}

/// Returns the folder for uploaded savepoints, and for others if no option names one.
pub(crate) fn savepoints(options: &JobManagerOptions, tenant: &TenantId) -> StorageLocation {
    stored(options, tenant).join("savepoints")
}

/// Returns the folder with a subfolder for each stream.
pub(crate) fn streams(options: &JobManagerOptions, tenant: &TenantId) -> StorageLocation {
    stored(options, tenant).join("streams")
}

/// Returns the folder with a subfolder for the failed records of each job.
pub(crate) fn failed_records(options: &JobManagerOptions, tenant: &TenantId) -> StorageLocation {
    stored(options, tenant).join("failed-records")
}

/// Returns the folder with a subfolder for each owner of declared jobs.
pub(crate) fn declarations(options: &JobManagerOptions, tenant: &TenantId) -> StorageLocation {
    stored(options, tenant).join("declarations")
}

/// Returns what `files://` stands for.
pub(crate) fn own_folder(options: &JobManagerOptions, tenant: &TenantId) -> Option<OwnFolder> {
    // The root `/` allows everything, but is no place for new folders.
    let roots = options.policy.files.folders();
    let has_root = |root: &&PathBuf| roots.iter().any(|other| other.starts_with(root.join(tenant.as_str())));
    let root = roots.iter().find(|root| !has_root(root)).filter(|root| root.parent().is_some());
    let (path, is_stored) = match (root, stored(options, tenant)) {
        (Some(root), _) => (root.join(tenant.as_str()), false),
        (None, StorageLocation::Local(stored)) => (stored.join("files"), true),
        (None, StorageLocation::S3 { .. }) => return None,
    };
    Some(OwnFolder { path: path.to_str()?.to_owned(), is_stored })
}

/// Returns the process's roots, with the tenant's own folder.
pub(crate) fn roots_with_own(options: &JobManagerOptions, tenant: &TenantId) -> FileRoots {
    options.policy.files.with_own(own_folder(options, tenant).as_ref())
}

/// Returns the local folders whose files are the tenant's. The default tenant may use more, but those are the operator's.
pub(crate) fn file_folders(options: &JobManagerOptions, tenant: &TenantId) -> Vec<PathBuf> {
    let roots = roots_with_own(options, tenant).of_tenant(tenant);
    let mut folders: Vec<PathBuf> = roots.own_folder().map(PathBuf::from).into_iter().collect();
    if *tenant != TenantId::default_tenant() {
        // Under the root `/`, a tenant called `usr` must not be billed for the system's files, let alone purge them.
        let in_roots = roots.folders().iter().filter(|folder| folder.ancestors().count() > 2);
        folders.extend(in_roots.filter(|folder| Some(folder.as_path()) != roots.own_folder()).cloned());
    }
    folders
}

/// Returns the tenant's grants as they are now, and the quotas that hold for one of its jobs or else for a new one.
pub(crate) fn settings(
    options: &JobManagerOptions,
    state: &MetadataState,
    tenant: &TenantId,
    job: Option<JobId>,
) -> TenantSettings {
    TenantSettings {
        endpoints: state.grants(tenant).endpoints,
        own_folder: own_folder(options, tenant),
        has_file_quota: state.quota_for(tenant, job, Quota::FileBytes).is_some(),
        memory_bytes_max: state.quota_for(tenant, job, Quota::Memory),
        state_bytes_max: state.quota_for(tenant, job, Quota::StateBytes),
        processor_percent: state.quota_for(tenant, job, Quota::ProcessorPercent),
        instance_limits: InstanceQuotas::of(state, tenant, job).within(&options.sandbox_limits, &Default::default()),
    }
}

/// Opens a folder of the storage; `None` if it does not exist.
pub(crate) async fn open(
    storage: &StorageAccess,
    folder: &StorageLocation,
) -> Result<Option<CheckpointStore>, DispatcherError> {
    let (storage, folder) = (storage.clone(), folder.clone());
    blocking(move || match storage.open(&folder) {
        Err(CheckpointStoreError::Missing { .. }) => Ok(None),
        opened => Ok(Some(opened?)),
    })
    .await
}

/// Opens a folder of the storage, and creates it if it is missing.
pub(crate) async fn create(
    storage: &StorageAccess,
    folder: &StorageLocation,
) -> Result<CheckpointStore, DispatcherError> {
    let (storage, folder) = (storage.clone(), folder.clone());
    blocking(move || Ok(storage.create(&folder)?)).await
}
