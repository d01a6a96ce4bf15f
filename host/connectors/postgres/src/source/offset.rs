//! What checkpoints store of the source. A new form is a new variant of `Stored`.

use millrace_connector_api::{ConnectorError, TaskLog};
use serde::{Deserialize, Serialize};

use super::excluded_tables::ExcludedTables;
use super::exclusions::Exclusions;
use super::lsn::Lsn;
use super::options::{Options, SchemaChanges, SnapshotMode, TABLES_MAX};
use super::phase::{Input, Phase, Position};
use crate::catalog::TableName;
use crate::error::{Error, Result};

/// What to do when changes are missing.
pub const START_ANEW: &str = "take a new snapshot of the affected tables (see docs/connect/postgres.md). To snapshot \
                              all tables, clear the job's output and run it without its savepoint (`millrace apply`: \
                              raise its generation). For a mirror, run `millrace mirror resync NAME '*'`. \
                              For a materialized table, run ALTER MATERIALIZED TABLE … REFRESH";

const UNREADABLE: ConnectorError = ConnectorError::BadSplit { connector: "postgres" };

#[derive(Serialize, Deserialize)]
enum Stored<O> {
    V1(O),
    /// With the storage of each table.
    V2(O, Vec<Option<Storage>>),
    /// Also with the shape of each table, and the stale copies.
    V3(O, Vec<(Option<Storage>, Option<Shape>)>, Vec<TableName>),
    /// Also with the ids of each shape.
    V4(O, Vec<(Option<Storage>, Option<Shape>)>, Vec<TableName>, Vec<Option<Ids>>),
    /// An encoded `V4`, and the state of each table. Only a source with `table-states` writes it.
    V5(Vec<u8>, Vec<Tracking>, States),
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Offset {
    /// `None` before the start, and for a source that reads no changes.
    pub log: Option<Log>,
    /// The tables whose reading has begun.
    pub tables: Vec<Progress>,
    /// The snapshots that ranges refer to.
    pub snapshots: Vec<Snapshot>,
    /// The names under which the source has emitted rows that are no longer right, oldest first.
    #[serde(skip)]
    pub stale: Vec<TableName>,
    /// Whether the source runs with `table-states`, which gives meaning to `states` and each table's `tracking`.
    #[serde(skip)]
    pub is_independent: bool,
    #[serde(skip)]
    pub states: States,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct States {
    /// The tables that wait for a resync, each with the reason.
    pub paused: Vec<(TableName, String)>,
    /// The `resync-id` that was applied last.
    pub resync_id: String,
    pub exclusions: Exclusions,
    /// If so, the slot's changes cannot be decoded, and all tables are paused.
    pub has_lost_publication: bool,
    pub excluded_tables: ExcludedTables,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Tracking {
    pub phase: Phase,
    /// Whether the sink keeps the table's events hidden until the end of its snapshot.
    pub is_marked: bool,
    /// The numbers of the key's columns, if they are known, and those of the excluded columns.
    pub key: Option<Vec<i16>>,
    pub excluded: Vec<i16>,
    pub fills: Vec<Fill>,
    /// With `keep-deletes`, while the table needs rows: the first change that has not been searched for a removed key.
    pub deletes_from: Option<Position>,
}

impl Tracking {
    /// Returns the first change that the slot has to keep for this table, unless that is the head of the stream.
    fn retains_from(&self) -> Option<Position> {
        self.phase.retains_from().into_iter().chain(self.deletes_from).min()
    }

    /// Asks for the deletes among all changes that the table has not received. Call it before resetting the phase.
    pub fn rewind_deletes(&mut self, head: Position) {
        self.deletes_from = Some(self.retains_from().unwrap_or(head));
    }

    /// Returns whether `deletes_from` was before this position.
    pub fn advance_deletes(&mut self, position: Position) -> bool {
        let is_behind = self.deletes_from.is_some_and(|next| next < position);
        if is_behind {
            self.deletes_from = Some(position);
        }
        is_behind
    }
}

/// The value that a column with a constant default has in the changes from before it was added.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Fill {
    pub column: String,
    pub value: String,
    pub added_before: Lsn,
}

/// Where the changes come from, and how far they were read.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Log {
    /// The id that `initdb` gave the server, and that its replicas share.
    pub system: u64,
    pub timeline: u32,
    pub slot: String,
    pub publication: String,
    /// All transactions that committed before this place were read. The LSN of a row would not do: rows of overlapping
    /// transactions arrive out of order, and several can share one.
    pub lsn: Lsn,
    /// How many changes were read of the transaction that committed at `lsn`.
    pub changes: u64,
}

impl Log {
    pub fn position(&self) -> Position {
        Position { lsn: self.lsn, changes: self.changes }
    }

