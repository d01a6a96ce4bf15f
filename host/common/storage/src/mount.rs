//! Refuses to use a shared directory while it is not mounted.
//!
//! Without its mount, the path leads to an empty local directory. A process would find its files missing there, and what it
//! wrote would be lost to the others. So each use first checks a landmark: a folder that only a starting process creates.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use millrace_protocol::FolderIdentity;

/// The guarded directories. Clones share them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Mounts(Arc<Mutex<Vec<Mount>>>);

#[derive(Debug, Clone)]
struct Mount {
    root: PathBuf,
    landmark: PathBuf,
    /// The landmark that is known to be the shared one. An earlier start without the mount may have left another one.
    confirmed: Option<FolderIdentity>,
}

impl Mounts {
    pub(crate) fn guard(&self, root: &Path, landmark: &Path) {
        self.lock().push(Mount { root: root.to_owned(), landmark: landmark.to_owned(), confirmed: None });
    }

    pub(crate) fn confirm(&self, landmark: &Path, identity: Option<FolderIdentity>) {
        if let Some(mount) = self.lock().iter_mut().find(|mount| mount.landmark == landmark) {
            mount.confirmed = identity;
        }
    }

    /// Checks the mounts that a path lies below. Blocks.
    pub(crate) fn check(&self, path: &Path) -> io::Result<()> {
        // The lock is released first, because a dead file server may block the check for ever.
        let above: Vec<Mount> = self.lock().iter().filter(|mount| path.starts_with(&mount.root)).cloned().collect();
        above.iter().try_for_each(Mount::check)
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Mount>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Mount {
    fn check(&self) -> io::Result<()> {
        let found = self.landmark.metadata().map(|it| FolderIdentity { device: it.dev(), inode: it.ino() });
        match found {
            Ok(found) if self.confirmed.is_none_or(|confirmed| confirmed == found) => Ok(()),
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
        let identity = StorageProbe::new(&access).probe(blobs.location()).await.unwrap();
        access.confirm_mount(blobs.location(), identity);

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

    #[test]
    fn each_directory_depends_on_its_own_landmark() {
        let folder = tempfile::tempdir().unwrap();
        let access = StorageAccess::default();
        let [mounted, lost] = ["mounted", "lost"].map(|name| folder.path().join(name));
        access.guard_mount(&mounted, &mounted.join("landmark"));
        access.guard_mount(&lost, &lost.join("landmark"));
        std::fs::create_dir_all(mounted.join("landmark")).unwrap();

        assert!(access.create(&StorageLocation::Local(mounted.join("job"))).is_ok());
        assert!(access.create(&StorageLocation::Local(lost.join("job"))).is_err());
    }
}
