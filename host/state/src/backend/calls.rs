//! The state calls of guests: `get`, `scan` and `put`.

use bytes::Bytes;
use millrace_wire::{BatchBuilder, BatchFlags, BatchView, read_changes, read_keys};

use super::{KeyedBackend, Place, State, unknown};
use crate::error::{Refusal, StateError};
use crate::limits::StateLimits;
use crate::registry::StateId;
use crate::store::Store;
use crate::store::table::{Growth, ScanRange};

impl KeyedBackend {
    /// Reads the values of a batch of state keys, in order. Stops when the answer is full, but reads at least one
    /// value.
    pub fn get(&mut self, state: StateId, keys: &BatchView) -> Result<Bytes, StateError> {
        let (state, store, options) = self.opened(state)?;
        state.get(store, keys, &options.limits).map_err(|cause| state.blame(cause))
    }

    /// Reads about `bytes_max` bytes of the entries whose state keys begin with `prefix` and come after `after`. Always
    /// returns the first such entry. Further entries must fit within the size limit for answers.
    pub fn scan(
        &mut self,
        state: StateId,
        prefix: &[u8],
        after: Option<&[u8]>,
        bytes_max: u32,
    ) -> Result<Bytes, StateError> {
        let (state, store, options) = self.opened(state)?;
        let bytes_max = bytes_max.min(options.limits.answer_bytes_max);
        state.scan(store, prefix, after, bytes_max).map_err(|cause| state.blame(cause))
    }

    /// Applies a batch of changes, in order.
    pub fn put(&mut self, state: StateId, changes: &BatchView) -> Result<(), StateError> {
        let Self { store, options, total_bytes, tracking, .. } = self;
        let count = self.states.len();
        let Some(state) = self.states.get_mut(state.0) else {
            return Err(unknown(state, count));
        };
        let put = state.put(store, changes, &options.limits, total_bytes, *tracking);
        put.map_err(|cause| state.blame(cause))?;
        self.settle(changes.len())
    }
}

impl State {
    pub(super) fn blame(&self, cause: Refusal) -> StateError {
        StateError::Refused { uid: self.descriptor.uid.clone(), name: self.descriptor.name.clone(), cause }
    }

    fn get(&mut self, store: &mut Store, keys: &BatchView, limits: &StateLimits) -> Result<Bytes, Refusal> {
        let mut answer = BatchBuilder::new(BatchFlags { timestamped: false, keyed: false });
        for key in read_keys(keys)? {
            let key = key?;
            let slot = self.space.slot_of(key)?;
            let mut push = |value: Option<&[u8]>| {
                // The row's marker takes 1 byte, and its place in the index 4.
                let with_row = answer.byte_len() + value.map_or(0, <[u8]>::len) + 5;
                let fits = answer.is_empty() || with_row as u64 <= u64::from(limits.answer_bytes_max);
                if fits {
                    answer.push_value(value);
                }
                fits
            };
            let fits = match &mut self.place {
                Place::Keyed(table) => store.get(*table, slot, key, push)?,
                Place::Subtask(table) => push(table.get(slot, key)),
            };
            if !fits {
                break;
            }
        }
        Ok(answer.finish())
    }

    fn scan(
        &mut self,
        store: &mut Store,
        prefix: &[u8],
        after: Option<&[u8]>,
        bytes_max: u32,
    ) -> Result<Bytes, Refusal> {
        let mut answer = BatchBuilder::new(BatchFlags { timestamped: false, keyed: true });
        let slots = self.space.slots_from(prefix, after)?;
        let after = after.map(|after| Ok::<_, Refusal>((self.space.slot_of(after)?, after))).transpose()?;
        let mut visit = |key: &[u8], value: &[u8]| {
            // Each row also takes 4 bytes for the key's length and 4 for its entry in the index.
            let with_row = answer.byte_len() as u64 + (key.len() + value.len()) as u64 + 8;
            let fits = answer.is_empty() || with_row <= u64::from(bytes_max);
            if fits {
                answer.push(None, Some(key), value);
            }
            fits
        };
        match &mut self.place {
            Place::Keyed(table) => store.scan(*table, ScanRange { slots, prefix, after }, &mut visit)?,
            Place::Subtask(table) => table.scan(slots, prefix, after, &mut visit),
        }
        Ok(answer.finish())
    }

    fn put(
        &mut self,
        store: &mut Store,
        changes: &BatchView,
        limits: &StateLimits,
        total_bytes: &mut u64,
        tracked: bool,
    ) -> Result<(), Refusal> {
        if let (Place::Keyed(table), true) = (&self.place, tracked)
            && let Some(growth) = store.log(*table, changes, limits)?
        {
            return grow(store, growth, limits, total_bytes);
        }
        for change in read_changes(changes)? {
            let (key, change) = change?;
            let slot = self.space.slot_of(key)?;
            let growth = match &mut self.place {
                Place::Keyed(table) => store.change(*table, slot, key, change, limits, tracked)?,
                Place::Subtask(table) => table.change(slot, key, change, limits, false)?,
            };
            grow(store, growth, limits, total_bytes)?;
        }
        Ok(())
    }
}

/// Updates the size of the backend, and fails if it has grown beyond the limit.
#[inline]
fn grow(store: &mut Store, growth: Growth, limits: &StateLimits, total_bytes: &mut u64) -> Result<(), Refusal> {
    *total_bytes = growth.applied_to(*total_bytes);
    if growth.after > growth.before && *total_bytes > limits.total_bytes_max {
        // The total may include entries that were already replaced.
        *total_bytes = store.shrink(*total_bytes, limits.total_bytes_max);
        if *total_bytes > limits.total_bytes_max {
            return Err(Refusal::TotalTooLarge { max: limits.total_bytes_max });
        }
    }
    Ok(())
}