    /// Checks that the server does not skip the rest of the transaction in which the position lies.
    pub fn check_not_skipped(&self, next: Lsn) -> Result<()> {
        if self.changes > 0 && next > self.lsn {
            return Err(Error::unusable(format!("the server has skipped the transaction at {}", self.lsn), START_ANEW));
        }
        Ok(())
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Progress {
    pub name: TableName,
    pub oid: u32,
    pub membership: Membership,
    /// The hash of the columns in the last event.
    pub columns: u64,
    /// The hash of the order in which the rows are copied.
    pub order: u64,
    /// The rows that were copied, in order. They are forgotten once the log is past their snapshots.
    pub ranges: Vec<Range>,
    pub is_copied: bool,
    /// `None` until the source has looked at it.
    #[serde(skip)]
    pub storage: Option<Storage>,
    #[serde(skip)]
    pub shape: Option<Shape>,
    #[serde(skip)]
    pub tracking: Tracking,
}

/// The columns of a table, as far as they decide its values. The numbers of columns and of enums' labels only grow.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shape {
    pub last_column: i16,
    pub last_label: u32,
    /// These three are hashes.
    pub columns: i32,
    pub names: i32,
    pub labels: i32,
    /// `None` in an older offset.
    #[serde(skip)]
    pub ids: Option<Ids>,
}

/// These show a change that was taken back between two probes. Each is 0 if the table has no such thing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ids {
    pub file: u32,
    /// The constraint of its primary key, and the file of that index.
    pub key: u32,
    pub key_file: u32,
    /// Stands for the transactions that have written the labels of its enums.
    pub labelled_by: i64,
}

/// How a table was stored when it last was known to have no gap.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Storage {
    /// Of the table, or of each of its partitions, in the order of their ids.
    pub files: Vec<File>,
    /// The transactions before `next` had ended then, except the `running` ones.
    pub next: u32,
    pub running: Vec<u32>,
    /// The transaction that has put it into its schema.
    pub placed_by: u32,
    /// The number of its rows, as the events since its snapshot or a count have it.
    pub rows: Option<i64>,
    /// Whether the stream has truncated it since.
    pub is_truncated: bool,
}

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct File {
    /// Of its table or partition.
    pub oid: u32,
    /// Its `relfilenode`; `None` for a partition that is not logged, or that only the stream has named so far.
    pub node: Option<u32>,
    /// The table of its large values, or 0.
    pub toast: u32,
    /// Stands for the transactions that have attached it.
    pub links: i64,
    pub has_had_rows: bool,
}

impl File {
    /// The `links` of a table that the stream has shown to be a partition of another table. No probe finds this value.
    pub const ATTACHED_ELSEWHERE: i64 = -1;
}

impl Storage {
    pub fn file(&self, oid: u32) -> Option<&File> {
        self.files.binary_search_by_key(&oid, |file| file.oid).ok().map(|at| &self.files[at])
    }

    pub fn note_rows(&mut self, oid: u32) {
        match self.files.binary_search_by_key(&oid, |file| file.oid) {
            Ok(at) => self.files[at].has_had_rows = true,
            Err(at) => self.files.insert(at, File { oid, has_had_rows: true, ..File::default() }),
        }
    }
}

impl Progress {
    /// Returns whether readers of the target may see rows of the table's latest snapshot.
    pub fn has_visible_rows(&self) -> bool {
        !self.tracking.is_marked && !matches!(self.tracking.phase, Phase::Waiting { .. })
    }

    /// Makes the table wait for a new snapshot. `head` is the position of the stream.
    pub fn discard(&mut self, head: Position, options: &Options) {
        if options.keep_deletes {
            self.tracking.rewind_deletes(head);
        }

        self.tracking.phase.step(head, Input::NeedsSnapshot);
        self.tracking.fills.clear();
        self.ranges.clear();
        self.is_copied = false;
    }

    pub fn add_rows(&mut self, added: i64) {
        self.storage.iter_mut().flat_map(|storage| &mut storage.rows).for_each(|rows| *rows += added);
    }

    /// Notes the columns of the next event, and reports a change of them as the options say.
    pub fn follow<'a>(
        &mut self,
        hash: u64,
        names: impl Iterator<Item = &'a str>,
        options: &Options,
        log: &dyn TaskLog,
    ) -> Result<()> {
        if std::mem::replace(&mut self.columns, hash) == hash {
            return Ok(());
        }
        let message = format!(
            "the columns of {} have changed, and are now {}. The server sends no events for the values that ALTER TABLE \
             has filled in or converted",
            self.name,
            names.collect::<Vec<_>>().join(", ")
        );
        if options.schema_changes == SchemaChanges::Fail {
            let remedy = "update the target's schema, then run the job from its checkpoint with schema-changes = \
                          \"follow\" (SQL: 'scan.schema-changes' = 'follow'; mirror: --source schema-changes=follow)";
            return Err(Error::unusable(message, remedy));
        }
        log.line(&message);
        Ok(())
    }
}

