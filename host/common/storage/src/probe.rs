//! Finds out whether this machine can use a storage, within seconds and without changing its files.

use std::collections::BTreeSet;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use millrace_protocol::FolderIdentity;
use object_store::{ObjectStore, ObjectStoreExt, PutMode, PutPayload};
use rustix::fs::Access;

use crate::access::StorageAccess;
use crate::checkpoint::with_root_cause;
use crate::location::StorageLocation;

/// How long a probe waits for the storage.
pub const PROBE_TIMEOUT: Duration = Duration::from_secs(4);

/// How long a probe repeats a failed request. This is shorter than its timeout, so that it can report the cause.
const RETRY_TIMEOUT: Duration = Duration::from_secs(1);

/// The object that a probe of S3 reads. It does not exist, and reading it costs a tenth of a listing.
const PROBED_KEY: &str = "_probe";

/// Probes storages. Clones share their connections.
#[derive(Debug, Clone)]
pub struct StorageProbe {
    /// Has its own connections, so that a probe does not wait behind the process's other requests.
    access: StorageAccess,
    /// The paths whose system calls have not returned. A dead file server must not get another thread with every probe.
    blocked: Arc<Mutex<BTreeSet<PathBuf>>>,
}

impl StorageProbe {
    pub fn new(access: &StorageAccess) -> Self {
        Self { access: access.with_own_clients(RETRY_TIMEOUT), blocked: Arc::default() }
    }

    /// Checks that a bucket answers, or that a folder exists and can be written. Returns the identity of a local folder.
    ///
    /// # Errors
    /// What has failed, as a sentence about the location. A bucket that throttles has not failed.
    pub async fn probe(&self, location: &StorageLocation) -> Result<Option<FolderIdentity>, String> {
        match location {
            StorageLocation::Local(folder) => self.on_disk(folder, identify).await.map(Some),
            StorageLocation::S3 { bucket, .. } => match self.has_object(bucket, &location.join(PROBED_KEY)).await {
                Err(cause) if !self.was_throttled_within(PROBE_TIMEOUT) => Err(format!("{location} {cause}")),
                _ => Ok(None),
            },
        }
    }

    /// Checks that this process may write to a bucket, by creating an object that should exist already. S3 checks the
    /// permission before it finds that there is nothing to do. For a local folder, [`Self::probe`] has checked this.
    ///
    /// # Errors
    /// As [`Self::probe`].
    pub async fn probe_writing(&self, existing: &StorageLocation) -> Result<(), String> {
        let StorageLocation::S3 { bucket, .. } = existing else { return Ok(()) };
        let failed = |error: object_store::Error| format!("{existing} cannot be written: {}", with_root_cause(&error));
        let client = self.access.client(bucket).map_err(failed)?;

        let key = existing.key();
        let creating = client.put_opts(&key, PutPayload::from_static(b"\n"), PutMode::Create.into());
        match tokio::time::timeout(PROBE_TIMEOUT, creating).await {
            Ok(Ok(_) | Err(object_store::Error::AlreadyExists { .. })) => Ok(()),
            _ if self.was_throttled_within(PROBE_TIMEOUT) => Ok(()),
            Ok(Err(error)) => Err(failed(error)),
            Err(_) => Err(format!("{existing} has not accepted a write within {} s", PROBE_TIMEOUT.as_secs())),
        }
    }

    /// Returns whether S3 has throttled a probe within this period.
    pub fn was_throttled_within(&self, period: Duration) -> bool {
        self.access.was_throttled_within(period)
    }

    /// Returns whether a file or a local folder exists; `None` if the storage does not say.
    pub async fn exists(&self, location: &StorageLocation) -> Option<bool> {
        match location {
            StorageLocation::Local(path) => self.on_disk(path, Path::try_exists).await.ok(),
            StorageLocation::S3 { bucket, .. } => self.has_object(bucket, location).await.ok(),
        }
    }

