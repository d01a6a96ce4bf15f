//! For files that are written once: finds those that the source has not planned yet, and cuts them into splits.
//!
//! Invariants:
//! - Each version of a file is planned once, however many paths name it.
//! - If a monitored text file has a fingerprint and its new version extends it, only the appended data is planned.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use millrace_connector_api::{ConnectorError, FileRoots, Listing, OWN_FOLDER_SCHEME, Revision, Saved, now_ms};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_128;

use super::appended::{extends, fingerprint, is_placeholder, placeholder};
use super::options::FileSourceOptions;
use super::reader::wanted;
use super::split::{FileSplit, Marks, OnceSplit, Origin, unreadable};
use crate::file_system::listing::{Need, list_files};
use crate::file_system::local::FRESH_MS;
use crate::file_system::{FileSystems, Found, in_parallel};
use crate::follow::candidate::Candidate;
use crate::follow::known::{self, Known};
use crate::stored;
use crate::text::compression::Codec;
use crate::text::json_syntax::{DETECTION_BYTES, is_document};
use crate::text::mark::{Fingerprint, Mark};

/// Maximum number of files that the source knows, and of the splits of one listing.
const FILES_MAX: u64 = 1_000_000;

/// Splits shrink until each reader has this many, so that fast readers take work from slow ones, but not below this size.
const SPLITS_PER_READER: u64 = 4;
const SPLIT_BYTES_MIN: u64 = 4 * 1024 * 1024;

/// How long a file that has disappeared is remembered, in milliseconds. Its folder may have been out of reach.
const REMEMBERED_MS: i64 = 10 * 60_000;

#[derive(Default, Serialize, Deserialize)]
struct Seen {
    paths: Vec<String>,
    /// What `files://` stood for.
    own_folder: Option<String>,
    /// By the hash of a file's path and version: since when listings miss it.
    files: BTreeMap<u128, Option<i64>>,
    /// By the hash of a file's path: its last planned version as a key of `files`, and its fingerprint. Stored after the
    /// other fields, where releases up to 0.4 ignore it.
    #[serde(skip)]
    fingerprints: BTreeMap<u128, (u128, Fingerprint)>,
}

impl Seen {
    fn decode(bytes: &[u8]) -> Result<Self, ConnectorError> {
        let (mut seen, rest): (Self, _) = stored::take(bytes).ok_or_else(|| unreadable(()))?;
        if !rest.is_empty() {
            seen.fingerprints = postcard::from_bytes(rest).map_err(unreadable)?;
        }
        Ok(seen)
    }
}

fn version_key(path: &str, bytes: u64, version: &str) -> u128 {
    xxh3_128(format!("{path}\0{bytes}\0{version}").as_bytes())
}

/// A version of a file that has not been planned before.
struct NewFile {
    file: Found,
    /// The length of the earlier version that it extends, or 0.
    start: u64,
    fingerprint: Option<Fingerprint>,
    /// Whether it has changed again since the listing, so that the next listing has to plan it.
    is_outdated: bool,
    /// Whether another version was planned before.
    has_earlier_version: bool,
    split_count: u64,
}

pub struct Lister {
    pub options: Arc<FileSourceOptions>,
    pub systems: FileSystems,
    pub own_folder: Option<String>,
}

fn too_many(what: &str, remedy: &'static str) -> ConnectorError {
    ConnectorError::Limit {
        what: format!("the input of the file source has too many {what}"),
        limit: FILES_MAX,
        remedy,
    }
}

impl Lister {
    pub fn list(&self, seen: Option<&[u8]>, readers: u32) -> Result<Listing, ConnectorError> {
        let need = match (seen, self.options.monitor_interval) {
            (Some(_), _) => Need::Nothing,
            (None, Some(_)) => Need::Paths,
            (None, None) => self.options.need(),
        };
        let seen = seen.map(Seen::decode).transpose()?.unwrap_or_default();
        let mut files = self.find(need)?;
        if self.options.monitor_interval.is_some() {
            self.await_fresh_files(&mut files, &seen)?;
        }
        self.plan(files, seen, readers)
    }

