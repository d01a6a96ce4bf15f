//! One attempt of a subtask: sends each record to its table, and decides when the tables roll.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use millrace_connector_api::change_events::{
    COPY_AGAIN, Change, Description, Event, Source, has_unavailable, without_kind,
};
use millrace_connector_api::{BadRecords, ConnectorError, EventCheck, Pending, SinkContext, now_ms};
use millrace_connector_file::file_system::{FileSystems, in_parallel};
use millrace_connector_file::sink::{Committable, Segments, roll_back};
use millrace_types::{CheckpointId, SnapshotKind};
use millrace_wire::BatchView;

use super::table_writer::{Form, TableWriter};
use crate::catalog::{Catalog, unusable};
use crate::data_file::{ChangeSet, decode_changes, encode_changes};
use crate::evolution::{Wanted, find_table};
use crate::live::has_rows;
use crate::options::{Options, RecordFormat};

/// Maximum memory for the changes of all tables, in bytes. Above it, the largest table writes a change set.
const HELD_BYTES_MAX: usize = 128 * 1024 * 1024;

/// Maximum number of tables that an attempt writes to.
const TABLES_MAX: usize = 10_000;

pub struct Writer {
    options: Arc<Options>,
    catalog: Catalog,
    systems: FileSystems,
    context: SinkContext,
    events: EventCheck,
    tables: BTreeMap<String, TableWriter>,
    /// The tables in which this attempt has removed what earlier ones have left.
    cleaned: BTreeSet<String>,
    /// The newest checkpoint that the subtask was restored from or took part in.
    after: u64,
    /// The numbers of the files and of the journals that may have been begun.
    files: u64,
    journals: u64,
    /// The commit interval in which the first change since the last roll has come.
    period: Option<i64>,
    /// Whether the next barrier rolls. Changes then need no journal.
    is_due: bool,
    /// Journals that are deleted once a checkpoint has their change sets.
    spent: Pending<Segments>,
    pub for_committer: Vec<Bytes>,
}

impl Writer {
    /// Turns the journals of the restored checkpoint into change sets.
    pub fn open(
        options: Arc<Options>,
        catalog: Catalog,
        systems: FileSystems,
        context: SinkContext,
    ) -> Result<Self, ConnectorError> {
        let mut journals: Vec<(Form, Segments)> = Vec::new();
        for committable in context.restored.iter().flat_map(|restored| &restored.committables) {
            match decode_changes(committable) {
                Some(journal) => journals.push(journal),
                None => match Committable::decode(committable)? {
                    Committable::Spent(journal) => delete(&journal, &systems)?,
                    _ => {
                        let message = "the restored checkpoint has uncommitted rows that were written before the sink \
                                       had a key"
                            .to_owned();
                        return Err(ConnectorError::Service {
                            message,
                            remedy: "resume the job without the key, stop it with a savepoint, and then add the key",
                        });
                    }
                },
            }
        }
        let mut writer = Self {
            after: context.restored.as_ref().map_or(0, |restored| restored.checkpoint.0),
            spent: Pending::new(&options.catalog.url),
            events: EventCheck::new(options.key.clone(), Arc::clone(&context.log)),
            is_due: !journals.is_empty(),
            options,
            catalog,
            systems,
            context,
            tables: BTreeMap::new(),
            cleaned: BTreeSet::new(),
            files: 0,
            journals: 0,
            period: None,
            for_committer: Vec::new(),
        };
        let kept: Vec<Segments> = journals.iter().map(|(_, journal)| journal.clone()).collect();
        for (form, journal) in journals {
            let mut table = writer.begin(form, &kept)?;
            table.replay(&journal, &writer.systems)?;
            let set = table.flush(&writer.systems, writer.after, &mut writer.files)?;
            writer.for_committer.push(encode_changes(&ChangeSet { is_replayed: true, ..set }));
            writer.spend(journal)?;
        }
        if let Some(name) = writer.options.table.clone().filter(|_| writer.options.schema.is_some()) {
            writer.load(&name, None, writer.context.subtask == 0)?;
        }
        Ok(writer)
    }

    fn begin(&mut self, form: Form, kept: &[Segments]) -> Result<TableWriter, ConnectorError> {
        let table = TableWriter::new(form, &self.options, &self.systems, &self.context)?;
        if self.cleaned.len() >= TABLES_MAX {
            let what = "a subtask of the sink has written to too many tables".to_owned();
            return Err(ConnectorError::Limit {
                what,
                limit: TABLES_MAX as u64,
                remedy: "divide the tables among several jobs",
            });
        }
        if self.cleaned.insert(table.form.name.clone()) {
            roll_back(&table.layout, &table.names, &self.systems, kept, &self.context)?;
        }
        Ok(table)
    }

