//! Commits prepared parts, including those of other attempts. All functions in this module block.
//!
//! Invariant: a commit only renames a part from its hidden name to its final one. Repeating it, or running it at the
//! same time as another attempt, changes nothing.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use millrace_connector_api::{ConnectorError, FileRoots, SinkContext};
use millrace_types::{CrashPoint, CrashPoints};
use serde::{Deserialize, Serialize};

use super::part_name::{Hidden, PartNames, restored_name};

/// A part that waits for its commit.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PreparedPart {
    /// The canonical path of the folder.
    pub folder: PathBuf,
    /// The final name.
    pub complete: String,
}

/// A part as stored in a checkpoint.
#[derive(Serialize, Deserialize)]
enum Committable {
    V1 { folder: String, complete: String },
}

impl PreparedPart {
    /// Encodes the part for a checkpoint.
    pub fn to_committable(&self) -> Result<Bytes, ConnectorError> {
        let folder = self.folder.to_str().ok_or_else(|| ConnectorError::Path {
            path: self.folder.display().to_string(),
            reason: "the name of the output folder must be valid UTF-8 to be stored in checkpoints".to_owned(),
        })?;
        let committable = Committable::V1 { folder: folder.to_owned(), complete: self.complete.clone() };
        postcard::to_stdvec(&committable).map(Bytes::from).map_err(|_| bad_committable())
    }

    /// Decodes a part from a checkpoint, which a user may have supplied.
    pub fn from_committable(bytes: &Bytes) -> Result<Self, ConnectorError> {
        let Committable::V1 { folder, complete } = postcard::from_bytes(bytes).map_err(|_| bad_committable())?;
        if complete.is_empty() || complete.starts_with('.') || complete.contains(['/', '\0']) {
            return Err(bad_committable());
        }
        Ok(Self { folder: folder.into(), complete })
    }

    fn path(&self) -> PathBuf {
        self.folder.join(&self.complete)
    }
}

fn bad_committable() -> ConnectorError {
    ConnectorError::BadCommittable { connector: "file" }
}

/// Who commits a part.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Committer {
    /// A running attempt, at the JobMaster's request. It no longer owns the parts if the job has since rolled back to
    /// an earlier checkpoint.
    Running,
    /// A new attempt that resumes from a checkpoint or savepoint.
    Restored,
}

/// Durably renames the parts to their final names. Returns the missing parts, which were either deleted, or published
/// earlier and then moved away.
pub fn commit_parts(
    roots: &FileRoots,
    parts: &[PreparedPart],
    names: &PartNames,
    committer: Committer,
    crash_points: &CrashPoints,
) -> Result<Vec<PathBuf>, ConnectorError> {
    let mut gone = Vec::new();
    let mut folders = BTreeSet::new();
    for part in parts {
        let folder = roots.resolve_path(&part.folder)?;
        let failed = |error| ConnectorError::io("publish", &part.path())(error);
        let published = publish(&folder, &part.complete, names).map_err(failed)?
            || committer == Committer::Restored
                && !is_published(&folder, &part.complete).map_err(failed)?
                && publish_kept(&folder, &part.complete, names).map_err(failed)?;
        if published {
            crash_points.pass(CrashPoint::Renamed);
        } else if !is_published(&folder, &part.complete).map_err(failed)? {
            gone.push(part.path());
            continue;
        }
        // Syncs even if another attempt renamed the part. That attempt may have died before it synced the folder.
        folders.insert(folder);
    }
    folders.iter().try_for_each(|folder| sync_folder(folder))?;
    Ok(gone)
}

/// Publishes the parts of a restored checkpoint, for a sink whose options have changed to other than local lines. Returns
/// the missing parts.
pub fn commit_restored(
    committables: &[Bytes],
    prefix: &str,
    context: &SinkContext,
) -> Result<Vec<PathBuf>, ConnectorError> {
    let SinkContext { job, node, subtask, attempt, reach, crash_points, .. } = context;
    let parts: Vec<_> = committables.iter().map(PreparedPart::from_committable).collect::<Result<_, _>>()?;
    let names = PartNames::new(prefix, "", *job, *node, *subtask, *attempt);
    commit_parts(&reach.files, &parts, &names, Committer::Restored, crash_points)
}

/// Renames a part that waits for its commit. Returns whether the part existed.
fn publish(folder: &Path, complete: &str, names: &PartNames) -> io::Result<bool> {
    for hidden in Hidden::ALL {
        if rename(folder, &hidden.name(complete), complete, names)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Renames a part that was kept for savepoints. Returns whether the part existed. Listing the folder for each part is
/// acceptable, since only jobs that start from an old savepoint need this.
fn publish_kept(folder: &Path, complete: &str, names: &PartNames) -> io::Result<bool> {
    for entry in folder.read_dir()? {
        let name = entry?.file_name();
        let Some(hidden) = name.to_str().filter(|name| names.kept_for(name) == Some(complete)) else { continue };
        if rename(folder, hidden, complete, names)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Gives a part its final name in this job. Returns false if the part no longer exists.
fn rename(folder: &Path, hidden: &str, complete: &str, names: &PartNames) -> io::Result<bool> {
    let target = if names.is_own(complete) { complete.to_owned() } else { restored_name(complete) };
    match fs::rename(folder.join(hidden), folder.join(target)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        renamed => renamed.map(|()| true),
    }
}

fn is_published(folder: &Path, complete: &str) -> io::Result<bool> {
    Ok(folder.join(complete).try_exists()? || folder.join(restored_name(complete)).try_exists()?)
}

/// Makes the names in a folder durable.
pub fn sync_folder(folder: &Path) -> Result<(), ConnectorError> {
    let sync = File::open(folder).and_then(|folder| folder.sync_all());
    sync.map_err(ConnectorError::io("write the folder", folder))
}
