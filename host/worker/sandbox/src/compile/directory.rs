//! The private directory into which the compile children of this process write.
//!
//! Each process creates its own directory and locks a file in it. At startup, it removes the directories of processes
//! that have ended.

use std::fs::{DirBuilder, File, Permissions};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

use rustix::fs::{FlockOperation, flock};
use tempfile::TempDir;

const PREFIX: &str = "process-";
const LOCK: &str = "lock";

/// The private directory, which is removed when this is dropped.
#[derive(Debug)]
pub(super) struct PrivateDirectory {
    directory: TempDir,
    /// Held until the process ends, even if it is killed.
    _lock: File,
}

impl PrivateDirectory {
    pub(super) fn new(parent: &Path) -> std::io::Result<Self> {
        std::fs::create_dir_all(parent)?;
        // Holds this lock until the function returns. Otherwise another process could see the new directory before its
        // file is locked, and remove it as abandoned.
        let all = File::create(parent.join(LOCK))?;
        flock(&all, FlockOperation::LockExclusive)?;
        remove_abandoned(parent);
        let private = Permissions::from_mode(0o700);
        let directory = tempfile::Builder::new().prefix(PREFIX).permissions(private).tempdir_in(parent)?;
        let lock = File::create(directory.path().join(LOCK))?;
        flock(&lock, FlockOperation::NonBlockingLockExclusive)?;
        Ok(Self { directory, _lock: lock })
    }

    /// Returns a subdirectory, which is created if necessary.
    pub(super) fn subdirectory(&self, name: &str) -> std::io::Result<PathBuf> {
        let path = self.directory.path().join(name);
        match DirBuilder::new().mode(0o700).create(&path) {
            Err(error) if error.kind() != std::io::ErrorKind::AlreadyExists => Err(error),
            _ => Ok(path),
        }
    }
}

/// Removes the directories of processes that no longer hold their lock.
fn remove_abandoned(parent: &Path) {
    let Ok(entries) = std::fs::read_dir(parent) else { return };
    for path in entries.flatten().map(|entry| entry.path()) {
        let ours = path.file_name().and_then(|name| name.to_str()).is_some_and(|name| name.starts_with(PREFIX));
        let Ok(lock) = File::open(path.join(LOCK)) else { continue };
        if ours
            && flock(&lock, FlockOperation::NonBlockingLockExclusive).is_ok()
            && let Err(error) = std::fs::remove_dir_all(&path)
        {
            tracing::warn!(path = %path.display(), %error, "cannot delete the compiler output of an ended process");
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_directory_is_private_and_outlives_nobody() {
        let root = tempfile::tempdir().unwrap();
        let first = PrivateDirectory::new(root.path()).unwrap();
        let path = first.subdirectory("default").unwrap();
        assert_eq!(first.subdirectory("default").unwrap(), path);
        let mode = std::fs::metadata(first.directory.path()).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o700);

        // The directory of a killed process: nobody holds its lock.
        let abandoned = root.path().join("process-killed");
        std::fs::create_dir(&abandoned).unwrap();
        std::fs::write(abandoned.join(LOCK), "").unwrap();
        let second = PrivateDirectory::new(root.path()).unwrap();
        assert!(!abandoned.exists());
        assert!(path.exists(), "a living process keeps its own");
        drop((first, second));
        let left = std::fs::read_dir(root.path()).unwrap().map(|entry| entry.unwrap().file_name());
        assert_eq!(left.collect::<Vec<_>>(), [LOCK]);
    }
}
