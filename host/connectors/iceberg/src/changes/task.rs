//! Connects a writer to its task, and calls it in blocking threads.

use std::sync::{Arc, Mutex, PoisonError};

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::{BadRecords, ConnectorError, Sink, SinkContext, blocking};
use millrace_connector_file::file_system::FileSystems;
use millrace_types::{CheckpointId, SnapshotKind};
use millrace_wire::BatchView;

use super::writer::Writer;
use crate::catalog::Catalog;
use crate::options::Options;

pub async fn open(
    options: Arc<Options>,
    catalog: Catalog,
    systems: FileSystems,
    context: SinkContext,
) -> Result<Box<dyn Sink>, ConnectorError> {
    let checkpointed = context.checkpointed;
    let writer = Arc::new(Mutex::new(blocking(move || Writer::open(options, catalog, systems, context)).await?));
    Ok(Box::new(ChangeSink { writer, bad_records: BadRecords::default(), checkpointed, for_committer: Vec::new() }))
}

struct ChangeSink {
    /// Shared with the blocking thread. Later calls wait for that thread, even if its future was dropped.
    writer: Arc<Mutex<Writer>>,
    bad_records: BadRecords,
    checkpointed: bool,
    for_committer: Vec<Bytes>,
}

impl ChangeSink {
    async fn with_writer<T: Send + 'static>(
        &mut self,
        work: impl FnOnce(&mut Writer) -> Result<T, ConnectorError> + Send + 'static,
    ) -> Result<T, ConnectorError> {
        let writer = Arc::clone(&self.writer);
        let done = blocking(move || {
            let mut writer = writer.lock().unwrap_or_else(PoisonError::into_inner);
            Ok((work(&mut writer)?, std::mem::take(&mut writer.for_committer)))
        });
        let (result, for_committer) = done.await?;
        self.for_committer.extend(for_committer);
        Ok(result)
    }
}

#[async_trait]
impl Sink for ChangeSink {
    fn skip_bad_records(&mut self, into: BadRecords) {
        self.bad_records = into;
    }

    async fn write(&mut self, batch: &BatchView) -> Result<(), ConnectorError> {
        let (batch, bad) = (batch.clone(), self.bad_records.clone());
        self.with_writer(move |writer| writer.write(&batch, &bad)).await
    }

    fn transactional(&self) -> bool {
        self.checkpointed
    }

    async fn prepare(&mut self, checkpoint: CheckpointId, kind: SnapshotKind) -> Result<Vec<Bytes>, ConnectorError> {
        self.with_writer(move |writer| writer.prepare(checkpoint, kind)).await
    }

    async fn end_input(&mut self) -> Result<(), ConnectorError> {
        self.with_writer(Writer::roll).await
    }

    fn hand_over(&mut self) -> Vec<Bytes> {
        std::mem::take(&mut self.for_committer)
    }

    async fn commit(&mut self, committables: &[Bytes]) -> Result<(), ConnectorError> {
        let committables = committables.to_vec();
        self.with_writer(move |writer| writer.commit(&committables)).await
    }
}
