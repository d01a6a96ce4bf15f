//! Commits files, and cleans up after earlier attempts.

use std::collections::HashSet;
use std::sync::{Mutex, PoisonError};

use millrace_connector_api::{ConnectorError, SinkContext};
use millrace_types::{CrashPoint, CrashPoints};

use super::committable::Committable;
use super::journal::{SEGMENT_BYTES_MAX, Segments};
use super::layout::{Layout, Publication};
use super::names::{JOURNAL, Names, SAVEPOINT, STAGED};
use crate::file_system::{FileSystems, in_parallel};
use crate::local::Need;

/// Publishes the files, and then deletes the spent journals. Returns the paths of the files that are not there.
pub fn commit(
    committables: &[Committable],
    systems: &FileSystems,
    crash_points: &CrashPoints,
) -> Result<Vec<String>, ConnectorError> {
    let missing = Mutex::new(Vec::new());
    in_parallel(committables.iter(), |committable| {
        let Committable::File(file) = committable else { return Ok(()) };
        if systems.of(&file.path).publish(file)? {
            crash_points.pass(CrashPoint::Renamed);
        } else {
            missing.lock().unwrap_or_else(PoisonError::into_inner).push(file.path.clone());
        }
        Ok(())
    })?;
    let missing = missing.into_inner().unwrap_or_else(PoisonError::into_inner);
    let spent =
        || committables.iter().filter_map(|it| if let Committable::Spent(journal) = it { Some(journal) } else { None });
    // A journal is deleted right after its files are published. So these were not, and it has the last copy of their rows.
    if let Some(file) = missing.first() {
        for path in spent().filter_map(|journal| journal.paths().next()) {
            if systems.of(&path).read(&path, SEGMENT_BYTES_MAX)?.is_some() {
                return Err(ConnectorError::Service {
                    message: format!(
                        "cannot publish \"{file}\": its upload or staged file is gone, and its rows are only in \"{path}\""
                    ),
                    remedy: "start from a checkpoint before this one, which writes the rows again. If the file was published \
                             and then moved away, delete that journal",
                });
            }
        }
    }
    spent().try_for_each(|journal| in_parallel(journal.paths(), |path| systems.of(&path).delete(&path)))?;
    Ok(missing)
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
    if context.attempt == 0 {
        return Ok(());
    }
    let system = systems.of(&layout.base);
    let left_in = |folder: &str| -> Result<Vec<_>, ConnectorError> {
        let files = system.find(folder, Need::Nothing)?.into_iter();
        Ok(files.filter_map(|file| Some((names.of_earlier_attempt(&file.path)?, file.path))).collect())
    };
    let work = left_in(&names.work_folder)?;
    let kept: HashSet<String> = kept.iter().flat_map(Segments::paths).collect();
    let saved = work.iter().filter(|(_, path)| path.ends_with(SAVEPOINT));
    let saved: HashSet<_> = saved.map(|([subtask, attempt, _], _)| (*subtask, *attempt)).collect();
    let is_stale = |([subtask, attempt, _], path): &([u64; 3], String)| {
        (path.ends_with(JOURNAL) && !kept.contains(path))
            || (path.ends_with(STAGED) && !saved.contains(&(*subtask, *attempt)))
    };
    let mut stale: Vec<_> = work.into_iter().filter(is_stale).collect();
    // Without checkpoints, a subtask publishes its files when it ends, and may still have to start over.
    if !context.checkpointed && matches!(layout.publication, Publication::InFolder { .. }) {
        let restored = context.restored.as_ref().map_or(0, |restored| restored.checkpoint.0);
        stale
            .extend(left_in(&format!("{}/", layout.folder))?.into_iter().filter(|([.., after], _)| *after >= restored));
    }
    in_parallel(stale.into_iter(), |(_, path)| system.delete(&path))
}
