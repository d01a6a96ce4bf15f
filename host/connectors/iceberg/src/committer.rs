//! The one committer of a sink: collects the files of all subtasks, and appends them when their checkpoint is complete.
//! Files that are never committed stay, for Iceberg's removal of orphan files.

use std::collections::BTreeMap;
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

use super::append::{append, rollback_warning};
use super::catalog::Catalog;
use super::data_file::{Batch, BatchId, DataFile, Target};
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
        let committer = Committer {
            table: self.0.table.clone(),
            catalog: Arc::new(Mutex::new(Catalog::new(&self.0.catalog, &context.reach))),
            systems: FileSystems::new(&context.reach, self.0.s3.as_ref()),
            run: run_of(&context),
            attempt: context.attempt,
            checkpointed: context.checkpointed,
            files: BTreeMap::new(),
            files_bytes: 0,
            pending: Pending::new(&self.0.table),
        };
        committer.append(context.restored.iter().flat_map(|restored| &restored.committables)).await?;
        let newest = context.restored.and_then(|restored| stored::decode::<Batch>(restored.committables.last()?));
        let catalog = Arc::clone(&committer.catalog);
        let check = move |batch| rollback_warning(&mut catalog.lock().unwrap_or_else(PoisonError::into_inner), &batch);
        if let Some(warning) = blocking(move || Ok(newest.and_then(check))).await? {
            context.log.warn(&warning);
        }
        Ok(Box::new(committer))
    }
}

struct Committer {
    table: String,
    catalog: Arc<Mutex<Catalog>>,
    systems: FileSystems,
    run: String,
    attempt: u32,
    checkpointed: bool,
    /// The files since the last barrier, and the length of their descriptions.
    files: BTreeMap<Target, Vec<DataFile>>,
    files_bytes: usize,
    /// The uncommitted batches, oldest first.
    pending: Pending<Bytes>,
}

impl Committer {
    fn seal(&mut self, checkpoint: u64) -> Result<(), ConnectorError> {
        let id = BatchId { run: self.run.clone(), attempt: self.attempt, checkpoint, made_at_ms: now_ms() };
        let batch = stored::encode(&Batch { id, files: std::mem::take(&mut self.files).into_iter().collect() });
        self.files_bytes = 0;
        self.pending.push(batch.clone(), batch)
    }

    async fn append(&self, batches: impl Iterator<Item = &Bytes>) -> Result<(), ConnectorError> {
        let batches: Vec<Batch> =
            batches.map(|bytes| stored::decode(bytes).ok_or(UNREADABLE)).collect::<Result<_, _>>()?;
        let (catalog, systems) = (Arc::clone(&self.catalog), self.systems.clone());
        blocking(move || append(&mut catalog.lock().unwrap_or_else(PoisonError::into_inner), &systems, &batches)).await
    }
}

#[async_trait]
impl Sink for Committer {
    async fn write(&mut self, batch: &BatchView) -> Result<(), ConnectorError> {
        for record in batch.rows() {
            let (target, file): (Target, DataFile) = stored::decode(record.payload).ok_or(UNREADABLE)?;
            self.files.entry(target).or_default().push(file);
            self.files_bytes += record.payload.len();
        }
        if self.files_bytes + self.pending.byte_len() > PENDING_BYTES_MAX {
            return Err(ConnectorError::Limit {
                what: format!(
                    "the uncommitted files of the Iceberg table \"{}\" take too many bytes to list",
                    self.table
                ),
                limit: PENDING_BYTES_MAX as u64,
                remedy: "use fewer partitions or key the stream by them, and check that checkpoints complete",
            });
        }
        Ok(())
    }

    fn transactional(&self) -> bool {
        self.checkpointed
    }

    async fn prepare(&mut self, checkpoint: CheckpointId, _: SnapshotKind) -> Result<Vec<Bytes>, ConnectorError> {
        if !self.files.is_empty() {
            self.seal(checkpoint.0)?;
        }
        Ok(self.pending.prepare())
    }

    async fn commit(&mut self, committables: &[Bytes]) -> Result<(), ConnectorError> {
        self.append(self.pending.due(committables).iter()).await?;
        self.pending.remove(committables);
        Ok(())
    }

    async fn finish(&mut self) -> Result<(), ConnectorError> {
        self.pending.check_end(self.checkpointed, !self.files.is_empty())?;
        if !self.files.is_empty() || self.pending.items().len() > 0 {
            self.seal(BatchId::END)?;
            self.append(self.pending.items()).await?;
        }
        Ok(())
    }
}
