//! One attempt of a subtask: sends each record to its table, and decides when the tables roll.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use millrace_connector_api::change_events::{COPY_AGAIN, Change, Description, Event, SnapshotPhase, Source};
use millrace_connector_api::{BadRecords, ConnectorError, EventCheck, Pending, SinkContext, now_ms};
use millrace_connector_file::file_system::{FileSystems, in_parallel};
use millrace_connector_file::sink::{Committable, Segments, roll_back};
use millrace_types::{CheckpointId, SnapshotKind};
use millrace_wire::BatchView;
use serde::{Deserialize, Serialize};

use super::destination::{Destination, no_copies};
use super::infinities;
use super::table_writer::{Form, TableWriter};
use crate::catalog::Catalog;
use crate::data_file::{
    ChangeSet, Details, Replica, Signal, StagedColumn, decode_changes, decode_states, encode_changes, encode_states,
};
use crate::error::{DROPPED, TryError, pause_reason, unfit, unusable};
use crate::evolution::Wanted;
use crate::layout::restored_uuid;
use crate::opening::Opening;
use crate::options::{Options, RecordFormat};
use crate::table::Table;
use crate::table_states::snapshotting;

/// Maximum memory for the changes of all tables, in bytes. Above it, the largest table writes a change set.
const HELD_BYTES_MAX: usize = 128 * 1024 * 1024;

/// Maximum number of tables that an attempt writes to.
const TABLES_MAX: usize = 10_000;

/// What a subtask remembers about its tables across restarts.
#[derive(Default, PartialEq, Serialize, Deserialize)]
struct States {
    /// Set from the first checkpoint that has a table with `pause-tables`, even if that option is turned off later.
    destination: Option<Destination>,
    known: BTreeMap<String, Known>,
    /// The tables whose events are dropped. The committer keeps the reasons.
    paused: BTreeSet<String>,
    /// The tables whose first snapshot was refused. Any rows in them are somebody else's, which no later one may replace.
    unclaimed: BTreeSet<String>,
    /// The source tables that this subtask reports as snapshotting, each with the checkpoint before its description.
    /// Once a later checkpoint is complete, the committer is known to report them. Not restored.
    announced: BTreeMap<String, u64>,
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Known {
    uuid: String,
    staged: Vec<StagedColumn>,
    /// The columns that have had infinite dates since the last snapshot began.
    infinite_columns: BTreeSet<String>,
}

pub struct Writer {
    options: Arc<Options>,
    catalog: Catalog,
    systems: FileSystems,
    context: SinkContext,
    events: EventCheck,
    tables: BTreeMap<String, TableWriter>,
    states: States,
    /// Whether the source has described a table whose earlier rows it does not send again.
    expects_copies: bool,
    /// The tables in which this attempt has removed what earlier ones have left.
    cleaned: BTreeSet<String>,
    /// By table, the columns whose infinite dates this attempt has logged.
    warned: BTreeMap<String, BTreeSet<String>>,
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
    /// The change sets since the last barrier, which a pause can still drop.
    sets: Vec<ChangeSet>,
    pub for_committer: Vec<Bytes>,
}

impl Writer {
    /// Turns the journals of the restored checkpoint into change sets.
    pub fn open(options: Arc<Options>, mut catalog: Catalog, context: SinkContext) -> Result<Self, ConnectorError> {
        let mut journals: Vec<((Form, Segments), Details)> = Vec::new();
        let mut spent = Vec::new();
        let mut states = States::default();
        for committable in context.restored.iter().flat_map(|restored| &restored.committables) {
            if let Some(journal) = decode_changes(committable) {
                journals.push(journal);
            } else if let Some(States { destination, known, paused, unclaimed, .. }) = decode_states(committable) {
                states.destination = states.destination.or(destination);
                states.known.extend(known);
                states.paused.extend(paused);
                states.unclaimed.extend(unclaimed);
            } else if let Committable::Spent(journal) = Committable::decode(committable)? {
                spent.push(journal);
            } else {
                return Err(ConnectorError::Service {
                    message: "the restored checkpoint has uncommitted rows that were written before the sink had a key"
                        .to_owned(),
                    remedy: "resume the job without the key, stop it with a savepoint, and then add the key",
                });
            }
        }

        if let Some(destination) = &states.destination {
            let tables: Vec<_> =
                states.known.iter().map(|(name, known)| (name.as_str(), known.uuid.as_str())).collect();
            destination.check(&options, &mut catalog, &tables)?;
        }

        let mut writer = Self {
            after: context.restored.as_ref().map_or(0, |restored| restored.checkpoint.0),
            spent: Pending::new(&options.catalog.url),
            events: EventCheck::new(options.key.clone(), Arc::clone(&context.log)),
            is_due: !journals.is_empty(),
            options,
            systems: catalog.systems.clone(),
            catalog,
            states,
            context,
            tables: BTreeMap::new(),
            cleaned: BTreeSet::new(),
            warned: BTreeMap::new(),
            expects_copies: false,
            files: 0,
            journals: 0,
            period: None,
            sets: Vec::new(),
            for_committer: Vec::new(),
        };

        let kept: Vec<Segments> = journals.iter().map(|((_, journal), _)| journal.clone()).collect();
        for ((form, journal), details) in journals {
            let name = form.name.clone();
            writer.replay(form, details, &journal, &kept).or_else(|error| writer.pause(&name, error))?;
            writer.spend(journal)?;
        }
        if let Some(name) = writer.options.table.clone()
            && writer.options.schema.is_some()
        {
            writer.load(&name, None, writer.context.subtask == 0)?;
        }
        writer.delete(&spent);
        Ok(writer)
    }

