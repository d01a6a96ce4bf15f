//! The state calls of guests: `get`, `scan` and `put`.

use bytes::Bytes;
use millrace_wire::{BatchBuilder, BatchFlags, BatchView, Change, read_changes, read_keys};

use super::{KeyedBackend, Place, State, spilled};
use crate::error::{Refusal, StateError};
use crate::registry::StateId;

/// The number of keys whose memory is waited for at the same time.
const WARMED_KEYS: usize = 32;

impl KeyedBackend {
    /// Reads the values of a batch of state keys, in order. May stop before the last one if the values are long, but
    /// reads at least one.
    pub fn get(&mut self, state: StateId, keys: &BatchView) -> Result<Bytes, StateError> {
        self.call(state, |Self { states, disk, options, .. }, at| {
            let (State { space, place, .. }, bytes_max) = (&mut states[at], options.limits.answer_bytes_max as usize);
            let keys =
                read_keys(keys)?.map(|key| key.map_err(Refusal::from).and_then(|key| Ok((space.slot_of(key)?, key))));
            let mut answer = BatchBuilder::new(BatchFlags { timestamped: false, keyed: false });
            let mut push = |value: Option<&[u8]>| {
                // The row's marker takes 1 byte, and its place in the index 4.
                let fits = answer.is_empty() || answer.byte_len() + value.map_or(0, <[u8]>::len) + 5 <= bytes_max;
                if fits {
                    answer.push_value(value);
                }
                fits
            };
            let keys = keys.collect::<Result<Vec<_>, _>>()?;
            match place {
                Place::Memory(table) => keys.chunks(WARMED_KEYS).all(|keys| {
                    table.warm(keys);
                    keys.iter().all(|(slot, key)| push(table.get(*slot, key)))
                }),
                Place::Disk(table) => spilled(disk).get(table, &keys, bytes_max)?.iter().all(push),
            };
            Ok(answer.finish())
        })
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
        self.call(state, |Self { states, disk, options, .. }, at| {
            let (State { space, place, .. }, bytes_max) =
                (&mut states[at], bytes_max.min(options.limits.answer_bytes_max));
            let mut answer = BatchBuilder::new(BatchFlags { timestamped: false, keyed: true });
            let mut visit = |key: &[u8], value: &[u8]| {
                // Each row also takes 4 bytes for the key's length and 4 for its entry in the index.
                let fits = answer.is_empty() || answer.byte_len() + key.len() + value.len() + 8 <= bytes_max as usize;
                if fits {
                    answer.push(None, Some(key), value);
                }
                fits
            };
            let next = after.map(|after| (space.own_slot(after), [after, &[0]].concat()));
            for slot in space.slots_from(prefix, after)? {
                let from = next
                    .as_ref()
                    .filter(|(first, _)| *first == Some(slot))
                    .map_or(prefix, |(_, next)| prefix.max(next));
                let has_room = match place {
                    Place::Memory(table) => table.scan(slot, prefix, from, &mut visit),
                    Place::Disk(table) => spilled(disk).reader(*table).scan(slot, prefix, from, &mut visit)?,
                };
                if !has_room {
                    break;
                }
            }
            Ok(answer.finish())
        })
    }

    /// Applies a batch of changes, in order.
    pub fn put(&mut self, state: StateId, changes: &BatchView) -> Result<(), StateError> {
        self.call(state, |backend, at| {
            let tracked = backend.tracking && backend.states[at].is_keyed();
            if let Some(table) = backend.states[at].table().filter(|_| tracked)
                && let Some(growth) = table.log(changes, &backend.options.limits)?
            {
                return backend.grow(growth);
            }
            backend.prefetch_appended(at, changes)?;

            let space = backend.states[at].space;
            let mut rows = read_changes(changes)?;
            let mut keys = Vec::with_capacity(WARMED_KEYS);
            let mut pending = Vec::with_capacity(WARMED_KEYS);
            for _ in 0..changes.len().div_ceil(WARMED_KEYS) {
                for row in rows.by_ref().take(WARMED_KEYS) {
                    let (key, change) = row?;
                    keys.push((space.slot_of(key)?, key));
                    pending.push(change);
                }
                if let Some(table) = backend.states[at].table() {
                    table.warm(&keys);
                }
                for ((slot, key), change) in keys.drain(..).zip(pending.drain(..)) {
                    backend.change(at, slot, key, change, tracked)?;
                }
            }
            Ok(())
        })
    }

    /// Fetches the old values of a batch's appends together, if each might otherwise wait for another machine.
    fn prefetch_appended(&mut self, at: usize, changes: &BatchView) -> Result<(), Refusal> {
        if let (State { space, place: Place::Disk(table), .. }, Some(disk)) = (&self.states[at], &self.disk)
            && disk.may_wait()
        {
            let appends = read_changes(changes)?.flatten().filter(|(_, change)| matches!(change, Change::Append(_)));
            let keys: Vec<_> = appends.filter_map(|(key, _)| Some((space.own_slot(key)?, key))).collect();
            disk.reader(*table).get(&keys, self.options.limits.answer_bytes_max as usize)?;
        }
        Ok(())
    }

    #[inline(always)]
    pub(super) fn change(
        &mut self,
        at: usize,
        slot: usize,
        key: &[u8],
        change: Change<'_>,
        tracked: bool,
    ) -> Result<(), Refusal> {
        let (State { place, .. }, limits) = (&mut self.states[at], &self.options.limits);
        match place {
            Place::Memory(table) => {
                table.change(slot, key, change, limits, tracked).and_then(|growth| self.grow(growth))
            }
            Place::Disk(table) => spilled(&mut self.disk).change(*table, slot, key, change, limits),
        }
    }
}
