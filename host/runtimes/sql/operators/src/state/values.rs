//! A keyed state whose values are lists. Those that were used lately are decoded, and the others are bytes in a [`Table`].

use millrace::Result;
use millrace::runtime::StateKind;
use sql_scalar::Value;

use super::backend::{Backend, Cache, Scope, States};
use super::table::{Slot, Table};
use crate::codec::{self, Record};

/// This many decoded values are in the processor's cache anyway.
const WARM_VALUES_MAX: usize = 2048;
const VALUES_PER_LINE: usize = 64 / size_of::<Value>();

struct Decoded {
    values: Vec<Value>,
    /// Its entry, whose tag is one more than its position.
    entry: Slot,
    visit: u16,
    has_changed: bool,
}

/// Its slots are positions among the decoded values.
pub(crate) struct ValueState {
    table: Table,
    decoded: Vec<Decoded>,
    /// The number of those that are loaded. The others are only reserved.
    loaded: usize,
    changed: Vec<Slot>,
    batch: u16,
    width: usize,
    scratch: Vec<u8>,
}

impl ValueState {
    pub fn new(states: &mut States<'_, '_>, name: &str) -> Self {
        Self::on(states.declare(name, StateKind::Keyed, true))
    }

    pub fn on(backend: Backend) -> Self {
        let table = Table::on(backend);
        Self { table, decoded: Vec::new(), loaded: 0, changed: Vec::new(), batch: 0, width: 0, scratch: Vec::new() }
    }

    #[inline(always)]
    fn slot_of(&mut self, entry: Slot) -> Slot {
        let Some(position) = self.table.tag(entry).checked_sub(1) else {
            self.decoded.push(Decoded { values: Vec::new(), entry, visit: 0, has_changed: false });
            self.table.set_tag(entry, self.decoded.len());
            return Slot(self.decoded.len() as u32 - 1);
        };
        if self.table.has_expired(entry) {
            self.decoded[position].values = Vec::new();
        }
        Slot(position as u32)
    }

    /// See [`Table::reserve`].
    pub fn reserve(&mut self, scope: Scope<'_>, rest: &[u8]) -> Slot {
        let entry = self.table.reserve(scope, rest);
        self.slot_of(entry)
    }

    #[inline]
    pub fn load(&mut self) -> Result<()> {
        if self.loaded == self.decoded.len() { Ok(()) } else { self.decode() }
    }

    fn decode(&mut self) -> Result<()> {
        self.table.load()?;
        for Decoded { values, entry, .. } in &mut self.decoded[self.loaded..] {
            // Loading may have moved it, and the block that it has left may be freed.
            *entry = self.table.current(*entry);
            let bytes = self.table.get(*entry);
            if !bytes.is_empty() {
                // Most values of a state have one width.
                values.reserve_exact(self.width.min(bytes.len()));
                self.width = codec::decode_after(bytes, values, 0)?;
            }
        }
        self.loaded = self.decoded.len();
        Ok(())
    }

    /// Loads the values of keys that may be asked for one by one.
    pub fn prefetch(&mut self, keys: &[&[u8]]) -> Result<()> {
        self.table.prefetch(keys)
    }

    /// Loads a single value.
    #[inline]
    pub fn slot(&mut self, scope: Scope<'_>, rest: &[u8]) -> Result<Slot> {
        let slot = self.reserve(scope, rest);
        self.load()?;
        Ok(slot)
    }

    /// Begins a batch, and loads the value of each record's key.
    pub fn slots(&mut self, records: &[Record<'_>]) -> Result<Vec<Slot>> {
        self.batch = self.batch.checked_add(1).unwrap_or_else(|| {
            self.decoded.iter_mut().for_each(|decoded| decoded.visit = 0);
            1
        });
        let mut slots = self.table.slots(records)?;
        slots.iter_mut().for_each(|slot| *slot = self.slot_of(*slot));
        self.load()?;
        if self.decoded.len() > WARM_VALUES_MAX {
            self.warm(&slots);
        }
        Ok(slots)
    }

    /// Reads the first four cache lines of each value, so that the processor waits for all this memory at the same time.
    #[inline(never)]
    fn warm(&self, slots: &[Slot]) {
        let lists: Vec<_> = slots.iter().map(|slot| &self.get(*slot)[..]).collect();
        let mut has_null = false;
        for list in lists {
            let touch = |line: usize| list.get(line * VALUES_PER_LINE).is_some_and(Value::is_null);
            has_null |= touch(0) | touch(1) | touch(2) | touch(3);
        }
        std::hint::black_box(has_null);
    }

    /// Returns `true` once for each slot and batch.
    #[inline]
    pub fn is_first_visit(&mut self, slot: Slot) -> bool {
        std::mem::replace(&mut self.decoded[slot.0 as usize].visit, self.batch) != self.batch
    }

    #[inline]
    pub fn get(&self, slot: Slot) -> &Vec<Value> {
        &self.decoded[slot.0 as usize].values
    }

    #[inline(always)]
    pub fn get_mut(&mut self, slot: Slot) -> &mut Vec<Value> {
        let decoded = &mut self.decoded[slot.0 as usize];
        if !std::mem::replace(&mut decoded.has_changed, true) {
            self.changed.push(slot);
        }
        self.table.prolong(decoded.entry);
        &mut decoded.values
    }

    /// Like [`Self::get_mut`], but a missing value becomes `width` nulls.
    #[inline(always)]
    pub fn get_or_nulls(&mut self, slot: Slot, width: usize) -> &mut Vec<Value> {
        let value = self.get_mut(slot);
        if value.is_empty() {
            fill_with_nulls(value, width);
        }
        value
    }

    pub fn expires(&self) -> bool {
        self.table.expires()
    }

    pub fn expiry(&self, slot: Slot) -> i64 {
        self.table.expiry(self.decoded[slot.0 as usize].entry)
    }

    /// Deletes the values of a scope that is never used again.
    pub fn retire(&mut self, scope: Scope<'_>) {
        self.table.retire(scope);
    }

    fn encode_changes(&mut self) {
        for slot in self.changed.drain(..) {
            let decoded = &mut self.decoded[slot.0 as usize];
            self.scratch.clear();
            codec::encode(&decoded.values, &mut self.scratch);
            millrace::raw::overwrite(self.table.change(decoded.entry, 0, self.scratch.len()), &self.scratch);
            decoded.entry = self.table.current(decoded.entry);
            decoded.has_changed = false;
        }
        self.scratch = Vec::new();
    }

    fn follow_moves(&mut self) {
        self.table.moved.drain(..).for_each(|(tag, entry)| self.decoded[tag - 1].entry = entry);
    }
}

#[cold]
#[inline(never)]
fn fill_with_nulls(value: &mut Vec<Value>, width: usize) {
    value.reserve_exact(width);
    value.resize_with(width, Value::default);
}

impl Cache for ValueState {
    fn flush(&mut self) {
        self.encode_changes();
        self.table.flush();
    }

