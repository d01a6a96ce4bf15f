//! One attempt of a subtask: decides when its files roll, and keeps what is prepared until it is committed.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use bytes::Bytes;
use millrace_connector_api::{ConnectorError, SinkContext, now_ms};
use millrace_types::{CheckpointId, CrashPoints, SnapshotKind};
use millrace_wire::BatchView;

use super::committable::Committable;
use super::field_ids::FieldIds;
use super::journal::{Journal, Segments};
use super::layout::{Layout, Publication};
use super::names::{Names, SAVEPOINT};
use super::parts::{PARTS_MAX, Parts, too_many_parts};
use super::recovery::{commit, roll_back};
use crate::file_system::{FileSystems, in_parallel};
use crate::local::commit_restored;
use crate::stored;

pub struct Writer {
    pub layout: Arc<Layout>,
    names: Names,
    systems: FileSystems,
    checkpointed: bool,
    crash_points: CrashPoints,
    parts: Parts,
    journal: Journal,
    field_ids: FieldIds,
    /// The journals of the restored checkpoint, whose rows are in `parts` again.
    replayed: Vec<Segments>,
    rolls: u64,
    /// The roll interval in which `parts` got its first row.
    period: Option<i64>,
    /// Whether the next barrier rolls. Rows then need no journal.
    is_due: bool,
    /// Staged files and spent journals that are not committed.
    prepared: Vec<Bytes>,
    /// Whether the work folder says that a savepoint refers to staged files.
    is_marked: bool,
    pub for_committer: Vec<Bytes>,
}

/// Some of Hadoop's committers write a summary into the file that signals success.
const SUCCESS_BYTES_MAX: u64 = 1 << 20;

/// Puts the file that signals success beside those that were published.
fn mark_folders(layout: &Layout, published: &[Committable], systems: &FileSystems) -> Result<(), ConnectorError> {
    let Publication::InFolder { success_file: Some(name) } = &layout.publication else { return Ok(()) };
    let files = published
        .iter()
        .filter_map(|committed| if let Committable::File(file) = committed { Some(file) } else { None });
    let marks: BTreeSet<_> =
        files.filter_map(|file| Some(format!("{}/{name}", file.path.rsplit_once('/')?.0))).collect();
    let mark = |path: &String| match systems.of(path).put(path, Bytes::new()) {
        // An earlier commit or another subtask has made it.
        Err(_) if systems.of(path).read(path, SUCCESS_BYTES_MAX)?.is_some() => Ok(()),
        outcome => outcome,
    };
    in_parallel(marks.iter(), mark).map(drop)
}

impl Writer {
    /// Commits the restored checkpoint, cleans up after earlier attempts, and writes the rows of its journals again.
    pub fn open(layout: Layout, systems: FileSystems, context: &SinkContext) -> Result<Self, ConnectorError> {
        let restored = context.restored.iter().flat_map(|restored| &restored.committables).cloned();
        let (own, of_local_lines): (Vec<_>, Vec<_>) = restored.partition(|bytes| stored::is_encoded(bytes));
        let own: Vec<_> = own.iter().map(Committable::decode).collect::<Result<_, _>>()?;
        let missing = commit_restored(&of_local_lines, &layout.prefix, context)?;
        let missing = missing.iter().map(|path| path.display().to_string());
        for path in missing.chain(commit(&own, &systems, &context.crash_points)?) {
            context.log.line(&format!(
                "\"{path}\" is part of the restored checkpoint and is not there: it was moved away or removed after it \
                 had been published, or its staged file or upload was removed before"
            ));
        }
        mark_folders(&layout, &own, &systems)?;
        let field_ids = FieldIds::of(layout.schema.as_deref());
        let mut replayed = Vec::new();
        for committable in own {
            if let Committable::Journal(rows, earlier) = committable {
                field_ids.check_replay(&earlier)?;
                replayed.push(rows);
            }
        }
        let names = Names::new(&layout, context);
        roll_back(&layout, &names, &systems, &replayed, context)?;
        let (layout, after) = (Arc::new(layout), context.restored.as_ref().map_or(0, |restored| restored.checkpoint.0));
        let mut parts = Parts::new(Arc::clone(&layout), names.clone(), systems.clone(), after);
        let written = replayed.iter().try_for_each(|journal| journal.replay(&systems, |batch| parts.write(batch)));
        written.inspect_err(|_| parts.discard())?;
        Ok(Self {
            journal: Journal::new(names.work(0, "")),
            field_ids,
            layout,
            names,
            systems,
            checkpointed: context.checkpointed,
            crash_points: context.crash_points.clone(),
            parts,
            // Another subtask could take these journals for stale if a later checkpoint still referred to them.
            is_due: !replayed.is_empty(),
            replayed,
            rolls: 0,
            period: None,
            prepared: Vec::new(),
            is_marked: false,
            for_committer: Vec::new(),
        })
    }

