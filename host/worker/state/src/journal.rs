//! Remembers what a guest's call reads and overwrites, so that its changes can be undone.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use millrace_wire::{BatchBuilder, BatchFlags, BatchView, Change, read_changes, read_values};

use crate::backend::KeyedBackend;
use crate::error::StateError;
use crate::registry::StateId;

/// Maximum size of a journal, in bytes.
const BYTES_MAX: usize = 256 * 1024 * 1024;

const KEYED: BatchFlags = BatchFlags { timestamped: false, keyed: true };

/// The memory of an entry besides its key and value, in bytes.
const ENTRY_BYTES: usize = 96;

/// How much a scan reads at once, in bytes.
const SCAN_BYTES: u32 = 256 * 1024;

/// The state keys of some entries, by state.
pub type EntryKeys = BTreeSet<(StateId, Vec<u8>)>;

#[derive(Debug, Default)]
pub struct Journal {
    /// The value that each changed entry had first.
    before: BTreeMap<(StateId, Vec<u8>), Option<Vec<u8>>>,
    read: Option<EntryKeys>,
    /// Whether the call sees only what it has written itself.
    hides_state: bool,
    bytes: usize,
}

impl Journal {
    pub fn new(notes_reads: bool) -> Self {
        Self { read: notes_reads.then(EntryKeys::new), ..Self::default() }
    }

    /// Returns the journal of a call that runs as if there were no state.
    pub fn hiding_state() -> Self {
        Self { hides_state: true, ..Self::default() }
    }

    /// Reads values as the call has to see them.
    pub fn get(&mut self, backend: &mut KeyedBackend, state: StateId, keys: &BatchView) -> Result<Bytes, StateError> {
        self.note_read(state, keys);
        let answer = backend.get(state, keys)?;
        if !self.hides_state {
            return Ok(answer);
        }
        let (answer, mut seen) = (own_batch(answer), BatchBuilder::new(BatchFlags::default()));
        for (key, value) in keys.rows().zip(read_values(&answer).into_iter().flatten().flatten()) {
            seen.push_value(value.filter(|_| self.before.contains_key(&(state, key.key.unwrap_or_default().to_vec()))));
        }
        Ok(seen.finish())
    }

    /// Scans entries as the call has to see them.
    pub fn scan(
        &mut self,
        backend: &mut KeyedBackend,
        state: StateId,
        (prefix, after): (&[u8], Option<&[u8]>),
        bytes_max: u32,
    ) -> Result<Bytes, StateError> {
        if !self.hides_state {
            let found = own_batch(backend.scan(state, prefix, after, bytes_max)?);
            self.note_read(state, &found);
            return Ok(found.into_bytes());
        }
        let mut seen = BatchBuilder::new(KEYED);
        let written = self.before.keys().filter(|(of, key)| *of == state && key.starts_with(prefix));
        for (_, key) in written.filter(|(_, key)| after.is_none_or(|after| **key > *after)) {
            backend.value(state, key)?.iter().for_each(|value| seen.push(None, Some(key), value));
            if !seen.is_empty() && seen.byte_len() >= bytes_max as usize {
                break;
            }
        }
        Ok(seen.finish())
    }

    /// Notes the keys of a batch as read.
    fn note_read(&mut self, state: StateId, rows: &BatchView) {
        let Some(read) = &mut self.read else { return };
        for key in rows.rows().filter_map(|row| row.key) {
            if self.bytes <= BYTES_MAX && read.insert((state, key.to_vec())) {
                self.bytes += ENTRY_BYTES + key.len();
            }
        }
    }

    /// Returns whether there is room for more.
    fn remember(&mut self, state: StateId, key: &[u8], value: Option<&[u8]>) -> bool {
        self.before.entry((state, key.to_vec())).or_insert_with(|| {
            self.bytes += ENTRY_BYTES + key.len() + value.map_or(0, <[u8]>::len);
            value.map(Vec::from)
        });
        self.bytes <= BYTES_MAX
    }

    /// Reads what a batch of changes is about to overwrite. `put` itself reports a malformed batch.
    pub fn before_put(
        &mut self,
        backend: &mut KeyedBackend,
        state: StateId,
        changes: &BatchView,
    ) -> Result<(), StateError> {
        for (key, change) in read_changes(changes).into_iter().flatten().flatten() {
            if self.bytes > BYTES_MAX {
                break;
            } else if change == Change::DeletePrefix {
                backend.visit(state, key, |key, value| self.remember(state, key, Some(value)))?;
            } else if !self.before.contains_key(&(state, key.to_vec())) {
                self.remember(state, key, backend.value(state, key)?.as_deref());
            }
        }
        Ok(())
    }

    /// Puts the old values back, and returns what was read. Returns `None`, and does nothing, if it was too much.
    pub fn undo(self, backend: &mut KeyedBackend) -> Result<Option<EntryKeys>, StateError> {
        if self.bytes > BYTES_MAX {
            return Ok(None);
        }
        // New entries go first, so that the old ones have their room again.
        let (new, old): (Vec<_>, Vec<_>) = self.before.into_iter().partition(|(_, value)| value.is_none());
        for ((state, key), value) in new.into_iter().chain(old) {
            backend.put(state, &one_change(&key, value.as_deref()))?;
        }
        Ok(Some(self.read.unwrap_or_default()))
    }
}

/// Returns a batch that sets or deletes an entry.
pub fn one_change(key: &[u8], value: Option<&[u8]>) -> BatchView {
    let mut batch = BatchBuilder::new(KEYED);
    batch.push_change(key, value.map_or(Change::Delete, Change::Set));
    batch.finish_view()
}

impl KeyedBackend {
    /// Reads one entry.
    pub fn value(&mut self, state: StateId, key: &[u8]) -> Result<Option<Vec<u8>>, StateError> {
        let mut keys = BatchBuilder::new(KEYED);
        keys.push(None, Some(key), &[]);
        let answer = own_batch(self.get(state, &keys.finish_view())?);
        Ok(read_values(&answer).into_iter().flatten().flatten().flatten().next().map(Vec::from))
    }

    /// Visits the entries whose state keys begin with a prefix. Returns false as soon as `visit` does.
    pub fn visit(
        &mut self,
        state: StateId,
        prefix: &[u8],
        mut visit: impl FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<bool, StateError> {
        let mut after: Option<Vec<u8>> = None;
        loop {
            let rows = own_batch(self.scan(state, prefix, after.as_deref(), SCAN_BYTES)?);
            let Some(last) = rows.rows().last() else { return Ok(true) };
            if !rows.rows().all(|row| visit(row.key.unwrap_or_default(), row.payload)) {
                return Ok(false);
            }
            after = last.key.map(Vec::from);
        }
    }
}

fn own_batch(bytes: Bytes) -> BatchView {
    BatchView::parse(bytes).unwrap_or_else(|error| unreachable!("the backend writes valid batches: {error}"))
}
