//! The `file` sink: buffers rows, and writes them in blocking threads.

use std::sync::{Arc, Mutex, PoisonError};

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::{
    ConnectorError, FileRoots, LeaderLink, Reach, Sink, SinkConnector, SinkContext, blocking,
};
use millrace_graph::Format;
use millrace_protocol::LeaderCall;
use millrace_types::{CheckpointId, SnapshotKind, stored_bytes};
use millrace_wire::BatchView;

use super::CHUNK_BYTES;
use super::part_name::PartNames;
use super::part_writer::{PartSettings, PartWriter};
use super::s3_options::needs_lake;
use super::sink_options::FileSinkOptions;

/// A `file` sink with parsed options.
#[derive(Clone)]
pub struct FileSinkPlan {
    options: FileSinkOptions,
}

impl FileSinkPlan {
    pub fn parse(options: &str) -> Result<Self, ConnectorError> {
        Self::new(FileSinkOptions::parse(options)?)
    }

    pub fn new(options: FileSinkOptions) -> Result<Self, ConnectorError> {
        if options.is_local_lines() { Ok(Self { options }) } else { Err(needs_lake("sink")) }
    }

    pub fn check_path(&self, roots: &FileRoots) -> Result<(), ConnectorError> {
        let path = roots.resolve(&self.options.path)?;
        if path.exists() && !path.is_dir() {
            let reason = "it is a file, and a folder for part files is needed".to_owned();
            return Err(ConnectorError::Path { path: self.options.path.clone(), reason });
        }
        Ok(())
    }

    pub async fn open_files(self, context: SinkContext) -> Result<FileSink, ConnectorError> {
        let FileSinkOptions { path, header, prefix, suffix, roll_size, .. } = self.options;
        let SinkContext { job, node, subtask, parallelism, attempt, checkpointed, takes_json, .. } = context;
        let SinkContext { restored, reach, crash_points, log, .. } = context;
        let names = PartNames::new(&prefix, &suffix, job, node, subtask, attempt);
        let header = header.map(|line| format!("{line}\n").into_bytes()).unwrap_or_default();
        let settings = PartSettings { names, header, parallelism, roll_bytes: roll_size.0, checkpointed, crash_points };
        let quota = reach.has_file_quota.then(|| (reach.leader.clone(), settings.header.len()));
        let (writer, gone) = blocking(move || PartWriter::open(reach.files, &path, settings, restored)).await?;
        for part in gone {
            log.line(&format!(
                "\"{}\" is part of the restored checkpoint and is not there: it was moved away or removed after it had \
                 been published, or lies in the folder of another tenant or cluster",
                part.display()
            ));
        }
        let chunk_bytes = CHUNK_BYTES.min(usize::try_from(roll_size.0).unwrap_or(CHUNK_BYTES));
        let writer = Arc::new(Mutex::new(writer));
        Ok(FileSink { takes_json, checkpointed, writer, buffer: Vec::new(), chunk_bytes, quota })
    }
}

#[async_trait]
impl SinkConnector for FileSinkPlan {
    fn accepts(&self, format: Format) -> bool {
        matches!(format, Format::Raw | Format::Json)
    }

    fn publishes_with_checkpoints(&self) -> bool {
        true
    }

    async fn check(&self, reach: &Reach) -> Result<(), ConnectorError> {
        let plan = self.clone();
        let roots = reach.files.clone();
        blocking(move || plan.check_path(&roots)).await
    }

    async fn open(self: Box<Self>, context: SinkContext) -> Result<Box<dyn Sink>, ConnectorError> {
        Ok(Box::new((*self).open_files(context).await?))
    }
}

/// Writes rows to part files.
pub struct FileSink {
    takes_json: bool,
    checkpointed: bool,
    /// Shared with the blocking thread that writes. Later calls wait for that thread, even if its future was dropped.
    writer: Arc<Mutex<PartWriter>>,
    buffer: Vec<u8>,
    /// Number of bytes to buffer before writing.
    chunk_bytes: usize,
    /// Who grants room if the tenant has a quota, and the length of the header that each write may add.
    quota: Option<(LeaderLink, usize)>,
}

impl FileSink {
    async fn with_writer<T, F>(&self, work: F) -> Result<T, ConnectorError>
    where
        T: Send + 'static,
        F: FnOnce(&mut PartWriter) -> Result<T, ConnectorError> + Send + 'static,
    {
        let writer = Arc::clone(&self.writer);
        // After a panic, the writer can still abort. Any other call fails when it uses the files.
        blocking(move || work(&mut writer.lock().unwrap_or_else(PoisonError::into_inner))).await
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        if let Some((leader, header_bytes)) = self.quota.as_ref().filter(|_| !self.buffer.is_empty()) {
            let bytes = stored_bytes((header_bytes + self.buffer.len()) as u64);
            leader.call(LeaderCall::ReserveFileBytes { bytes }).await?;
        }
        let mut rows = std::mem::take(&mut self.buffer);
        let written = self.with_writer(move |writer| {
            writer.write(&rows)?;
            rows.clear();
            Ok(rows)
        });
        self.buffer = written.await?;
        Ok(())
    }
}

#[async_trait]
impl Sink for FileSink {
    async fn write(&mut self, batch: &BatchView) -> Result<(), ConnectorError> {
        for row in batch.rows() {
            if self.takes_json && row.payload.contains(&b'\n') {
                // In JSON, a line end can only stand between tokens.
                self.buffer.extend(row.payload.iter().filter(|byte| !b"\r\n".contains(byte)));
            } else {
                self.buffer.extend_from_slice(row.payload);
            }
            self.buffer.push(b'\n');
        }
        if self.buffer.len() >= self.chunk_bytes { self.flush().await } else { Ok(()) }
    }

    fn transactional(&self) -> bool {
        self.checkpointed
    }

    async fn prepare(&mut self, checkpoint: CheckpointId, kind: SnapshotKind) -> Result<Vec<Bytes>, ConnectorError> {
        self.flush().await?;
        self.with_writer(move |writer| writer.prepare(checkpoint, kind)).await
    }

    async fn commit(&mut self, committables: &[Bytes]) -> Result<(), ConnectorError> {
        let committables = committables.to_vec();
        self.with_writer(move |writer| writer.commit(&committables)).await
    }

    async fn finish(&mut self) -> Result<(), ConnectorError> {
        self.flush().await?;
        self.with_writer(PartWriter::finish).await
    }

    async fn abort(&mut self) {
        let aborted = self.with_writer(|writer| {
            writer.abort();
            Ok(())
        });
        // Fails only if the process is shutting down. The next attempt removes what is left.
        let _ended_anyway = aborted.await;
    }
}

#[cfg(test)]
impl FileSink {
    /// Writes the buffered rows.
    pub async fn flush_for_test(&mut self) {
        self.flush().await.unwrap();
    }

    /// Replaces the file being written, for example to simulate a full disk.
    pub fn replace_file(&self, file: std::fs::File) {
        self.writer.lock().unwrap().replace_file(file);
    }
}