    /// Fails if the table or one of its columns has gone with values that the source will not send again.
    fn check_kept(&mut self, name: &str, description: &Description) -> Result<(), ConnectorError> {
        let copy = format!("the Iceberg table \"{name}\"");
        let lost = |message| ConnectorError::Service { message, remedy: COPY_AGAIN };
        let table = self.catalog.retry(name, |catalog| catalog.load(name))?;
        let table = table.ok_or_else(|| {
            lost(format!("{copy} is missing; creating it now would miss the rows that the source has already sent"))
        })?;
        if !self.options.evolve || self.options.schema.is_some() {
            return Ok(());
        }
        let schema = table.current_schema().map_err(|reason| unusable(name, reason))?;
        description.check_kept(&copy, |column| schema.has_column_named(column)).map_err(lost)
    }

    /// Looks at a table, and writes its next rows as it is now.
    fn load(&mut self, name: &str, description: Option<&Description>, creates: bool) -> Result<(), ConnectorError> {
        let options = Arc::clone(&self.options);
        let wrong = |reason| unusable(name, reason);
        let described = description.map(Description::row_type).transpose().map_err(wrong)?;
        let key = description.filter(|_| options.key.is_empty()).map_or(&options.key, |description| &description.key);
        let schema = options.schema.as_ref().or(described.as_ref());
        if let Some(description) = description.filter(|description| description.continues) {
            self.check_kept(name, description)?;
        }
        let wanted = Wanted { schema, key, creates, is_exact: options.schema.is_none() };
        let table = find_table(&mut self.catalog, &options, name, wanted)?;
        if description.is_some_and(|description| description.first)
            && self.catalog.retry(name, |_| has_rows(name, &table, &self.systems))?
        {
            return Err(ConnectorError::Service {
                message: format!("cannot write the initial snapshot: the Iceberg table \"{name}\" has rows already"),
                remedy: "drop or empty the target table, or replace its rows by setting truncate-first = true in the \
                         source (`millrace mirror --overwrite`)",
            });
        }
        let mut key =
            if key.is_empty() && description.is_none() { table.identifiers().map_err(wrong)? } else { key.clone() };
        let is_unique = !key.is_empty();
        if !is_unique {
            let rows = described.map_or_else(|| table.rows().map(|(rows, _)| rows), Ok).map_err(wrong)?;
            key = rows.fields().iter().map(|field| field.name.clone()).collect();
        }
        let table = serde_json::to_string(&table.for_files()).map_err(|error| wrong(error.to_string()))?;
        let form = Form { name: name.to_owned(), table, key, is_unique };
        if self.tables.get(name).is_none_or(|known| known.form != form) {
            self.flush(name)?;
            let table = self.begin(form, &[])?;
            self.tables.insert(name.to_owned(), table);
        }
        Ok(())
    }

    pub fn write(&mut self, batch: &BatchView, bad: &BadRecords) -> Result<(), ConnectorError> {
        for record in batch.rows() {
            if let Err(error) = self.add(record.payload)? {
                bad.add(record.payload, None, error)?;
            }
        }
        self.check_due();
        for table in self.tables.values_mut().filter(|table| table.has_unjournaled()) {
            self.journals += 1;
            table.journal_changes((!self.is_due).then_some(self.journals), &self.systems)?;
            self.is_due |= table.journal.as_ref().is_some_and(|journal| journal.is_full());
        }
        while self.tables.values().map(TableWriter::bytes).sum::<usize>() > HELD_BYTES_MAX {
            let largest = self.tables.iter().max_by_key(|(_, table)| table.bytes()).map(|(name, _)| name.clone());
            self.flush(&largest.unwrap_or_default())?;
        }
        Ok(())
    }

    /// The inner error is the record's own.
    fn add(&mut self, record: &[u8]) -> Result<Result<(), ConnectorError>, ConnectorError> {
        let refused = |reason: String| {
            let message = format!("a record cannot be written to Iceberg: {reason}");
            Ok(Err(ConnectorError::Service {
                message,
                remedy: "fix the records upstream of the sink, or correct the sink's \"format\"",
            }))
        };
        let event = match self.options.format {
            RecordFormat::Json => None,
            RecordFormat::DebeziumJson => match Event::parse(record) {
                Ok(None) => return Ok(Ok(())),
                Ok(event) => event,
                Err(reason) => return refused(reason),
            },
        };
        if let Some(Err(reason)) = event.as_ref().map(|event| self.events.check(event)) {
            return refused(reason);
        }
        let name = match self.options.table_of(event.as_ref().map_or(&Source::default(), |event| &event.source)) {
            Ok(name) => name,
            Err(reason) => return refused(reason),
        };
        let change = event.map(|event| event.change);
        if let Some(Change::Describe(description)) = &change {
            return self.load(&name, Some(description), true).map(Ok);
        }
        if !self.tables.contains_key(&name) {
            self.load(&name, None, true)?;
        }
        let table = self.tables.get_mut(&name).ok_or(ConnectorError::Interrupted)?;
        Ok(apply(table, change.as_ref(), record).map_err(|reason| ConnectorError::Service {
            message: format!("a record cannot be written to the Iceberg table \"{name}\": {reason}"),
            remedy: "change the records or the table's schema so that they match. For a mirror, use --exclude for \
                     this table until the value is corrected",
        }))
    }

