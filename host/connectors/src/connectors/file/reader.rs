//! The reader of the `file` source: keeps the last split open between polls.

use std::sync::Arc;

use async_trait::async_trait;
use millrace_wire::BatchBuilder;

use super::input::Input;
use super::options::{FileFormat, FileSourceOptions};
use super::split::{FileSplit, decode_offset, encode_offset};
use super::split_reader::SplitReader;
use crate::blocking::blocking;
use crate::{ConnectorError, FileRoots, PollStatus, Polled, SourceReader};

/// An error includes a line number only if the record lies within this many bytes. Otherwise it gives only the offset.
const COUNTED_BYTES_MAX: u64 = 8 * 1024 * 1024 * 1024;

/// Settings shared by all split readers of a source.
pub struct Reading {
    pub options: Arc<FileSourceOptions>,
    pub roots: FileRoots,
    /// Size of a read, in bytes.
    pub chunk_bytes: usize,
}

impl Reading {
    /// Opens the file of a split.
    pub async fn open(&self, split: &FileSplit) -> Result<Input, ConnectorError> {
        let split = split.clone();
        let roots = self.roots.clone();
        let quotes = self.options.format == FileFormat::Csv;
        blocking(move || Input::open(&split, &roots, quotes)).await
    }

    /// Adds the line number to the error for a record. Lines are counted only now, since a split may begin anywhere in
    /// its file.
    async fn with_line(&self, split: &[u8], mut error: ConnectorError) -> ConnectorError {
        if let ConnectorError::BadRecord { offset, line, .. } = &mut error
            && *offset <= COUNTED_BYTES_MAX
            && let Ok(split) = FileSplit::decode(split)
            && let Ok(mut input) = self.open(&split).await
        {
            let offset = *offset;
            *line = blocking(move || input.line_number(offset)).await.ok();
        }
        error
    }
}

/// Reads splits of the `file` source.
pub struct FileReader {
    reading: Reading,
    /// The last split, if it has more to read. Taken out while it is read, so that an abandoned or failed poll leaves
    /// no partial state behind.
    current: Option<(Vec<u8>, SplitReader)>,
}

impl FileReader {
    pub fn new(reading: Reading) -> Self {
        Self { reading, current: None }
    }

    async fn open(&self, split: &[u8], position: Option<u64>) -> Result<SplitReader, ConnectorError> {
        SplitReader::open(&FileSplit::decode(split)?, position, &self.reading).await
    }

    async fn read(
        &mut self,
        split: &[u8],
        offset: &[u8],
        out: &mut BatchBuilder,
        max_bytes: usize,
    ) -> Result<Polled, ConnectorError> {
        let position = decode_offset(offset)?;
        let (id, mut reader) = match self.current.take() {
            Some((id, reader)) if id == split && position == Some(reader.position()) => (id, reader),
            _ => (split.to_vec(), self.open(split, position).await?),
        };
        let finished = reader.read(out, max_bytes).await?;
        let offset = encode_offset(reader.position());
        if finished {
            return Ok(Polled { offset, status: PollStatus::Finished });
        }
        self.current = Some((id, reader));
        Ok(Polled { offset, status: PollStatus::More })
    }
}

#[async_trait]
impl SourceReader for FileReader {
    async fn poll(
        &mut self,
        split: &[u8],
        offset: &[u8],
        out: &mut BatchBuilder,
        max_bytes: usize,
    ) -> Result<Polled, ConnectorError> {
        match self.read(split, offset, out, max_bytes).await {
            Err(error) => Err(self.reading.with_line(split, error).await),
            polled => polled,
        }
    }
}
