//! Splits of the `file` source. Each holds a byte range of a file, and the file's metadata at planning time.
//!
//! Invariants:
//! - The splits of a file cover it without overlap; a split owns the records that begin in it.
//! - A compressed file, or one whose records may span lines, is one split.

use std::ffi::OsStr;
use std::fs::Metadata;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::compression::Codec;
use super::listing::FoundFile;
use super::options::{Compression, FileFormat, FileSourceOptions};
use crate::ConnectorError;

/// Maximum number of splits of one source.
const SPLITS_MAX: u64 = 1_000_000;

/// Minimum size of a split, in bytes, when the planner shrinks splits to keep all readers busy.
const SPLIT_BYTES_MIN: u64 = 1024 * 1024;

/// The planner aims for at least this many splits per reader, so that fast readers can take work from slow readers.
const SPLITS_PER_READER: u64 = 4;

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
        let modified_ns = i128::from(metadata.mtime()) * 1_000_000_000 + i128::from(metadata.mtime_nsec());
        Self { length: metadata.len(), modified_ns, inode: Some(metadata.ino()) }
    }

    /// Describes how the file has changed. Returns `None` if it is unchanged or has only grown.
    pub fn difference(&self, now: &Self) -> Option<String> {
        if self.length == now.length {
            return (self.modified_ns != now.modified_ns).then(|| "its modification time has changed".to_owned());
        }
        let grown = self.length < now.length && self.inode.is_some() && self.inode == now.inode;
        (!grown).then(|| format!("it had {} bytes, and the file of this name now has {}", self.length, now.length))
    }
}

/// A part of a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileSplit {
    path: Vec<u8>,
    /// The position of the first byte.
    pub start: u64,
    /// The position after the last byte; for a compressed file, in compressed bytes.
    pub end: u64,
    pub stamp: FileStamp,
    pub codec: Codec,
}

impl FileSplit {
    pub fn path(&self) -> &Path {
        Path::new(OsStr::from_bytes(&self.path))
    }

