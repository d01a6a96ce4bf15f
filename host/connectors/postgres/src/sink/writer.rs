//! One subtask of the sink.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::{BadRecords, ConnectorError, EventCheck, Sink, SinkContext, TaskLog};
use millrace_formats::typed::Chunk;
use millrace_types::{CheckpointId, SnapshotKind};
use millrace_wire::BatchView;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::applying::{Combining, Prepared, Rules};
use super::mirroring;
use super::options::{Guarantee, Options, RecordFormat, Rejected};
use super::part::{Part, PartBuilder};
use super::records::{Operation, Record};
use super::staging::Staging;
use super::target::Target;
use crate::catalog::{Table, TableName};
use crate::client::Session;
use crate::error::{Error, Result, shortened};
use crate::types::Kinds;

/// Maximum number of tables whose descriptions are kept.
const TARGETS_MAX: usize = 1_000;

/// A description of a table that is older than this is not used for a new part.
const TARGET_AGE_MAX: Duration = Duration::from_secs(1);

/// How often a transaction is tried if it loses against others.
const TRIES_MAX: u32 = 10;

/// A call that takes longer is reported in the log.
const SLOW: Duration = Duration::from_secs(5);

/// Time limit of cleaning up after a failure. The next attempt does what is left.
const ABORT_TIMEOUT: Duration = Duration::from_secs(3);

/// If a process freezes between two requests of a transaction, the server ends it and so frees its locks.
const BEGIN: &str = "BEGIN; SET CONSTRAINTS ALL DEFERRED; SET LOCAL idle_in_transaction_session_timeout = '60s'";

const UNREADABLE: ConnectorError = ConnectorError::BadCommittable { connector: "postgres" };

/// Checkpoints store this, so add new forms only at the end.
#[derive(Serialize, Deserialize)]
enum Committable {
    /// The parts of a writer before this number.
    V1(Staging, u64),
}

enum Transaction<'a> {
    Part(&'a Part<'a>),
    Staged(&'a Staging, u64),
}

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
}

impl Writer {
    pub async fn open(options: Options, context: SinkContext) -> Result<Self> {
        let session = Session::new(options.database(), context.policy.clone());
        let restored = context.restored.as_ref().map(|restored| restored.committables.clone()).unwrap_or_default();
        let mut writer = Self {
            events: EventCheck::new(options.key.0.clone(), Arc::clone(&context.log)),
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
        };
        for committable in restored {
            let Committable::V1(staging, end) = postcard::from_bytes(&committable).map_err(|_| UNREADABLE)?;
            if writer.is_left_to_original_job(&staging, end).await? {
                writer.context.warn_left_to_original_job("the staged changes of other tables");
                continue;
            }
            watched(writer.context.log.clone(), writer.run(&Transaction::Staged(&staging, end))).await?;
        }
        if writer.context.checkpointed && writer.options.guarantee == Guarantee::ExactlyOnce {
            let schema = writer.options.staging_schema.as_deref();
            writer.staging = Some(Staging::open(writer.session.connection().await?, schema, &writer.context).await?);
        }
        Ok(writer)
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

    async fn run(&mut self, transaction: &Transaction<'_>) -> Result<()> {
        let is_replayed = self.context.attempt > 0 || self.context.restored.is_some();
        let is_staged = matches!(transaction, Transaction::Staged(..));
        let may_repeat = is_replayed && !is_staged && self.options.format == RecordFormat::DebeziumJson;
        let combining = if self.updates_end <= self.committed { Combining::NewRows } else { Combining::AnyRows };
        let mut rules =
            Rules { rejected: self.options.rejected, may_repeat, is_staged, combining, log: &*self.context.log };
        let mut tries = 1;
        loop {
            let connection = self.session.connection().await?;
            let ran = async {
                connection.execute(BEGIN).await?;
                match transaction {
                    Transaction::Part(part) => {
                        let prepared = Prepared::new(connection, &mut self.kinds, part).await?;
                        check_types(&self.targets, &prepared.tables)?;
                        prepared.apply(rules).await?;
                    }
                    Transaction::Staged(staging, end) => {
                        staging.commit(connection, *end, &mut self.kinds, rules).await?
                    }
                }
                connection.execute("COMMIT").await
            };
            let Err(error) = ran.await else { return Ok(()) };
            self.session.close();
            if matches!(error, Error::InCombinedRows(_)) {
                // Each wrong guess costs a transaction, and puts an error in the server's log.
                self.updates_end = u64::MAX;
                rules.combining =
                    if rules.combining == Combining::NewRows { Combining::AnyRows } else { Combining::Never };
                continue;
            }
            if tries == TRIES_MAX || !matches!(&error, Error::Server(error) if error.is_conflict()) {
                return Err(error);
            }
            tries += 1;
        }
    }

    async fn flush(&mut self) -> Result<()> {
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
            self.run(&Transaction::Part(&part)).await?;
            self.stored += 1;
            self.committed += 1;
            return Ok(());
        };
        let connection = self.session.connection().await?;
        let prepared = Prepared::new(connection, &mut self.kinds, &part).await?;
        check_types(&self.targets, &prepared.tables)?;
        // Once a checkpoint has a bad value, no corrected application can take it back.
        if needs_check && self.options.rejected == Rejected::Fail {
            prepared.check().await?;
        }
        staging.store(connection, self.stored, &encoded).await?;
        self.stored += 1;
        Ok(())
    }

