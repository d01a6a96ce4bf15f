//! The one committer of a sink: collects the files of all subtasks, and commits them when their checkpoint is complete.
//! Files that are never committed stay, for Iceberg's removal of orphan files.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::{ConnectorError, Pending, Sink, SinkConnector, SinkContext, blocking, now_ms};
use millrace_connector_file::file_system::FileSystems;
use millrace_connector_file::sink::run_of;
use millrace_connector_file::stored;
use millrace_graph::Format;
use millrace_types::{CheckpointId, SnapshotKind};
use millrace_wire::BatchView;

use super::catalog::Catalog;
use super::commit::Tables;
use super::data_file::{Batch, BatchId, ChangeSet, DataFile, Target, decode_changes};
use super::options::Options;

/// Maximum length of the descriptions of all uncommitted files, in bytes.
const PENDING_BYTES_MAX: usize = 256 * 1024 * 1024;

const UNREADABLE: ConnectorError = ConnectorError::BadCommittable { connector: "iceberg" };

pub struct CommitterPlan(pub Arc<Options>);

#[async_trait]
impl SinkConnector for CommitterPlan {
    fn keeps_partial_output(&self) -> bool {
        false
    }

    fn accepts(&self, format: Format) -> bool {
        format == Format::Raw
    }

    async fn open(self: Box<Self>, context: SinkContext) -> Result<Box<dyn Sink>, ConnectorError> {
        let table = self.0.table.clone().unwrap_or_else(|| self.0.catalog.url.clone());
        let systems = FileSystems::new(&context.policy, self.0.s3.as_ref());
        let committer = Committer {
            tables: Arc::new(Mutex::new(Tables::new(
                Catalog::new(&self.0, &context.policy)?,
                systems,
                self.0.compression,
            ))),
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

    tables.commit(&batches)?;
    if let Some(warning) = batches.last().and_then(|newest| tables.rollback_warning(newest)) {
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
}

impl Committer {
    fn seal(&mut self, checkpoint: u64) -> Result<(), ConnectorError> {
        let id = BatchId { run: self.run.clone(), attempt: self.attempt, checkpoint, made_at_ms: now_ms() };
        self.sets.sort_by_key(|set| !set.is_replayed);
        let batch = Batch { id, sets: std::mem::take(&mut self.sets) }.encode();
        self.sets_bytes = 0;
        self.pending.push(batch.clone(), batch)
    }

    async fn apply(&self, batches: impl Iterator<Item = &Bytes>) -> Result<(), ConnectorError> {
        let batches: Vec<Batch> =
            batches.map(|bytes| Batch::decode(bytes).ok_or(UNREADABLE)).collect::<Result<_, _>>()?;
        let tables = Arc::clone(&self.tables);
        blocking(move || tables.lock().unwrap_or_else(PoisonError::into_inner).commit(&batches)).await
    }
}

#[async_trait]
impl Sink for Committer {
    async fn write(&mut self, batch: &BatchView) -> Result<(), ConnectorError> {
        for record in batch.rows() {
            self.sets_bytes += record.payload.len();
            if let Some(set) = decode_changes(record.payload) {
                self.sets.push(set);
                continue;
            }
            let (target, file): (Target, DataFile) = stored::decode(record.payload).ok_or(UNREADABLE)?;
            match self.sets.last_mut().filter(|set| set.target == target) {
                Some(set) => set.files.push(file),
                None => self.sets.push(ChangeSet::of_append(target, vec![file])),
            }
        }
        if self.sets_bytes + self.pending.byte_len() > PENDING_BYTES_MAX {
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

    fn transactional(&self) -> bool {
        self.checkpointed
    }

    async fn prepare(&mut self, checkpoint: CheckpointId, _: SnapshotKind) -> Result<Vec<Bytes>, ConnectorError> {
        if !self.sets.is_empty() {
            self.seal(checkpoint.0)?;
        }
        Ok(self.pending.prepare())
    }

    async fn commit(&mut self, committables: &[Bytes]) -> Result<(), ConnectorError> {
        self.apply(self.pending.due(committables).iter()).await?;
        self.pending.remove(committables);
        Ok(())
    }

    async fn finish(&mut self) -> Result<(), ConnectorError> {
        self.pending.check_end(self.checkpointed, !self.sets.is_empty())?;
        if !self.sets.is_empty() || self.pending.items().len() > 0 {
            self.seal(BatchId::END)?;
            self.apply(self.pending.items()).await?;
        }
        Ok(())
    }
}