/// How a table is published.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct Membership {
    /// Of the publication's settings and the table's entry.
    pub hash: u32,
    pub owner: u32,
    /// The last transaction that has altered the publication itself. It shows a setting that was changed and put back.
    pub altered_by: u32,
}

impl Membership {
    /// Returns whether the table was published in this way ever since an earlier probe. A new owner does no harm.
    pub fn continues(self, earlier: Self) -> bool {
        self.hash == earlier.hash && (self.altered_by == earlier.altered_by || self.owner != earlier.owner)
    }
}

/// Rows that were copied from one snapshot.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Range {
    /// A position in [`Offset::snapshots`].
    pub snapshot: usize,
    /// The sort key of the last row; `None` if the range reaches the end of the table.
    pub last: Option<Vec<String>>,
}

/// The transactions that a snapshot sees.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Snapshot {
    /// The first transaction that had not begun. Ids are cut to the 32 bits that replication sends.
    next: u32,
    running: Vec<u32>,
    /// Every transaction that the snapshot sees has committed before this place.
    pub lsn: Lsn,
}

impl Snapshot {
    /// Reads the text of a `pg_snapshot`: `XMIN:XMAX:RUNNING,…`.
    pub fn parse(text: &str, lsn: Lsn) -> Option<Self> {
        let id = |text: &str| text.parse::<u64>().ok().map(|id| id as u32);
        let (next, running) = text.split_once(':')?.1.split_once(':')?;
        Some(Self { next: id(next)?, running: running.split_terminator(',').map(id).collect::<Option<_>>()?, lsn })
    }

    pub fn sees(&self, transaction: u32, committed_at: Lsn) -> bool {
        let had_begun = transaction.wrapping_sub(self.next).cast_signed() < 0;
        committed_at < self.lsn && had_begun && !self.running.contains(&transaction)
    }
}

impl Offset {
    pub fn decode(bytes: &[u8]) -> Result<Self, ConnectorError> {
        if bytes.is_empty() {
            return Ok(Self::default());
        }
        let parse = |bytes: &[u8]| postcard::from_bytes::<Stored<Self>>(bytes).map_err(|_| UNREADABLE);
        let (common, trackings, states) = match parse(bytes)? {
            Stored::V5(common, trackings, states) => (common, trackings, states),
            older => return Self::from_common(older),
        };

        let mut offset = Self::from_common(parse(&common)?)?;
        for (table, tracking) in offset.tables.iter_mut().zip(trackings) {
            table.tracking = tracking;
        }
        Ok(Self { is_independent: true, states, ..offset })
    }

    fn from_common(stored: Stored<Self>) -> Result<Self, ConnectorError> {
        let (mut offset, probes) = match stored {
            Stored::V5(..) => return Err(UNREADABLE),
            Stored::V1(offset) => (offset, Vec::new()),
            Stored::V2(offset, storages) => (offset, storages.into_iter().map(|storage| (storage, None)).collect()),
            Stored::V3(offset, probes, stale) => (Self { stale, ..offset }, probes),
            Stored::V4(offset, mut probes, stale, ids) => {
                for ((_, shape), ids) in probes.iter_mut().zip(ids) {
                    *shape = shape.map(|shape| Shape { ids, ..shape });
                }
                (Self { stale, ..offset }, probes)
            }
        };
        offset.tables.iter_mut().zip(probes).for_each(|(table, probe)| (table.storage, table.shape) = probe);
        let mut ranges = offset.tables.iter().flat_map(|table| &table.ranges);
        if ranges.all(|range| range.snapshot < offset.snapshots.len()) { Ok(offset) } else { Err(UNREADABLE) }
    }

    pub fn encode(&self) -> Result<Vec<u8>, ConnectorError> {
        let probes = self.tables.iter().map(|table| (table.storage.clone(), table.shape)).collect();
        let ids = self.tables.iter().map(|table| table.shape?.ids).collect();
        let common = postcard::to_stdvec(&Stored::V4(self, probes, self.stale.clone(), ids)).map_err(|_| UNREADABLE)?;
        if !self.is_independent {
            return Ok(common);
        }

        let trackings = self.tables.iter().map(|table| table.tracking.clone()).collect();
        postcard::to_stdvec(&Stored::<()>::V5(common, trackings, self.states.clone())).map_err(|_| UNREADABLE)
    }

