//! Refuses to use the shared directory while it is not mounted.
//!
//! Without its mount, the path leads to an empty local directory. A process would find its files missing there, and what it
//! wrote would be lost to the others. So each use first checks a landmark: a folder that only a starting process creates.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use millrace_protocol::FolderIdentity;

#[derive(Debug)]
pub(crate) struct Mount {
    root: PathBuf,
    landmark: PathBuf,
    /// The landmark that is known to be the shared one. An earlier start without the mount may have left another one.
    confirmed: Mutex<Option<FolderIdentity>>,
}

impl Mount {
    pub(crate) fn new(root: PathBuf, landmark: PathBuf) -> Self {
        Self { root, landmark, confirmed: Mutex::default() }
    }

    pub(crate) fn confirm(&self, identity: Option<FolderIdentity>) {
        *self.confirmed.lock().unwrap_or_else(PoisonError::into_inner) = identity;
    }

    /// Checks the mount, if a path lies below it. Blocks.
    pub(crate) fn check(&self, path: &Path) -> io::Result<()> {
        if !path.starts_with(&self.root) {
            return Ok(());
        }

        let found = self.landmark.metadata().map(|it| FolderIdentity { device: it.dev(), inode: it.ino() });
        let confirmed = *self.confirmed.lock().unwrap_or_else(PoisonError::into_inner);
        match found {
            Ok(found) if confirmed.is_none_or(|confirmed| confirmed == found) => Ok(()),
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Err(io::Error::other(format!(
                "{} is no longer the cluster's shared directory: mount it again on this JobManager's machine",
                self.root.display()
            ))),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use bytes::Bytes;
    use millrace_types::{BlobKind, TenantId};

    use crate::{CheckpointStoreError, StorageAccess, StorageLocation, StorageProbe};

    #[tokio::test]
    async fn nothing_is_written_or_found_missing_below_a_lost_mount() {
        let folder = tempfile::tempdir().unwrap();
        let (root, hidden) = (folder.path().join("shared"), folder.path().join("hidden"));
        let (landmark, streams) = (root.join("blob"), StorageLocation::Local(root.join("streams")));
        let access = StorageAccess::default();
        access.guard_mount(&root, &landmark);
        let blobs = access.blobs(&landmark.as_path().into()).unwrap();
        let put = async || blobs.put(&TenantId::default_tenant(), BlobKind::Bundle, Bytes::from("a")).await;
        access.confirm_mount(StorageProbe::new(&access).probe(blobs.location()).await.unwrap());

        std::fs::rename(&root, &hidden).unwrap();
        std::fs::create_dir(&root).unwrap();
        assert!(matches!(access.open(&streams), Err(CheckpointStoreError::Folder { .. })));
        assert!(access.create(&streams).is_err() && put().await.is_err());
        assert_eq!(std::fs::read_dir(&root).unwrap().count(), 0);
        access.create(&StorageLocation::Local(folder.path().join("elsewhere"))).unwrap();

        // A process has once started without the mount.
        std::fs::create_dir(&landmark).unwrap();
        assert!(access.create(&streams).is_err());

        std::fs::remove_dir_all(&root).unwrap();
        std::fs::rename(&hidden, &root).unwrap();
        assert!(access.create(&streams).is_ok() && put().await.is_ok());
    }
}
