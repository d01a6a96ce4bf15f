//! Finds rows by their unique key.

use std::rc::Rc;

use millrace::Result;

use crate::codec::{self, Record};
use crate::state::{Cache, Progress, Scope, States, Table};

/// Columns whose values have one row. All changes of that row come from one subtask, and so are in order.
#[derive(Clone)]
pub struct RowKey {
    pub columns: Vec<usize>,
    /// Whether a new row replaces the one with its key. It has to if the sender may have forgotten that one. It must not
    /// for a database, which may check its keys only at the end of a statement.
    pub replaces: bool,
    /// Stands for what the columns are.
    pub digest: u64,
}

/// Copies some columns out of encoded rows.
pub(crate) struct KeyReader {
    columns: Vec<usize>,
    /// Where each column ends, up to the last one that is read, after a 0.
    ends: Vec<usize>,
    key: Vec<u8>,
}

impl KeyReader {
    pub fn new(columns: &[usize]) -> Self {
        let width = columns.iter().max().map_or(0, |last| last + 1);
        Self { columns: columns.to_vec(), ends: vec![0; width + 1], key: Vec::new() }
    }

    #[inline]
    pub fn read<'a>(&'a mut self, row: &'a [u8]) -> Result<&'a [u8]> {
        let mut rest = row;
        for end in &mut self.ends[1..] {
            codec::take_encoded(&mut rest).ok_or_else(codec::damaged)?;
            *end = row.len() - rest.len();
        }
        let cell = |column: usize| &row[self.ends[column]..self.ends[column + 1]];
        if let [column] = self.columns[..] {
            return Ok(cell(column));
        }
        self.key.clear();
        self.columns.iter().for_each(|column| millrace::raw::append(&mut self.key, cell(*column)));
        Ok(&self.key)
    }
}

/// The row of each unique key, for an operator that stores its rows under their bytes. A sender that has forgotten a row
/// sends its successor without a delete.
pub(crate) struct RowIndex {
    /// Without one, the index stays empty.
    reader: Option<KeyReader>,
    rows: Table,
    /// Whether the sender may have a time to live.
    pub has_ttl: bool,
    progress: Rc<Progress>,
}

impl RowIndex {
    pub fn new(states: &mut States<'_, '_>, name: &str, key: Option<&[usize]>) -> Self {
        Self {
            reader: key.map(KeyReader::new),
            rows: Table::new(states, &format!("{name}-by-key")),
            has_ttl: states.ttl_ms.is_some(),
            progress: Rc::clone(&states.progress),
        }
    }

    /// A sender forgets only with a time to live, but that may have been before an upgrade.
    #[inline]
    fn is_needed(&self) -> bool {
        self.reader.is_some() && (self.has_ttl || self.progress.ttl_end_ms.get() > i64::MIN)
    }

    /// Applies a change, and returns the row that its new row displaces.
    #[inline]
    pub fn apply(&mut self, record: &Record<'_>) -> Result<Option<Vec<u8>>> {
        if !self.is_needed() {
            return Ok(None);
        }
        record.before.map(|row| self.replace(record.key, row, &[])).transpose()?;
        Ok(record.after.map(|row| self.replace(record.key, row, row)).transpose()?.filter(|old| !old.is_empty()))
    }

    /// Starts the time to live of these rows again.
    pub fn prolong<'a>(&mut self, key: &[u8], rows: impl Iterator<Item = &'a [u8]>) -> Result<()> {
        if self.is_needed() {
            for row in rows {
                self.replace(key, row, row)?;
            }
        }
        Ok(())
    }

    fn replace(&mut self, key: &[u8], row: &[u8], new: &[u8]) -> Result<Vec<u8>> {
        let Some(reader) = &mut self.reader else { return Ok(Vec::new()) };
        let slot = self.rows.slot(Scope::of(key), reader.read(row)?)?;
        let old = self.rows.get(slot).to_vec();
        self.rows.set(slot, &[new]);
        Ok(old)
    }

    pub fn cache(&mut self) -> &mut dyn Cache {
        &mut self.rows
    }
}