    fn replay(&mut self, form: Form, details: Details, journal: &Segments, kept: &[Segments]) -> Result<(), TryError> {
        // The catalog may name the region of the journal, and a dropped table may have taken the journal with it.
        let name = &form.name;
        let journaled: Table = serde_json::from_str(&form.table).map_err(|error| unusable(name, error))?;
        if self.catalog.retry(name, |catalog| catalog.load_by_uuid(name, &journaled.table_uuid))?.is_none() {
            return Err(unusable(name, DROPPED));
        }

        let mut table = self.begin(form, details, kept)?;
        table.replay(journal, &self.systems)?;
        self.note_infinities(&table.form.name, table.infinite_columns());
        let set = table.flush(&self.systems, self.after, &mut self.files)?;
        self.sets.push(ChangeSet { is_replayed: true, ..set });
        Ok(())
    }

    fn begin(&mut self, form: Form, details: Details, kept: &[Segments]) -> Result<TableWriter, TryError> {
        let table = TableWriter::new(form, details, &self.options, &self.systems, &self.context)?;
        self.check_table_count()?;
        if self.cleaned.insert(table.form.name.clone()) {
            roll_back(&table.layout, &table.names, &self.systems, kept, &self.context)?;
        }
        Ok(table)
    }

    fn check_table_count(&self) -> Result<(), ConnectorError> {
        if self.cleaned.len().max(self.states.known.len()).max(self.states.paused.len()) < TABLES_MAX {
            return Ok(());
        }
        Err(ConnectorError::Limit {
            what: "a subtask of the sink has written to too many tables".to_owned(),
            limit: TABLES_MAX as u64,
            remedy: "divide the tables among several jobs",
        })
    }

    fn keeps_states(&self) -> bool {
        self.options.pause_tables || self.states.destination.is_some()
    }

    /// Ties the next checkpoint to the sink's destination.
    fn record_destination(&mut self) -> Result<(), ConnectorError> {
        if self.states.known.is_empty() {
            let Some(paused) = self.states.paused.first() else { return Ok(()) };

            // A checkpoint without `pause-tables` names no destination. If no table can continue, this one is probably
            // wrong, and failing before the next checkpoint keeps the discarded changes in the source.
            if self.context.restored.is_some() && self.states.destination.is_none() && self.expects_copies {
                return Err(no_copies(paused));
            }
        }

        if self.keeps_states() {
            self.states.destination = Some(Destination::of(&self.options));
        }
        Ok(())
    }

    fn signal(&mut self, name: &str, signal: Signal) {
        self.sets.push(ChangeSet::of_signal(name, signal));
    }

    /// Drops a table's changes until its next snapshot, if the error and the options allow that. Otherwise fails.
    fn pause(&mut self, name: &str, error: TryError) -> Result<(), ConnectorError> {
        let uuid = self.states.known.get(name).map(|known| known.uuid.as_str());
        let error = match self.catalog.confirm_denial(&self.options, name, uuid, error) {
            TryError::Unfit(error) if self.options.pause_tables => error,
            other => return Err(other.into()),
        };
        self.check_table_count()?;
        self.states.paused.insert(name.to_owned());
        self.signal(name, Signal::Pauses(pause_reason(&error, &*self.context.log)));
        self.discard_changes(name)
    }

