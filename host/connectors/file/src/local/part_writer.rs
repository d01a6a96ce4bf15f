//! Writes the part files of one attempt of a subtask. All functions in this module block.
//!
//! Invariants:
//! - A part has a hidden name until it is published. It is synced to disk first, and then renamed atomically.
//! - A part is published when a checkpoint that covers it completes. Without checkpoints, it is published when the sink
//!   finishes, since the task may restart until then.
//! - A prepared part is left alone until it is published: only the JobMaster knows whether the checkpoint is complete.
//!   The next attempt that resumes from an earlier checkpoint removes it, or hides it for good if a savepoint may refer
//!   to it (decision 037).
//! - Failed and abandoned attempts leave no other parts behind, as far as the file system permits.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use millrace_connector_api::{ConnectorError, FileRoots, OWN_FOLDER_SCHEME, RestoredSink};
use millrace_types::{CheckpointId, CrashPoints, SnapshotKind};

use super::part_commit::{Committer, PreparedPart, commit_parts, sync_folder};
use super::part_name::{Hidden, Leftover, PartNames};

/// Maximum number of unpublished parts of one attempt.
const PARTS_MAX: usize = 100_000;

/// Number of commits between two searches for stale parts. Each search lists the folder.
const COMMITS_PER_SWEEP: u64 = 100;

/// The settings of a sink that its writers need.
pub struct PartSettings {
    pub names: PartNames,
    /// The beginning of each part.
    pub header: Vec<u8>,
    pub parallelism: u32,
    pub roll_bytes: u64,
    /// Whether only commits publish parts.
    pub checkpointed: bool,
    pub crash_points: CrashPoints,
}

/// The part files of one attempt.
pub struct PartWriter {
    roots: FileRoots,
    folder: PathBuf,
    settings: PartSettings,
    /// The part being written, and its length in bytes. Its number is the last one in `written`.
    current: Option<(File, u64)>,
    /// The number of the next part.
    next: u64,
    /// Numbers of the parts that are neither prepared nor published.
    written: Vec<u64>,
    /// Parts that are prepared but not committed.
    prepared: BTreeSet<PreparedPart>,
    /// Numbers of the parts that `finish` published before it failed.
    published: Vec<u64>,
    /// The newest checkpoint that this attempt was restored from or took part in.
    newest: Option<CheckpointId>,
    commits: u64,
    ended: bool,
}

impl PartWriter {
    /// Creates the folder and commits the prepared parts of the restored checkpoint. Removes or hides the parts that
    /// earlier attempts wrote after that checkpoint. Also returns the committed parts that no longer exist.
    pub fn open(
        roots: FileRoots,
        path: &str,
        settings: PartSettings,
        restored: Option<RestoredSink>,
    ) -> Result<(Self, Vec<PathBuf>), ConnectorError> {
        let folder = roots.create_folder(path)?;
        let (checkpoint, gone) = match restored {
            None => (None, Vec::new()),
            Some(restored) => {
                let parts: Result<Vec<_>, _> =
                    restored.committables.iter().map(PreparedPart::from_committable).collect();
                let PartSettings { names, crash_points, .. } = &settings;
                // The output of another tenant or cluster stays there. For any other path, a folder that is out of
                // reach is an error, since its rows would be lost.
                let is_foreign = |part: &PreparedPart| {
                    let is_outside = matches!(
                        roots.resolve_path(&part.folder),
                        Err(ConnectorError::OutsideRoots { .. } | ConnectorError::Path { .. })
                    );
                    path.starts_with(OWN_FOLDER_SCHEME) && is_outside && !names.is_own(&part.complete)
                };
                let (foreign, parts): (Vec<_>, Vec<_>) = parts?.into_iter().partition(is_foreign);
                let mut gone = commit_parts(&roots, &parts, names, Committer::Restored, crash_points)?;
                gone.extend(foreign.iter().map(|part| part.folder.join(&part.complete)));
                (Some(restored.checkpoint), gone)
            }
        };
        roll_back(&folder, &settings, checkpoint)?;
        let writer = Self {
            roots,
            folder,
            settings,
            current: None,
            next: 0,
            written: Vec::new(),
            prepared: BTreeSet::new(),
            published: Vec::new(),
            newest: checkpoint,
            commits: 0,
            ended: false,
        };
        Ok((writer, gone))
    }

