//! The one committer of a sink: collects the files of all subtasks, and commits them when their checkpoint is complete.
//! It deletes the files that arrive for a paused table. Other files that are never committed stay, for Iceberg's removal
//! of orphan files.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::{
    ConnectorError, Delivery, Pending, Sink, SinkConnector, SinkContext, SinkProperties, TableState, TableStatus,
    TaskLog, blocking, now_ms,
};
use millrace_connector_file::sink::run_of;
use millrace_connector_file::stored;
use millrace_graph::Format;
use millrace_types::{CheckpointId, SnapshotKind};
use millrace_wire::BatchView;

use super::catalog::Catalog;
use super::commit::Tables;
use super::data_file::{
    Batch, BatchId, ChangeSet, Signal, decode_appended, decode_changes, decode_states, encode_states,
};
use super::idle_tables::IdleTables;
use super::options::Options;
use super::table_states::snapshotting;

/// Maximum length of the descriptions of all uncommitted files, in bytes.
const PENDING_BYTES_MAX: usize = 256 * 1024 * 1024;

const UNREADABLE: ConnectorError = ConnectorError::BadCommittable { connector: "iceberg" };

pub struct CommitterPlan(pub Arc<Options>);

#[async_trait]
impl SinkConnector for CommitterPlan {
    fn properties(&self) -> SinkProperties {
        SinkProperties { delivery: Delivery::NoOutput, ..SinkProperties::default() }
    }

    fn accepts(&self, format: Format) -> bool {
        format == Format::Raw
    }

    async fn open(self: Box<Self>, context: SinkContext) -> Result<Box<dyn Sink>, ConnectorError> {
        let table = self.0.table.clone().unwrap_or_else(|| self.0.catalog.url.clone());
        let tables =
            Tables::new(Catalog::new(&self.0, &context.policy)?, Arc::clone(&self.0), Arc::clone(&context.log));
        let committer = Committer {
            tables: Arc::new(Mutex::new(tables)),
            log: Arc::clone(&context.log),
            reported: BTreeMap::new(),
            idle: IdleTables::new(Catalog::new(&self.0, &context.policy)?, Arc::clone(&self.0)),
            run: run_of(&context),
            attempt: context.attempt,
            checkpointed: context.checkpointed,
            sets: Vec::new(),
            sets_bytes: 0,
            pending: Pending::new(&table),
            table,
        };

        let tables = Arc::clone(&committer.tables);
        blocking(move || restore(&mut tables.lock().unwrap_or_else(PoisonError::into_inner), &self.0, &context))
            .await?;
        Ok(Box::new(committer))
    }
}

/// Commits the restored batches, except where that would repeat rows in another job's table.
fn restore(tables: &mut Tables, options: &Options, context: &SinkContext) -> Result<(), ConnectorError> {
    let mut batches = Vec::new();
    for committable in context.restored.iter().flat_map(|restored| &restored.committables) {
        if let Some(states) = decode_states(committable) {
            tables.states = states;
            continue;
        }

        let mut batch = Batch::decode(committable).ok_or(UNREADABLE)?;
        let is_running = context.other_jobs.iter().any(|job| batch.id.run.starts_with(&job.to_string()));

        let names: BTreeSet<String> = batch.sets.iter().map(|set| set.target.name.clone()).collect();
        for name in names.iter().filter(|name| !options.may_write(name)) {
            if is_running || tables.is_superseded(name, &batch.id)? {
                context.warn_left_to_original_job(&format!("the pending files of the table \"{name}\""));
                batch.sets.retain(|set| set.target.name != *name);
            }
        }
        batches.push(batch);
    }

    tables.pause_outdated()?;

    let newest = batches.last().cloned();
    tables.commit(batches)?;
    if let Some(warning) = newest.and_then(|newest| tables.rollback_warning(&newest)) {
        context.log.warn(&warning);
    }
    Ok(())
}

struct Committer {
    table: String,
    tables: Arc<Mutex<Tables>>,
    run: String,
    attempt: u32,
    checkpointed: bool,
    /// The files since the last barrier, and the length of their descriptions.
    sets: Vec<ChangeSet>,
    sets_bytes: usize,
    /// The uncommitted batches, oldest first.
    pending: Pending<Bytes>,
    log: Arc<dyn TaskLog>,
    /// The tables that the source has described in this attempt. Others may have left the mirror.
    reported: BTreeMap<String, Reported>,
    idle: IdleTables,
}

#[derive(Default)]
struct Reported {
    source: String,
    /// The number of snapshots that begin in uncommitted batches.
    arriving_snapshots: usize,
    warning: Option<String>,
}

impl Committer {
    fn tables(&self) -> MutexGuard<'_, Tables> {
        self.tables.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn report(&self, name: &str) {
        let Some(Reported { source, arriving_snapshots, warning }) = self.reported.get(name) else { return };
        let status = if *arriving_snapshots > 0 { Some(snapshotting()) } else { self.tables().states.status(name) };
        let warning = warning.clone().map(|detail| TableStatus { state: TableState::Streaming, detail });
        self.log.table_status(source, status.or_else(|| self.idle.status(name)).or(warning));
    }

    async fn check_idle_tables(&mut self) {
        for name in self.idle.collect().await {
            if let Some(status) = self.idle.status(&name) {
                self.log.warn(&status.detail);
            }
            self.report(&name);
        }

        let tables = self.tables.lock().unwrap_or_else(PoisonError::into_inner);
        self.idle.start_round(|name| tables.states.status(name).is_none());
    }

