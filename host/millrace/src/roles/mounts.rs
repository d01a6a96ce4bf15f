//! Keeps a JobManager from starting on a directory that lacks its mount. It would create its folders on the local disk,
//! and take the cluster's files for lost. A service manager starts it again until the mount is there.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Result, ensure};
use millrace_jobmanager::MountPoints;
use millrace_storage::{StorageAccess, StorageLocation};

use crate::config::{self, Configuration};

/// Checks the configured directories against the mounts that they have had before, and returns their guard.
pub(crate) fn check(
    configuration: &Configuration,
    data_dir: &Path,
    storage: &StorageAccess,
) -> Result<Arc<MountPoints>> {
    let mut directories = Vec::new();
    for option in [config::HA_STORAGE_DIR, config::CHECKPOINT_DIR, config::SAVEPOINT_DIR] {
        if let Some(StorageLocation::Local(directory)) = configuration.location(option)? {
            directories.push(directory);
        }
    }

    let mount_points = MountPoints::new(data_dir, directories, storage.clone());
    mount_points.check().map_err(anyhow::Error::msg)?;
    Ok(Arc::new(mount_points))
}

/// Checks that a cluster that was just restored has its shared directory. Its machine may be new, and know no mounts. Only
/// this start recovers the changes since the backup, so without the directory they would be dropped.
pub(crate) fn check_restored(configuration: &Configuration, restore_marker: &Path) -> Result<()> {
    let Some(StorageLocation::Local(shared)) = configuration.location(config::HA_STORAGE_DIR)? else { return Ok(()) };
    let blobs = shared.join("blob");
    ensure!(
        !restore_marker.try_exists()? || blobs.try_exists()?,
        "the metadata was restored, but {} has no files of the cluster: mount it on this machine. If its files are lost, \
         create the empty directory {}",
        shared.display(),
        blobs.display()
    );
    Ok(())
}
