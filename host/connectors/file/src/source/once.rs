//! For files that are written once: finds those that the source has not planned yet, and cuts them into splits.
//!
//! Invariant: each version of a file is planned once, however many paths name it.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use crate::text::compression::Codec;
use millrace_connector_api::{ConnectorError, Listing, OWN_FOLDER_SCHEME, Revision, Saved, now_ms};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_128;

use super::options::FileSourceOptions;
use super::split::{FileSplit, OnceSplit, decode};
use crate::file_system::listing::Need;
use crate::file_system::{FileSystems, Found};
use crate::stored;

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
        self.plan(self.find(need)?, seen.map(decode).transpose()?.unwrap_or_default(), readers)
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

    fn plan(&self, mut files: Vec<Found>, before: Seen, readers: u32) -> Result<Listing, ConnectorError> {
        let (now_ms, is_monitored) = (now_ms(), self.options.monitor_interval.is_some());
        let mut known = BTreeMap::new();
        files.retain(|file| {
            let hash = xxh3_128(format!("{}\0{}\0{}", file.path, file.bytes, file.version).as_bytes());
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
        let seen = Seen { paths: self.options.paths.clone(), own_folder: self.own_folder.clone(), files: known };
        Ok(Listing { splits: self.cut(files, readers)?, seen: Some(stored::encode(&seen).into()) })
    }

    /// Returns whether several readers can share a file.
    fn can_split(&self, path: &str) -> bool {
        let options = &self.options;
        !options.format.is_text() || options.codec(Codec::of_name(path.as_ref())) == Codec::None && !options.multiline()
    }

    fn cut(&self, files: Vec<Found>, readers: u32) -> Result<Vec<Vec<u8>>, ConnectorError> {
        let total = files.iter().map(|file| file.bytes).fold(0, u64::saturating_add);
        let share = total.div_ceil(u64::from(readers.max(1)) * SPLITS_PER_READER);
        let split_bytes = share.max(SPLIT_BYTES_MIN).min(self.options.split_size.0);
        let mut splits = Vec::new();
        for file in files {
            let count = if self.can_split(&file.path) { file.bytes.div_ceil(split_bytes) } else { 1 };
            if count.saturating_add(splits.len() as u64) > FILES_MAX {
                return Err(too_many("splits", "increase \"split-size\""));
            }
            let bound = |number: u64| (u128::from(file.bytes) * u128::from(number) / u128::from(count)) as u64;
            let split = |number| OnceSplit { file: file.clone(), start: bound(number), end: bound(number + 1) };
            splits.extend((0..count).map(|number| stored::encode(&split(number)).into()));
        }
        Ok(splits)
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
        let seen: Option<Seen> = saved.seen.as_deref().and_then(stored::decode);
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