    fn in_progress(&self, number: u64) -> PathBuf {
        self.folder.join(self.settings.names.in_progress(number))
    }

    /// Returns the name of a part that `finish` publishes. A job that moves after this subtask has finished restores a
    /// later checkpoint and does not write the rows again, so the name has to show that such a checkpoint covers them.
    fn last_name(&self, number: u64) -> String {
        match self.newest {
            Some(newest) => self.settings.names.covered(CheckpointId(newest.0.saturating_add(1)), number),
            None => self.settings.names.ended(number),
        }
    }

    fn check_open(&self) -> Result<(), ConnectorError> {
        if self.ended { Err(ConnectorError::Interrupted) } else { Ok(()) }
    }

    /// Appends whole rows.
    pub fn write(&mut self, rows: &[u8]) -> Result<(), ConnectorError> {
        self.check_open()?;
        if rows.is_empty() {
            return Ok(());
        }
        if self.current.as_ref().is_some_and(|(_, length)| *length >= self.settings.roll_bytes) {
            self.complete_current()?;
        }
        let (mut file, length) = match self.current.take() {
            Some(current) => current,
            None => (self.begin()?, 0),
        };
        let header = if length == 0 { self.settings.header.as_slice() } else { &[] };
        let written = file.write_all(header).and_then(|()| file.write_all(rows));
        self.current = Some((file, length + (header.len() + rows.len()) as u64));
        written.map_err(ConnectorError::io("write", &self.in_progress(self.next - 1)))
    }

    fn begin(&mut self) -> Result<File, ConnectorError> {
        if self.written.len() + self.prepared.len() >= PARTS_MAX {
            let what = format!("a subtask of the file sink to \"{}\" has too many parts", self.folder.display());
            let remedy = "increase \"roll-size\", and check that checkpoints complete";
            return Err(ConnectorError::Limit { what, limit: PARTS_MAX as u64, remedy });
        }
        let number = self.next;
        self.next += 1;
        self.written.push(number);
        self.roots.create_file(&self.in_progress(number))
    }

    /// Completes the part being written, and syncs it to disk.
    fn complete_current(&mut self) -> Result<(), ConnectorError> {
        let Some((file, _)) = self.current.take() else { return Ok(()) };
        file.sync_all().map_err(ConnectorError::io("write", &self.in_progress(self.next - 1)))
    }

    /// Makes all parts durable, and returns those that are not committed.
    pub fn prepare(&mut self, checkpoint: CheckpointId, kind: SnapshotKind) -> Result<Vec<Bytes>, ConnectorError> {
        self.check_open()?;
        self.complete_current()?;
        if !kind.is_savepoint() {
            self.newest = Some(checkpoint);
        }
        let is_new = !self.written.is_empty();
        let hidden = if kind.is_savepoint() { Hidden::Prepared } else { Hidden::Pending };
        if kind.is_savepoint() && !self.prepared.is_empty() {
            self.keep_for_savepoint()?;
        }
        while let Some(&number) = self.written.last() {
            let part =
                PreparedPart { folder: self.folder.clone(), complete: self.settings.names.covered(checkpoint, number) };
            let prepared = self.folder.join(hidden.name(&part.complete));
            fs::rename(self.in_progress(number), &prepared).map_err(ConnectorError::io("prepare", &prepared))?;
            self.written.pop();
            self.prepared.insert(part);
        }
        if is_new {
            sync_folder(&self.folder)?;
        }
        self.prepared.iter().map(PreparedPart::to_committable).collect()
    }

    /// Renames parts that were prepared for checkpoints, to show that a savepoint refers to them, too.
    fn keep_for_savepoint(&self) -> Result<(), ConnectorError> {
        for PreparedPart { folder, complete } in &self.prepared {
            let prepared = folder.join(Hidden::Prepared.name(complete));
            match fs::rename(folder.join(Hidden::Pending.name(complete)), &prepared) {
                // An earlier savepoint refers to it, or an interrupted commit has published it.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                renamed => renamed.map_err(ConnectorError::io("prepare", &prepared))?,
            }
        }
        sync_folder(&self.folder)
    }

