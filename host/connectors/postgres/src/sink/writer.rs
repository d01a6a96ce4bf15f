//! One subtask of the sink.

use std::collections::{HashMap, HashSet};
use std::iter::Peekable;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::change_events::Description;
use millrace_connector_api::{BadRecords, ConnectorError, DataCounter, EventCheck, Sink, SinkContext, TaskLog};
use millrace_formats::typed::Chunk;
use millrace_types::{CheckpointId, SnapshotKind};
use millrace_wire::BatchView;
use tokio::time::Instant;

use super::applying::Combining;
use super::background::Background;
use super::committable::Committable;
use super::in_place::InPlace;
use super::mirroring;
use super::options::{Guarantee, Options, RecordFormat, Rejected};
use super::part::{Part, PartBuilder, encode_steps};
use super::records::{Operation, Record};
use super::registry::{Registry, State};
use super::restoring::check_states;
use super::routing::Router;
use super::staging::Staging;
use super::tables::{Tables, check_table_count};
use super::target::Target;
use super::transaction::{Transaction, Work, check_part};
use crate::catalog::{Table, TableName};
use crate::client::Session;
use crate::error::{Error, Result, shortened};
use crate::types::Kinds;

/// Maximum number of tables whose descriptions are kept.
const TARGETS_MAX: usize = 1_000;

/// A description of a table that is older than this is not used for a new part.
const TARGET_AGE_MAX: Duration = Duration::from_secs(1);

/// During a snapshot, a commit of this many parts is worth a connection of its own.
const BACKGROUND_PARTS_MIN: u64 = 4;

/// A call that takes longer is reported in the log.
const SLOW: Duration = Duration::from_secs(5);

/// Time limit of cleaning up after a failure. The next attempt does what is left.
const ABORT_TIMEOUT: Duration = Duration::from_secs(3);

pub struct Writer {
    options: Options,
    context: SinkContext,
    session: Session,
    kinds: Kinds,
    bad_records: BadRecords,
    events: EventCheck,
    /// By the names in the records. The table of the options has an empty name.
    targets: HashMap<TableName, Target>,
    builder: PartBuilder,
    /// `None` if changes are applied at once.
    staging: Option<Staging>,
    /// The numbers of parts that are stored, that a checkpoint may have, and that are committed.
    stored: u64,
    prepared: u64,
    committed: u64,
    /// The parts before this number are not expected to have only new rows.
    updates_end: u64,
    /// `None` without `pause-tables`.
    tables: Option<Tables>,
    /// Takes the place of `tables` if the user lacks the privileges for them.
    in_place: Option<InPlace>,
    /// The tables that the source has described; `None` without an owner.
    mirrored: Option<HashSet<TableName>>,
    /// A mirror's restored committables. Its checkpoints repeat them until it has stored a part of its own.
    inherited: Vec<Bytes>,
    /// The latest records, if they are descriptions. Their tables are looked up together.
    described: Vec<(TableName, Description)>,
    background: Background,
    /// Whether the latest barrier is that of a savepoint, after whose commit the job may stop.
    may_stop: bool,
}

impl Writer {
    pub async fn open(options: Options, context: SinkContext) -> Result<Self> {
        let session = Session::new(options.database(), context.policy.clone());
        let restored = context.restored.as_ref().map(|restored| restored.committables.clone()).unwrap_or_default();
        let mut writer = Self {
            events: EventCheck::new(options.key.0.clone(), Arc::clone(&context.log)),
            mirrored: options.owner.is_some().then(HashSet::new),
            inherited: if options.owner.is_some() { restored.clone() } else { Vec::new() },
            options,
            context,
            session,
            bad_records: BadRecords::default(),
            kinds: Kinds::default(),
            targets: HashMap::new(),
            builder: PartBuilder::default(),
            staging: None,
            stored: 0,
            prepared: 0,
            committed: 0,
            updates_end: 0,
            tables: None,
            in_place: None,
            described: Vec::new(),
            background: Background::default(),
            may_stop: false,
        };

        let restored = restored.iter().map(|bytes| Committable::decode(bytes)).collect::<Result<Vec<_>, _>>()?;
        for committable in &restored {
            check_states(writer.session.connection().await?, committable, &writer.options).await?;
        }

        if writer.options.pause_tables {
            writer.open_tables().await?;
        }
        for Committable { staging, end, mirrored, .. } in restored {
            if writer.is_left_to_original_job(&staging, end).await? {
                writer.context.warn_left_to_original_job("the staged changes of other tables");
                continue;
            }
            let commit =
                writer.transaction(mirrored).run(&mut writer.session, &mut writer.kinds, Work::Staged(&staging, end));
            let transaction = watched(writer.context.log.clone(), commit).await?;
            writer.note_guess(&transaction);
        }
        if writer.context.checkpointed && writer.options.guarantee == Guarantee::ExactlyOnce {
            let schema = writer.options.staging_schema.as_deref();
            writer.staging = Some(Staging::open(writer.session.connection().await?, schema, &writer.context).await?);
        }
        Ok(writer)
    }

