//! The files that a subtask has begun since it last rolled: at most one open file for each partition.
//!
//! Invariant: the number of open files and their memory are limited, however many partitions the rows have.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

use millrace_connector_api::ConnectorError;
use millrace_formats::typed::{Cell, Chunk};
use millrace_wire::BatchView;

use super::layout::{Closed, Layout};
use super::names::{Names, pending};
use super::records::{chunk_of, unwritable};
use crate::file_system::{FileSystems, Upload, in_parallel};
use crate::format::{Encoder, Records};

/// Maximum number of open files. One more closes the file that has had no row for the longest time.
const OPEN_MAX: usize = 500;

/// Maximum memory of all open files, in bytes. Above it, the largest file writes its rows or is closed.
const HELD_BYTES_MAX: usize = 128 * 1024 * 1024;

/// Maximum number of files that wait for their commit.
const PARTS_MAX: usize = 100_000;

/// The number of values at which the rows that have come as JSON are written. A short record can stand for many nulls.
const TYPED_VALUES_MAX: usize = 64 * 1024;

struct Part {
    partition: Vec<u8>,
    encoder: Box<dyn Encoder>,
    upload: Box<dyn Upload>,
    rows: u64,
    /// Length of what the upload has got.
    bytes: u64,
    /// The count of all rows at its last row.
    used_at: u64,
}

impl Part {
    fn held_bytes(&self) -> usize {
        self.encoder.held_bytes() + self.upload.held_bytes()
    }

    fn flush(&mut self, layout: &Layout) -> Result<(), ConnectorError> {
        let block = self.encoder.flush().map_err(|reason| unwritable(layout, &reason))?;
        self.bytes += block.len() as u64;
        self.upload.write(&block)
    }

    fn close(mut self, layout: &Layout) -> Result<Closed, ConnectorError> {
        let (end, columns) = self.encoder.finish().map_err(|reason| unwritable(layout, &reason))?;
        match self.upload.write(&end).and_then(|()| self.upload.stage()) {
            Ok(staged) => Ok(Closed { staged, partition: self.partition, rows: self.rows, columns }),
            Err(error) => {
                let _left_to_the_next_attempt = self.upload.discard();
                Err(error)
            }
        }
    }
}

pub struct Parts {
    layout: Arc<Layout>,
    pub names: Names,
    systems: FileSystems,
    open: Vec<Part>,
    /// The position in `open`, by the key of the partition.
    positions: HashMap<Vec<u8>, usize>,
    /// The position of the last row's file. Rows often follow others of their partition.
    last: usize,
    pub closed: Vec<Closed>,
    /// The newest checkpoint that the subtask was restored from or took part in.
    pub after: u64,
    /// Numbers of the files that were begun, and of the rows.
    pub begun: u64,
    rows: u64,
    held_bytes: usize,
    /// Keeps its memory for the rows that come as JSON.
    typed: Option<Chunk>,
    key: Vec<u8>,
}