    /// If only some of the new files are known to be complete, waits once for the others. Planning the complete ones alone
    /// would let their watermark make the rest of an upload late.
    fn await_fresh_files(&self, files: &mut [Found], seen: &Seen) -> Result<(), ConnectorError> {
        let key = |file: &Found| version_key(&file.path, file.bytes, &file.version);
        let new = || files.iter().filter(|file| !seen.files.contains_key(&key(file)));
        if new().all(|file| file.is_fresh) || new().all(|file| !file.is_fresh) {
            return Ok(());
        }

        #[allow(clippy::disallowed_methods, reason = "listing blocks, so it does not run on a thread of the runtime")]
        std::thread::sleep(Duration::from_millis(FRESH_MS.unsigned_abs()));
        let unchanged: HashSet<u128> = self.find(Need::Nothing)?.iter().map(key).collect();
        for file in files {
            file.is_fresh = !unchanged.contains(&key(file));
        }
        Ok(())
    }

    pub fn find(&self, need: Need) -> Result<Vec<Found>, ConnectorError> {
        let mut files = Vec::new();
        for path in &self.options.paths {
            files.extend(self.systems.of(path).find(path, need)?);
            if files.len() as u64 > FILES_MAX {
                return Err(too_many("files", "read fewer or larger files"));
            }
        }
        Ok(files)
    }

    fn plan(&self, mut files: Vec<Found>, mut before: Seen, readers: u32) -> Result<Listing, ConnectorError> {
        let (now_ms, is_monitored) = (now_ms(), self.options.monitor_interval.is_some());
        // A file that is being written keeps its fingerprint until its next version is planned.
        let busy: HashSet<u128> =
            files.iter().filter(|file| file.is_fresh).map(|file| xxh3_128(file.path.as_bytes())).collect();

        if self.options.format.is_text() {
            self.retry_fingerprints(&files, &mut before)?;
        }

        let mut known = BTreeMap::new();
        files.retain(|file| {
            let hash = version_key(&file.path, file.bytes, &file.version);
            let is_new = !before.files.contains_key(&hash);
            let waits = is_new && is_monitored && file.is_fresh;
            !waits && known.insert(hash, None).is_none() && is_new && file.bytes > 0
        });
        for (hash, missed_since) in before.files {
            let since = missed_since.unwrap_or(now_ms);
            if now_ms - since < REMEMBERED_MS && (known.len() as u64) < 2 * FILES_MAX {
                known.entry(hash).or_insert(Some(since));
            }
        }

        let new = |file: Found| NewFile {
            has_earlier_version: before.fingerprints.contains_key(&xxh3_128(file.path.as_bytes())),
            file,
            start: 0,
            fingerprint: None,
            is_outdated: false,
            split_count: 1,
        };
        let mut files: Vec<NewFile> = files.into_iter().map(new).collect();
        let mut seen = Seen {
            paths: self.options.paths.clone(),
            own_folder: self.own_folder.clone(),
            files: known,
            fingerprints: before.fingerprints,
        };
        if is_monitored && self.options.format.is_text() {
            self.find_appended(&mut files, &mut seen)?;
        } else if is_monitored {
            // Nothing is appended to other formats. Their entries only show when a file is replaced.
            for NewFile { file, .. } in &files {
                let version = version_key(&file.path, file.bytes, &file.version);
                seen.fingerprints.insert(xxh3_128(file.path.as_bytes()), (version, placeholder()));
            }
        }
        seen.fingerprints.retain(|path, (version, _)| busy.contains(path) || seen.files.contains_key(version));

        let seen = stored::encode(&(&seen, &seen.fingerprints));
        Ok(Listing { splits: self.cut(files, readers)?, seen: Some(seen.into()) })
    }

    /// Takes the fingerprints that earlier listings could not read. Without one, an append would repeat the file's rows.
    fn retry_fingerprints(&self, files: &[Found], seen: &mut Seen) -> Result<(), ConnectorError> {
        let unread = seen.fingerprints.values_mut().filter(|(_, fingerprint)| is_placeholder(fingerprint));
        let mut by_version: BTreeMap<u128, &mut Fingerprint> = unread.map(|(version, it)| (*version, it)).collect();
        if by_version.is_empty() {
            return Ok(());
        }

        let mut retries = Vec::new();
        for file in files {
            if let Some(placeholder) = by_version.remove(&version_key(&file.path, file.bytes, &file.version)) {
                retries.push((file, placeholder));
            }
        }
        in_parallel(retries.into_iter(), |(file, placeholder)| {
            if let Ok(read) = fingerprint(&self.systems, file, file.bytes) {
                *placeholder = read;
            }
            Ok(())
        })
    }

