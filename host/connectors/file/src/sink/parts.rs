//! The files that a subtask has begun since it last rolled: at most one open file for each partition.
//!
//! Invariant: the number of open files and their memory are limited, however many partitions the rows have.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use millrace_connector_api::{BadRecords, ConnectorError};
use millrace_formats::typed::Row;
use millrace_wire::{BatchBuilder, BatchView};

use super::layout::{Closed, Layout};
use super::names::{Names, STAGED};
use crate::file_system::{FileSystems, Upload, in_parallel};
use crate::format::Encoder;

/// Maximum number of open files. One more closes the file that has had no row for the longest time.
const OPEN_MAX: usize = 500;

/// Maximum memory of all open files, in bytes. Above it, the largest file writes its rows or is closed.
const HELD_BYTES_MAX: usize = 128 * 1024 * 1024;

/// Maximum number of files that wait for their commit.
pub const PARTS_MAX: usize = 100_000;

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

impl Layout {
    /// Returns a batch without the rows that do not fit the schema or have no partition. The writer gets its rows later,
    /// and also from its journal, when they can no longer be set aside.
    pub fn without_bad_records(&self, batch: &BatchView, bad: &BadRecords) -> Result<BatchView, ConnectorError> {
        let (mut kept, mut row, mut key) = (BatchBuilder::new(batch.flags()), Row::default(), Vec::new());
        for record in batch.rows() {
            key.clear();
            let read = self.schema.as_ref().map_or(Ok(()), |schema| row.read(schema, record.payload));
            match read.and_then(|()| self.partitioner.put_key(&row, record.timestamp, &mut key)) {
                Ok(()) => kept.push_encoded(record.bytes),
                Err(reason) => bad.add(record.payload, None, unwritable(self, &reason))?,
            }
        }
        Ok(kept.finish_view())
    }
}

fn unwritable(layout: &Layout, reason: &str) -> ConnectorError {
    ConnectorError::Service {
        message: format!("a record cannot be written to \"{}\": {reason}", layout.base),
        remedy: "make the application's records and the schema agree",
    }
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
    names: Names,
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
    begun: u64,
    rows: u64,
    held_bytes: usize,
    row: Row,
    key: Vec<u8>,
}

impl Parts {
    pub fn new(layout: Arc<Layout>, names: Names, systems: FileSystems, after: u64) -> Self {
        Self {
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
            row: Row::default(),
            key: Vec::new(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.open.is_empty() && self.closed.is_empty()
    }

    pub fn write(&mut self, batch: &BatchView) -> Result<(), ConnectorError> {
        let layout = Arc::clone(&self.layout);
        let wrong = |reason: String| unwritable(&layout, &reason);
        let block_bytes = layout.format.block_bytes().min(usize::try_from(layout.roll_bytes).unwrap_or(usize::MAX));
        for record in batch.rows() {
            if let Some(schema) = &layout.schema {
                self.row.read(schema, record.payload).map_err(wrong)?;
            }
            self.key.clear();
            layout.partitioner.put_key(&self.row, record.timestamp, &mut self.key).map_err(wrong)?;
            if self.open.get(self.last).is_none_or(|part| part.partition != self.key) {
                self.last = self.positions.get(&self.key).copied().map_or_else(|| self.begin(), Ok)?;
            }
            let part = &mut self.open[self.last];
            let before = part.encoder.held_bytes();
            part.encoder.write(record.payload, &self.row).map_err(wrong)?;
            let held_bytes = part.encoder.held_bytes();
            self.rows += 1;
            (part.rows, part.used_at) = (part.rows + 1, self.rows);
            self.held_bytes += held_bytes - before;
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
        let path = self.names.part(&self.layout, &self.key, self.after, self.begun);
        let upload = self.systems.of(&path).create(&path, &self.names.work(self.begun, STAGED))?;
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

    /// Removes the files, as far as the file system permits.
    pub fn discard(&mut self) {
        let systems = &self.systems;
        let _left_to_the_next_attempt = in_parallel(self.open.drain(..), |mut part| part.upload.discard())
            .and_then(|()| in_parallel(self.closed.drain(..), |it| systems.of(&it.staged.path).discard(&it.staged)));
    }
}

pub fn too_many_parts(layout: &Layout) -> ConnectorError {
    ConnectorError::Limit {
        what: format!("a subtask of the sink to \"{}\" has too many uncommitted files", layout.base),
        limit: PARTS_MAX as u64,
        remedy: "use fewer partitions or key the stream by them, increase \"roll-size\", and check that checkpoints complete",
    }
}
