//! Errors of the checkpoint store.

use std::error::Error;
use std::io;
use std::path::Path;

use crate::StorageLocation;

type Cause = Box<dyn Error + Send + Sync>;

/// An error while accessing a checkpoint or savepoint.
#[derive(Debug, thiserror::Error)]
pub enum CheckpointStoreError {
    /// The folder cannot be used.
    #[error("cannot use {folder} for checkpoints: {}", with_root_cause(cause.as_ref()))]
    Folder { folder: String, cause: Cause },
    /// A path is not a valid path within the store.
    #[error("\"{path}\" is not a valid checkpoint file path: {reason}")]
    BadPath {
        /// The path, truncated if it is long.
        path: String,
        reason: &'static str,
    },
    /// There is no room for a file.
    #[error("not enough disk space to write {path}: {cause}")]
    Full {
        path: String,
        /// The error of the operating system.
        cause: Cause,
    },
    /// A file cannot be written.
    #[error("cannot write {path}: {}", with_root_cause(cause.as_ref()))]
    Write {
        /// The file.
        path: String,
        cause: Cause,
    },
    /// Another file has that name. No file is ever overwritten.
    #[error("cannot write {path}: a file with different content already exists")]
    Taken {
        /// The file.
        path: String,
    },
    /// A file or the whole folder is missing.
    #[error("{path} is missing")]
    Missing {
        /// The file or folder.
        path: String,
    },
    /// A file's content has changed since it was written.
    #[error("{path} is damaged: {reason}")]
    Damaged {
        path: String,
        /// What differs, such as the checksum.
        reason: String,
    },
    /// A file cannot be read.
    #[error("cannot read {path}: {}", with_root_cause(cause.as_ref()))]
    Read {
        /// The file.
        path: String,
        cause: Cause,
    },
    /// The temporary local copy of an S3 object cannot be written.
    #[error("cannot buffer an S3 object in {folder} while it is read: {cause}")]
    Scratch { folder: String, cause: io::Error },
    /// A file or folder cannot be deleted.
    #[error("cannot delete {path}: {}", with_root_cause(cause.as_ref()))]
    Delete {
        /// The file or folder.
        path: String,
        cause: Cause,
    },
    /// A folder cannot be listed.
    #[error("cannot list the files below {path}: {}", with_root_cause(cause.as_ref()))]
    List {
        /// The folder.
        path: String,
        cause: Cause,
    },
    /// The process is shutting down.
    #[error("the process is shutting down")]
    Closed,
}

impl CheckpointStoreError {
    /// Returns whether the state itself is lost, so that a retry cannot help and an earlier checkpoint is needed.
    pub const fn is_state_lost(&self) -> bool {
        matches!(self, Self::Missing { .. } | Self::Damaged { .. } | Self::BadPath { .. })
    }

    /// Returns what to do about the error.
    pub fn remedy(&self) -> Option<&'static str> {
        Some(match self {
            Self::Folder { folder, .. } if StorageLocation::is_s3_text(folder) => {
                "use the form s3://bucket/prefix, and check the s3.* options and the credentials of every process"
            }
            Self::Folder { .. } => "use an absolute path to a directory that every process can write to",
            Self::Taken { .. } => {
                "either a process that was declared lost wrote the file, or two clusters share the directory: give \
                 each cluster its own directory; the next checkpoint uses new file names"
            }
            Self::BadPath { .. } => "the metadata contains a path that Millrace never writes: use another checkpoint",
            Self::Full { .. } => "free space, or put the checkpoints on another file system",
            Self::Missing { path } if StorageLocation::is_s3_text(path) => {
                "check the bucket's name, and that no lifecycle rule or other client deletes its objects; if the \
                 object is gone, use an earlier checkpoint or a savepoint"
            }
            Self::Missing { .. } => {
                "check that the checkpoint directory is mounted on every machine and that nobody else deletes files \
                 in it; if the file is gone, use an earlier checkpoint or a savepoint"
            }
            Self::Damaged { .. } => "check the disk, then use an earlier checkpoint or a savepoint",
            Self::Write { path, .. }
            | Self::Read { path, .. }
            | Self::Delete { path, .. }
            | Self::List { path, .. }
                if StorageLocation::is_s3_text(path) =>
            {
                "check that the bucket exists, that s3.endpoint is reachable from here, and that the credentials \
                 allow listing, reading, writing and deleting objects"
            }
            Self::Write { .. } | Self::Read { .. } | Self::Delete { .. } | Self::List { .. } => {
                "check the file system and its permissions"
            }
            Self::Scratch { .. } => {
                "free space in data.dir, where large state files are buffered while a task is restored"
            }
            Self::Closed => return None,
        })
    }

    pub(super) fn folder(folder: &Path) -> impl Fn(io::Error) -> Self {
        move |cause| Self::Folder { folder: folder.display().to_string(), cause: Box::new(cause) }
    }

    pub(crate) fn unusable(location: &StorageLocation) -> impl Fn(object_store::Error) -> Self {
        move |cause| Self::Folder { folder: location.to_string(), cause: Box::new(cause) }
    }

    pub(super) fn write(path: String, cause: object_store::Error) -> Self {
        let cause = Box::new(cause);
        if is_full(cause.as_ref()) { Self::Full { path, cause } } else { Self::Write { path, cause } }
    }

    pub(super) fn read(path: String, cause: object_store::Error) -> Self {
        match cause {
            object_store::Error::NotFound { .. } => Self::Missing { path },
            cause => Self::Read { path, cause: Box::new(cause) },
        }
    }

    pub(super) fn read_io(path: &str, cause: io::Error) -> Self {
        let path = path.to_owned();
        match cause.kind() {
            io::ErrorKind::NotFound => Self::Missing { path },
            io::ErrorKind::UnexpectedEof => Self::Damaged { path, reason: "it is truncated".to_owned() },
            _ => Self::Read { path, cause: Box::new(cause) },
        }
    }
}

/// Returns whether the error or one of its causes says that there is no room.
fn is_full(error: &(dyn Error + 'static)) -> bool {
    let kind = error.downcast_ref::<io::Error>().map(io::Error::kind);
    if let Some(io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded | io::ErrorKind::FileTooLarge) = kind {
        return true;
    }
    error.source().is_some_and(is_full)
}

/// Formats an error together with its root cause, which has details such as "connection refused".
pub(crate) fn with_root_cause(error: &(dyn Error + 'static)) -> String {
    let text = error.to_string();
    let mut bottom = error;
    while let Some(below) = bottom.source() {
        bottom = below;
    }
    let bottom = bottom.to_string();
    if text.contains(&bottom) { text } else { format!("{text}: {bottom}") }
}