    async fn has_object(&self, bucket: &str, location: &StorageLocation) -> Result<bool, String> {
        let failed = |error: object_store::Error| format!("cannot be read: {}", with_root_cause(&error));
        let client = self.access.client(bucket).map_err(failed)?;

        // The response to a HEAD request has no body, and so does not tell a missing bucket from a missing object.
        let key = location.key();
        let reading = async {
            match client.get(&key).await {
                Ok(_) => Ok(true),
                // Under some policies, S3 denies access to a missing object although it allows a listing.
                Err(object_store::Error::PermissionDenied { .. }) if key.filename() == Some(PROBED_KEY) => {
                    client.list_with_delimiter(Some(&key)).await.map(|_| false)
                }
                Err(error) => Err(error),
            }
        };
        match tokio::time::timeout(PROBE_TIMEOUT, reading).await {
            Ok(Ok(exists)) => Ok(exists),
            Ok(Err(error)) if error.to_string().contains("NoSuchBucket") => Err("has no bucket".to_owned()),
            Ok(Err(object_store::Error::NotFound { .. })) => Ok(false),
            Ok(Err(error)) => Err(failed(error)),
            Err(_) => Err(format!("has not answered within {} s", PROBE_TIMEOUT.as_secs())),
        }
    }

    async fn on_disk<T: Send + 'static>(&self, path: &Path, call: fn(&Path) -> io::Result<T>) -> Result<T, String> {
        let calling = async {
            // Two probes of a healthy folder may overlap.
            while !self.blocked.lock().unwrap_or_else(PoisonError::into_inner).insert(path.to_owned()) {
                tokio::time::sleep(PROBE_TIMEOUT / 100).await;
            }

            let guard = Unblock { blocked: Arc::clone(&self.blocked), path: path.to_owned() };
            let called = tokio::task::spawn_blocking(move || guard.run(call)).await;
            called.unwrap_or_else(|error| Err(io::Error::other(error)))
        };

        let name = path.display();
        match tokio::time::timeout(PROBE_TIMEOUT, calling).await {
            Ok(Ok(result)) => Ok(result),
            Ok(Err(error)) if error.kind() == io::ErrorKind::NotFound => {
                Err(format!("{name} does not exist on this machine: mount the shared directory there"))
            }
            Ok(Err(error)) => Err(format!("{name} cannot be written: {error}")),
            Err(_) => Err(format!("{name} has not answered within {} s", PROBE_TIMEOUT.as_secs())),
        }
    }
}

/// Removes a path from the blocked ones when its call has returned, or will never run.
struct Unblock {
    blocked: Arc<Mutex<BTreeSet<PathBuf>>>,
    path: PathBuf,
}

impl Unblock {
    fn run<T>(self, call: fn(&Path) -> T) -> T {
        call(&self.path)
    }
}

impl Drop for Unblock {
    fn drop(&mut self) {
        self.blocked.lock().unwrap_or_else(PoisonError::into_inner).remove(&self.path);
    }
}

fn identify(folder: &Path) -> io::Result<FolderIdentity> {
    // Unlike `stat`, opening a folder makes an NFS client ask its server.
    let metadata = std::fs::File::open(folder)?.metadata()?;
    rustix::fs::access(folder, Access::WRITE_OK)?;
    Ok(FolderIdentity { device: metadata.dev(), inode: metadata.ino() })
}

/// Returns the file or folder that another process has reported as missing, given the text of its error.
pub fn reported_missing(message: &str) -> Option<StorageLocation> {
    StorageLocation::parse(message.strip_suffix(" is missing")?).ok()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::checkpoint::CheckpointStoreError;

    #[tokio::test]
    async fn a_folder_keeps_its_identity_until_another_one_takes_its_path() {
        let root = tempfile::tempdir().unwrap();
        let path = root.path().join("shared");
        let location = StorageLocation::Local(path.clone());
        let probe = StorageProbe::new(&StorageAccess::default());
        assert!(probe.probe(&location).await.unwrap_err().contains("does not exist on this machine"));

        std::fs::create_dir(&path).unwrap();
        let (first, second) = tokio::join!(probe.probe(&location), probe.probe(&location));
        assert!(first.is_ok() && first == second, "{first:?} {second:?}");

        std::fs::rename(&path, root.path().join("hidden")).unwrap();
        std::fs::create_dir(&path).unwrap();
        assert_ne!(probe.probe(&location).await.unwrap(), first.unwrap());
    }

    #[test]
    fn the_error_about_a_missing_file_names_its_location() {
        for path in ["/mnt/shared/job/shared/1", "s3://bucket/job/shared/1"] {
            let error = CheckpointStoreError::Missing { path: path.to_owned() };
            assert_eq!(reported_missing(&error.to_string()).unwrap().to_string(), path);
        }
    }
}
