//! Marks the unfinished changes of the tenants whose declarations are not in the metadata log yet. A leader of release
//! 0.7 finds changes only through these markers.
//!
//! Invariant: a marker is written before its change is stored, and deleted after the change has ended.

use bytes::Bytes;
use millrace_storage::StorageLocation;
use millrace_types::{JobId, TenantId};

use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::options::JobManagerOptions;
use crate::tenancy::folders;

/// More than the longest content of a marker, which is `TENANT/OWNER/NAME`.
const MARKER_BYTES_MAX: u64 = 1_024;

/// The folder lies beside those of the tenants, none of which can have this name.
fn folder(options: &JobManagerOptions) -> StorageLocation {
    options.tenants_dir.join("changes.internal")
}

pub(super) async fn write(
    options: &JobManagerOptions,
    change: JobId,
    tenant: &TenantId,
    name: &DeclaredName,
) -> Result<(), DispatcherError> {
    let store = folders::create(&options.storage, &folder(options)).await?;
    Ok(store.write_once(&change.to_string(), vec![Bytes::from(format!("{tenant}/{name}"))]).await?)
}

pub(super) async fn delete(options: &JobManagerOptions, change: JobId) -> Result<(), DispatcherError> {
    let Some(store) = folders::open(&options.storage, &folder(options)).await? else { return Ok(()) };
    Ok(store.delete([change.to_string()]).await?)
}

pub(super) async fn delete_all(options: &JobManagerOptions) -> Result<(), DispatcherError> {
    Ok(options.storage.delete_folder(&folder(options)).await?)
}

pub(super) async fn list(options: &JobManagerOptions) -> Result<Vec<(TenantId, DeclaredName)>, DispatcherError> {
    let Some(store) = folders::open(&options.storage, &folder(options)).await? else { return Ok(Vec::new()) };

    let mut marked = Vec::new();
    for object in store.objects(None).await? {
        let content = store.read_start(&object.path, MARKER_BYTES_MAX).await?;
        marked.extend(content.and_then(|content| parse(&content)));
    }
    Ok(marked)
}

fn parse(content: &[u8]) -> Option<(TenantId, DeclaredName)> {
    let (tenant, name) = std::str::from_utf8(content).ok()?.split_once('/')?;
    Some((TenantId::new(tenant).ok()?, DeclaredName::parse(name)?))
}