    /// Subtasks do not learn that a commit has paused a table, and keep writing files for it.
    fn is_unwanted(&self, set: &ChangeSet) -> bool {
        let name = &set.target.name;
        let is_resuming = self.reported.get(name).is_some_and(|reported| reported.arriving_snapshots > 0);
        set.details.signal.is_none() && !is_resuming && self.tables().states.is_paused(name)
    }

    fn add(&mut self, set: ChangeSet) {
        let name = set.target.name.clone();
        match set.details.signal {
            Some(Signal::HasSource(source)) => self.reported.entry(name.clone()).or_default().source = source,
            Some(Signal::Opens) => self.idle.watch(set),
            Some(Signal::Warns(warning)) => {
                self.reported.entry(name.clone()).and_modify(|reported| reported.warning = Some(warning));
            }
            Some(Signal::Begins) => {
                let reported = self.reported.entry(name.clone()).or_default();
                reported.arriving_snapshots += 1;
                reported.warning = None;
                self.sets.push(set);
            }
            _ => self.sets.push(set),
        }
        self.report(&name);
    }

    fn seal(&mut self, checkpoint: u64) -> Result<(), ConnectorError> {
        let id = BatchId { run: self.run.clone(), attempt: self.attempt, checkpoint, made_at_ms: now_ms() };
        self.sets.sort_by_key(|set| !set.is_replayed);
        let batch = Batch { id, sets: std::mem::take(&mut self.sets) }.encode();
        self.sets_bytes = 0;
        self.pending.push(batch.clone(), batch)
    }

    async fn apply(&mut self, batches: Vec<Bytes>) -> Result<(), ConnectorError> {
        let batches: Vec<Batch> =
            batches.iter().map(|bytes| Batch::decode(bytes).ok_or(UNREADABLE)).collect::<Result<_, _>>()?;
        let mut begun_snapshots = BTreeMap::<String, usize>::new();
        for set in batches.iter().flat_map(|batch| &batch.sets) {
            let begins = set.details.signal == Some(Signal::Begins);
            *begun_snapshots.entry(set.target.name.clone()).or_default() += usize::from(begins);
        }

        let tables = Arc::clone(&self.tables);
        blocking(move || tables.lock().unwrap_or_else(PoisonError::into_inner).commit(batches)).await?;

        for (name, count) in begun_snapshots {
            if let Some(reported) = self.reported.get_mut(&name) {
                reported.arriving_snapshots -= count;
            }
            self.idle.note_commit(&name);
            self.report(&name);
        }
        Ok(())
    }

    fn check_size(&self, bytes: usize) -> Result<(), ConnectorError> {
        if bytes + self.pending.byte_len() > PENDING_BYTES_MAX {
            return Err(ConnectorError::Limit {
                what: format!(
                    "the list of uncommitted files for the Iceberg table \"{}\" has too many bytes",
                    self.table
                ),
                limit: PENDING_BYTES_MAX as u64,
                remedy: "use fewer partitions or key the stream by the partition fields, and check that checkpoints \
                         complete",
            });
        }
        Ok(())
    }
}

#[async_trait]
impl Sink for Committer {
    async fn write(&mut self, batch: &BatchView) -> Result<(), ConnectorError> {
        let mut unwanted = Vec::new();
        for record in batch.rows() {
            if let Some((set, details)) = decode_changes::<ChangeSet, _>(record.payload) {
                let set = ChangeSet { details, ..set };
                if self.is_unwanted(&set) {
                    unwanted.push(set);
                } else {
                    self.sets_bytes += record.payload.len();
                    self.add(set);
                }
                continue;
            }

            let ((target, file), details) = decode_appended(record.payload).ok_or(UNREADABLE)?;
            self.sets_bytes += stored::encode(&file).len();
            match self.sets.last_mut().filter(|set| set.target == target) {
                Some(set) => set.files.push(file),
                None => self.sets.push(ChangeSet { details, ..ChangeSet::of_append(target, vec![file]) }),
            }
        }

        // No checkpoint refers to these files, so no restore can commit them.
        if !unwanted.is_empty() {
            let tables = Arc::clone(&self.tables);
            blocking(move || {
                tables.lock().unwrap_or_else(PoisonError::into_inner).discard(&unwanted);
                Ok(())
            })
            .await?;
        }
        self.check_size(self.sets_bytes)
    }

    fn transactional(&self) -> bool {
        self.checkpointed
    }

    async fn prepare(&mut self, checkpoint: CheckpointId, _: SnapshotKind) -> Result<Vec<Bytes>, ConnectorError> {
        self.check_idle_tables().await;
        if !self.sets.is_empty() {
            self.seal(checkpoint.0)?;
        }
        let mut committables = self.pending.prepare();

        let tables = self.tables();
        if !tables.states.is_empty() {
            let states = encode_states(&tables.states);
            self.check_size(states.len())?;
            committables.push(states);
        }
        Ok(committables)
    }

    async fn commit(&mut self, committables: &[Bytes]) -> Result<(), ConnectorError> {
        self.apply(self.pending.due(committables)).await?;
        self.pending.remove(committables);
        Ok(())
    }

    async fn finish(&mut self) -> Result<(), ConnectorError> {
        self.pending.check_end(self.checkpointed, !self.sets.is_empty())?;
        if !self.sets.is_empty() || self.pending.items().len() > 0 {
            self.seal(BatchId::END)?;
            self.apply(self.pending.items().cloned().collect()).await?;
        }
        Ok(())
    }
}