    fn bytes(&self) -> usize {
        self.table.bytes()
    }

    fn evict_part(&mut self) {
        let before = self.bytes();
        self.table.evict_part();
        self.follow_moves();
        if self.bytes() >= before {
            self.release();
        }
    }

    fn objects(&self) -> usize {
        self.decoded.len()
    }

    fn affordable(&self, keys: &[&[u8]]) -> usize {
        self.table.affordable_keys(keys)
    }

    fn release(&mut self) {
        self.encode_changes();
        for Decoded { values, entry, .. } in std::mem::take(&mut self.decoded) {
            self.table.set_tag(entry, 0);
            drop(sql_scalar::Buffer { values });
        }
        self.loaded = 0;
    }

    fn tidy(&mut self) {
        if self.table.needs_flush() {
            self.flush();
        }
        self.table.tidy();
        self.follow_moves();
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::collections::BTreeSet;
    use std::rc::Rc;

    use millrace::Clock;
    use millrace::batch::{BatchReader, BatchWriter};
    use millrace::host::{Addition, Host, Level};
    use millrace::raw::RawContext;
    use millrace::runtime::OpenContext;

    use super::*;
    use crate::state::backend::SET;

    /// A host that knows only which keys were written to a new state.
    #[derive(Default)]
    struct StoredKeys(RefCell<BTreeSet<Vec<u8>>>);

    impl Host for StoredKeys {
        fn put(&self, _: u32, changes: &[u8]) {
            let mut keys = self.0.borrow_mut();
            for change in BatchReader::new(changes).unwrap().rows() {
                if change.payload[0] == SET {
                    keys.insert(change.key.to_vec());
                } else {
                    keys.retain(|key| !key.starts_with(change.key));
                }
            }
        }

        fn scan(&self, _: u32, _: &[u8], _: Option<&[u8]>, _: u32) -> Vec<u8> {
            BatchWriter::new(false, true).finish().to_vec()
        }

        fn get(&self, _: u32, _: &[u8]) -> Vec<u8> {
            unreachable!("no evicted key is read again")
        }

        fn now_ms(&self) -> i64 {
            0
        }

        fn emit(&self, _: u32, _: u32, _: &[u8]) {}
        fn emit_watermark(&self, _: u32, _: i64) {}
        fn set_timers(&self, _: u32, _: Clock, _: &[u8]) {}
        fn accumulate(&self, _: &[Addition<'_>]) {}
        fn log(&self, _: Level, _: &str) {}
    }

    #[test]
    fn a_retired_scope_leaves_nothing_behind_whether_its_values_are_evicted_cached_or_decoded() {
        let host = Rc::<StoredKeys>::default();
        let limits = OpenContext { operators: Vec::new(), batch_bytes: 0, record_bytes_max: 0, state_cache_bytes: 0 };
        let mut context = RawContext { host: Rc::clone(&host) as _, node: 0, limits: &limits, states: &mut Vec::new() };
        let mut states = States { context: &mut context, fingerprint: "", ttl_ms: None, progress: Rc::default() };
        let mut state = ValueState::new(&mut states, "members");

        let scope = Scope { key: b"key", prefix: &[0; 8] };
        for number in 0..2_000u32 {
            state.release();
            let slot = state.slot(scope, &number.to_le_bytes().repeat(250)).unwrap();
            state.get_mut(slot).push(Value::Int(1));
        }
        while state.bytes() > 1_400_000 {
            state.table.evict_part();
            state.follow_moves();
        }
        assert!(!host.0.borrow().is_empty());

        state.retire(scope);
        state.tidy();
        state.flush();
        assert_eq!(host.0.borrow().len(), 0);
    }
}