    /// Finds the files that extend their earlier versions, and remembers the fingerprints of the new versions.
    fn find_appended(&self, files: &mut Vec<NewFile>, seen: &mut Seen) -> Result<(), ConnectorError> {
        in_parallel(files.iter_mut(), |new| {
            let earlier = seen.fingerprints.get(&xxh3_128(new.file.path.as_bytes())).map(|(_, earlier)| earlier);
            let earlier = earlier.filter(|earlier| !is_placeholder(earlier));
            // A fingerprint costs up to two requests, which a partition that nobody reads does not need.
            let is_filtered_out = matches!(wanted(&self.options, &new.file.path), Ok(None));
            if earlier.is_none() && is_filtered_out {
                return Ok(());
            }

            match self.compare(new, earlier) {
                Err(ConnectorError::FileLost { .. }) => new.is_outdated = true,
                // The file's reader reports why it cannot be read.
                Err(_) if earlier.is_none() => new.fingerprint = Some(placeholder()),
                compared => compared?,
            }
            Ok(())
        })?;

        for NewFile { file, fingerprint, is_outdated, .. } in files.iter() {
            let version = version_key(&file.path, file.bytes, &file.version);
            if *is_outdated {
                seen.files.remove(&version);
            } else if let Some(fingerprint) = fingerprint {
                seen.fingerprints.insert(xxh3_128(file.path.as_bytes()), (version, *fingerprint));
            }
        }
        files.retain(|new| !new.is_outdated);
        Ok(())
    }

    fn compare(&self, new: &mut NewFile, earlier: Option<&Fingerprint>) -> Result<(), ConnectorError> {
        if let Some(earlier) = earlier
            && extends(&self.systems, &new.file, earlier)?
        {
            new.start = earlier.end.position;
        }
        new.fingerprint = Some(fingerprint(&self.systems, &new.file, new.file.bytes)?);
        Ok(())
    }

    /// Returns whether several readers can share a file. If it cannot be read, its readers report why.
    fn can_split(&self, file: &Found) -> bool {
        let options = &self.options;
        if !options.format.is_text() {
            return true;
        }
        if options.is_sequential(options.codec(Codec::of_name(file.path.as_ref()))) {
            return false;
        }

        let head_bytes = file.bytes.min(DETECTION_BYTES as u64) as usize;
        let read_head = || self.systems.of(&file.path).open(file)?.read_at(0, head_bytes);
        !(options.detects_documents() && read_head().is_ok_and(|head| is_document(&head)))
    }

    fn cut(&self, mut files: Vec<NewFile>, readers: u32) -> Result<Vec<Vec<u8>>, ConnectorError> {
        let total = files.iter().map(|new| new.file.bytes - new.start).fold(0, u64::saturating_add);
        let share = total.div_ceil(u64::from(readers.max(1)) * SPLITS_PER_READER);
        let split_bytes = share.max(SPLIT_BYTES_MIN).min(self.options.split_size.0);

        let large: Vec<_> = files.iter_mut().filter(|new| new.start == 0 && new.file.bytes > split_bytes).collect();
        in_parallel(large.into_iter(), |new| {
            if self.can_split(&new.file) {
                new.split_count = new.file.bytes.div_ceil(split_bytes);
            }
            Ok(())
        })?;

        let mut splits = Vec::new();
        for NewFile { file, start, fingerprint, has_earlier_version, split_count: count, .. } in files {
            if count.saturating_add(splits.len() as u64) > FILES_MAX {
                return Err(too_many("splits", "increase \"split-size\""));
            }
            let fingerprint = fingerprint.filter(|it| !is_placeholder(it));
            let origin = Origin {
                marks: fingerprint.map(|fingerprint| Marks { start: Mark::bare(start), fingerprint }),
                pause_ms: (start > 0).then_some(u64::MAX),
                may_be_document: true,
                is_rewritten: has_earlier_version && start == 0,
                ..Origin::default()
            };
            let length = u128::from(file.bytes - start);
            let bound = |number: u64| start + (length * u128::from(number) / u128::from(count)) as u64;
            let split = |number| OnceSplit { file: file.clone(), start: bound(number), end: bound(number + 1) };
            splits.extend((0..count).map(|number| stored::encode(&(split(number), origin.stored())).into()));
        }
        Ok(splits)
    }