    /// Notes whether the files have to roll. Intervals begin at multiples of their length, so that all subtasks roll at
    /// the same barrier and their committer commits once.
    fn check_due(&mut self) {
        let interval = self.layout.roll_interval.filter(|_| self.checkpointed);
        let now = interval.and_then(|interval| now_ms().checked_div(interval.as_millis().try_into().ok()?));
        self.period = self.period.or(now);
        self.is_due |= now.is_none() || now != self.period || !self.parts.closed.is_empty() || self.journal.is_full();
    }

    pub fn write(&mut self, batches: &[BatchView]) -> Result<(), ConnectorError> {
        for batch in batches {
            self.parts.write(batch)?;
            self.check_due();
            if !self.is_due {
                self.journal.append(batch, &self.systems)?;
            }
        }
        Ok(())
    }

    /// Completes all files. Their journals are spent once a checkpoint has them.
    pub fn roll(&mut self) -> Result<(), ConnectorError> {
        self.parts.close_all()?;
        if self.prepared.len() + self.parts.closed.len() > PARTS_MAX {
            return Err(too_many_parts(&self.layout));
        }
        match &self.layout.publication {
            Publication::InFolder { .. } => {
                self.prepared
                    .extend(self.parts.closed.drain(..).map(|it| stored::encode(&Committable::File(it.staged))));
            }
            Publication::ByCommitter(describe) => {
                in_parallel(self.parts.closed.iter(), |file| {
                    let lost = || ConnectorError::PreparedLost { path: file.staged.path.clone() };
                    self.systems.of(&file.staged.path).publish(&file.staged)?.then_some(()).ok_or_else(lost)
                })?;
                self.for_committer.extend(self.parts.closed.drain(..).map(describe));
            }
        }
        self.rolls += 1;
        let journal = std::mem::replace(&mut self.journal, Journal::new(self.names.work(self.rolls, "")));
        let spent = self.replayed.drain(..).chain([journal.written]).filter(|journal| journal.count > 0);
        self.prepared.extend(spent.map(|journal| stored::encode(&Committable::Spent(journal))));
        (self.period, self.is_due) = (None, false);
        Ok(())
    }

    pub fn prepare(&mut self, checkpoint: CheckpointId, kind: SnapshotKind) -> Result<Vec<Bytes>, ConnectorError> {
        if !self.parts.is_empty() {
            self.check_due();
        }
        if self.is_due || kind != SnapshotKind::Checkpoint {
            self.roll()?;
        }
        self.journal.sync(&self.systems)?;
        if !kind.is_savepoint() {
            self.parts.after = checkpoint.0;
        } else if !self.is_marked && !self.prepared.is_empty() {
            let path = self.names.work(0, SAVEPOINT);
            self.systems.of(&path).put(&path, Bytes::from_static(b"A savepoint refers to this attempt's files.\n"))?;
            self.is_marked = true;
        }
        let journal = Some(self.journal.written.clone()).filter(|journal| journal.count > 0);
        let journal = journal.map(|journal| stored::encode(&Committable::Journal(journal, self.field_ids.clone())));
        Ok(self.prepared.iter().cloned().chain(journal).collect())
    }

    pub fn commit(&mut self, committables: &[Bytes]) -> Result<(), ConnectorError> {
        let given: HashSet<&Bytes> = committables.iter().collect();
        // Checkpoints that overlap repeat files, and readers may have moved those that are published.
        let pending = self.prepared.iter().filter(|prepared| given.contains(prepared));
        let pending: Vec<_> = pending.map(Committable::decode).collect::<Result<_, _>>()?;
        if let Some(path) = commit(&pending, &self.systems, &self.crash_points)?.pop() {
            return Err(ConnectorError::PreparedLost { path });
        }
        mark_folders(&self.layout, &pending, &self.systems)?;
        self.prepared.retain(|prepared| !given.contains(prepared));
        if self.is_marked && self.prepared.is_empty() {
            let path = self.names.work(0, SAVEPOINT);
            self.systems.of(&path).delete(&path)?;
            self.is_marked = false;
        }
        Ok(())
    }

    pub fn finish(&mut self) -> Result<(), ConnectorError> {
        if !self.parts.is_empty() || (self.checkpointed && !self.prepared.is_empty()) {
            return Err(ConnectorError::Uncommitted { path: self.layout.base.clone() });
        }
        self.commit(&self.prepared.clone())
    }

    /// Journals stay, since only the JobMaster knows which checkpoint is complete.
    pub fn abort(&mut self) {
        self.parts.discard();
    }
}