    pub fn encode(&self) -> Result<Vec<u8>, ConnectorError> {
        postcard::to_stdvec(&(self, self.stamp.inode)).map_err(|_| ConnectorError::BadSplit { connector: "file" })
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, ConnectorError> {
        let bad = |_| ConnectorError::BadSplit { connector: "file" };
        let (mut split, rest): (Self, _) = postcard::take_from_bytes(bytes).map_err(bad)?;
        if !rest.is_empty() {
            split.stamp.inode = postcard::from_bytes(rest).map_err(bad)?;
        }
        Ok(split)
    }
}

/// Encodes a position in a split as an opaque offset.
pub fn encode_offset(position: u64) -> Vec<u8> {
    position.to_le_bytes().to_vec()
}

/// Decodes an offset. Returns `None` for the beginning of the split.
pub fn decode_offset(offset: &[u8]) -> Result<Option<u64>, ConnectorError> {
    if offset.is_empty() {
        return Ok(None);
    }
    let bytes = offset.try_into().map_err(|_| ConnectorError::BadSplit { connector: "file" })?;
    Ok(Some(u64::from_le_bytes(bytes)))
}

/// A file, or the new part of one.
#[derive(Debug, Clone)]
pub struct Piece {
    pub file: FoundFile,
    pub codec: Codec,
    /// Where the piece starts: at the beginning of a line.
    pub start: u64,
    pub end: u64,
    /// Whether a single reader has to read it.
    pub is_whole: bool,
}

impl Piece {
    /// Returns the whole file, at its current length.
    pub fn of_file(file: FoundFile, options: &FileSourceOptions) -> Self {
        let codec = match options.compression {
            Compression::Auto => file.named_codec,
            Compression::None => Codec::None,
            Compression::Gzip => Codec::Gzip,
            Compression::Zstd => Codec::Zstd,
        };
        let is_whole = codec != Codec::None || (options.format == FileFormat::Csv && options.multiline());
        Self { codec, start: 0, end: file.stamp.length, is_whole, file }
    }
}

/// Cuts files into splits. Empty files have none.
pub fn plan_splits(
    files: Vec<FoundFile>,
    options: &FileSourceOptions,
    parallelism: u32,
) -> Result<Vec<FileSplit>, ConnectorError> {
    let pieces = files.into_iter().map(|file| Piece::of_file(file, options)).collect();
    cut(pieces, options, parallelism)
}

/// Cuts pieces of files into splits.
pub fn cut(
    pieces: Vec<Piece>,
    options: &FileSourceOptions,
    parallelism: u32,
) -> Result<Vec<FileSplit>, ConnectorError> {
    let total = pieces.iter().map(|piece| piece.end - piece.start).fold(0, u64::saturating_add);
    let readers = u64::from(parallelism.max(1)) * SPLITS_PER_READER;
    let split_bytes = total.div_ceil(readers).max(SPLIT_BYTES_MIN).min(options.split_size.0);
    let mut splits = Vec::new();
    for Piece { file, codec, start, end, is_whole } in pieces {
        let length = end - start;
        let count = if is_whole { length.min(1) } else { length.div_ceil(split_bytes) };
        if count.saturating_add(splits.len() as u64) > SPLITS_MAX {
            let what = "the input of the file source has too many splits".to_owned();
            return Err(ConnectorError::Limit { what, limit: SPLITS_MAX, remedy: "increase \"split-size\"" });
        }
        let path = file.path.into_os_string().into_vec();
        for number in 0..count {
            // Makes the splits equal in size, to avoid a tiny last split.
            let bound = |number: u64| start + (u128::from(length) * u128::from(number) / u128::from(count)) as u64;
            splits.push(FileSplit {
                path: path.clone(),
                start: bound(number),
                end: bound(number + 1),
                stamp: file.stamp,
                codec,
            });
        }
    }
    Ok(splits)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use proptest::prelude::*;

    use super::*;

    fn plan(lengths: &[(&str, u64)], options: &str, parallelism: u32) -> Result<Vec<FileSplit>, ConnectorError> {
        let files = lengths.iter().map(|(path, length)| FoundFile {
            path: path.into(),
            named_codec: Codec::of_name(Path::new(path)),
            stamp: FileStamp { length: *length, modified_ns: 7, inode: Some(1) },
        });
        let options = format!(r#"{{"paths": ["/"] {options}}}"#);
        plan_splits(files.collect(), &FileSourceOptions::parse(&options).unwrap(), parallelism)
    }

    proptest! {
        #[test]
        fn splits_cover_each_file_in_order(length in 0u64..1 << 40, size in 1u64 << 20..1 << 30, parallelism in 1u32..64) {
            let splits = plan(&[("/a", length)], &format!(r#", "split-size": {size}"#), parallelism).unwrap();
            let mut next = 0;
            for split in &splits {
                prop_assert_eq!(split.start, next);
                prop_assert!(split.start < split.end && split.end - split.start <= size);
                prop_assert_eq!(&FileSplit::decode(&split.encode().unwrap()).unwrap(), split);
                next = split.end;
            }
            prop_assert_eq!(next, length);
            let wanted = (u64::from(parallelism) * SPLITS_PER_READER).min(length / SPLIT_BYTES_MIN);
            prop_assert!(splits.len() as u64 >= wanted, "{} splits of {wanted}", splits.len());
        }
    }

    #[test]
    fn files_that_cannot_be_split_are_one_split() {
        let big = 1 << 30;
        for (path, options, count) in [
            ("/a.gz", "", 1),
            ("/a.csv.ZST", "", 1),
            ("/a", r#", "compression": "gzip""#, 1),
            ("/a.gz", r#", "compression": "none""#, 16),
            ("/a", r#", "format": "csv", "multiline": true"#, 1),
            ("/a", r#", "format": "csv""#, 16),
        ] {
            assert_eq!(plan(&[(path, big)], options, 1).unwrap().len(), count, "{path} {options}");
        }
    }

    #[test]
    fn too_many_splits_are_refused_with_a_remedy() {
        let error = plan(&[("/a", 1 << 40)], r#", "split-size": 1"#, 1).unwrap_err();
        assert!(error.remedy().unwrap().contains("split-size"), "{error}");
    }

    #[test]
    fn splits_of_older_checkpoints_are_read() {
        /// A split in the format of commit `23854bc`.
        #[derive(Serialize)]
        struct Before(Vec<u8>, u64, u64, (u64, i128), bool);

        for (gzip, codec) in [(false, Codec::None), (true, Codec::Gzip)] {
            let before = postcard::to_stdvec(&Before(b"/a".to_vec(), 1, 5, (9, 7), gzip)).unwrap();
            let stamp = FileStamp { length: 9, modified_ns: 7, inode: None };
            let expected = FileSplit { path: b"/a".to_vec(), start: 1, end: 5, stamp, codec };
            assert_eq!(FileSplit::decode(&before).unwrap(), expected);
        }
    }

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