    /// Converts a listing for a source that now follows its local files, so that it does not read them again.
    pub fn as_followed(&self, seen: &[u8], roots: &FileRoots) -> Result<Vec<u8>, ConnectorError> {
        let seen = Seen::decode(seen)?;
        let mut followed = Vec::new();

        for listed in list_files(&self.options.paths, roots, Need::Nothing)? {
            let path = listed.path.to_string_lossy();
            let version = version_key(&path, listed.stamp.length, &listed.stamp.modified_ns.to_string());
            let Some(file) = Candidate::open(&listed, &self.options, roots)? else { continue };

            let planned = if seen.files.contains_key(&version) {
                let own_bytes = file.content().with_codec(Codec::None);
                own_bytes.fingerprint(listed.stamp.length).map_err(ConnectorError::io("read", &listed.path))?
            } else {
                let earlier = seen.fingerprints.get(&xxh3_128(path.as_bytes())).map(|(_, fingerprint)| *fingerprint);
                earlier.filter(|it| !is_placeholder(it))
            };
            followed.extend(planned.map(|fingerprint| Known::new(&file.found, file.codec, fingerprint, now_ms())));
        }
        known::Seen::Files(followed).encode(&self.options, roots)
    }

    /// Drops the splits of files that changed `paths` no longer name, and plans the files that were not seen before.
    pub fn revise(&self, saved: Saved) -> Result<Option<Revision>, ConnectorError> {
        let refuse = |reason: &str| ConnectorError::Service {
            message: format!(
                "the saved state of the file source does not record which of these files were read: {reason}"
            ),
            remedy: "point the source at the unread files only, give it a new uid, and run the job with \
                     --allow-non-restored-state (SQL: start without the savepoint)",
        };
        let seen: Option<Seen> = saved.seen.as_deref().and_then(|seen| Seen::decode(seen).ok());
        let seen = seen.ok_or_else(|| refuse("it was saved with \"follow\" enabled"))?;
        if seen.own_folder != self.own_folder && seen.paths.iter().any(|path| path.starts_with(OWN_FOLDER_SCHEME)) {
            return Err(refuse("it is from another tenant or cluster"));
        }
        if seen.paths == self.options.paths {
            return Ok(None);
        }
        let files = self.find(Need::Nothing)?;
        let named: HashSet<&str> = files.iter().map(|file| file.path.as_str()).collect();
        let (mut splits, mut dropped) = (Vec::new(), Vec::new());
        for (split, offset) in saved.splits {
            let path = FileSplit::decode(&split)?.path().display().to_string();
            if named.contains(path.as_str()) { splits.push((split, offset)) } else { dropped.push(path) }
        }
        let note = |first| format!("\"paths\" no longer includes \"{first}\"; {} splits are skipped", dropped.len());
        let notes = dropped.first().map(note).into_iter().collect();
        let listing = self.plan(files, seen, 1)?;
        splits.extend(listing.splits.into_iter().map(|split| (split, Vec::new())));
        Ok(Some(Revision { saved: Saved { splits, seen: listing.seen }, notes }))
    }
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};
    use std::time::UNIX_EPOCH;

    use millrace_connector_api::AccessPolicy;
    use serde_json::json;

    use super::*;
    use crate::source::FileSource;

    #[tokio::test]
    async fn an_append_is_recognised_although_the_file_was_unreadable_at_first() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a");
        let write = |text: &str| {
            fs::write(&path, text).unwrap();
            File::open(&path).unwrap().set_modified(UNIX_EPOCH).unwrap();
        };
        let options = json!({ "paths": [path], "monitor-interval": "1 s", "follow": false });
        let lister = FileSource::parse(&options.to_string()).unwrap().lister(&AccessPolicy::unrestricted());

        write("1\n");
        let found = lister.find(Need::Nothing).unwrap();

        // Not even root can open a link to itself.
        fs::remove_file(&path).unwrap();
        std::os::unix::fs::symlink(&path, &path).unwrap();
        let first = lister.plan(found, Seen::default(), 1).unwrap();
        assert_eq!(first.splits.len(), 1);

        fs::remove_file(&path).unwrap();
        write("1\n");
        let second = lister.list(first.seen.as_deref(), 1).unwrap();
        assert!(second.splits.is_empty());

        write("1\n2\n");
        let third = lister.list(second.seen.as_deref(), 1).unwrap();
        assert_eq!(FileSplit::decode(&third.splits[0]).unwrap().start, 2);
    }
}
