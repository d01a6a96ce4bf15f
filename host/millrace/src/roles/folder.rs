//! The data folders of processes.

use std::fs::{DirBuilder, File};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use rustix::fs::{FlockOperation, flock};

/// Maximum number of TaskManagers that use one data folder at the same time.
const TASK_MANAGERS_MAX: u32 = 1_000;

/// Creates a folder that only its owner can access, because it holds bundles and state of tenants.
pub(crate) fn create_private(folder: &Path) -> Result<()> {
    let created = DirBuilder::new().recursive(true).mode(0o700).create(folder);
    created.with_context(|| format!("cannot create the data directory {}", folder.display()))
}

/// A folder that belongs to one TaskManager process while this value lives.
pub(crate) struct OwnFolder {
    pub(crate) path: PathBuf,
    _lock: File,
}

impl OwnFolder {
    /// Takes the first numbered folder below `data_dir` that no process uses. Numbers are reused, so that folders of
    /// old processes do not accumulate.
    pub(crate) fn take(data_dir: &Path) -> Result<Self> {
        for number in 1..=TASK_MANAGERS_MAX {
            let path = data_dir.join(format!("taskmanager-{number}"));
            create_private(&path)?;
            let lock_path = path.join("lock");
            let lock = File::create(&lock_path).with_context(|| format!("cannot create {}", lock_path.display()))?;
            if flock(&lock, FlockOperation::NonBlockingLockExclusive).is_ok() {
                return Ok(Self { path, _lock: lock });
            }
        }
        bail!(
            "{TASK_MANAGERS_MAX} TaskManagers already use {}, which is the limit: choose another --data-dir",
            data_dir.display()
        )
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn each_process_has_its_own_folder_and_a_free_one_is_used_again() {
        let data = tempfile::tempdir().unwrap();
        let first = OwnFolder::take(data.path()).unwrap();
        let second = OwnFolder::take(data.path()).unwrap();
        assert_ne!(first.path, second.path);
        let path = first.path.clone();
        drop(first);
        assert_eq!(OwnFolder::take(data.path()).unwrap().path, path);
    }
}
