//! Recognises a new file as a copy of one that is still there: the first half of `copytruncate` or of a compression.
//!
//! Equal content alone does not make a copy, since two deliveries may be equal. A copy also has a name that extends
//! the original's. If it only extends the original's stem, as `app.1.log` does, or lies in another folder, it counts as
//! a copy only if the original is emptied while the file is held back.

use std::borrow::Cow;
use std::collections::HashMap;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use millrace_connector_api::FileRoots;

use super::candidate::Candidate;
use super::known::{Known, is_name_separator, names_extended_by};
use crate::file_system::stamp::FoundFile;
use crate::text::compression::Codec;
use crate::text::content::Content;
use crate::text::mark::{MARK_BYTES, Mark};

/// Maximum number of files with the same first bytes to compare a new file with.
const COMPARED_MAX: usize = 8;

/// What a new file is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    New,
    Copy,
    /// A later scan decides.
    Undecided,
}

/// The uncompressed files that are planned and still there.
pub struct Originals<'a> {
    by_name: HashMap<u64, Cow<'a, (FoundFile, Known)>>,
    /// By the checksum of the first bytes, the last modified first.
    by_head: HashMap<u64, Vec<&'a (FoundFile, Known)>>,
}

impl<'a> Originals<'a> {
    pub fn new(files: &'a [(FoundFile, Known)]) -> Self {
        let mut originals = Self { by_name: HashMap::new(), by_head: HashMap::new() };
        for file in files.iter().filter(|(_, known)| known.codec == Codec::None) {
            originals.by_name.insert(file.1.name, Cow::Borrowed(file));
            originals.by_head.entry(file.1.fingerprint.head.checksum).or_default().push(file);
        }
        for alike in originals.by_head.values_mut() {
            alike.sort_by_key(|(_, known)| std::cmp::Reverse(known.modified_ns));
            alike.truncate(COMPARED_MAX);
        }
        originals
    }

    /// Adds a file that this scan has found first.
    pub fn add(&mut self, found: FoundFile, known: Known) {
        self.by_name.insert(known.name, Cow::Owned((found, known)));
    }

    /// Decides what a file is. `is_fresh` says whether it may still be being written.
    pub fn judge(&self, file: &Candidate, is_fresh: bool, roots: &FileRoots) -> Verdict {
        for original in names_extended_by(&file.found.path).filter_map(|name| self.by_name.get(&name)) {
            match compare(file, original, is_fresh, roots) {
                Verdict::New => {}
                verdict => return verdict,
            }
        }
        let head = Mark::after(&file.head, 0).checksum;
        let mut alike = self.by_head.get(&head).filter(|_| is_fresh && file.codec == Codec::None).into_iter().flatten();
        let may_be_copy = alike.any(|original| {
            extends_stem(&file.found.path, &original.0.path) && compare(file, original, is_fresh, roots) != Verdict::New
        });
        if may_be_copy { Verdict::Undecided } else { Verdict::New }
    }
}

/// Returns whether a file is named as rotation would name a copy of the original.
pub fn extends_stem(file: &Path, original: &Path) -> bool {
    let (Some(name), Some(stem)) = (file.file_name(), original.file_stem()) else { return false };
    let ends_with_digit = stem.as_bytes().last().is_some_and(u8::is_ascii_digit);
    let begins_suffix = |byte: &u8| is_name_separator(byte) || (byte.is_ascii_digit() && !ends_with_digit);
    let suffix = name.as_bytes().strip_prefix(stem.as_bytes());
    original.file_name() == Some(name) || suffix.and_then(<[u8]>::first).is_some_and(begins_suffix)
}

/// Decides whether a file has only bytes that were planned as the original's.
fn compare(file: &Candidate, (found, known): &(FoundFile, Known), is_fresh: bool, roots: &FileRoots) -> Verdict {
    // A program that crashes again and again writes logs that begin like those that it has rotated.
    if file.found.born_ns.zip(found.born_ns).is_some_and(|(copy, original)| copy < original) {
        return Verdict::New;
    }
    let Ok((original, _)) = Content::open(&found.path, roots) else {
        return if is_fresh { Verdict::Undecided } else { Verdict::New };
    };
    let head = original.bytes_at(0, MARK_BYTES).unwrap_or_default();
    let mut verdict = Verdict::New;
    if head.starts_with(&file.head) {
        // Decompressing a file at each scan while it is written would take quadratic time.
        if is_fresh && file.codec != Codec::None {
            return Verdict::Undecided;
        }
        let whole = file.content_length().and_then(|length| file.content().fingerprint(length).ok()?);
        if let Some(whole) = whole.filter(|whole| whole.end.position > 0 && original.has(whole).unwrap_or(false)) {
            verdict = if whole.end.position <= known.planned_to() { Verdict::Copy } else { Verdict::Undecided };
        }
    }
    // The comparison means nothing if the original was emptied meanwhile.
    if original.has(&known.fingerprint).unwrap_or(true) { verdict } else { Verdict::Undecided }
}
