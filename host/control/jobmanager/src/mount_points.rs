//! Remembers on which mounts a JobManager has found its configured directories, also across restarts.
//!
//! A machine may boot before its file server. The directories' paths then lead to its own disk, where the cluster's files
//! seem to be missing and new ones are lost to the others. Nothing in such a directory tells it from a new one, so the
//! data directory keeps a record of the mounts.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use millrace_protocol::FolderIdentity;
use millrace_storage::{StorageAccess, StorageLocation};

/// The name of the record in the data directory.
pub const MOUNTS_FILE: &str = "mounts.json";

/// The mount point of each directory that has one apart from the data directory's.
type Known = BTreeMap<PathBuf, PathBuf>;

/// The mounts of the directories that the options name.
#[derive(Debug)]
pub struct MountPoints {
    data_dir: PathBuf,
    directories: Vec<PathBuf>,
    storage: StorageAccess,
    /// The mount points that the storage checks at each use. Locked during a check.
    guarded: Mutex<BTreeSet<PathBuf>>,
}

impl MountPoints {
    /// Watches these directories.
    pub fn new(data_dir: &Path, directories: Vec<PathBuf>, storage: StorageAccess) -> Self {
        Self { data_dir: data_dir.to_owned(), directories, storage, guarded: Mutex::default() }
    }

    /// Records new mounts, and makes the storage refuse them once they disappear. Blocks.
    ///
    /// # Errors
    /// If a directory has lost its mount, or the record cannot be used.
    pub fn check(&self) -> Result<(), String> {
        if self.directories.is_empty() {
            return Ok(());
        }
        let Some(mounts) = millrace_os::mounts::mount_points() else { return Ok(()) };
        self.check_with(&mounts)
    }

    fn check_with(&self, mounts: &[PathBuf]) -> Result<(), String> {
        // A dead file server blocks a check for ever. Further checks must not pile up behind it.
        let mut guarded = match self.guarded.try_lock() {
            Ok(guarded) => guarded,
            Err(std::sync::TryLockError::WouldBlock) => return Ok(()),
            Err(std::sync::TryLockError::Poisoned(error)) => PoisonError::into_inner(error),
        };
        let file = self.data_dir.join(MOUNTS_FILE);
        let unusable = |error: io::Error| format!("cannot use {}: {error}", file.display());
        let known = read(&file).map_err(unusable)?;

        let own_mount = mount_of(&self.data_dir, mounts);
        let mut found = Known::new();
        for directory in &self.directories {
            let mount = mount_of(directory, mounts);
            if let Some(earlier) = known.get(directory).filter(|earlier| !mount.starts_with(earlier)) {
                return Err(format!(
                    "nothing is mounted at {}, where the cluster keeps files: mount it on this machine. If you have \
                     moved the files to another disk, delete {}",
                    earlier.display(),
                    file.display()
                ));
            }
            if !own_mount.starts_with(&mount) {
                found.insert(directory.clone(), mount);
            }
        }
        if found != known {
            write(&self.data_dir, &file, &found).map_err(unusable)?;
        }

        for mount in found.into_values() {
            // The mount point is its own landmark: without the mount, it is another folder.
            let Ok(metadata) = mount.metadata() else { continue };
            if guarded.insert(mount.clone()) {
                self.storage.guard_mount(&mount, &mount);
            }
            let identity = FolderIdentity { device: metadata.dev(), inode: metadata.ino() };
            self.storage.confirm_mount(&StorageLocation::Local(mount), Some(identity));
        }
        Ok(())
    }
}

/// Returns the innermost mount point above a path, which need not exist yet.
fn mount_of(path: &Path, mounts: &[PathBuf]) -> PathBuf {
    let existing = path.ancestors().find_map(|folder| folder.canonicalize().ok()).unwrap_or_default();
    let mount = existing.ancestors().find(|folder| mounts.iter().any(|mount| mount == folder));
    mount.unwrap_or(Path::new("/")).to_owned()
}

fn read(file: &Path) -> io::Result<Known> {
    match std::fs::read(file) {
        Ok(bytes) => Ok(serde_json::from_slice(&bytes)?),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Known::new()),
        Err(error) => Err(error),
    }
}

fn write(folder: &Path, file: &Path, known: &Known) -> io::Result<()> {
    let mut new = tempfile::NamedTempFile::new_in(folder)?;
    new.write_all(&serde_json::to_vec_pretty(known)?)?;
    new.as_file().sync_all()?;
    new.persist(file)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_directory_that_has_had_a_mount_is_refused_without_it() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().canonicalize().unwrap();
        let (share, hidden) = (root.join("the share"), root.join("hidden"));
        let savepoints = share.join("savepoints");
        std::fs::create_dir(&share).unwrap();

        let unmounted = [PathBuf::from("/")];
        let mounted = [PathBuf::from("/"), share.clone()];
        let start = |storage: &StorageAccess| MountPoints::new(&root, vec![savepoints.clone()], storage.clone());

        // The mount may come after the first start.
        let storage = StorageAccess::default();
        let running = start(&storage);
        running.check_with(&unmounted).unwrap();
        running.check_with(&mounted).unwrap();

        std::fs::rename(&share, &hidden).unwrap();
        std::fs::create_dir(&share).unwrap();
        assert!(storage.create(&StorageLocation::Local(savepoints.clone())).is_err());
        assert!(running.check_with(&unmounted).is_err());
        let refusal = start(&StorageAccess::default()).check_with(&unmounted).unwrap_err();
        assert!(refusal.starts_with(&format!("nothing is mounted at {}", share.display())), "{refusal}");

        // A file system that is mounted again may have another identity.
        running.check_with(&mounted).unwrap();
        storage.create(&StorageLocation::Local(savepoints.clone())).unwrap();

        std::fs::remove_file(root.join(MOUNTS_FILE)).unwrap();
        start(&StorageAccess::default()).check_with(&unmounted).unwrap();
    }
}
