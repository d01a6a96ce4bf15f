//! Commits files, and cleans up after earlier attempts.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use bytes::Bytes;
use millrace_connector_api::{ConnectorError, SinkContext};
use millrace_types::{CrashPoint, CrashPoints};

use super::committable::Committable;
use super::journal::Segments;
use super::layout::{Layout, Publication};
use super::names::{Leftover, Names, SAVED_UPLOAD, UPLOAD, folder_of, name_of, prepared, restored_path};
use crate::file_system::s3_options::S3_SCHEME;
use crate::file_system::{FileSystems, Staged, in_parallel, sink_order};

/// Who commits a file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Committer {
    /// A running attempt. It no longer owns the files if the job has since gone back to an earlier checkpoint.
    Running,
    /// A new attempt that resumes from a checkpoint or savepoint.
    Restored,
}

/// Makes a file visible, under whichever hidden name it waits. Repeating that changes nothing, also at the same time in
/// another attempt. Returns false if the file is gone.
fn publish(file: &Staged, names: &Names, committer: Committer, systems: &FileSystems) -> Result<bool, ConnectorError> {
    let (system, restored) = (systems.of(&file.path), restored_path(&file.path));
    let target = if names.is_own(&file.path) { &file.path } else { &restored };
    // An upload has had its name from the start.
    let (is_done, work_folder) = match file.path.starts_with(S3_SCHEME) {
        true => (system.publish(file)?, names.work_folder.as_str()),
        false => {
            let of_savepoint = || prepared(&file.hidden).map_or(Ok(false), |hidden| system.rename(&hidden, target));
            let is_done = system.rename(&file.hidden, target)? || of_savepoint()? || system.exists(&file.path)?;
            (is_done, folder_of(&file.hidden))
        }
    };
    if is_done || system.exists(&restored)? {
        return Ok(true);
    }
    // Only jobs that start from an old savepoint get this far, unless readers move files away.
    if committer == Committer::Restored && work_folder.starts_with(S3_SCHEME) == file.path.starts_with(S3_SCHEME) {
        for hidden in system.paths_in(work_folder, false)?.iter().filter(|hidden| names.is_kept(hidden, &file.path)) {
            if system.rename(hidden, target)? {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// Publishes the files, and then deletes the spent journals. Returns the paths of the files that are not there.
pub fn commit(
    layout: &Layout,
    committables: &[Committable],
    (names, committer): (&Names, Committer),
    systems: &FileSystems,
    crash_points: &CrashPoints,
) -> Result<Vec<String>, ConnectorError> {
    let missing = Mutex::new(Vec::new());
    let files =
        || committables.iter().filter_map(|it| if let Committable::File(file) = it { Some(file) } else { None });
    let system = systems.of(&names.work_folder);
    let fences = || match names.work_folder.starts_with(S3_SCHEME) && files().any(|file| names.is_own(&file.path)) {
        true => system.paths_in(&names.work_folder, false),
        false => Ok(Vec::new()),
    };
    let hidden = |fences: &[String], file: &Staged| fences.iter().find_map(|it| names.behind_fence(it, &file.path));
    let uploads = || files().filter(|file| file.path.starts_with(S3_SCHEME));
    let mut before = Vec::new();
    for folder in uploads().map(|file| names.marker_folder(&file.path)).collect::<BTreeSet<_>>() {
        before.extend(systems.of(&folder).paths_in(&folder, false)?);
    }
    let markers: HashSet<String> = before.extract_if(.., |path| name_of(path).starts_with('.')).collect();
    let markers_of = |file: &Staged| {
        let possible = [UPLOAD, SAVED_UPLOAD].map(|ending| names.marker(&file.path, ending));
        possible.into_iter().filter(|marker| markers.contains(marker))
    };

    // A source that monitors a folder must not find a later file first.
    let mut folders = BTreeMap::<_, Vec<_>>::new();
    files().for_each(|file| folders.entry(file.path.strip_suffix(name_of(&file.path))).or_default().push(file));
    in_parallel(folders.into_values(), |files| {
        for file in files {
            if hidden(&before, file).is_none() && publish(file, names, committer, systems)? {
                crash_points.pass(CrashPoint::Renamed);
                markers_of(file).try_for_each(|marker| systems.of(&marker).delete(&marker))?;
            } else {
                missing.lock().unwrap_or_else(PoisonError::into_inner).push(file.path.clone());
            }
        }
        Ok(())
    })?;
    // This process may have been suspended since it has looked. The later attempt puts up its fence, and then lists files.
    let after = fences()?;
    files().try_for_each(|file| hidden(&after, file).map_or(Ok(()), |to| system.rename(&file.path, &to).map(drop)))?;
    let missing = missing.into_inner().unwrap_or_else(PoisonError::into_inner);
    let spent =
        || committables.iter().filter_map(|it| if let Committable::Spent(journal) = it { Some(journal) } else { None });
    // A journal is deleted right after its files are published. So these were not, and it has the last copy of their rows.
    if let Some(file) = missing.first() {
        for path in spent().filter_map(|journal| journal.paths().next()) {
            if systems.of(&path).exists(&path)? {
                return Err(ConnectorError::Service {
                    message: format!(
                        "cannot publish \"{file}\": its upload or staged file is gone, and its rows are only in \"{path}\""
                    ),
                    remedy: "restore an earlier checkpoint to write the rows again. If the file was published and \
                             later moved, delete the journal file that holds the rows instead",
                });
            }
        }
    }
    if committer == Committer::Restored {
        for file in uploads().filter(|file| missing.contains(&file.path) && hidden(&after, file).is_none()) {
            markers_of(file).try_for_each(|marker| check_published(file, &marker, systems))?;
        }
    }

    // A table's maintenance removes the journals that its bucket does not let us delete.
    let deleted = spent().try_for_each(|journal| journal.delete(systems));
    if matches!(layout.publication, Publication::InFolder { .. }) {
        deleted?;
    }
    Ok(missing)
}

/// Fails if the marker of a missing upload still exists. Another attempt may have removed it since it was listed.
fn check_published(file: &Staged, marker: &str, systems: &FileSystems) -> Result<(), ConnectorError> {
    if !systems.of(marker).exists(marker)? {
        return Ok(());
    }
    Err(ConnectorError::Service {
        message: format!(
            "cannot publish \"{}\": its upload was aborted, so its rows are lost. The marker \"{marker}\" shows that \
             it was still waiting",
            file.path
        ),
        remedy: "restore an earlier checkpoint or savepoint to write the rows again, and lengthen the bucket's \
                 AbortIncompleteMultipartUpload rule. To continue without the rows, or if the file was published and \
                 later moved, delete the marker",
    })
}

/// Drops the restored files that would repeat rows in an output that this sink does not write to.
pub fn leave_to_original_job(
    restored: &mut Vec<Committable>,
    names: &Names,
    systems: &FileSystems,
    context: &SinkContext,
) -> Result<(), ConnectorError> {
    let mut by_folder = BTreeMap::<&str, Vec<&String>>::new();
    for committable in restored.iter() {
        if let Committable::File(file) = committable
            && names.is_in_other_output(&file.path)
        {
            by_folder.entry(folder_of(&file.path)).or_default().push(&file.path);
        }
    }

    let mut left = HashSet::new();
    for (folder, paths) in by_folder {
        let listed = systems.of(folder).paths_in(folder, false)?;
        let visible = listed.iter().filter(|path| !name_of(path).starts_with('.'));
        let published: Vec<_> = visible.filter_map(|path| sink_order::parse(Path::new(path))).collect();
        for path in paths.into_iter().filter(|path| !listed.contains(path)) {
            let Some(file) = sink_order::parse(Path::new(path)) else { continue };
            if context.other_jobs.contains(&file.job) || published.iter().any(|other| other.supersedes(&file)) {
                context.warn_left_to_original_job(&format!("the file \"{path}\""));
                left.insert(path.clone());
            }
        }
    }

    restored.retain(|committable| match committable {
        Committable::File(file) => !left.contains(&file.path),
        // The original job needs a journal until it has published the rows.
        Committable::Spent(_) => left.is_empty(),
        Committable::Journal(..) => true,
    });
    Ok(())
}

/// Removes what earlier attempts wrote after the restored checkpoint. Its files must be published already, and `kept` are
/// its journals.
pub fn roll_back(
    layout: &Layout,
    names: &Names,
    systems: &FileSystems,
    kept: &[Segments],
    context: &SinkContext,
) -> Result<(), ConnectorError> {
    let outcome = remove_leftovers(layout, names, systems, kept, context);

    // A table's readers never see uncommitted files, and S3 Tables allows neither listing nor deleting them.
    if let (Err(error), Publication::ByCommitter(_)) = (&outcome, &layout.publication) {
        context.log.line(&format!("the files of earlier attempts are left to the table's maintenance: {error}"));
        return Ok(());
    }
    outcome
}

fn remove_leftovers(
    layout: &Layout,
    names: &Names,
    systems: &FileSystems,
    kept: &[Segments],
    context: &SinkContext,
) -> Result<(), ConnectorError> {
    // A plain name does not tell the runs of a job apart.
    if context.attempt == 0 && !layout.is_plain {
        return Ok(());
    }
    let (system, restored) = (systems.of(&layout.base), context.restored.as_ref());
    let mut paths = system.paths_in(&names.work_folder, false)?;
    // Without checkpoints, a subtask publishes its files when it ends, and may still have to start over.
    let may_have_published = !context.checkpointed || restored.is_none_or(|restored| restored.is_fallback);
    if may_have_published && !layout.is_plain && matches!(layout.publication, Publication::InFolder { .. }) {
        if layout.base.starts_with(S3_SCHEME) {
            let fence = names.fence(restored.map_or(0, |restored| restored.checkpoint.0));
            // Another subtask may have put it up.
            system.put(&fence, Bytes::new()).or_else(|error| system.exists(&fence)?.then_some(()).ok_or(error))?;
        }
        paths.extend(system.paths_in(&layout.folder, true)?.into_iter().filter(|path| names.is_own(path)));
    }
    let kept: HashSet<String> = kept.iter().flat_map(Segments::paths).collect();
    let leftover = |path: String| match names.is_earlier_journal(&path) {
        true => (!kept.contains(&path)).then_some((Leftover::Remove, path)),
        false => Some((names.leftover(&path, restored.map(|restored| restored.checkpoint.0))?, path)),
    };
    in_parallel(paths.into_iter().filter_map(leftover).collect::<Vec<_>>().into_iter(), |leftover| match leftover {
        (Leftover::Remove, path) => system.delete(&path),
        (Leftover::Keep(hidden), path) => system.rename(&path, &hidden).map(drop),
    })
}

/// Removes the staged files that an earlier attempt had open, or has written after it was suspended. They only cost room,
/// so a failure is left to the next sweep.
pub fn sweep(names: &Names, systems: &FileSystems) {
    let system = systems.of(&names.work_folder);
    // Uploads cannot be listed.
    let paths = (!names.work_folder.starts_with(S3_SCHEME)).then(|| system.paths_in(&names.work_folder, false).ok());
    paths
        .into_iter()
        .flatten()
        .flatten()
        .filter(|path| names.is_stale(path))
        .for_each(|path| drop(system.delete(&path)));
}