    /// Drops a table's changes that the committer does not have, because they may end in the middle of a transaction.
    fn discard_changes(&mut self, name: &str) -> Result<(), ConnectorError> {
        // A snapshot that has ended is published, and needs all its change sets.
        let ends_snapshot = |set: &ChangeSet| set.target.name == name && set.details.signal == Some(Signal::Ends);
        let complete = self.sets.iter().rposition(ends_snapshot).unwrap_or(0);
        let mut later = self.sets.split_off(complete);
        later.retain(|set| set.target.name != name || set.details.signal.is_some());
        self.sets.append(&mut later);

        let journal = self.tables.remove(name).and_then(|table| table.journal);
        journal.map_or(Ok(()), |journal| self.spend(journal.written))
    }

    /// Tells the committer about a described table, and ends its pause if a snapshot begins.
    fn announce(&mut self, name: &str, source: &Source<'_>, phase: SnapshotPhase) -> Result<(), ConnectorError> {
        if phase == SnapshotPhase::None && !self.keeps_states() && !self.states.paused.contains(name) {
            return Ok(());
        }
        let source = format!("{}.{}", source.schema, source.table);
        self.signal(name, Signal::HasSource(source.clone()));

        if phase != SnapshotPhase::None {
            self.context.log.table_status(&source, Some(snapshotting()));
            self.states.announced.insert(source, self.after);
        }
        if phase == SnapshotPhase::Begins {
            self.flush_or_pause(name)?;
            self.states.paused.remove(name);
            self.states.known.entry(name.to_owned()).and_modify(|known| known.infinite_columns.clear());
            self.signal(name, Signal::Begins);
        } else if self.states.paused.contains(name) {
            // The committer must not report a table as streaming while this subtask drops its changes.
            self.signal(name, Signal::Pauses(format!("some of its changes were discarded; {COPY_AGAIN}")));
        }
        Ok(())
    }

    /// Looks at a table, and writes its next rows as it is now.
    fn load(&mut self, name: &str, description: Option<&Description>, creates: bool) -> Result<(), TryError> {
        let options = &Arc::clone(&self.options);
        let is_first = description.is_some_and(|description| description.first);
        let must_be_empty = is_first || self.states.unclaimed.contains(name) && !options.take_over;
        if must_be_empty && options.pause_tables {
            self.states.unclaimed.insert(name.to_owned());
        }

        let wrong = |reason| unusable(name, reason);
        let described = description.map(Description::row_type).transpose().map_err(wrong)?;
        let key = match description {
            Some(description) if options.key.is_empty() => &description.key,
            _ => &options.key,
        };

        let known = self.states.known.get(name);
        let staged = known.map_or(&[][..], |known| &known.staged);
        let is_first_start = self.context.restored.is_none() && self.states.destination.is_none();
        let schema = options.schema.as_ref().or(described.as_ref());
        let wanted = Wanted { schema, key, description, staged, must_be_empty, is_first_start };
        let phase = wanted.phase();
        let known_uuid = (self.tables.get(name).map(|table| table.target.uuid.as_str()))
            .or(known.map(|known| known.uuid.as_str()))
            .or(restored_uuid(self.context.lineage.as_deref(), name));
        let (table, staged) = Opening { options, name, wanted, creates, known_uuid }.open(&mut self.catalog)?;
        self.remember(name, &table.table_uuid, &staged)?;
        self.states.unclaimed.remove(name);

        let schema = table.current_schema().map_err(wrong)?;
        let replica = description.map(|description| {
            let columns = description.columns.iter().filter_map(|column| schema.column_named(&column.name));
            Replica {
                columns: columns.map(|column| (column.name.clone(), column.id)).collect(),
                key: key.clone(),
                staged,
            }
        });
        let details = Details { schema: Some(schema.clone()), replica, ..Details::default() };
        let form = Form::new(name, table, key, described).map_err(wrong)?;

        if self.tables.get(name).is_none_or(|known| known.form != form || known.details != details) {
            self.flush(name)?;
            let mut table = self.begin(form, details, &[])?;

            self.note_infinities(name, table.infinite_columns());
            if options.pause_tables {
                let details = Details { signal: Some(Signal::Opens), ..table.details.clone() };
                self.sets.push(ChangeSet { details, ..ChangeSet::of_append(table.target.clone(), Vec::new()) });
            }

            // An empty change set publishes the staged columns even if no row follows.
            if table.details.has_staged_columns() {
                self.sets.push(table.flush(&self.systems, self.after, &mut self.files)?);
                self.is_due = true;
            }
            self.tables.insert(name.to_owned(), table);
        }
        if phase == SnapshotPhase::Begins
            && let Some(table) = self.tables.get_mut(name)
        {
            table.truncate();
        }
        Ok(())
    }

