//! Continues in a file that was corrected while the job stood still, as after a bad record. All functions block.
//!
//! Readers give up on the splits of such a file, since their marks have moved. The checkpoint says which parts of the
//! file were unread, and this module finds the bounds of these parts in the new content. A bound is either where it
//! was, or has moved by as much as the file's length. If one is not found, the file counts as a new one.

use std::collections::BTreeMap;
use std::ops::Range;

use millrace_connector_api::{ConnectorError, FileRoots};

use super::candidate::Candidate;
use super::known::{Known, name_of};
use super::locate::locate;
use super::planning::Piece;
use crate::file_system::stamp::FoundFile;
use crate::source::options::FileSourceOptions;
use crate::source::split::{FileSplit, Marks, decode_offset};
use crate::text::compression::Codec;
use crate::text::mark::Mark;
use crate::text::text_form::TextForm;

/// A split that a checkpoint does not show as read.
pub struct Unfinished {
    pub split: FileSplit,
    pub offset: Option<Mark>,
}

/// Decodes splits with their offsets, and returns them file by file, in the order of their positions.
pub fn by_file(splits: &[(impl AsRef<[u8]>, impl AsRef<[u8]>)]) -> Result<Vec<Vec<Unfinished>>, ConnectorError> {
    let mut files: BTreeMap<_, Vec<Unfinished>> = BTreeMap::new();
    for (split, offset) in splits {
        let split = FileSplit::decode(split.as_ref())?;
        let file = files.entry((split.path.clone(), split.stamp.inode)).or_default();
        file.push(Unfinished { split, offset: decode_offset(offset.as_ref())? });
    }
    files.values_mut().for_each(|file| file.sort_by_key(|unfinished| unfinished.split.start));
    Ok(files.into_values().collect())
}

/// Returns the unread parts of the monitored files that were corrected, and makes their new content known.
pub fn plan_corrected(
    files: &[Vec<Unfinished>],
    known: &mut [Known],
    options: &FileSourceOptions,
    roots: &FileRoots,
    now_ms: i64,
) -> Vec<Piece> {
    // The name of a missed file belongs to a successor, which is planned from its beginning.
    let present = known.iter_mut().filter(|known| known.missed.is_none());
    let mut present: BTreeMap<_, _> = present.map(|known| ((known.name, Some(known.inode)), known)).collect();
    let mut plan = |splits: &Vec<Unfinished>| {
        let first = &splits.first()?.split;
        let known = present.get_mut(&(name_of(first.path()), first.stamp.inode))?;
        let file = open(first, options, roots)?;
        let keeps_positions = file.continues(known).ok()?;
        let mut lost = Vec::new();
        for unfinished in splits {
            match locate(&unfinished.split, options, roots) {
                Err(ConnectorError::FileLost { .. }) => lost.push(unfinished),
                Ok(located) if located.found.path == first.path() => {}
                // The file was rotated.
                _ => return None,
            }
        }
        if keeps_positions && lost.is_empty() {
            return None;
        }
        let correction = Correction { file: &file, planned_to: known.planned_to(), keeps_positions };
        let mut pieces = correction.unread(&lost, options)?;
        if lost.last().is_none_or(|last| !file.is_last_split(last.split.end, known.planned_to())) {
            let appended = correction.find(&known.fingerprint.end, true)?..file.found.stamp.length;
            pieces.push(correction.piece(appended, options)?);
        }
        **known = Known::new(&file.found, file.codec, file.fingerprint, now_ms);
        Some(pieces)
    };
    files.iter().filter_map(&mut plan).flatten().collect()
}

/// Opens the file that has a split's name now.
pub fn open(split: &FileSplit, options: &FileSourceOptions, roots: &FileRoots) -> Option<Candidate> {
    let found = FoundFile::new(split.path().to_owned(), split.path(), &split.path().metadata().ok()?);
    Candidate::open(&FoundFile { named_codec: split.codec, ..found }, options, roots).ok()?
}

/// A file with other content than it was planned with.
pub struct Correction<'a> {
    pub file: &'a Candidate,
    /// The length that the file had.
    pub planned_to: u64,
    /// Whether the file's last bytes are where they were, so that the correction has moved nothing.
    pub keeps_positions: bool,
}

impl Correction<'_> {
    /// Returns what is unread of these splits, or `None` if a bound is not found.
    pub fn unread(&self, splits: &[&Unfinished], options: &FileSourceOptions) -> Option<Vec<Piece>> {
        let mut pieces = Vec::new();
        // The bounds within a run do not matter, and the correction may have changed them.
        for run in splits.chunk_by(|before, next| before.split.end == next.split.start && next.offset.is_none()) {
            let (first, last) = (run.first()?, &run.last()?.split);
            let start = match first.offset {
                // An offset counts bytes of UTF-8.
                Some(offset) if TextForm::of_head(&self.file.head, options.encoding()).encoding.is_none() => offset,
                Some(_) => return None,
                None if first.split.start == 0 && first.split.origin.copied_bytes == 0 => Mark::bare(0),
                None => first.split.origin.marks.filter(|_| self.file.codec == Codec::None)?.start,
            };
            let start = self.find(&start, !pieces.is_empty())?;
            let end = match last.origin.marks {
                _ if self.file.is_last_split(last.end, self.planned_to) => self.file.found.stamp.length,
                marks => self.find(&marks?.fingerprint.end, true)?,
            };
            pieces.push(self.piece(start..end, options)?);
        }
        Some(pieces)
    }

    /// Returns the position of a mark in the new content. Where a text repeats itself, `has_moved` decides.
    fn find(&self, mark: &Mark, has_moved: bool) -> Option<u64> {
        if self.keeps_positions {
            return Some(mark.position);
        }
        let moved = (mark.position + self.file.found.stamp.length).checked_sub(self.planned_to);
        let mut positions = [Some(mark.position), moved.filter(|_| mark.position > 0)];
        if has_moved {
            positions.reverse();
        }
        let is_there = |&position: &u64| self.file.content().has_mark(&Mark { position, ..*mark }).unwrap_or(false);
        positions.into_iter().flatten().filter(|_| mark.is_full()).find(is_there)
    }

    /// Returns a range of the new content. For a compressed file, it is all from a decompressed byte on.
    fn piece(&self, range: Range<u64>, options: &FileSourceOptions) -> Option<Piece> {
        let mut piece = self.file.piece(Mark::bare(0), options);
        if self.file.codec != Codec::None {
            piece.split.origin.copied_bytes = range.start;
            return Some(piece);
        }
        let content = self.file.content();
        (piece.split.start, piece.split.end) = (range.start.min(range.end), range.end);
        let start = content.mark(piece.split.start).ok()??;
        piece.split.origin.marks = Some(Marks { start, fingerprint: content.fingerprint(range.end).ok()?? });
        Some(piece)
    }
}
