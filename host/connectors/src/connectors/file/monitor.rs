//! Scans for input that is new since the last scan: new files in folders, and new lines in logs, which may be rotated.
//!
//! A scan identifies a file by its inode and its first bytes. The inode identifies a renamed log. The first bytes
//! reveal a new file that reuses the inode of a deleted file. If the inode has changed, as after a copy, the scan uses
//! the name and the first bytes instead.
//!
//! Invariants:
//! - Each planned piece ends at a line boundary. An incomplete line waits for a later scan.
//! - Files that cannot be read from the middle (compressed files, UTF-16, CSV with `multiline`) are read only once,
//!   when a scan first finds them.
//! - Deleted files are forgotten.

use std::collections::HashMap;
use std::fs::File;
use std::io::Read;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;

use memchr::memrchr;
use millrace_types::RECORD_BYTES_MAX;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::CHUNK_BYTES;
use super::listing::FoundFile;
use super::options::FileSourceOptions;
use super::split::{FileSplit, Piece, cut};
use super::text_form::TextForm;
use crate::{ConnectorError, FileRoots};

/// Maximum number of first bytes that identify a file.
const HEAD_BYTES: usize = 1024;

/// The stored form of the known files.
#[derive(Serialize, Deserialize)]
enum Stored {
    V1(Vec<Known>),
}

/// A file that was found before.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Known {
    inode: u64,
    /// The checksum of its path.
    name: u64,
    length: u64,
    modified_ns: i128,
    /// The position up to which splits have been planned.
    planned_to: u64,
    /// Number of first bytes that the checksum `head` covers.
    head_bytes: u16,
    head: u64,
}

impl Known {
    fn begins_as(&self, head: &[u8]) -> bool {
        head.get(..usize::from(self.head_bytes)).is_some_and(|head| xxh3_64(head) == self.head)
    }
}

/// Files from the previous scan that this scan has not found yet.
#[derive(Default)]
struct Before {
    files: Vec<Option<Known>>,
    by_inode: HashMap<u64, Vec<usize>>,
    by_name: HashMap<u64, Vec<usize>>,
}

impl Before {
    fn decode(seen: Option<&[u8]>) -> Result<Self, ConnectorError> {
        let Some(seen) = seen else { return Ok(Self::default()) };
        let Stored::V1(files) =
            postcard::from_bytes(seen).map_err(|_| ConnectorError::BadSplit { connector: "file" })?;
        let mut before = Self::default();
        for (at, file) in files.iter().enumerate() {
            before.by_inode.entry(file.inode).or_default().push(at);
            before.by_name.entry(file.name).or_default().push(at);
        }
        before.files = files.into_iter().map(Some).collect();
        Ok(before)
    }

    /// Removes and returns the first file that satisfies `is_it`, among the indices in `places`.
    fn take(&mut self, places: Option<Vec<usize>>, is_it: impl Fn(&Known) -> bool) -> Option<Known> {
        let found = places?.into_iter().find(|at| self.files[*at].as_ref().is_some_and(&is_it))?;
        self.files[found].take()
    }

    fn with_inode(&mut self, inode: u64, is_it: impl Fn(&Known) -> bool) -> Option<Known> {
        self.take(self.by_inode.get(&inode).cloned(), is_it)
    }

    fn with_name(&mut self, name: u64, is_it: impl Fn(&Known) -> bool) -> Option<Known> {
        self.take(self.by_name.get(&name).cloned(), is_it)
    }
}

/// A file that is new or has changed since the last scan.
struct Changed {
    found: FoundFile,
    file: File,
    head: Vec<u8>,
    known: Option<Known>,
}

/// Returns splits for the data added to these files since the last scan, and the state for the next scan.
pub fn look(
    files: Vec<FoundFile>,
    seen: Option<&[u8]>,
    options: &FileSourceOptions,
    readers: u32,
    roots: &FileRoots,
) -> Result<(Vec<FileSplit>, Vec<u8>), ConnectorError> {
    let mut before = Before::decode(seen)?;
    let mut now = Vec::new();
    let mut changed = Vec::new();
    for found in files {
        let inode = found.stamp.inode.unwrap_or_default();
        let stamp = found.stamp;
        let name = name_of(&found);
        let is_unchanged = |known: &Known| {
            known.length == stamp.length && known.modified_ns == stamp.modified_ns && known.name == name
        };
        if let Some(known) = before.with_inode(inode, is_unchanged) {
            now.push(known);
            continue;
        }
        let file = roots.open_file(&found.path)?;
        let mut head = Vec::new();
        let read = (&file).take((HEAD_BYTES as u64).min(stamp.length)).read_to_end(&mut head);
        read.map_err(ConnectorError::io("read", &found.path))?;
        let known = before.with_inode(inode, |known| known.begins_as(&head));
        changed.push(Changed { found, file, head, known });
    }
    let mut pieces = Vec::new();
    for Changed { found, file, head, known } in changed {
        let name = name_of(&found);
        // Matches by name only now, after all renamed files have been matched by inode.
        let known = known.or_else(|| before.with_name(name, |known| known.begins_as(&head)));
        let stamp = found.stamp;
        // A file that became shorter was emptied, and is being rewritten.
        let start = known.map_or(0, |known| known.planned_to);
        let start = if start > stamp.length { 0 } else { start };
        let mut piece = Piece::of_file(found, options);
        piece.is_whole |= TextForm::of_mark(&head).encoding.is_some();
        piece.start = start;
        if piece.is_whole && start > 0 {
            piece.start = piece.end;
        } else if !piece.is_whole {
            piece.end =
                last_line_end(&file, start, stamp.length).map_err(ConnectorError::io("read", &piece.file.path))?;
        }
        now.push(Known {
            inode: stamp.inode.unwrap_or_default(),
            name,
            length: stamp.length,
            modified_ns: stamp.modified_ns,
            planned_to: piece.end,
            head_bytes: head.len() as u16,
            head: xxh3_64(&head),
        });
        pieces.push(piece);
    }
    let seen = postcard::to_stdvec(&Stored::V1(now)).map_err(|_| ConnectorError::BadSplit { connector: "file" })?;
    Ok((cut(pieces, options, readers)?, seen))
}

fn name_of(found: &FoundFile) -> u64 {
    xxh3_64(found.path.as_os_str().as_bytes())
}

/// Returns the end of the last complete line between two positions, or `start` if there is none. A line that exceeds
/// the maximum length of a record counts as complete, so that the reader reports it.
fn last_line_end(file: &File, start: u64, end: u64) -> std::io::Result<u64> {
    let mut chunk = vec![0; CHUNK_BYTES];
    let mut searched = end;
    while searched > start {
        if end - searched > RECORD_BYTES_MAX as u64 {
            return Ok(end);
        }
        let length = (searched - start).min(CHUNK_BYTES as u64);
        let part = &mut chunk[..length as usize];
        file.read_exact_at(part, searched - length)?;
        if let Some(at) = memrchr(b'\n', part) {
            return Ok(searched - length + at as u64 + 1);
        }
        searched -= length;
    }
    Ok(start)
}
