//! Scans for input that is new since the last scan: new files in folders, and what was appended to known ones.
//!
//! A listed file is a known one if it has that file's [`Fingerprint`], and if one of these holds, in this order:
//! 1. It is the same file by its inode, under any name.
//! 2. It has the same name, as after a restore from a backup.
//! 3. The known file is missed, and this one looks like its rotated copy.
//!
//! Any other file is new, unless it is a second name or a copy (`originals.rs`) of a file that is still there.
//!
//! Invariants:
//! - Each byte of a file is planned once. Pieces end anywhere: readers complete their last records.
//! - A scan keeps at most two files open, and none if nothing has changed.
//! - A file that changes while a scan compares it is left to the next scan.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::path::Path;

use millrace_connector_api::{ConnectorError, FileRoots};

use super::candidate::{Candidate, is_forbidden};
use super::known::{Known, Missed, Unmatched, name_of, names_extended_by};
use super::locate::{beside, without_hidden};
use super::originals::{Originals, Verdict, extends_stem};
use super::planning::Piece;
use crate::file_system::stamp::{FoundFile, age_ms};
use crate::source::options::FileSourceOptions;
use crate::text::compression::Codec;
use crate::text::mark::{Fingerprint, Mark};

/// How long a missed file is remembered, in milliseconds. Its copy may appear later, or it may come back.
const MISSED_MS_MAX: i64 = 10 * 60 * 1000;

/// Maximum number of missed files that are remembered.
const MISSED_MAX: usize = 100_000;

/// How long a log is followed after it was rotated to a name that the paths do not match, in milliseconds.
const FOLLOWED_MS_MAX: i64 = 60 * 1000;

/// A file that was written this recently may be a copy in progress. In milliseconds.
const FRESH_MS: u64 = 5_000;

/// Maximum number of known files to compare a file with, in each step.
const COMPARED_MAX: usize = 8;

/// Limits how often a growing file is planned if each of its splits has to read it from the beginning.
const REREAD_BYTES_PER_MS: u64 = 8 * 1024;

/// Returns the data added to these files since the scan that returned `known`, and the files for the next scan.
pub fn scan(
    mut files: Vec<FoundFile>,
    known: Vec<Known>,
    options: &FileSourceOptions,
    roots: &FileRoots,
    now_ms: i64,
) -> Result<(Vec<Piece>, Vec<Known>), ConnectorError> {
    // A link such as `current` lists a file twice.
    let mut names = HashMap::new();
    files.retain(|found| names.insert(name_of(&found.path), found.clone()).is_none());
    let unmatched = Unmatched::new(known);
    let mut scan = Scan { options, roots, now_ms, unmatched, matched: Vec::new(), pieces: Vec::new() };
    let files = scan.sift(files, |scan, found| Ok(scan.keep_unchanged(found)))?;
    let files = scan.sift(files, Scan::match_inode)?;
    let files = scan.without_matched(files)?;
    let files = scan.sift(files, Scan::match_name)?;
    scan.note_missed(&files);
    let gone = scan.unmatched.all(Known::may_be_copied);
    let emptied = scan.unmatched.among(gone.iter().copied(), Known::was_emptied);
    let with_path = |at: usize| Some((at, names.get(&scan.unmatched.get(at)?.name)?.path.as_path()));
    let emptied: Vec<_> = emptied.into_iter().filter_map(with_path).collect();
    let files = scan.sift(files, |scan, found| scan.match_copy(found, &gone, &emptied))?;
    let files = scan.sift(files, |scan, found| scan.match_short_copy(found, &emptied))?;
    scan.follow_unlisted(&names);
    let mut known = scan.add_new(&files)?;
    let mut missed = scan.unmatched.into_rest();
    // An empty listing may be a file system that is not mounted.
    let since_ms = |known: &Known| known.missed.map_or(now_ms, |missed| missed.since_ms);
    missed.retain(|known| names.is_empty() || now_ms - since_ms(known) < MISSED_MS_MAX);
    missed.sort_by_key(|known| Reverse(since_ms(known)));
    known.extend(scan.matched.into_iter().map(|(_, known)| known).chain(missed.into_iter().take(MISSED_MAX)));
    Ok((scan.pieces, known))
}

struct Scan<'a> {
    options: &'a FileSourceOptions,
    roots: &'a FileRoots,
    now_ms: i64,
    unmatched: Unmatched,
    matched: Vec<(FoundFile, Known)>,
    pieces: Vec<Piece>,
}

/// The places of the known files that were emptied, each with its path.
type Emptied<'a> = [(usize, &'a Path)];

