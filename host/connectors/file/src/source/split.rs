//! Splits of the `file` source, and positions in them, as checkpoints store both.
//!
//! Invariant: a split owns the records that begin in its range, wherever and whenever they end.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use crate::file_system::Found;
use crate::format::Position;
use crate::stored;
use millrace_connector_api::ConnectorError;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::file_system::stamp::FileStamp;
use crate::text::compression::Codec;
use crate::text::mark::{Fingerprint, Mark};

/// A part of a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileSplit {
    pub path: Vec<u8>,
    /// The position of the first byte; for a compressed file, in compressed bytes.
    pub start: u64,
    /// The position after the last byte.
    pub end: u64,
    pub stamp: FileStamp,
    pub codec: Codec,
    #[serde(skip)]
    pub origin: Origin,
    /// The file, if it is written once. Such a split is stored as a [`OnceSplit`].
    #[serde(skip)]
    pub once: Option<Found>,
}

/// A range of a file that is written once. The format decides which rows belong to it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct OnceSplit {
    pub file: Found,
    pub start: u64,
    pub end: u64,
}

/// What else the planner knew about a split's file. Splits from older checkpoints have the default.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Origin {
    /// Whether a monitor planned the split, and so plans what is appended to the file.
    pub is_monitored: bool,
    /// When the file was last written or renamed, in nanoseconds since 1970.
    pub changed_ns: Option<i128>,
    /// `None` if the planner has not opened the file.
    pub marks: Option<Marks>,
    /// Number of decompressed bytes that belong to splits of another file: the one that was compressed, or corrected.
    pub copied_bytes: u64,
    /// Upper bound of the time for which the file ended at `start`, in milliseconds. The maximum means that the file
    /// counted as complete.
    pub pause_ms: Option<u64>,
    /// False in the splits of releases up to 0.4. They read JSON by lines, and all splits of a file must agree on which
    /// of them owns the elements of an array. Stored after the other fields, where those releases ignore it.
    #[serde(skip)]
    pub may_be_document: bool,
    /// Whether other content was planned under the same name before. Stored last, where releases up to 0.5 ignore it.
    #[serde(skip)]
    pub is_rewritten: bool,
}

/// The marks of a split's bounds in the file's own bytes, compressed or not.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Marks {
    pub start: Mark,
    /// Up to the split's end.
    pub fingerprint: Fingerprint,
}

/// What follows the fields of a split of version 1.
#[derive(Serialize, Deserialize)]
enum Extension {
    V2(Origin),
}

impl Origin {
    /// Returns what follows the fields of a stored split.
    pub fn stored(self) -> impl Serialize {
        (Extension::V2(self), self.may_be_document, self.is_rewritten)
    }

    fn decode(bytes: &[u8]) -> Result<Self, ConnectorError> {
        if bytes.is_empty() {
            return Ok(Self::default());
        }
        let (Extension::V2(origin), rest) = postcard::take_from_bytes(bytes).map_err(unreadable)?;
        Ok(Self { may_be_document: rest.first() == Some(&1), is_rewritten: rest.get(1) == Some(&1), ..origin })
    }
}

/// Returns the error for stored bytes that cannot be decoded.
pub fn unreadable<E>(_: E) -> ConnectorError {
    ConnectorError::BadSplit { connector: "file" }
}

/// Decodes a split, an offset or a listing of files that are written once.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, ConnectorError> {
    stored::decode(bytes).ok_or_else(|| unreadable(()))
}

impl FileSplit {
    pub fn path(&self) -> &Path {
        Path::new(OsStr::from_bytes(&self.path))
    }

    pub fn encode(&self) -> Result<Vec<u8>, ConnectorError> {
        postcard::to_stdvec(&(self, self.stamp.inode, self.origin.stored())).map_err(unreadable)
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, ConnectorError> {
        if stored::is_encoded(bytes) {
            let (OnceSplit { file, start, end }, rest) = stored::take(bytes).ok_or_else(|| unreadable(()))?;
            let stamp = FileStamp { length: file.bytes, modified_ns: 0, inode: None };
            let (path, codec) = (file.path.clone().into_bytes(), Codec::of_name(Path::new(&file.path)));
            return Ok(Self { path, start, end, stamp, codec, origin: Origin::decode(rest)?, once: Some(file) });
        }
        let (mut split, mut rest): (Self, _) = postcard::take_from_bytes(bytes).map_err(unreadable)?;
        if !rest.is_empty() {
            (split.stamp.inode, rest) = postcard::take_from_bytes(rest).map_err(unreadable)?;
        }
        split.origin = Origin::decode(rest)?;
        Ok(split)
    }
}

/// Encodes a position in a file's text as an opaque offset.
pub fn encode_offset(mark: &Mark) -> Vec<u8> {
    [&mark.position.to_le_bytes()[..], &mark.checksum.to_le_bytes(), &mark.bytes.to_le_bytes()].concat()
}

/// Decodes an offset. Returns `None` for the beginning of the split.
pub fn decode_offset(offset: &[u8]) -> Result<Option<Mark>, ConnectorError> {
    if stored::is_encoded(offset) {
        return decode(offset).map(|Position { block, .. }| Some(Mark::bare(block)));
    }
    let (words, rest) = offset.as_chunks::<8>();
    match (words, rest) {
        ([], []) => Ok(None),
        // Version 1 has only the position.
        ([position], []) => Ok(Some(Mark::bare(u64::from_le_bytes(*position)))),
        ([position, checksum], &[low, high]) => Ok(Some(Mark {
            position: u64::from_le_bytes(*position),
            bytes: u16::from_le_bytes([low, high]),
            checksum: u64::from_le_bytes(*checksum),
        })),
        _ => Err(unreadable(offset)),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn splits_and_offsets_of_older_checkpoints_are_read() {
        /// A split in the format of commit `23854bc`.
        #[derive(Serialize)]
        struct Before(Vec<u8>, u64, u64, (u64, i128), bool);

        for (gzip, codec) in [(false, Codec::None), (true, Codec::Gzip)] {
            let before = Before(b"/a".to_vec(), 1, 5, (9, 7), gzip);
            let stamp = FileStamp { length: 9, modified_ns: 7, inode: None };
            let origin = Origin::default();
            let mut expected = FileSplit { path: b"/a".to_vec(), start: 1, end: 5, stamp, codec, origin, once: None };
            assert_eq!(FileSplit::decode(&postcard::to_stdvec(&before).unwrap()).unwrap(), expected);
            // Commit `96b15036` adds the inode.
            expected.stamp.inode = Some(3);
            assert_eq!(FileSplit::decode(&postcard::to_stdvec(&(before, Some(3u64))).unwrap()).unwrap(), expected);
        }
        assert_eq!(decode_offset(&[1, 1, 0, 0, 0, 0, 0, 0]).unwrap(), Some(Mark::bare(257)));
    }
}