    /// Converts an offset that was written without `table-states`. Its stream has waited for all snapshots, so no
    /// table has missed a change.
    pub fn make_independent(&mut self) {
        if std::mem::replace(&mut self.is_independent, true) {
            return;
        }

        let Some(Log { lsn, changes, .. }) = self.log else { return };
        for table in &mut self.tables {
            table.tracking.phase = match table.ranges.last() {
                None if table.is_copied => Phase::Streaming,
                None => Phase::NEW,
                Some(range) if table.is_copied => {
                    Phase::CatchingUp { next: Position { lsn, changes }, snapshot: self.snapshots[range.snapshot].lsn }
                }
                Some(_) => Phase::Copying { missed: None },
            };
        }
    }

    /// Returns how far the stream was read.
    pub fn position(&self) -> Option<Position> {
        self.log.as_ref().map(Log::position)
    }

    /// Returns whether the source reads a table with this name, or has done so.
    pub fn knows_name(&self, name: &TableName) -> bool {
        self.known_names().any(|known| known == name)
    }

    pub fn known_names(&self) -> impl Iterator<Item = &TableName> {
        let paused = self.states.paused.iter().map(|(name, _)| name);
        self.tables.iter().map(|table| &table.name).chain(paused).chain(&self.stale)
    }

    pub fn awaits_resync(&self, options: &Options) -> bool {
        options.has_independent_tables() && !options.resync.is_empty() && self.states.resync_id != options.resync_id
    }

    /// Returns the position from which the slot has to keep changes, given that of the stream.
    pub fn retained(&self, log: &Log) -> Log {
        let needed = self.tables.iter().filter_map(|table| table.tracking.retains_from());
        let Position { lsn, changes } = needed.fold(log.position(), Position::min);
        Log { lsn, changes, ..log.clone() }
    }

    pub fn forget_unused_snapshots(&mut self) {
        let mut used: Vec<usize> = self.tables.iter().flat_map(|table| &table.ranges).map(|it| it.snapshot).collect();
        used.sort_unstable();
        used.dedup();

        self.snapshots = used.iter().map(|index| self.snapshots[*index].clone()).collect();
        for range in self.tables.iter_mut().flat_map(|table| &mut table.ranges) {
            range.snapshot = used.partition_point(|index| *index < range.snapshot);
        }
    }

    /// Notes that a truncate has to precede the next snapshot of a table with this name. If it is forgotten, the sink
    /// refuses that snapshot.
    pub fn note_stale(&mut self, name: &TableName) {
        self.stale.retain(|other| other != name);
        self.stale.push(name.clone());
        self.stale.drain(..self.stale.len().saturating_sub(TABLES_MAX));
    }

    /// Checks that a source with these options can go on from here.
    pub fn check_options(&self, options: &Options) -> Result<()> {
        if self.is_independent && !options.table_states {
            let remedy = "set table-states = true, or run the job without its savepoint";
            return Err(Error::unusable("in the restored state, each table has its own state", remedy));
        }

        let differs = |option: &Option<String>, stored: &str| option.as_ref().is_some_and(|name| name != stored);
        let is_bounded = options.snapshot == SnapshotMode::InitialOnly;
        let message = match &self.log {
            None if !is_bounded && !self.tables.is_empty() => {
                "read only a snapshot, without a replication slot".to_owned()
            }
            Some(_) if is_bounded => "read changes, not only a snapshot".to_owned(),
            Some(log) if differs(&options.slot, &log.slot) => format!("read the slot \"{}\"", log.slot),
            Some(log) if differs(&options.publication, &log.publication) => {
                format!("read the publication \"{}\"", log.publication)
            }
            _ => return Ok(()),
        };
        let remedy = "restore the previous \"snapshot\", \"slot\" and \"publication\" (SQL: 'scan.startup.mode', \
                      'slot.name' and 'debezium.publication.name'), or run the job without its savepoint (mirror: \
                      --overwrite)";
        Err(Error::unusable(
            format!("the options do not match the restored state, in which the source {message}"),
            remedy,
        ))
    }

    /// Forgets the snapshots once no later transaction can be in them.
    pub fn forget_snapshots_before(&mut self, lsn: Lsn) {
        if !self.snapshots.is_empty() && self.snapshots.iter().all(|snapshot| snapshot.lsn <= lsn) {
            self.snapshots.clear();
            self.tables.iter_mut().for_each(|table| table.ranges.clear());
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_snapshot_sees_the_right_transactions_where_their_ids_wrap_around() {
        let snapshot = Snapshot::parse("4294967290:4294967302:4294967290,4294967300", Lsn(100)).unwrap();
        let seen = [u32::MAX - 6, u32::MAX - 5, u32::MAX, 3, 4, 5, 6, 7].map(|id| snapshot.sees(id, Lsn(99)));
        assert_eq!(seen, [true, false, true, true, false, true, false, false]);
        assert!(!snapshot.sees(3, Lsn(100)));
    }
}