    fn remember(&mut self, name: &str, uuid: &str, staged: &[StagedColumn]) -> Result<(), TryError> {
        // Glue ignores the case of names.
        if let Some((other, _)) = self.tables.iter().find(|(other, table)| *other != name && table.target.uuid == uuid)
        {
            return Err(unusable(name, format!("the catalog takes it for the table \"{other}\"")));
        }

        // Other sinks store no table states.
        if self.keeps_states() || !staged.is_empty() {
            let known = self.states.known.entry(name.to_owned()).or_default();
            uuid.clone_into(&mut known.uuid);
            known.staged = staged.to_vec();
        } else {
            self.states.known.remove(name);
        }
        Ok(())
    }

    /// Logs each column once, and shows all such columns of the table in its status.
    fn note_infinities(&mut self, name: &str, columns: BTreeSet<String>) {
        let warned = self.warned.entry(name.to_owned()).or_default();
        if !columns.is_subset(warned) {
            self.context.log.warn(&format!("the table \"{name}\": {}", infinities::warning(&columns)));
            warned.extend(columns.iter().cloned());
        }

        let Some(known) = self.states.known.get_mut(name) else { return };
        known.infinite_columns.extend(columns);
        if !known.infinite_columns.is_empty() {
            let warning = format!("warning: {}", infinities::warning(&known.infinite_columns));
            self.signal(name, Signal::Warns(warning));
        }
    }

    pub fn write(&mut self, batch: &BatchView, bad: &BadRecords) -> Result<(), ConnectorError> {
        for record in batch.rows() {
            if let Err(error) = self.add(record.payload)? {
                bad.add(record.payload, None, error)?;
            }
        }
        self.check_due();
        self.journal_changes()?;

        while let Some((name, _)) = self.tables.iter().find(|(_, table)| table.buffer.is_full()) {
            self.flush_or_pause(&name.clone())?;
        }
        while self.tables.values().map(TableWriter::bytes).sum::<usize>() > HELD_BYTES_MAX {
            let largest = self.tables.iter().max_by_key(|(_, table)| table.bytes()).map(|(name, _)| name.clone());
            self.flush_or_pause(&largest.unwrap_or_default())?;
        }
        Ok(())
    }

    fn journal_changes(&mut self) -> Result<(), ConnectorError> {
        let mut failures = Vec::new();
        for (name, table) in self.tables.iter_mut().filter(|(_, table)| table.has_unjournaled()) {
            self.journals += 1;
            if let Err(error) = table.journal_changes((!self.is_due).then_some(self.journals), &self.systems) {
                failures.push((name.clone(), error));
            }
            self.is_due |= table.journal.as_ref().is_some_and(|journal| journal.is_full());
        }
        failures.into_iter().try_for_each(|(name, error)| self.pause(&name, error.into()))
    }

    /// Makes all journals durable. A failure stops the others, so they get another turn once its table is paused.
    fn sync_journals(&mut self) -> Result<(), ConnectorError> {
        loop {
            let failure = OnceLock::new();
            let journals: Vec<_> =
                self.tables.iter_mut().filter_map(|(name, table)| Some((name, table.journal.as_mut()?))).collect();
            let synced = in_parallel(journals.into_iter(), |(name, journal)| {
                journal.sync(&self.systems).map_err(|error| {
                    failure.get_or_init(|| (name.clone(), error));
                    ConnectorError::Interrupted
                })
            });

            let Some((name, error)) = failure.into_inner() else { return synced };
            self.pause(&name, error.into())?;
        }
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

        let (source, change) = event.map_or((Source::default(), None), |event| (event.source, Some(event.change)));
        let (name, name_error) = match self.options.table_of(&source) {
            Ok(name) => (name, None),
            // The quotes keep it apart from the valid names.
            Err(reason) if self.options.pause_tables => {
                (format!("{:?}.{:?}", source.schema, source.table), Some(reason))
            }
            Err(reason) => return refused(reason),
        };
        if let Some(Change::Describe(description)) = &change {
            self.expects_copies |= description.continues;
            self.announce(&name, &source, description.snapshot)?;
        }
        if self.states.paused.contains(&name) {
            return Ok(Ok(()));
        }

        let outcome = match name_error {
            Some(reason) => Err(unfit(reason, "rename the source table")),
            None => self.apply(&name, change.as_ref(), record),
        };
        let error = match outcome {
            Ok(Err(error)) if self.options.pause_tables => TryError::Unfit(error),
            Ok(of_record) => return Ok(of_record),
            Err(error) => error,
        };
        self.pause(&name, error).map(Ok)
    }

