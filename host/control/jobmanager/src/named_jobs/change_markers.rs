//! Marks the unfinished changes of all tenants in one folder, so that a new leader finds them with a single listing.
//!
//! Invariant: a marker is written before its change is stored, and deleted after the change has ended.

use bytes::Bytes;
use millrace_storage::StorageLocation;
use millrace_types::{JobId, TenantId, Timestamp};

use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::options::JobManagerOptions;
use crate::tenancy::folders;

/// The folder lies beside those of the tenants, none of which can have this name.
const FOLDER: &str = "changes.internal";

/// More than the longest content of a marker, which is `TENANT/OWNER/NAME`.
const MARKER_BYTES_MAX: u64 = 1_024;

pub(crate) struct Marker {
    pub(crate) change: JobId,
    pub(crate) tenant: TenantId,
    pub(crate) name: DeclaredName,
    pub(crate) written_at: Timestamp,
}

fn folder(options: &JobManagerOptions) -> StorageLocation {
    options.tenants_dir.join(FOLDER)
}

pub(crate) async fn write(
    options: &JobManagerOptions,
    change: JobId,
    tenant: &TenantId,
    name: &DeclaredName,
) -> Result<(), DispatcherError> {
    let store = folders::create(&options.storage, &folder(options)).await?;
    Ok(store.write_once(&change.to_string(), vec![Bytes::from(format!("{tenant}/{name}"))]).await?)
}

pub(crate) async fn delete(options: &JobManagerOptions, change: JobId) -> Result<(), DispatcherError> {
    let Some(store) = folders::open(&options.storage, &folder(options)).await? else { return Ok(()) };
    Ok(store.delete([change.to_string()]).await?)
}

pub(crate) async fn list(options: &JobManagerOptions) -> Result<Vec<Marker>, DispatcherError> {
    let Some(store) = folders::open(&options.storage, &folder(options)).await? else { return Ok(Vec::new()) };

    let mut markers = Vec::new();
    for object in store.objects(None).await? {
        let Ok(change) = object.path.parse() else { continue };
        let Some(content) = store.read_start(&object.path, MARKER_BYTES_MAX).await? else { continue };
        if let Some((tenant, name)) = parse(&content) {
            markers.push(Marker { change, tenant, name, written_at: object.modified_at });
        }
    }
    Ok(markers)
}

fn parse(content: &[u8]) -> Option<(TenantId, DeclaredName)> {
    let (tenant, name) = std::str::from_utf8(content).ok()?.split_once('/')?;
    Some((TenantId::new(tenant).ok()?, DeclaredName::parse(name)?))
}
