//! Fits the state that another job has saved to this job's `paths`, and to the files as they are. All functions block.

use std::collections::{HashMap, HashSet};
use std::path::Path;

use millrace_connector_api::{ConnectorError, FileRoots, Revision, Saved};

use super::corrected::{Correction, Unfinished, by_file, open};
use super::known::Seen;
use super::locate::locate;
use super::moved::follow_own_folder;
use super::planning::{Piece, cut};
use crate::file_system::listing::{Need, list_files};
use crate::file_system::stamp::FoundFile;
use crate::source::options::FileSourceOptions;
use crate::source::split::FileSplit;

/// Maximum number of files that a note names.
const NAMED_MAX: usize = 10;

/// Drops the splits of files that `paths` no longer name. Without a monitor, which does so by itself, also plans the
/// files of new paths, and the unread parts of corrected files. Returns `None` if nothing changes.
pub fn revise(
    saved: &Saved,
    options: &FileSourceOptions,
    roots: &FileRoots,
) -> Result<Option<Revision>, ConnectorError> {
    let listed = list_files(&options.paths, roots, Need::Nothing)?;
    let moved = follow_own_folder(saved, options, roots, &listed)?;
    let saved = moved.as_ref().unwrap_or(saved);
    let seen = saved.seen.as_deref().map(Seen::decode).transpose()?;
    let is_monitored = options.monitor_interval.is_some();
    if is_monitored && !matches!(seen, Some(Seen::Files(_))) {
        return Err(ConnectorError::Service {
            message: "the state was saved without \"monitor-interval\", so it does not record which files were read"
                .into(),
            remedy: "run the job without \"monitor-interval\" (SQL: 'source.monitor-interval'), or start it without \
                     the saved state",
        });
    }
    let by_path: HashMap<&Path, &FoundFile> = listed.iter().map(|file| (file.path.as_path(), file)).collect();
    let files = by_file(&saved.splits)?;
    let mut dropped = Vec::new();
    let mut replaced = HashSet::new();
    let mut pieces = Vec::new();
    for splits in &files {
        let Some(path) = splits.first().map(|first| first.split.path()) else { continue };
        match by_path.get(path) {
            // A reader searches for a file that is not there.
            None if roots.resolve_path(path).map_or(true, |path| path.exists()) => dropped.push(path),
            Some(now) if !is_monitored => {
                let Some(unread) = unread_if_corrected(splits, now, options, roots) else { continue };
                pieces.extend(unread);
            }
            _ => continue,
        }
        replaced.insert(path);
    }
    // Such a state is from an earlier release, and does not say which of the named files are new.
    if let (None, Some(first)) = (&seen, dropped.first()) {
        return Err(ConnectorError::Service {
            message: format!("the savepoint has unread rows of \"{}\", outside of \"paths\"", first.display()),
            remedy: "restore the previous \"paths\" (SQL: 'path'). To discard the source's state instead, give it a \
                     new uid and run the job with --allow-non-restored-state (SQL: start without the savepoint)",
        });
    }
    let mut revised = Saved { splits: Vec::new(), seen: saved.seen.clone() };
    if let Some(Seen::Paths(before)) = seen
        && before != options.paths
    {
        let named = |path: &String| list_files(std::slice::from_ref(path), roots, Need::Nothing).unwrap_or_default();
        let old: HashSet<_> = before.iter().flat_map(named).map(|file| file.path).collect();
        pieces.extend(listed.iter().filter(|file| !old.contains(&file.path)).map(|file| Piece::of_file(file, options)));
        revised.seen = Some(Seen::Paths(options.paths.clone()).encode(options, roots)?);
    }
    let missing = list_files(&options.paths, roots, Need::Paths).err().filter(|_| is_monitored);
    let missing = missing.map(|error| format!("{error}: the job waits for it to appear"));
    if replaced.is_empty() && moved.is_none() && revised.seen == saved.seen && missing.is_none() {
        return Ok(None);
    }
    for (split, offset) in &saved.splits {
        if !replaced.contains(FileSplit::decode(split)?.path()) {
            revised.splits.push((split.clone(), offset.clone()));
        }
    }
    for split in cut(pieces, options, 1, roots)? {
        revised.splits.push((split.encode()?, Vec::new()));
    }
    Ok(Some(Revision { saved: revised, notes: note(&dropped).into_iter().chain(missing).collect() }))
}

/// Returns the unread parts of a file that readers would not recognise, if the places of these parts are found.
fn unread_if_corrected(
    splits: &[Unfinished],
    now: &FoundFile,
    options: &FileSourceOptions,
    roots: &FileRoots,
) -> Option<Vec<Piece>> {
    let first = &splits.first()?.split;
    first.stamp.difference(&now.stamp)?;
    if first.origin.is_monitored || locate(first, options, roots).is_ok() {
        return None;
    }
    let file = &open(first, options, roots)?;
    let correction = Correction { file, planned_to: first.stamp.length, keeps_positions: false };
    correction.unread(&splits.iter().collect::<Vec<_>>(), options)
}

fn note(dropped: &[&Path]) -> Option<String> {
    let named: Vec<_> = dropped.iter().take(NAMED_MAX).map(|path| format!("\"{}\"", path.display())).collect();
    let more =
        if dropped.len() > NAMED_MAX { format!(" and {} more", dropped.len() - NAMED_MAX) } else { String::new() };
    (!dropped.is_empty()).then(|| {
        format!("\"paths\" no longer includes {}{more}; the remaining records there are skipped", named.join(", "))
    })
}