    async fn open_tables(&mut self) -> Result<()> {
        if !self.context.checkpointed {
            return Err(Error::needs_checkpoints("a job without checkpoints cannot pause tables"));
        }

        let connection = self.session.connection().await?;
        if let Some(registry) = Registry::of(connection, &self.options).await? {
            if !registry.open(connection).await? {
                self.options.pause_tables = false;
                self.in_place = Some(InPlace::new(&registry.schema, Arc::clone(&self.context.log)));
                return Ok(());
            }
            if self.context.restored.is_none() {
                registry.forget_refused(connection).await?;
            }
            self.tables = Some(Tables::new(registry, &self.context));
        }
        Ok(())
    }

    /// Returns whether restored parts would repeat rows in tables that this sink does not write to.
    async fn is_left_to_original_job(&mut self, staging: &Staging, end: u64) -> Result<bool> {
        // Without the option, records may name any table.
        let Some(table) = &self.options.table else { return Ok(false) };
        let connection = self.session.connection().await?;
        let Some(part) = staging.part_left_to_its_job(connection, end, &self.context.other_jobs).await? else {
            return Ok(false);
        };

        let table = Table::find(connection, &mut self.kinds, table).await?;
        Ok(Part::decode(&part)?.statements.iter().all(|statement| statement.table != table.name))
    }

    fn transaction(&self, mirrored: Option<HashSet<TableName>>) -> Transaction {
        let is_replayed = self.context.attempt > 0 || self.context.restored.is_some();
        Transaction {
            rejected: self.options.rejected,
            may_repeat: is_replayed && self.options.format == RecordFormat::DebeziumJson,
            combining: if self.updates_end <= self.committed { Combining::NewRows } else { Combining::AnyRows },
            mirrored,
            key: self.options.key.0.clone(),
            has_guessed_wrong: false,
            router: self.tables.as_ref().map(|tables| Router::new(tables.registry.clone())),
            log: Arc::clone(&self.context.log),
        }
    }

    /// Each wrong guess costs a transaction, and puts an error in the server's log.
    fn note_guess(&mut self, transaction: &Transaction) {
        if transaction.has_guessed_wrong {
            self.updates_end = u64::MAX;
        }
    }

    /// Stages or applies the rows so far, and then the steps that follow them.
    async fn flush(&mut self) -> Result<()> {
        Box::pin(self.flush_rows()).await?;

        let steps = match (&mut self.tables, &mut self.in_place) {
            (Some(tables), _) => tables.take_steps(self.stored),
            (None, Some(in_place)) => std::mem::take(&mut in_place.steps),
            (None, None) => Vec::new(),
        };
        if let Some(staging) = &self.staging
            && !steps.is_empty()
        {
            let encoded = encode_steps(steps)?;
            staging.store(self.session.connection().await?, self.stored, &encoded).await?;
            self.stored += 1;
        }
        Ok(())
    }

    async fn flush_rows(&mut self) -> Result<()> {
        if self.builder.is_empty() {
            return Ok(());
        }
        let needs_check = self.builder.needs_check;
        let statements = self.builder.statements.clone();
        let encoded = std::mem::take(&mut self.builder).finish()?;
        // Changes that are only stored need not be decoded.
        let is_read = needs_check || self.staging.is_none();
        let part = if is_read { Part::decode(&encoded)? } else { Part { statements, changes: Vec::new() } };
        let Some(staging) = &self.staging else {
            let work = Work::Part(&part, &self.targets);
            let transaction = self.transaction(None).run(&mut self.session, &mut self.kinds, work).await?;
            self.note_guess(&transaction);
            self.stored += 1;
            self.committed += 1;
            return Ok(());
        };
        let connection = self.session.connection().await?;
        // Once a checkpoint has a bad value, no corrected application can take it back. It can only pause its table.
        if self.tables.is_none() {
            let checks_values = needs_check && self.options.rejected == Rejected::Fail;
            let is_mirror = self.mirrored.is_some();
            Box::pin(check_part(connection, &mut self.kinds, &part, &self.targets, checks_values, is_mirror)).await?;
        }
        staging.store(connection, self.stored, &encoded).await?;
        self.stored += 1;
        Ok(())
    }

