//! The changes of one table since its last change set, of which only the last of each key counts.

use std::collections::HashMap;
use std::sync::Arc;

use millrace_formats::typed::{Cell, Chunk, RowType, Type};

use crate::keys;

/// What a key costs besides its bytes.
const KEY_OVERHEAD_BYTES: usize = 80;

/// The rows go to their files in chunks of this many.
const CHUNK_ROWS: usize = 4096;

const NONE: u32 = u32::MAX;

struct Entry {
    /// Its newest row that is still there.
    row: u32,
    /// Without a unique key: how many equal rows from before the buffer go.
    removals: u32,
}

pub struct Buffer {
    /// The positions of the key's fields.
    pub key: Vec<usize>,
    pub is_unique: bool,
    pub truncates: bool,
    /// Also has the rows that were replaced.
    pub rows: Chunk,
    is_live: Vec<bool>,
    /// Without a unique key: for each row, the equal one before it.
    previous: Vec<u32>,
    entries: HashMap<Box<[u8]>, Entry>,
    keys_bytes: usize,
    /// Takes an old row, which may lack all fields but those of the key.
    old: Chunk,
    scratch: Vec<u8>,
}

impl Buffer {
    pub fn new(schema: Arc<RowType>, key: Vec<usize>, is_unique: bool) -> Result<Self, String> {
        let optional = schema.fields().iter().map(|it| (it.name.clone(), Type { is_nullable: true, ..it.of.clone() }));
        Ok(Self {
            key,
            is_unique,
            truncates: false,
            old: Chunk::new(Arc::new(RowType::new(optional)?)),
            rows: Chunk::new(schema),
            is_live: Vec::new(),
            previous: Vec::new(),
            entries: HashMap::new(),
            keys_bytes: 0,
            scratch: Vec::new(),
        })
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty() && !self.truncates
    }

    pub fn bytes(&self) -> usize {
        self.rows.rows.byte_len() + self.keys_bytes
    }

    /// Frees the memory, too.
    pub fn clear(&mut self) {
        self.rows = Chunk::new(Arc::clone(&self.rows.schema));
        (self.is_live, self.previous, self.entries) = Default::default();
        self.keys_bytes = 0;
        self.truncates = false;
    }

    /// Checks that a row has its key.
    pub fn check_key(&self, chunk: &Chunk, row: usize) -> Result<(), String> {
        match self.key.iter().find(|at| self.is_unique && chunk.get(**at, row) == Cell::Null) {
            Some(at) => Err(format!("the key field {:?} has no value", chunk.schema.fields()[*at].name)),
            None => Ok(()),
        }
    }

    /// Returns the key of an old row.
    pub fn key_of(&mut self, json: &[u8]) -> Result<Vec<u8>, String> {
        self.old.rows.truncate(0);
        self.old.push_json(json)?;
        self.check_key(&self.old, 0)?;
        let mut key = Vec::new();
        keys::set(&mut key, &self.old, &self.key, 0);
        Ok(key)
    }

    fn entry(&mut self, key: &[u8]) -> &mut Entry {
        self.entries.entry(key.into()).or_insert_with(|| {
            self.keys_bytes += key.len() + KEY_OVERHEAD_BYTES;
            Entry { row: NONE, removals: 0 }
        })
    }

    /// Takes the rows that were appended to `rows`.
    pub fn accept_rows(&mut self) {
        let mut key = std::mem::take(&mut self.scratch);
        for row in self.is_live.len()..self.rows.len() {
            keys::set(&mut key, &self.rows, &self.key, row);
            let previous = std::mem::replace(&mut self.entry(&key).row, row as u32);
            self.is_live.push(true);
            match self.is_unique {
                true => self.remove_row(previous),
                false => self.previous.push(previous),
            }
        }
        self.scratch = key;
    }

    /// Drops the rows that were appended to `rows`.
    pub fn reject_rows(&mut self) {
        self.rows.rows.truncate(self.is_live.len());
    }

    pub fn delete(&mut self, key: &[u8]) {
        let row = self.entry(key).row;
        let previous = self.previous.get(row as usize).copied().unwrap_or(NONE);
        self.remove_row(row);
        let entry = self.entry(key);
        entry.removals = entry.removals.saturating_add((row == NONE).into());
        entry.row = previous;
    }

    fn remove_row(&mut self, row: u32) {
        if let Some(is_live) = self.is_live.get_mut(row as usize) {
            *is_live = false;
        }
    }

    /// Returns the keys whose earlier rows go.
    pub fn removed(&self) -> impl Iterator<Item = &[u8]> {
        let count = |entry: &Entry| if self.is_unique { usize::from(!self.truncates) } else { entry.removals as usize };
        self.entries.iter().flat_map(move |(key, entry)| std::iter::repeat_n(&**key, count(entry)))
    }

    /// Returns the rows that are still there, in their order.
    pub fn chunks(&self) -> impl Iterator<Item = Chunk> {
        self.is_live.chunks(CHUNK_ROWS).enumerate().map(|(number, flags)| {
            let mut chunk = Chunk::new(Arc::clone(&self.rows.schema));
            let mut row = number * CHUNK_ROWS;
            for run in flags.chunk_by(PartialEq::eq) {
                if run[0] {
                    chunk.rows.extend(&self.rows.rows, row..row + run.len());
                }
                row += run.len();
            }
            chunk
        })
    }
}