/// How to compare a file with a known one.
type Comparison = fn(&Candidate, &Known) -> Result<bool, ConnectorError>;

impl Scan<'_> {
    /// Returns the files that a step does not match.
    fn sift(
        &mut self,
        files: Vec<FoundFile>,
        step: impl Fn(&mut Self, &FoundFile) -> Result<bool, ConnectorError>,
    ) -> Result<Vec<FoundFile>, ConnectorError> {
        let mut rest = Vec::new();
        for found in files {
            if !step(self, &found)? {
                rest.push(found);
            }
        }
        Ok(rest)
    }

    fn keep_unchanged(&mut self, found: &FoundFile) -> bool {
        let places = self.unmatched.with_inode(found.inode(), |known| known.is_unchanged(found));
        let Some(known) = places.first().and_then(|&at| self.unmatched.take(at)) else { return false };
        self.matched.push((found.clone(), Known { missed: None, ..known }));
        true
    }

    fn match_inode(&mut self, found: &FoundFile) -> Result<bool, ConnectorError> {
        // What an emptied file once had is not its content, even if it gets the same lines again.
        let may_be = |known: &Known| known.is_file(found) && !known.was_emptied();
        let places = self.unmatched.with_inode(found.inode(), may_be);
        let Some((file, known)) = self.find(found, places, Candidate::extends)? else { return Ok(false) };
        // A copy that has grown was incomplete, and is compared with its original again.
        let is_settled = !known.is_copy || known.planned_to() == file.found.stamp.length;
        if is_settled {
            self.plan_appended(&file, &known);
        }
        Ok(is_settled)
    }

    /// Leaves out the second name of a matched file: a hard link, or the new name of one that was renamed while the
    /// folder was listed.
    fn without_matched(&mut self, files: Vec<FoundFile>) -> Result<Vec<FoundFile>, ConnectorError> {
        if files.is_empty() {
            return Ok(files);
        }
        let places: HashMap<u64, usize> = self.matched.iter().map(|(_, known)| known.inode).zip(0..).collect();
        self.sift(files, |scan, found| {
            let known = places.get(&found.inode()).map(|&at| &scan.matched[at].1);
            let Some(known) = known.filter(|known| known.is_file(found)) else { return Ok(false) };
            // Files on two file systems may have the same inode.
            scan.open(found)?.map_or(Ok(false), |file| file.continues(known))
        })
    }

    fn match_name(&mut self, found: &FoundFile) -> Result<bool, ConnectorError> {
        // A file that arrives after another one was removed is a new delivery, unless it is just as old.
        let may_be = |known: &Known| known.missed.is_none() || known.modified_ns == found.stamp.modified_ns;
        let mut places = self.unmatched.with_name(name_of(&found.path), |known| !known.is_copy && may_be(known));
        if !places.is_empty() {
            // The next copy of a log takes the name of the last one, and may begin with the same lines.
            places.extend(self.unmatched.among(self.named_like(found).into_iter(), |known| !known.is_copy));
        }
        let Some((file, known)) = self.find(found, places, Candidate::extends)? else { return Ok(false) };
        self.plan_appended(&file, &known);
        Ok(true)
    }

    /// Records since when the unmatched files are missed, and which of them are among `files` with other content.
    fn note_missed(&mut self, files: &[FoundFile]) {
        let has_lost_bytes = |known: &Known, found: &FoundFile| {
            let continues = |file: Candidate| file.continues(known).unwrap_or(true);
            found.stamp.length == 0 || self.open(found).ok().flatten().is_some_and(|file| !continues(file))
        };
        let emptied = files.iter().flat_map(|found| {
            let is_new_loss = move |known: &Known| known.is_file(found) && !known.was_emptied();
            self.unmatched.with_inode(found.inode(), move |known| is_new_loss(known) && has_lost_bytes(known, found))
        });
        let emptied: HashSet<usize> = emptied.collect();
        for at in self.unmatched.all(|_| true) {
            if let Some(known) = self.unmatched.get_mut(at) {
                let missed = known.missed.get_or_insert(Missed { since_ms: self.now_ms, was_emptied: false });
                missed.was_emptied |= emptied.contains(&at);
            }
        }
    }

    /// Returns the missed, uncompressed files whose names a file's name extends.
    fn named_like(&self, found: &FoundFile) -> Vec<usize> {
        let with_name = |name| self.unmatched.with_name(name, Known::may_be_copied);
        names_extended_by(&found.path).flat_map(with_name).collect()
    }

    /// Returns the missed, uncompressed files that rotation would copy to a file of this name.
    fn rotated_to(&self, found: &FoundFile, emptied: &Emptied<'_>) -> Vec<usize> {
        let alike = emptied.iter().filter(|(_, path)| extends_stem(&found.path, path)).map(|(at, _)| *at);
        [self.named_like(found), self.unmatched.among(alike, |known| !known.is_file(found))].concat()
    }

    /// Matches the copy of a file that was emptied or removed. Rotation compresses files under any name.
    fn match_copy(&mut self, found: &FoundFile, gone: &[usize], emptied: &Emptied<'_>) -> Result<bool, ConnectorError> {
        let places = match self.options.codec(found.named_codec) {
            Codec::None => self.rotated_to(found, emptied),
            _ => gone.to_vec(),
        };
        let Some((file, known)) = self.find(found, places, Candidate::contains)? else { return Ok(false) };
        if file.codec == Codec::None {
            self.plan_appended(&file, &Known { is_copy: false, ..known });
            return Ok(true);
        }
        // What a copy lacked when it was last seen, its original had.
        if !known.is_copy {
            let mut piece = file.piece(Mark::bare(0), self.options);
            piece.split.origin.copied_bytes = known.planned_to();
            self.pieces.push(piece);
        }
        self.matched.push((file.found.clone(), Known { is_copy: known.is_copy, ..self.known(&file) }));
        Ok(true)
    }

    /// Matches a copy that lacks the last planned lines: they were written between the copy and the truncation.
    fn match_short_copy(&mut self, found: &FoundFile, emptied: &Emptied<'_>) -> Result<bool, ConnectorError> {
        let is_shorter: Comparison = |file, known| {
            Ok(known.fingerprint.begins(&file.head)
                && file.content_length().is_some_and(|length| length < known.planned_to()))
        };
        let Some((file, known)) = self.find(found, self.rotated_to(found, emptied), is_shorter)? else {
            return Ok(false);
        };
        // The original stays missed, since this copy may still grow to its length.
        self.matched.push((file.found.clone(), Known { is_copy: true, ..self.known(&file) }));
        self.unmatched.add(known);
        Ok(true)
    }

    /// Plans the last lines of logs that were rotated to a name that the paths do not match.
    fn follow_unlisted(&mut self, names: &HashMap<u64, FoundFile>) {
        let is_recent = |missed: Missed| self.now_ms - missed.since_ms < FOLLOWED_MS_MAX;
        let is_log = |known: &Known| known.may_be_copied() && !known.is_copy;
        for at in self.unmatched.all(|known| is_log(known) && known.missed.is_some_and(is_recent)) {
            let Some(known) = self.unmatched.get(at) else { continue };
            let Some(successor) = names.get(&known.name) else { continue };
            let mut others = without_hidden(beside(&successor.path, Some(known.inode)), &successor.path);
            others
                .retain(|other| other.stamp.length > known.planned_to() && !names.contains_key(&name_of(&other.path)));
            let open = |other: &FoundFile| self.open(other).ok()?.filter(|file| file.continues(known).unwrap_or(false));
            let Some(file) = others.iter().take(COMPARED_MAX).find_map(open) else { continue };
            let mut piece = file.piece(known.fingerprint.end, self.options);
            // Keeps the name that the paths match. Readers find the file in the same way as this scan.
            piece.split.path = Piece::of_file(successor, self.options).split.path;
            self.pieces.push(piece);
            if let Some(known) = self.unmatched.get_mut(at) {
                known.fingerprint = file.fingerprint;
            }
        }
    }

    /// Plans the files that are not known under any name, and returns them.
    fn add_new(&mut self, files: &[FoundFile]) -> Result<Vec<Known>, ConnectorError> {
        let mut added: Vec<Known> = Vec::new();
        let mut places: HashMap<u64, usize> = HashMap::new();
        let mut originals = Originals::new(if files.is_empty() { &[] } else { &self.matched });
        for found in files {
            let is_fresh = age_ms(found.changed_ns, self.now_ms).unsigned_abs() < FRESH_MS;
            let file = match Candidate::open(found, self.options, self.roots) {
                Ok(Some(file)) => file,
                Ok(None) => continue,
                Err(error) if !is_forbidden(&error) => return Err(error),
                // Programs create a file first, and give others access to it later.
                Err(_) if is_fresh || !self.unmatched.with_inode(found.inode(), |it| it.is_file(found)).is_empty() => {
                    continue;
                }
                // Its reader fails the job with the reason, which the user would not see here.
                Err(_) => {
                    let fingerprint = Fingerprint { head: Mark::bare(0), end: Mark::bare(found.stamp.length) };
                    let piece = Piece::of_file(found, self.options);
                    added.push(Known::new(found, piece.split.codec, fingerprint, self.now_ms));
                    self.pieces.push(piece);
                    continue;
                }
            };
            let linked = places.get(&found.inode()).map(|&at| &added[at]).filter(|known| known.is_file(found));
            if linked.map_or(Ok(false), |known| file.continues(known))? {
                continue;
            }
            let is_copy = match originals.judge(&file, is_fresh, self.roots) {
                Verdict::New => false,
                Verdict::Copy => true,
                Verdict::Undecided => continue,
            };
            if !is_copy {
                let mut piece = file.piece(Mark::bare(0), self.options);
                piece.split.origin.is_rewritten = self.is_rewritten(found);
                self.pieces.push(piece);
            }
            let known = Known { is_copy, ..self.known(&file) };
            // A file and its copy that arrive together are two deliveries, unless they belong to a known log.
            let mut names = names_extended_by(&found.path).chain([known.name]);
            if known.may_be_copied() && names.any(|name| self.unmatched.knew_name(name)) {
                originals.add(file.found, known.clone());
            }
            places.insert(known.inode, added.len());
            added.push(known);
        }
        Ok(added)
    }

    /// Returns whether a new file replaces content that was planned under its name, other than by rotation.
    fn is_rewritten(&self, found: &FoundFile) -> bool {
        let places = self.unmatched.with_name(name_of(&found.path), |known| !known.is_copy && known.planned_to() > 0);
        let earlier = places.iter().filter_map(|&at| self.unmatched.get(at)).max_by_key(|known| known.planned_at_ms);
        let Some(earlier) = earlier else { return false };

        let is_rotated_copy = |other: &FoundFile| {
            let file = self.open(other).ok().flatten();
            file.is_some_and(|file| earlier.fingerprint.begins(&file.head))
        };
        let others = without_hidden(beside(&found.path, Some(earlier.inode)), &found.path);
        !others.iter().filter(|other| other.path != found.path).take(COMPARED_MAX).any(is_rotated_copy)
    }

    /// Takes the known file, among those at `places`, that a listed file is. Prefers the one that explains most bytes.
    fn find(
        &mut self,
        found: &FoundFile,
        mut places: Vec<usize>,
        is_it: Comparison,
    ) -> Result<Option<(Candidate, Known)>, ConnectorError> {
        if places.is_empty() {
            return Ok(None);
        }
        let Some(file) = self.open(found)? else { return Ok(None) };
        // Compressed files are known by their own first bytes, and not by their text's.
        let may_be = |known: &Known| known.fingerprint.begins(&file.head) || known.name == name_of(&found.path);
        places = self.unmatched.among(places.into_iter(), |known| may_be(known) || known.is_file(found));
        places.sort_by_key(|&at| Reverse(self.unmatched.get(at).map(|known| (known.planned_to(), !known.is_copy))));
        for at in places.into_iter().take(COMPARED_MAX) {
            if self.unmatched.get(at).map_or(Ok(false), |known| is_it(&file, known))? {
                return Ok(self.unmatched.take(at).map(|known| (file, known)));
            }
        }
        Ok(None)
    }

    /// Opens a file to compare it. Returns `None` if there is nothing to compare yet.
    fn open(&self, found: &FoundFile) -> Result<Option<Candidate>, ConnectorError> {
        match Candidate::open(found, self.options, self.roots) {
            Err(error) if is_forbidden(&error) => Ok(None),
            opened => opened,
        }
    }

    /// Plans what a file has beyond the bytes of a known one.
    fn plan_appended(&mut self, file: &Candidate, known: &Known) {
        let start = file.added_elements(known).unwrap_or(known.fingerprint.end);
        let mut piece = file.piece(start, self.options);
        let mut now = Known { is_copy: known.is_copy, ..self.known(file) };
        let waited_ms = self.now_ms.abs_diff(known.planned_at_ms);
        if piece.is_sequential && waited_ms < known.planned_to() / REREAD_BYTES_PER_MS {
            (now.fingerprint, now.planned_at_ms) = (known.fingerprint, known.planned_at_ms);
        } else {
            let pause_ms = (file.found.stamp.modified_ns - known.modified_ns) / 1_000_000;
            piece.split.origin.pause_ms = pause_ms.try_into().ok();
            self.pieces.push(piece);
        }
        self.matched.push((file.found.clone(), now));
    }

    fn known(&self, file: &Candidate) -> Known {
        Known::new(&file.found, file.codec, file.fingerprint, self.now_ms)
    }
}
