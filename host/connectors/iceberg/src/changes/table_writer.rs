//! Applies changes to the buffer of one table, journals them, and writes the buffer as a change set.

use std::sync::Arc;

use millrace_connector_api::{ConnectorError, SinkContext};
use millrace_connector_file::file_system::FileSystems;
use millrace_connector_file::sink::{Journal, Layout, Names, Parts, Segments, unwritable};
use millrace_formats::typed::{Cell, Chunk};
use millrace_wire::{BatchBuilder, BatchFlags};
use serde::{Deserialize, Serialize};

use super::buffer::Buffer;
use crate::catalog::unusable;
use crate::data_file::{ChangeSet, DataFile, Key, Removed, Target};
use crate::keys;
use crate::layout::layout;
use crate::options::Options;
use crate::table::Table;

/// The first byte of a record in a journal. A row in JSON or a chunk follows, or a key, or nothing.
const UPSERT: u8 = 0;
const DELETE: u8 = 1;
const TRUNCATE: u8 = 2;

/// How rows are written to a table. A checkpoint stores it with each journal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Form {
    pub name: String,
    /// The JSON of [`Table::for_files`].
    pub table: String,
    /// The names of the key's fields, or of all fields that the rows have.
    pub key: Vec<String>,
    pub is_unique: bool,
}

pub struct TableWriter {
    pub form: Form,
    pub layout: Arc<Layout>,
    pub names: Names,
    target: Target,
    table: Table,
    pub buffer: Buffer,
    /// `None` until a change has to be journaled.
    pub journal: Option<Journal>,
    /// The changes that the journal has not got.
    unjournaled: BatchBuilder,
    scratch: Vec<u8>,
}

impl TableWriter {
    pub fn new(
        form: Form,
        options: &Options,
        systems: &FileSystems,
        context: &SinkContext,
    ) -> Result<Self, ConnectorError> {
        let wrong = |reason| unusable(&form.name, reason);
        let table: Table = serde_json::from_str(&form.table).map_err(|error| wrong(error.to_string()))?;
        let (layout, target) = layout(options, &form.name, &table, systems)?;
        let schema = Arc::new(table.rows().map_err(wrong)?.0);
        let key = keys::positions(&schema, &form.key).map_err(wrong)?;
        Ok(Self {
            buffer: Buffer::new(schema, key, form.is_unique).map_err(wrong)?,
            names: Names::new(&layout, context),
            layout: Arc::new(layout),
            form,
            target,
            table,
            journal: None,
            unjournaled: BatchBuilder::new(BatchFlags::default()),
            scratch: Vec::new(),
        })
    }

    pub fn has_unjournaled(&self) -> bool {
        !self.unjournaled.is_empty()
    }

    pub fn bytes(&self) -> usize {
        self.buffer.bytes() + self.journal.as_ref().map_or(0, Journal::held_bytes)
    }

    /// Deletes a row, and then upserts a row or the rows of a chunk. After an error, nothing has changed.
    pub fn change(&mut self, old: Option<&[u8]>, new: Option<&[u8]>) -> Result<(), String> {
        let key = old.map(|old| self.buffer.key_of(old)).transpose()?;
        new.map_or(Ok(()), |new| self.append(new)).inspect_err(|_| self.buffer.reject_rows())?;
        if let Some(key) = key {
            self.buffer.delete(&key);
            self.note(DELETE, &key);
        }
        if let Some(new) = new {
            self.buffer.accept_rows();
            self.note(UPSERT, new);
        }
        Ok(())
    }

    pub fn truncate(&mut self) {
        self.buffer.clear();
        self.buffer.truncates = true;
        self.note(TRUNCATE, &[]);
    }