    /// Publishes prepared parts.
    pub fn commit(&mut self, committables: &[Bytes]) -> Result<(), ConnectorError> {
        let parts: Vec<_> = committables.iter().map(PreparedPart::from_committable).collect::<Result<_, _>>()?;
        let PartSettings { names, crash_points, .. } = &self.settings;
        let gone = commit_parts(&self.roots, &parts, names, Committer::Running, crash_points)?;
        // A missing part is an error only if this attempt still holds it as prepared. Readers may have moved the rest.
        let own = |path: &&PathBuf| self.prepared.iter().any(|part| self.folder.join(&part.complete) == **path);
        if let Some(path) = gone.iter().find(own) {
            return Err(ConnectorError::PreparedLost { path: path.display().to_string() });
        }
        for part in &parts {
            self.prepared.remove(part);
        }
        self.commits += 1;
        if self.commits.is_multiple_of(COMMITS_PER_SWEEP) {
            self.remove_stale_parts();
        }
        Ok(())
    }

    /// Stale parts only cost room, so one that cannot be removed does not fail the job.
    fn remove_stale_parts(&self) {
        let PartSettings { names, parallelism, .. } = &self.settings;
        for entry in self.folder.read_dir().into_iter().flatten().flatten() {
            if entry.file_name().to_str().is_some_and(|name| names.is_stale(name, *parallelism)) {
                let _left_to_the_next_sweep = remove(&entry.path());
            }
        }
    }

    /// Publishes all remaining parts. If the job takes checkpoints, any remaining part is an error instead.
    pub fn finish(&mut self) -> Result<(), ConnectorError> {
        self.check_open()?;
        self.complete_current()?;
        let is_new = !self.written.is_empty() || !self.prepared.is_empty();
        if self.settings.checkpointed && is_new {
            return Err(ConnectorError::Uncommitted { path: self.folder.display().to_string() });
        }
        if is_new {
            // Parts that were prepared for savepoints.
            let prepared: Vec<_> = self.prepared.iter().cloned().collect();
            let PartSettings { names, crash_points, .. } = &self.settings;
            commit_parts(&self.roots, &prepared, names, Committer::Running, crash_points)?;
            self.prepared.clear();
            while let Some(&number) = self.written.last() {
                let complete = self.folder.join(self.last_name(number));
                fs::rename(self.in_progress(number), &complete).map_err(ConnectorError::io("publish", &complete))?;
                self.written.pop();
                self.published.push(number);
            }
            sync_folder(&self.folder)?;
        }
        if self.commits > 0 {
            self.remove_stale_parts();
        }
        self.ended = true;
        Ok(())
    }

    /// Removes this attempt's parts that are neither prepared nor committed, unless the attempt has finished. If a
    /// removal fails, the next attempt removes the part.
    pub fn abort(&mut self) {
        if std::mem::replace(&mut self.ended, true) {
            return;
        }
        self.current = None;
        let names = &self.settings.names;
        let written = self.written.iter().map(|&number| names.in_progress(number));
        for name in written.chain(self.published.iter().map(|&number| self.last_name(number))) {
            let _left_to_the_next_attempt = remove(&self.folder.join(name));
        }
    }
}

#[cfg(test)]
impl PartWriter {
    /// Replaces the file being written, for example to simulate a full disk.
    pub fn replace_file(&mut self, file: File) {
        self.current = self.current.take().map(|(_, length)| (file, length));
    }
}

impl Drop for PartWriter {
    fn drop(&mut self) {
        self.abort();
    }
}

/// Removes or hides the parts that earlier attempts wrote after the restored checkpoint.
fn roll_back(folder: &Path, settings: &PartSettings, restored: Option<CheckpointId>) -> Result<(), ConnectorError> {
    let list = || ConnectorError::io("list the folder", folder);
    let mut any_hidden = false;
    for entry in folder.read_dir().map_err(list())? {
        let entry = entry.map_err(list())?;
        let leftover = |name: &str| settings.names.leftover(name, settings.parallelism, restored);
        match entry.file_name().to_str().and_then(leftover) {
            None => {}
            Some(Leftover::Remove) => remove(&entry.path())?,
            Some(Leftover::Hide(name)) => {
                match fs::rename(entry.path(), folder.join(name)) {
                    // Another attempt was faster.
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                    renamed => renamed.map_err(ConnectorError::io("hide", &entry.path()))?,
                }
                any_hidden = true;
            }
        }
    }
    if any_hidden { sync_folder(folder) } else { Ok(()) }
}

/// Removes a file if it exists.
fn remove(path: &Path) -> Result<(), ConnectorError> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(ConnectorError::io("remove", path)(error)),
        _ => Ok(()),
    }
}
