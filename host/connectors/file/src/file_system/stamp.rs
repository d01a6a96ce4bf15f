//! What the file system says about a file at one moment.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use serde::{Deserialize, Serialize};

use crate::text::compression::Codec;

const NANOS_PER_MILLI: i128 = 1_000_000;

/// Detects whether a file was changed. Appending to a file is not a change, since its first bytes stay.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileStamp {
    /// In bytes.
    pub length: u64,
    /// In nanoseconds since 1970.
    pub modified_ns: i128,
    /// Distinguishes a file that has grown from a replacement with the same name, such as a new log after rotation.
    /// `None` in splits from older checkpoints.
    #[serde(skip)]
    pub inode: Option<u64>,
}

impl FileStamp {
    pub fn of(metadata: &Metadata) -> Self {
        let modified_ns = nanos(metadata.mtime(), metadata.mtime_nsec());
        Self { length: metadata.len(), modified_ns, inode: Some(metadata.ino()) }
    }

    /// Describes how the file has changed. Returns `None` if it is unchanged or has only grown.
    pub fn difference(&self, now: &Self) -> Option<String> {
        if self.length == now.length {
            return (self.modified_ns != now.modified_ns).then(|| "its modification time has changed".to_owned());
        }
        let grown = self.length < now.length && self.inode.is_some() && self.inode == now.inode;
        (!grown).then(|| format!("its size changed from {} to {} bytes", self.length, now.length))
    }
}

/// A file to read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundFile {
    /// The canonical path.
    pub path: PathBuf,
    /// The compression implied by the name under which the file was found.
    pub named_codec: Codec,
    pub stamp: FileStamp,
    /// See [`changed_ns`].
    pub changed_ns: i128,
    /// When the file was created, if the file system records that. A new file often gets a deleted file's inode.
    pub born_ns: Option<u128>,
}

impl FoundFile {
    pub fn new(path: PathBuf, named: &Path, metadata: &Metadata) -> Self {
        let born = metadata.created().ok().and_then(|born| born.duration_since(UNIX_EPOCH).ok());
        Self {
            named_codec: Codec::of_name(named),
            path,
            stamp: FileStamp::of(metadata),
            changed_ns: changed_ns(metadata),
            born_ns: born.map(|born| born.as_nanos()),
        }
    }

    pub fn inode(&self) -> u64 {
        self.stamp.inode.unwrap_or_default()
    }
}

/// Returns when a file or folder was last written or renamed, in nanoseconds since 1970. No program can set this time.
pub fn changed_ns(metadata: &Metadata) -> i128 {
    nanos(metadata.ctime(), metadata.ctime_nsec())
}

/// Returns the milliseconds from a time of the file system until now. Negative if the file system's clock is ahead.
pub fn age_ms(at_ns: i128, now_ms: i64) -> i64 {
    i64::try_from(at_ns / NANOS_PER_MILLI).map_or(0, |at_ms| now_ms.saturating_sub(at_ms))
}

fn nanos(seconds: i64, nanos: i64) -> i128 {
    i128::from(seconds) * 1_000 * NANOS_PER_MILLI + i128::from(nanos)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_may_grow_and_nothing_else() {
        let planned = FileStamp { length: 9, modified_ns: 7, inode: Some(1) };
        let grown = FileStamp { length: 10, modified_ns: 8, inode: Some(1) };
        assert_eq!(planned.difference(&grown), None);
        assert_eq!(planned.difference(&FileStamp { inode: Some(2), ..planned }), None, "a copy on another machine");
        for other in [
            FileStamp { inode: Some(2), ..grown },
            FileStamp { length: 8, ..grown },
            FileStamp { modified_ns: 8, ..planned },
        ] {
            assert!(planned.difference(&other).is_some(), "{other:?}");
        }
        assert!(
            FileStamp { inode: None, ..planned }.difference(&grown).is_some(),
            "nobody knows whether it is the same"
        );
    }
}