    /// Appends rows to the buffer, and checks them while they can still be refused.
    fn append(&mut self, record: &[u8]) -> Result<(), String> {
        let first = self.buffer.rows.len();
        let rows = &mut self.buffer.rows;
        if Chunk::rows_of(record).is_some() {
            let chunk = Chunk::decode_as(record, &rows.schema)?;
            rows.rows.extend(&chunk.rows, 0..chunk.len());
        } else {
            rows.push_json(record)?;
        }
        let rows = &self.buffer.rows;
        (first..rows.len()).try_for_each(|row| {
            self.scratch.clear();
            self.layout.partitioner.put_key(Cell::Nested(&rows.rows, row), None, &mut self.scratch)?;
            self.buffer.check_key(rows, row)
        })
    }

    fn note(&mut self, kind: u8, rest: &[u8]) {
        self.scratch.clear();
        self.scratch.push(kind);
        self.scratch.extend_from_slice(rest);
        self.unjournaled.push(None, None, &self.scratch);
    }

    /// Passes the last changes to the journal, which gets this number if it is new. Without one, forgets them.
    pub fn journal_changes(&mut self, number: Option<u64>, systems: &FileSystems) -> Result<(), ConnectorError> {
        let changes = std::mem::replace(&mut self.unjournaled, BatchBuilder::new(BatchFlags::default())).finish_view();
        let Some(number) = number.filter(|_| !changes.is_empty()) else { return Ok(()) };
        self.journal.get_or_insert_with(|| Journal::new(self.names.journal(number))).append(&changes, systems)
    }

    /// Applies the changes of a journal. They have fitted into memory before.
    pub fn replay(&mut self, journal: &Segments, systems: &FileSystems) -> Result<(), ConnectorError> {
        journal.replay(systems, |batch| {
            for record in batch.rows() {
                match record.payload.split_first() {
                    Some((&UPSERT, new)) => {
                        self.change(None, Some(new)).map_err(|reason| unwritable(&self.layout, &reason))?
                    }
                    Some((&DELETE, key)) => self.buffer.delete(key),
                    Some((&TRUNCATE, _)) => self.truncate(),
                    _ => return Err(ConnectorError::BadCommittable { connector: "iceberg" }),
                }
            }
            self.journal_changes(None, systems)
        })
    }

    /// Writes the buffer, and empties it. `begun` counts the files of the attempt, and `after` is its last checkpoint.
    pub fn flush(&mut self, systems: &FileSystems, after: u64, begun: &mut u64) -> Result<ChangeSet, ConnectorError> {
        let mut parts = Parts::new(Arc::clone(&self.layout), self.names.clone(), systems.clone(), after);
        parts.begun = *begun;
        let written = self.buffer.chunks().try_for_each(|chunk| parts.write_chunk(&chunk, None));
        *begun = parts.begun;
        written.and_then(|()| parts.close_all()).and_then(|()| parts.publish()).inspect_err(|_| parts.discard())?;
        let folder = self.table.folder("data");
        let set = ChangeSet {
            target: self.target.clone(),
            truncates: self.buffer.truncates,
            removed: self.buffer.removed().next().map(|_| self.write_keys(systems)).transpose()?,
            files: parts.closed.drain(..).map(|closed| DataFile::new(&folder, closed)).collect(),
            is_replayed: false,
        };
        self.buffer.clear();
        Ok(set)
    }

    fn write_keys(&self, systems: &FileSystems) -> Result<Removed, ConnectorError> {
        // A table bucket takes only Iceberg's own kinds of files in its other folders.
        let path = format!("{}/{:032x}.keys", self.names.work_folder, rand::random::<u128>());
        let content =
            keys::encode_list(self.buffer.removed()).map_err(ConnectorError::io("compress", path.as_ref()))?;
        systems.of(&path).put(&path, content)?;
        let fields = self.buffer.rows.schema.fields();
        let field_ids = self.buffer.key.iter().filter_map(|at| fields[*at].of.id).collect();
        Ok(Removed { path, key: Key { field_ids, is_unique: self.buffer.is_unique } })
    }
}
