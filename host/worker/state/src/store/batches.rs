//! A guest's batches of changes, unsorted and in the guest's own encoding.
//!
//! Invariant: the batches were checked. Each row has a well-formed state key, and sets or deletes one entry.

use millrace_wire::{BatchView, Change, read_changes};

use crate::address::Space;
use crate::error::Refusal;
use crate::limits::StateLimits;
use crate::store::arena::Run;

/// The number of rows whose cache misses overlap.
const PRELOADED_ROWS: usize = 64;

/// Batches, in the order in which they were written. A clone shares their bytes.
#[derive(Debug, Clone, Default)]
pub(crate) struct Batches {
    batches: Vec<BatchView>,
    cost: u64,
}

impl Batches {
    /// Checks the batch of a `put`. Returns `None` if a row appends or deletes by prefix, which needs the old entries.
    pub(crate) fn check(batch: &BatchView, space: Space, limits: &StateLimits) -> Result<Option<Self>, Refusal> {
        let mut cost = 0;
        for change in read_changes(batch)? {
            let (key, value_len) = match change? {
                (key, Change::Set(value)) => (key, value.len()),
                (key, Change::Delete) => (key, 0),
                (_, Change::Append(_) | Change::DeletePrefix) => return Ok(None),
            };
            space.slot_of(key)?;
            limits.check_entry(key, value_len)?;
            cost += StateLimits::cost(key, value_len);
        }
        let batches = if batch.is_empty() { Vec::new() } else { vec![batch.clone()] };
        Ok(Some(Self { batches, cost }))
    }

    pub(crate) fn append(&mut self, later: &Self) {
        self.batches.extend_from_slice(&later.batches);
        self.cost += later.cost;
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.batches.is_empty()
    }

    /// Returns the size that the changes would have as entries, including their overhead.
    pub(crate) fn cost(&self) -> u64 {
        self.cost
    }

    /// Returns the length of the batches, in bytes.
    pub(crate) fn byte_len(&self) -> usize {
        self.batches.iter().map(BatchView::byte_len).sum()
    }

    pub(crate) fn as_slice(&self) -> &[BatchView] {
        &self.batches
    }

    /// Calls `visit` with each change and its slot, in order. A value of `None` is a delete. Skips the keys of other
    /// key groups.
    #[inline(always)]
    pub(crate) fn for_each(&self, space: Space, mut visit: impl FnMut(usize, &[u8], Option<&[u8]>)) {
        for changes in self.batches.iter().filter_map(|batch| read_changes(batch).ok()) {
            for (key, change) in changes.flatten() {
                if let Some(slot) = space.own_slot(key) {
                    visit(slot, key, if let Change::Set(value) = change { Some(value) } else { None });
                }
            }
        }
    }

    /// Returns the changes of each slot, in order, without copying them. Skips the keys of other key groups.
    pub(crate) fn by_slot(&self, space: Space) -> Vec<SlotChanges<'_>> {
        // Keys are spread almost evenly, so few lists have to grow.
        let expected = self.batches.iter().map(BatchView::len).sum::<usize>() / space.slots();
        let mut slots: Vec<_> =
            (0..space.slots()).map(|_| SlotChanges { rows: Vec::with_capacity(expected + expected / 8) }).collect();

        for batch in &self.batches {
            for row in batch {
                if let Some(slot) = space.own_slot(row.key.unwrap_or_default()) {
                    slots[slot].rows.push(row.bytes);
                }
            }
        }
        slots
    }
}

/// The changes of one slot, which are scattered over the batches.
pub(crate) struct SlotChanges<'a> {
    rows: Vec<&'a [u8]>,
}

impl SlotChanges<'_> {
    /// Replaces a run's entries with these changes. Use one run for all slots: getting new memory from the system takes
    /// longer than the copy.
    pub(crate) fn copy_to(&self, run: &mut Run) {
        // Unlike a row, an entry has the length of its value.
        let entries = run.reset(self.rows.iter().map(|row| row.len() + size_of::<u32>()).sum());
        for rows in self.rows.chunks(PRELOADED_ROWS) {
            std::hint::black_box(rows.iter().fold(0, |all, row| all ^ row[0] ^ row[row.len() - 1]));
            for (key, value) in rows.iter().filter_map(|row| split_row(row)) {
                entries.push(key, value);
            }
        }
    }
}

/// Returns the key and the value in a checked row, which has the key's length, the key, and 0 for a delete or 1 and the value.
#[inline(always)]
fn split_row(row: &[u8]) -> Option<(&[u8], Option<&[u8]>)> {
    let (key_len, rest) = row.split_first_chunk()?;
    let (key, payload) = rest.split_at_checked(u32::from_le_bytes(*key_len) as usize)?;
    let (operation, value) = payload.split_first()?;
    Some((key, (*operation != 0).then_some(value)))
}
