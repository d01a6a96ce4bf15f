//! Cuts files into splits.
//!
//! Invariants:
//! - The splits of a piece cover it without overlap.
//! - A piece of a compressed file, or of one whose records may span lines, is one split.
//! - Only files that are cut in several splits are opened: there may be a million small ones.

use std::os::unix::ffi::OsStrExt;

use millrace_connector_api::{ConnectorError, FileRoots};

use crate::file_system::stamp::FoundFile;
use crate::source::options::FileSourceOptions;
use crate::source::split::{FileSplit, Marks, Origin};
use crate::text::content::Content;
use crate::text::json_syntax::{DETECTION_BYTES, is_document};
use crate::text::mark::{Fingerprint, Mark};

/// Maximum number of splits of one source.
const SPLITS_MAX: u64 = 1_000_000;

/// Minimum size of a split, in bytes, when the planner shrinks splits to keep all readers busy.
const SPLIT_BYTES_MIN: u64 = 1024 * 1024;

/// The planner aims for at least this many splits per reader, so that fast readers can take work from slow readers.
const SPLITS_PER_READER: u64 = 4;

/// A file, or the new part of one.
#[derive(Debug, Clone)]
pub struct Piece {
    /// All of it, as one split.
    pub split: FileSplit,
    /// Whether a single reader has to read it, from the beginning of the file.
    pub is_sequential: bool,
}

impl Piece {
    /// Returns the whole file, at its current length.
    pub fn of_file(file: &FoundFile, options: &FileSourceOptions) -> Self {
        let codec = options.codec(file.named_codec);
        let is_monitored = options.monitor_interval.is_some();
        let origin =
            Origin { is_monitored, changed_ns: Some(file.changed_ns), may_be_document: true, ..Origin::default() };
        let path = file.path.as_os_str().as_bytes().to_vec();
        let split = FileSplit { path, start: 0, end: file.stamp.length, stamp: file.stamp, codec, origin, once: None };
        Self { split, is_sequential: options.is_sequential(codec) }
    }
}

/// Cuts pieces of files into splits. Empty pieces have none.
pub fn cut(
    pieces: Vec<Piece>,
    options: &FileSourceOptions,
    parallelism: u32,
    roots: &FileRoots,
) -> Result<Vec<FileSplit>, ConnectorError> {
    let total = pieces.iter().map(|piece| piece.split.end - piece.split.start).fold(0, u64::saturating_add);
    let readers = u64::from(parallelism.max(1)) * SPLITS_PER_READER;
    let split_bytes = total.div_ceil(readers).max(SPLIT_BYTES_MIN).min(options.split_size.0);
    let mut splits = Vec::new();
    for Piece { split: whole, is_sequential } in pieces {
        let length = whole.end - whole.start;
        let is_sequential =
            is_sequential || length > split_bytes && options.detects_documents() && has_document(&whole, roots);
        let count = if is_sequential { length.min(1) } else { length.div_ceil(split_bytes) };
        if count.saturating_add(splits.len() as u64) > SPLITS_MAX {
            let what = "the input of the file source has too many splits".to_owned();
            return Err(ConnectorError::Limit { what, limit: SPLITS_MAX, remedy: "increase \"split-size\"" });
        }
        // A split in the own folder needs marks, by which a job that has moved recognises the file's copy.
        let may_move =
            whole.origin.marks.is_none() && roots.own_folder().is_some_and(|own| whole.path().starts_with(own));
        if count == 0 || (count == 1 && !may_move) {
            splits.extend((count == 1).then_some(whole));
            continue;
        }
        // Makes the splits equal in size, to avoid a tiny last split.
        let bound = |number: u64| whole.start + (u128::from(length) * u128::from(number) / u128::from(count)) as u64;
        let bounds: Vec<u64> = (0..=count).map(bound).collect();
        let marks = marks_between(&whole, &bounds, roots);
        if marks.is_none() && whole.origin.marks.is_some() {
            // The file was rotated just now. Readers need marks to find it.
            splits.push(whole);
            continue;
        }
        for (number, range) in bounds.windows(2).enumerate() {
            let marks = marks.as_ref().map(|marks| marks[number]);
            let origin = Origin { marks, pause_ms: whole.origin.pause_ms.filter(|_| number == 0), ..whole.origin };
            splits.push(FileSplit { start: range[0], end: range[1], origin, ..whole.clone() });
        }
    }
    Ok(splits)
}

/// Returns whether a split's file is a JSON document. If the file cannot be read, its readers report why.
fn has_document(split: &FileSplit, roots: &FileRoots) -> bool {
    let Ok((content, _)) = Content::open(split.path(), roots) else { return false };
    content.bytes_at(0, DETECTION_BYTES).is_ok_and(|head| is_document(&head))
}

/// Returns the marks of the splits between these bounds, or `None` if the file has changed or cannot be read. Its
/// readers then report why.
fn marks_between(whole: &FileSplit, bounds: &[u64], roots: &FileRoots) -> Option<Vec<Marks>> {
    let (content, found) = Content::open(whole.path(), roots).ok()?;
    let marks: Vec<Mark> = bounds.iter().map(|&bound| content.mark(bound).ok()?).collect::<Option<_>>()?;
    let head = content.fingerprint(whole.end).ok()??.head;
    let is_same = match &whole.origin.marks {
        Some(planned) => content.has(&planned.fingerprint).ok()?,
        None => whole.stamp.difference(&found.stamp).is_none(),
    };
    let between = |pair: &[Mark]| Marks { start: pair[0], fingerprint: Fingerprint { head, end: pair[1] } };
    is_same.then(|| marks.windows(2).map(between).collect())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::path::Path;

    use proptest::prelude::*;

    use super::*;
    use crate::file_system::stamp::FileStamp;
    use crate::text::compression::Codec;

    fn plan(path: &str, length: u64, options: &str, parallelism: u32) -> Result<Vec<FileSplit>, ConnectorError> {
        let file = FoundFile {
            path: path.into(),
            named_codec: Codec::of_name(Path::new(path)),
            stamp: FileStamp { length, modified_ns: 7, inode: Some(1) },
            changed_ns: 7,
            born_ns: None,
        };
        let options = FileSourceOptions::parse(&format!(r#"{{"paths": ["/"] {options}}}"#)).unwrap();
        cut(vec![Piece::of_file(&file, &options)], &options, parallelism, &FileRoots::none())
    }

    proptest! {
        #[test]
        fn splits_cover_each_file_in_order(
            length in 0u64..1 << 40, size in 1u64 << 20..1 << 30, parallelism in 1u32..64
        ) {
            let splits = plan("/a", length, &format!(r#", "split-size": {size}"#), parallelism).unwrap();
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
            assert_eq!(plan(path, big, options, 1).unwrap().len(), count, "{path} {options}");
        }
    }

    #[test]
    fn too_many_splits_are_refused_with_a_remedy() {
        let error = plan("/a", 1 << 40, r#", "split-size": 1"#, 1).unwrap_err();
        assert!(error.remedy().unwrap().contains("split-size"), "{error}");
    }
}