    /// Adds a record that has arrived at this time.
    async fn add(&mut self, payload: &[u8], arrived: Instant) -> Result<()> {
        let record = match Record::parse(self.options.format, payload, &mut self.events) {
            Ok(Some(Record { operation: Operation::Truncate, .. })) if !self.options.truncates => return Ok(()),
            Ok(Some(record)) => record,
            Ok(None) => return Ok(()),
            Err(error) => return self.reject(error, payload),
        };
        let Some(name) = self.options.table.as_ref().map(|_| TableName::default()).or_else(|| record.table.clone())
        else {
            return self.reject(Error::unusable("a change event has no table name", "set \"table\""), payload);
        };
        if let Operation::Describe(mut description) = record.operation {
            self.flush().await?;
            self.targets.remove(&name);
            // Such a sink may have kept the rows of an earlier attempt.
            description.first &= self.staging.is_some() || self.context.attempt == 0;
            return mirroring::follow(self.session.connection().await?, &name, &description, &self.options).await;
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
                    return Ok(changes.into_iter().try_for_each(|change| self.builder.push(target, change))?);
                }
                // The description is newer than the record, so another look at the catalog would not help.
                Err(error) if target.described > arrived => return self.reject(error, payload),
                Err(_) => {}
            }
        }
        // The table is new, or it may have changed. The builder refers to columns by their old positions.
        if is_used || self.targets.len() >= TARGETS_MAX {
            self.flush().await?;
        }
        let target = Target::find(self.session.connection().await?, &mut self.kinds, &name, &self.options).await?;
        match record.changes(&target, self.options.format) {
            Ok(changes) => changes.into_iter().try_for_each(|change| self.builder.push(&target, change))?,
            Err(error) => self.reject(error, payload)?,
        }
        if self.targets.len() >= TARGETS_MAX {
            self.targets.clear();
        }
        self.targets.insert(name, target);
        Ok(())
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
        for row in batch.rows() {
            let rows = self.rows_of(row.payload)?;
            for payload in rows.iter().flatten().map(Vec::as_slice).chain(rows.is_none().then_some(row.payload)) {
                self.add(payload, arrived).await?;
                if self.builder.is_full() {
                    self.flush().await?;
                }
            }
        }
        if self.staging.is_none() { self.flush().await } else { Ok(()) }
    }

    async fn prepare_parts(&mut self, kind: SnapshotKind) -> Result<Vec<Bytes>> {
        self.flush().await?;
        // Also if all is committed: a restore then notices a database that has lost commits.
        let Some(staging) = self.staging.as_ref().filter(|_| self.stored > 0) else {
            return Ok(Vec::new());
        };
        self.prepared = self.stored;
        if kind.is_savepoint() {
            staging.keep(self.session.connection().await?, self.stored).await?;
        }
        Ok(vec![postcard::to_stdvec(&Committable::V1(staging.clone(), self.stored)).map_err(|_| UNREADABLE)?.into()])
    }

    async fn commit_parts(&mut self, committables: &[Bytes]) -> Result<()> {
        for committable in committables {
            let Committable::V1(staging, end) = postcard::from_bytes(committable).map_err(|_| UNREADABLE)?;
            if end <= self.committed {
                continue;
            }
            self.run(&Transaction::Staged(&staging, end)).await?;
            if std::mem::replace(&mut self.committed, end) == 0 {
                staging.delete_leftovers(self.session.connection().await?, self.context.parallelism).await?;
            }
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

fn check_types(targets: &HashMap<TableName, Target>, tables: &HashMap<&TableName, Table>) -> Result<()> {
    targets.values().try_for_each(|target| tables.get(&target.table.name).map_or(Ok(()), |now| target.check_types(now)))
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
        if self.builder.is_empty() && self.stored == self.committed {
            return Ok(());
        }
        Err(ConnectorError::Uncommitted { path: self.session.url().to_string() })
    }

    async fn abort(&mut self) {
        // A call may have been cancelled within a transaction.
        self.session.close();
        if let Some(staging) = self.staging.as_ref().filter(|_| self.stored > self.prepared) {
            let discard = async { staging.discard(self.session.connection().await?, self.prepared).await };
            let _left_to_the_next_attempt = tokio::time::timeout(ABORT_TIMEOUT, discard).await;
        }
    }
}