    /// Adds a record that has arrived at this time. During a snapshot, it may also take some of the following ones.
    async fn add<'a>(
        &mut self,
        payload: &[u8],
        following: &mut Peekable<impl Iterator<Item = &'a [u8]>>,
        arrived: Instant,
    ) -> Result<()> {
        let mut record = match Record::parse(self.options.format, payload, &mut self.events) {
            Ok(Some(Record { operation: Operation::Truncate, .. })) if !self.options.truncates => return Ok(()),
            Ok(Some(record)) => record,
            Ok(None) => return Ok(()),
            Err(error) => return self.reject(error, payload),
        };
        let Some(name) = self.options.table.as_ref().map(|_| TableName::default()).or_else(|| record.table.take())
        else {
            return self.reject(Error::unusable("a change event has no table name", "set \"table\""), payload);
        };
        if let Operation::Describe(description) = record.operation {
            return Box::pin(self.describe(name, description)).await;
        }
        if !self.described.is_empty() {
            Box::pin(self.follow_descriptions()).await?;
        }

        if let Some(tables) = &mut self.tables {
            if matches!(tables.state(&name), State::Paused(_)) {
                return Ok(());
            }
            if matches!(record.operation, Operation::SnapshotEnd) {
                tables.end_snapshot(name);
                return Ok(());
            }
            if tables.has_steps() {
                Box::pin(self.flush()).await?;
            }
        }

        if let (Some(in_place), Operation::SnapshotEnd) = (&mut self.in_place, &record.operation) {
            in_place.end_snapshot(&name, self.stored + u64::from(!self.builder.is_empty()));
        }

        if record.is_update {
            self.updates_end = self.updates_end.max(self.stored + 1);
        }
        let known = self.targets.get(&name);
        let is_used = known.is_some_and(|target| self.builder.has_table(target.table.oid));
        if let Some(target) = known
            && (is_used || target.described.elapsed() < TARGET_AGE_MAX)
        {
            match record.changes(target, self.options.format) {
                Ok(changes) => {
                    changes.into_iter().try_for_each(|change| self.builder.push(target, change))?;
                    if target.is_snapshot() {
                        self.builder.push_similar(target, payload, following)?;
                    }
                    return Ok(());
                }
                // The description is newer than the record, so another look at the catalog would not help.
                Err(error) if target.described > arrived => {
                    return self.reject(error, payload).or_else(|error| self.pause(&name, error));
                }
                Err(_) => {}
            }
        }
        // The table is new, or it may have changed. The builder refers to columns by their old positions.
        if is_used || self.targets.len() >= TARGETS_MAX {
            Box::pin(self.flush()).await?;
        }
        Box::pin(self.add_to_new_target(name, &record, payload)).await
    }

    async fn add_to_new_target(&mut self, name: TableName, record: &Record<'_>, payload: &[u8]) -> Result<()> {
        let destination = self.tables.as_ref().map_or_else(|| name.clone(), |tables| tables.destination(&name));
        let found = Target::find(self.session.connection().await?, &mut self.kinds, &destination, &self.options).await;
        let mut target = match found {
            Ok(target) => target,
            Err(error) => {
                // That commit may have paused the table and dropped its snapshot, and then knows the real cause.
                self.await_background().await?;
                return self.pause(&name, error);
            }
        };
        if destination != name {
            target.name.clone_from(&name);
        }

        match record.changes(&target, self.options.format) {
            Ok(changes) => changes.into_iter().try_for_each(|change| self.builder.push(&target, change))?,
            Err(error) => self.reject(error, payload).or_else(|error| self.pause(&name, error))?,
        }
        if self.targets.len() >= TARGETS_MAX {
            self.targets.clear();
        }
        self.targets.insert(name, target);
        Ok(())
    }

    async fn describe(&mut self, name: TableName, mut description: Description) -> Result<()> {
        self.flush_rows().await?;
        self.targets.remove(&name);
        if let Some(mirrored) = &mut self.mirrored {
            mirrored.insert(name.clone());
            check_table_count(mirrored.len())?;
        }

        if self.tables.is_some() {
            if self.described.iter().any(|(earlier, _)| *earlier == name) {
                self.follow_descriptions().await?;
            }
            self.described.push((name, description));
            return Ok(());
        }

        if let Some(in_place) = &mut self.in_place {
            if in_place.describe(self.session.connection().await?, &name, description, &self.options).await? {
                let truncate = Record { table: None, operation: Operation::Truncate, is_update: false };
                self.add_to_new_target(name, &truncate, &[]).await?;
            }
            return self.flush().await;
        }

        if !description.snapshot.is_none() || description.columns.iter().any(|column| column.fill.is_some()) {
            let message = "the source has \"mark-snapshots\" or \"fill-defaults\"";
            return Err(Error::unusable(message, "set \"pause-tables\" and \"owner\" in the sink"));
        }
        // Such a sink may have kept the rows of an earlier attempt.
        description.first &= self.staging.is_some() || self.context.attempt == 0;
        let connection = self.session.connection().await?;
        let table = mirroring::find(connection, &name, &self.options).await?;
        mirroring::follow(connection, &name, table.as_ref(), &description, &self.options).await
    }

    async fn follow_descriptions(&mut self) -> Result<()> {
        let described = std::mem::take(&mut self.described);
        if described.is_empty() {
            return Ok(());
        }

        self.await_background().await?;
        let Some(tables) = &mut self.tables else { return Ok(()) };
        tables.describe(self.session.connection().await?, &mut self.kinds, described, &self.options).await
    }

    /// Pauses a table if the options and the error allow that, and otherwise returns the error.
    fn pause(&mut self, name: &TableName, error: Error) -> Result<()> {
        match &mut self.tables {
            Some(tables) if matches!(tables.state(name), State::Paused(_)) => Ok(()),
            Some(tables) => tables.pause(name, error),
            None => Err(error),
        }
    }

    fn reject(&self, error: Error, payload: &[u8]) -> Result<()> {
        if self.options.rejected == Rejected::Fail && self.bad_records.are_skipped() {
            return Ok(self.bad_records.add(payload, None, error.at(self.session.url()))?);
        }
        if self.options.rejected == Rejected::Fail {
            return Err(error);
        }
        let record = shortened(&String::from_utf8_lossy(payload));
        self.context.log.line(&format!("skipped: {error}. The record was {record}"));
        self.context.log.count(DataCounter::RejectedOutput, "", 1);
        Ok(())
    }

    /// Returns the JSON of each row, if a record is a chunk of columns.
    fn rows_of(&self, record: &[u8]) -> Result<Option<Vec<Vec<u8>>>> {
        let Some(declared) = self.options.row_type.as_ref().filter(|_| Chunk::rows_of(record).is_some()) else {
            return Ok(None);
        };
        let remedy = "make the fields of the chunks match \"row-type\"";
        let chunk = Chunk::decode_as(record, declared).map_err(|reason| Error::unusable(reason, remedy))?;
        let json = |row| {
            let mut json = Vec::new();
            chunk.put_json(row, &mut json);
            json
        };
        Ok(Some((0..chunk.len()).map(json).collect()))
    }

    async fn write_batch(&mut self, batch: &BatchView) -> Result<()> {
        let arrived = Instant::now();
        let mut records = batch.rows().map(|row| row.payload).collect::<Vec<_>>().into_iter().peekable();
        while let Some(record) = records.next() {
            let rows = self.rows_of(record)?;
            for payload in rows.iter().flatten().map(Vec::as_slice).chain(rows.is_none().then_some(record)) {
                // The next records must not overtake the rest of a chunk.
                let following = if rows.is_none() { &mut records } else { &mut Vec::new().into_iter().peekable() };
                self.add(payload, following, arrived).await?;
                if self.builder.is_full() {
                    self.flush().await?;
                }
            }
        }
        self.follow_descriptions().await?;
        if self.staging.is_none() { self.flush().await } else { Ok(()) }
    }

    async fn prepare_parts(&mut self, kind: SnapshotKind) -> Result<Vec<Bytes>> {
        if let Some(in_place) = &mut self.in_place {
            in_place.report_committed(self.committed);
        }
        if let (Some(tables), Some(staging)) = (&mut self.tables, &self.staging)
            && tables.is_check_due()
        {
            let connection = self.session.connection().await?;
            staging.check_committed(connection, self.committed).await?;
            tables.check_copies(connection).await?;
        }

        self.flush().await?;
        // Also if all is committed: a restore then notices a database that has lost commits.
        let staging = match &self.staging {
            Some(staging) if self.stored > 0 => staging,
            _ => return Ok(self.inherited.clone()),
        };
        self.prepared = self.stored;
        self.may_stop = kind.is_savepoint();
        if let Some(tables) = &mut self.tables {
            tables.is_first_start = false;
        }
        if kind.is_savepoint() {
            staging.keep(self.session.connection().await?, self.stored).await?;
        }

        let mirrored = self.mirrored.clone();
        let registry = self.tables.as_ref().map(|tables| tables.registry.clone());
        Ok(vec![Committable { staging: staging.clone(), end: self.stored, mirrored, registry }.encode()?])
    }

    async fn commit_parts(&mut self, committables: &[Bytes]) -> Result<()> {
        for committable in committables {
            if self.inherited.contains(committable) {
                continue;
            }

            let Committable { staging, end, mirrored, .. } = Committable::decode(committable)?;
            while let Some((end, transaction)) = self.background.next_ended().await? {
                self.note_commit(end, transaction).await?;
            }

            let is_loading = self.tables.as_ref().is_some_and(Tables::is_loading);
            let is_slow = end >= self.committed + BACKGROUND_PARTS_MIN || !self.background.is_empty();
            if is_loading && is_slow && !self.may_stop && end > self.background.end {
                let session = Session::new(self.options.database(), self.context.policy.clone());
                self.background.push(session, self.transaction(mirrored), staging, end);
                continue;
            }

            self.await_background().await?;
            if end > self.committed {
                let work = Work::Staged(&staging, end);
                let transaction = self.transaction(mirrored).run(&mut self.session, &mut self.kinds, work).await?;
                self.note_commit(end, transaction).await?;
            }
        }
        Ok(())
    }

    async fn await_background(&mut self) -> Result<()> {
        while let Some((end, transaction)) = self.background.next().await? {
            self.note_commit(end, transaction).await?;
        }
        Ok(())
    }

    async fn note_commit(&mut self, end: u64, transaction: Transaction) -> Result<()> {
        self.note_guess(&transaction);
        let is_first = self.committed == 0;
        self.committed = end;

        if let (Some(tables), Some(router)) = (&mut self.tables, transaction.router) {
            tables.note_commit(end, router.states);
            self.targets.retain(|name, target| !target.is_snapshot() || tables.destination(name) == target.table.name);
            if is_first {
                tables.drop_leftovers(self.session.connection().await?).await?;
            }
        }
        if is_first && let Some(staging) = &self.staging {
            staging.delete_leftovers(self.session.connection().await?, self.context.parallelism).await?;
        }
        Ok(())
    }
}