    /// Intervals begin at multiples of their length, so that all subtasks roll at the same barrier.
    fn check_due(&mut self) {
        let interval = Some(self.options.commit_interval.0).filter(|_| self.context.checkpointed);
        let now = interval.and_then(|interval| now_ms().checked_div(interval.as_millis().try_into().ok()?));
        self.period = self.period.or(now);
        self.is_due |= now.is_none() || now != self.period;
    }

    fn spend(&mut self, journal: Segments) -> Result<(), ConnectorError> {
        self.spent.push(Committable::Spent(journal.clone()).encode(), journal)
    }

    /// Writes the change set of a table. The other tables follow at the next barrier.
    fn flush(&mut self, name: &str) -> Result<(), ConnectorError> {
        let Some(table) = self.tables.get_mut(name).filter(|table| !table.buffer.is_empty()) else { return Ok(()) };
        self.for_committer.push(encode_changes(&table.flush(&self.systems, self.after, &mut self.files)?));
        self.is_due = true;
        let journal = table.journal.take().map(|journal| journal.written).filter(|journal| journal.count > 0);
        journal.map_or(Ok(()), |journal| self.spend(journal))
    }

    pub fn roll(&mut self) -> Result<(), ConnectorError> {
        self.tables.keys().cloned().collect::<Vec<_>>().iter().try_for_each(|name| self.flush(name))?;
        self.period = None;
        self.is_due = false;
        Ok(())
    }

    pub fn prepare(&mut self, checkpoint: CheckpointId, kind: SnapshotKind) -> Result<Vec<Bytes>, ConnectorError> {
        if self.period.is_some() {
            self.check_due();
        }
        if self.is_due || kind != SnapshotKind::Checkpoint {
            self.roll()?;
        }
        if !kind.is_savepoint() {
            self.after = checkpoint.0;
        }
        let journals: Vec<_> = self.tables.values_mut().filter_map(|table| table.journal.as_mut()).collect();
        in_parallel(journals.into_iter(), |journal| journal.sync(&self.systems))?;
        let journal = |table: &TableWriter| Some(encode_changes(&(&table.form, &table.journal.as_ref()?.written)));
        Ok(self.spent.prepare().into_iter().chain(self.tables.values().filter_map(journal)).collect())
    }

    pub fn commit(&mut self, committables: &[Bytes]) -> Result<(), ConnectorError> {
        self.spent.due(committables).iter().try_for_each(|journal| delete(journal, &self.systems))?;
        self.spent.remove(committables);
        Ok(())
    }
}

fn delete(journal: &Segments, systems: &FileSystems) -> Result<(), ConnectorError> {
    in_parallel(journal.paths(), |path| systems.of(&path).delete(&path))
}

/// Applies the change of an event, or else a row.
fn apply(table: &mut TableWriter, change: Option<&Change<'_>>, record: &[u8]) -> Result<(), String> {
    match change {
        None => match without_kind(record)? {
            (row, true) => table.change(Some(&row), None),
            (row, false) => table.change(None, Some(&row)),
        },
        Some(Change::Insert(row) | Change::Update { after: row, .. }) if has_unavailable(row) => {
            Err("a change event omits a large (TOAST) value that did not change; set REPLICA IDENTITY FULL on the \
                 source table"
                .to_owned())
        }
        Some(Change::Insert(row)) => table.change(None, Some(row.as_bytes())),
        Some(Change::Delete(row)) => table.change(Some(row.as_bytes()), None),
        Some(Change::Update { before: None, .. }) if !table.form.is_unique => {
            Err("the table has no key, and an update has no old row".to_owned())
        }
        Some(Change::Update { before, after }) => table.change(before.map(str::as_bytes), Some(after.as_bytes())),
        Some(Change::Truncate) => {
            table.truncate();
            Ok(())
        }
        Some(Change::Describe(_)) => Ok(()),
    }
}