impl Parts {
    pub fn new(layout: Arc<Layout>, names: Names, systems: FileSystems, after: u64) -> Self {
        Self {
            typed: None,
            layout,
            names,
            systems,
            open: Vec::new(),
            positions: HashMap::new(),
            last: 0,
            closed: Vec::new(),
            after,
            begun: 0,
            rows: 0,
            held_bytes: 0,
            key: Vec::new(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.open.is_empty() && self.closed.is_empty()
    }

    pub fn write(&mut self, batch: &BatchView) -> Result<(), ConnectorError> {
        let layout = Arc::clone(&self.layout);
        if layout.is_plain && !self.names.has_changes {
            self.names.has_changes = batch.rows().next().is_some_and(|row| resembles_change_event(row.payload));
        }

        let mut typed = self.typed.take().or_else(|| layout.schema.clone().map(Chunk::new));
        let wrong = |reason: String| unwritable(&layout, &reason);
        let (mut payloads, mut timestamps, mut values) = (Vec::new(), Vec::new(), 0);
        // The end of the batch ends the run of JSON records, as a chunk does.
        for record in batch.rows().map(Some).chain([None]) {
            let chunk =
                record.as_ref().map(|record| chunk_of(&layout, record.payload)).transpose().map_err(wrong)?.flatten();
            if let Some(record) = record.as_ref().filter(|_| chunk.is_none()) {
                values += typed.as_mut().map_or(Ok(0), |typed| typed.push_json(record.payload)).map_err(wrong)?;
                payloads.push(record.payload);
                timestamps.push(record.timestamp);
                if values < TYPED_VALUES_MAX {
                    continue;
                }
            }
            let bytes = payloads.iter().map(|payload| payload.len() + 1).sum::<usize>() + values;
            self.write_rows(&Records { payloads: &payloads, chunk: typed.as_ref() }, &timestamps, bytes)?;
            typed.iter_mut().for_each(|typed| typed.rows.truncate(0));
            payloads.clear();
            timestamps.clear();
            values = 0;
            if let Some((record, chunk)) = record.zip(chunk) {
                self.write_chunk(&chunk, record.timestamp)?;
            }
        }
        self.typed = typed;
        Ok(())
    }

    /// Writes rows that have the layout's types.
    pub fn write_chunk(&mut self, chunk: &Chunk, timestamp: Option<i64>) -> Result<(), ConnectorError> {
        let records = Records { payloads: &[], chunk: Some(chunk) };
        self.write_rows(&records, &vec![timestamp; chunk.len()], chunk.rows.byte_len())
    }

    /// Writes each run of rows with one partition. `bytes` is about the size of all rows.
    fn write_rows(
        &mut self,
        records: &Records<'_>,
        timestamps: &[Option<i64>],
        bytes: usize,
    ) -> Result<(), ConnectorError> {
        let (layout, mut start, mut key) = (Arc::clone(&self.layout), 0, Vec::new());
        let row_bytes = bytes.div_ceil(timestamps.len().max(1)).max(1);
        for (row, timestamp) in timestamps.iter().enumerate().take_while(|_| !layout.partitioner.is_single()) {
            key.clear();
            let values = records.chunk.map_or(Cell::Null, |chunk| Cell::Nested(&chunk.rows, row));
            layout.partitioner.put_key(values, *timestamp, &mut key).map_err(|reason| unwritable(&layout, &reason))?;
            if key != self.key {
                self.write_run(records, std::mem::replace(&mut start, row)..row, row_bytes)?;
                std::mem::swap(&mut key, &mut self.key);
            }
        }
        self.write_run(records, start..timestamps.len(), row_bytes)
    }

    /// Writes rows of the partition `key`.
    fn write_run(
        &mut self,
        records: &Records<'_>,
        mut rows: Range<usize>,
        row_bytes: usize,
    ) -> Result<(), ConnectorError> {
        let block_bytes =
            self.layout.format.block_bytes().min(usize::try_from(self.layout.roll_bytes).unwrap_or(usize::MAX));
        while !rows.is_empty() {
            if self.open.get(self.last).is_none_or(|part| part.partition != self.key) {
                self.last = self.positions.get(&self.key).copied().map_or_else(|| self.begin(), Ok)?;
            }
            let part = &mut self.open[self.last];
            let before = part.encoder.held_bytes();
            let count = (block_bytes.saturating_sub(part.encoder.unflushed_bytes()) / row_bytes).clamp(1, rows.len());
            part.encoder
                .write(records, rows.start..rows.start + count)
                .map_err(|reason| unwritable(&self.layout, &reason))?;
            (rows.start, self.rows) = (rows.start + count, self.rows + count as u64);
            (part.rows, part.used_at) = (part.rows + count as u64, self.rows);
            self.held_bytes += part.encoder.held_bytes() - before;
            if part.encoder.unflushed_bytes() >= block_bytes {
                self.flush(self.last)?;
            }
            while self.held_bytes > HELD_BYTES_MAX {
                self.free_memory()?;
            }
        }
        Ok(())
    }

    /// Begins a file for the key, and returns its position.
    fn begin(&mut self) -> Result<usize, ConnectorError> {
        if self.open.len() >= OPEN_MAX {
            self.close((0..self.open.len()).min_by_key(|at| self.open[*at].used_at).unwrap_or_default())?;
        }
        if self.closed.len() >= PARTS_MAX {
            return Err(too_many_parts(&self.layout));
        }
        let name = self.names.part(self.after, self.begun);
        let path = format!("{}/{}{name}", self.layout.folder, self.layout.partitioner.folder(&self.key));
        let upload = self.systems.of(&path).create(&path, &pending(&self.names.work_folder, &name))?;
        let encoder = self.layout.format.begin().map_err(|reason| unwritable(&self.layout, &reason))?;
        self.begun += 1;
        self.held_bytes += encoder.held_bytes();
        self.positions.insert(self.key.clone(), self.open.len());
        self.open.push(Part { partition: self.key.clone(), encoder, upload, rows: 0, bytes: 0, used_at: 0 });
        Ok(self.open.len() - 1)
    }

    fn flush(&mut self, at: usize) -> Result<(), ConnectorError> {
        self.open[at].flush(&self.layout)?;
        self.count_memory();
        if self.open[at].bytes >= self.layout.roll_bytes { self.close(at) } else { Ok(()) }
    }

    fn free_memory(&mut self) -> Result<(), ConnectorError> {
        let largest = (0..self.open.len()).max_by_key(|at| self.open[*at].held_bytes()).unwrap_or_default();
        let Part { encoder, upload, .. } = &self.open[largest];
        // Only the last part of an upload may be small.
        if encoder.held_bytes() <= upload.held_bytes() {
            return self.close(largest);
        }
        let (files, before) = (self.open.len(), self.open[largest].held_bytes());
        self.flush(largest)?;
        // What a file keeps for its footer goes only with the file.
        let is_stuck = self.open.len() == files && self.open[largest].encoder.held_bytes() > before / 2;
        if is_stuck { self.close(largest) } else { Ok(()) }
    }

    fn count_memory(&mut self) {
        self.held_bytes = self.open.iter().map(Part::held_bytes).sum();
    }

    fn close(&mut self, at: usize) -> Result<(), ConnectorError> {
        let part = self.open.swap_remove(at);
        self.positions.remove(&part.partition);
        self.positions.extend(self.open.get(at).map(|moved| (moved.partition.clone(), at)));
        self.count_memory();
        self.closed.push(part.close(&self.layout)?);
        Ok(())
    }

    pub fn close_all(&mut self) -> Result<(), ConnectorError> {
        self.positions.clear();
        self.held_bytes = 0;
        let closed = Mutex::new(&mut self.closed);
        in_parallel(self.open.drain(..), |part| {
            let part = part.close(&self.layout)?;
            closed.lock().unwrap_or_else(PoisonError::into_inner).push(part);
            Ok(())
        })
    }

    /// Makes the closed files visible.
    pub fn publish(&self) -> Result<(), ConnectorError> {
        let systems = &self.systems;
        in_parallel(self.closed.iter(), |file| {
            let lost = || ConnectorError::PreparedLost { path: file.staged.path.clone() };
            systems.of(&file.staged.path).publish(&file.staged)?.then_some(()).ok_or_else(lost)
        })
    }

    /// Removes the files, as far as the file system permits.
    pub fn discard(&mut self) {
        let systems = &self.systems;
        let _left_to_the_next_attempt = in_parallel(self.open.drain(..), |mut part| part.upload.discard())
            .and_then(|()| in_parallel(self.closed.drain(..), |it| systems.of(&it.staged.path).discard(&it.staged)));
    }
}

/// Returns whether a record has the fields of Debezium's envelope. A false match only makes a file's name longer.
fn resembles_change_event(record: &[u8]) -> bool {
    let has = |field: &str| memchr::memmem::find(record, field.as_bytes()).is_some();
    has("\"op\"") && (has("\"after\"") || has("\"before\"") || has("\"source\""))
}

fn too_many_parts(layout: &Layout) -> ConnectorError {
    ConnectorError::Limit {
        what: format!("a subtask of the sink to \"{}\" has too many uncommitted files", layout.base),
        limit: PARTS_MAX as u64,
        remedy: "use fewer partitions or key the stream by the partition fields, increase \"roll-size\" (SQL: \
                 'sink.rolling-policy.file-size'), and check that checkpoints complete",
    }
}