/// Says in the log when a call takes long. The job shows nothing else while the server makes it wait.
async fn watched<T>(log: Arc<dyn TaskLog>, call: impl Future<Output = T>) -> T {
    let mut call = Box::pin(call);
    if let Ok(done) = tokio::time::timeout(SLOW, &mut call).await {
        return done;
    }
    log.line(&format!(
        "the server has been busy for {SLOW:?}; check pg_stat_activity to see whether it is waiting for a lock"
    ));
    call.await
}

#[async_trait]
impl Sink for Writer {
    fn skip_bad_records(&mut self, into: BadRecords) {
        self.bad_records = into;
    }

    async fn write(&mut self, batch: &BatchView) -> Result<(), ConnectorError> {
        watched(self.context.log.clone(), self.write_batch(batch)).await.map_err(|error| error.at(self.session.url()))
    }

    fn transactional(&self) -> bool {
        self.staging.is_some()
    }

    async fn prepare(&mut self, _: CheckpointId, kind: SnapshotKind) -> Result<Vec<Bytes>, ConnectorError> {
        watched(self.context.log.clone(), self.prepare_parts(kind)).await.map_err(|error| error.at(self.session.url()))
    }

    async fn commit(&mut self, committables: &[Bytes]) -> Result<(), ConnectorError> {
        watched(self.context.log.clone(), self.commit_parts(committables))
            .await
            .map_err(|error| error.at(self.session.url()))
    }

    async fn finish(&mut self) -> Result<(), ConnectorError> {
        self.await_background().await.map_err(|error| error.at(self.session.url()))?;
        if self.builder.is_empty() && self.stored == self.committed {
            return Ok(());
        }
        Err(ConnectorError::Uncommitted { path: self.session.url().to_string() })
    }

    async fn abort(&mut self) {
        self.background = Background::default();
        // A call may have been cancelled within a transaction.
        self.session.close();
        if let Some(staging) = &self.staging
            && self.stored > self.prepared
        {
            let discard = async { staging.discard(self.session.connection().await?, self.prepared).await };
            let _left_to_the_next_attempt = tokio::time::timeout(ABORT_TIMEOUT, discard).await;
        }
    }
}