    /// The inner error is the record's own.
    fn apply(
        &mut self,
        name: &str,
        change: Option<&Change<'_>>,
        record: &[u8],
    ) -> Result<Result<(), ConnectorError>, TryError> {
        match change {
            Some(Change::Describe(description)) => return self.load(name, Some(description), true).map(Ok),
            Some(Change::SnapshotEnd) => {
                self.flush(name)?;
                self.signal(name, Signal::Ends);
                self.is_due = true;
                return Ok(Ok(()));
            }
            _ if !self.tables.contains_key(name) => self.load(name, None, true)?,
            _ => {}
        }

        let table = self.tables.get_mut(name).ok_or(ConnectorError::Interrupted)?;
        Ok(table.apply(change, record).map_err(|reason| ConnectorError::Service {
            message: format!("a record cannot be written to the Iceberg table \"{name}\": {reason}"),
            remedy: "change the records or the table's schema so that they match. For a mirror, correct the value or \
                     use --exclude-column, and then run `millrace mirror resync` for this table",
        }))
    }

    /// Intervals begin at multiples of their length, so that all subtasks roll at the same barrier.
    fn check_due(&mut self) {
        let interval_ms = i64::try_from(self.options.commit_interval.0.as_millis()).unwrap_or(i64::MAX);
        let now = if self.context.checkpointed { now_ms().checked_div(interval_ms) } else { None };
        self.period = self.period.or(now);
        self.is_due |= now.is_none() || now != self.period;
    }

    fn spend(&mut self, journal: Segments) -> Result<(), ConnectorError> {
        self.spent.push(Committable::Spent(journal.clone()).encode(), journal)
    }

    /// Writes the change set of a table. The other tables follow at the next barrier.
    fn flush(&mut self, name: &str) -> Result<(), ConnectorError> {
        let Some(table) = self.tables.get_mut(name).filter(|table| !table.buffer.is_empty()) else { return Ok(()) };
        let infinite_columns = table.infinite_columns();

        // This frees the journal's memory before the encoder needs its own.
        let journal = table.journal.take().map(|journal| journal.written).filter(|journal| journal.count > 0);
        let flushed = table.flush(&self.systems, self.after, &mut self.files);
        journal.map_or(Ok(()), |journal| self.spend(journal))?;

        self.sets.push(flushed?);
        self.note_infinities(name, infinite_columns);
        self.is_due = true;
        Ok(())
    }

    fn flush_or_pause(&mut self, name: &str) -> Result<(), ConnectorError> {
        self.flush(name).or_else(|error| self.pause(name, error.into()))
    }

    fn release_sets(&mut self) {
        self.for_committer.extend(self.sets.drain(..).map(|set| set.encode()));
    }

    pub fn end_input(&mut self) -> Result<(), ConnectorError> {
        self.roll()?;
        self.release_sets();
        Ok(())
    }

    fn roll(&mut self) -> Result<(), ConnectorError> {
        let names: Vec<String> = self.tables.keys().cloned().collect();
        names.iter().try_for_each(|name| self.flush_or_pause(name))?;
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
        self.sync_journals()?;
        self.record_destination()?;
        self.release_sets();

        let mut committables = self.spent.prepare();
        for TableWriter { form, journal, details, .. } in self.tables.values() {
            committables.extend(journal.as_ref().map(|journal| encode_changes(&(form, &journal.written), details)));
        }
        if self.states != States::default() {
            committables.push(encode_states(&self.states));
        }
        Ok(committables)
    }

    /// Identifies the sink's only table, so that a restored sink finds it under a new name.
    pub fn lineage(&self) -> Option<String> {
        let table = self.tables.get(self.options.table.as_ref()?);
        table.map_or(&self.context.lineage, |table| &table.layout.lineage).clone()
    }

    pub fn commit(&mut self, committables: &[Bytes]) {
        self.delete(&self.spent.due(committables));
        self.spent.remove(committables);

        let completed: States = committables.iter().find_map(|bytes| decode_states(bytes)).unwrap_or_default();
        for (source, after) in completed.announced {
            if self.states.announced.get(&source) == Some(&after) {
                self.states.announced.remove(&source);
                self.context.log.table_status(&source, None);
            }
        }
    }

    /// S3 Tables does not let clients delete files, and removes unreferenced ones itself.
    fn delete(&self, journals: &[Segments]) {
        for journal in journals {
            let _left_as_an_orphan = journal.delete(&self.systems);
        }
    }
}
