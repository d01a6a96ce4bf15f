//! The cache of one keyed operator: its keys, its states, and the eviction policy.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use super::backing::{Backing, split_state_key};
use super::cached::{CachedState, OperatorState, SCAN_BYTES};
use super::keys::KeyTable;
use super::registry::{KeyedState, States};
use super::slots::sort_and_dedup;
use crate::batch::{BatchReader, Place};
use crate::data::Data;
use crate::error::{Error, Result};
use crate::heap;

/// Maximum size of a state that a new instance reads as a whole, in bytes.
const WHOLE_LOAD_BYTES_MAX: usize = 4 << 20;
/// Maximum size of changed values that a flush still has to write, in bytes.
const DIRTY_BYTES_MAX: usize = 8 << 20;
/// Growth of the heap that never counts as an overflow of the cache, in bytes: batches and functions need some, too.
const HEAP_SLACK_BYTES: usize = 32 << 20;
/// Eviction checks the size of the cache this many times in each sweep.
const CHECKS_PER_SWEEP: usize = 256;

/// The cache of one keyed operator.
pub(crate) struct KeyedStore<K> {
    backing: Rc<Backing>,
    keys: KeyTable<K>,
    tables: Vec<Rc<RefCell<dyn CachedState>>>,
    operator_tables: Vec<Rc<RefCell<dyn OperatorState>>>,
    pub keyed_states: Vec<KeyedState>,
    /// The slot of the current key, shared with the state handles.
    current: Rc<Cell<u32>>,
    budget_bytes: usize,
    /// The size of the heap when the cache was last empty, or any smaller one since.
    heap_floor_bytes: usize,
    is_loaded: bool,
    /// The slots of the current batch's rows that have been looked up so far.
    rows: Vec<u32>,
    /// The first row whose key was not looked up.
    ahead: Place,
    /// Slots that may have become vacant.
    vacated: Vec<u32>,
}

impl<K: Data> KeyedStore<K> {
    /// Creates a cache of `budget_bytes` for the declared states. Operator state does not count towards the budget.
    pub fn new(states: States, budget_bytes: usize) -> Self {
        Self {
            keys: KeyTable::new(Rc::clone(&states.backing)),
            backing: states.backing,
            tables: states.tables,
            operator_tables: states.operator_tables,
            keyed_states: states.keyed_states,
            current: states.current,
            budget_bytes,
            heap_floor_bytes: heap::live_bytes(),
            is_loaded: false,
            rows: Vec::new(),
            ahead: Place::FIRST,
            vacated: Vec::new(),
        }
    }

    /// Prepares the cache for the rows of a batch. Missing values are read from the host now, for all rows at once.
    #[inline(never)]
    pub fn prepare(&mut self, batch: &BatchReader<'_>) -> Result<()> {
        if !batch.is_keyed() {
            return Err(Error::msg("the batch has no keys, but the operator is keyed"));
        }
        self.backing.forget_time();
        if !self.is_loaded {
            self.is_loaded = true;
            self.load_whole()?;
        }
        self.rows.clear();
        self.ahead = Place::FIRST;
        if self.tables.iter().all(|table| table.borrow().is_complete()) { Ok(()) } else { self.look_up(batch, true) }
    }

    /// Finds the slots of the next rows, or of all remaining ones, and loads their states.
    #[inline(never)]
    fn look_up(&mut self, batch: &BatchReader<'_>, all: bool) -> Result<()> {
        let known = self.rows.len();
        let mut rows = batch.rows_from(self.ahead);
        loop {
            let found = self.keys.slots_of(&mut rows, &mut self.rows);
            if !found.map_err(|error| Error::from(error).context("a key"))? || !all {
                break;
            }
        }
        self.ahead = rows.place();
        for table in &self.tables {
            let table = &mut *table.borrow_mut();
            table.grow(self.keys.capacity());
            table.want(&self.rows[known..]);
            table.fetch()?;
        }
        Ok(())
    }

    /// Makes a row's key the current key, and returns its slot. Callers must select rows in order. If no host reads are
    /// needed, keys are looked up only a few rows ahead, so that their data stays in the CPU cache.
    #[inline]
    pub fn select(&mut self, batch: &BatchReader<'_>, row: usize) -> Result<u32> {
        if row >= self.rows.len() {
            self.look_up(batch, false)?;
        }
        let slot = self.rows[row];
        self.current.set(slot);
        Ok(slot)
    }

    /// Takes the slots of the rows looked up so far. They cover at least the rows up to `row`, which must exist. Call
    /// `give_back` afterwards.
    #[inline]
    pub fn take_slots(&mut self, batch: &BatchReader<'_>, row: usize) -> Result<Vec<u32>> {
        if row >= self.rows.len() {
            self.look_up(batch, false)?;
        }
        Ok(std::mem::take(&mut self.rows))
    }

    /// Puts back the slots from [`Self::take_slots`].
    #[inline]
    pub fn give_back(&mut self, slots: Vec<u32>) {
        self.rows = slots;
    }

    /// Builds a record that is its own key from the packed key, if that is cheaper than decoding the row.
    #[inline(always)]
    pub fn own_key<V: Data>(&self, slot: u32) -> Option<V> {
        let packed = self.keys.packed(slot);
        if packed.is_long() { None } else { V::from_packed(packed.words()) }
    }

    /// Makes a slot's key the current key. The slot must be in use, with its states loaded.
    #[inline]
    pub fn select_slot(&self, slot: u32) {
        self.current.set(slot);
    }

    /// Returns the current key.
    pub fn key(&self) -> Option<&K> {
        self.keys.key(self.current.get())
    }

    /// Returns the key of a slot; `None` if the slot is free.
    pub fn key_of(&self, slot: u32) -> Option<&K> {
        self.keys.key(slot)
    }

    /// Returns the slot of the current key.
    pub fn current_slot(&self) -> u32 {
        self.current.get()
    }

    /// Returns the parts that the states share.
    pub fn backing(&self) -> &Rc<Backing> {
        &self.backing
    }

    /// Reads each state as a whole if it is small: absent keys then need no reads.
    #[cold]
    #[inline(never)]
    fn load_whole(&mut self) -> Result<()> {
        let bytes_max = WHOLE_LOAD_BYTES_MAX.min(self.budget_bytes / 4 / self.tables.len().max(1));
        let backing = Rc::clone(&self.backing);
        for table in &self.tables {
            let table = &mut *table.borrow_mut();
            let id = table.id();
            let mut bytes_read = 0;
            let is_complete = backing.scan(id, &[], SCAN_BYTES.min(bytes_max as u32 + 1), |rows, bytes| {
                for row in rows.rows() {
                    let (key, sub_key) = split_state_key(row.key)?;
                    let slot = self.keys.slot(key).map_err(|error| Error::from(error).context("a stored key"))?;
                    table.grow(self.keys.capacity());
                    table.fill(slot, sub_key, row.payload)?;
                }
                bytes_read += bytes;
                Ok(bytes_read <= bytes_max)
            })?;
            if is_complete {
                table.set_complete();
            }
        }
        Ok(())
    }

    /// Writes all changes to the host.
    pub fn flush(&mut self) {
        self.write_out(0);
        for table in &self.operator_tables {
            table.borrow_mut().flush();
        }
    }

    fn write_out(&mut self, weight_max: usize) {
        for table in &self.tables {
            table.borrow_mut().write_out(weight_max);
        }
    }

    /// Returns the number of cached keys.
    #[cfg(test)]
    pub fn len(&self) -> usize {
        self.keys.len()
    }

    /// Returns the approximate size of the cache.
    fn weight(&self) -> usize {
        let mut weight = self.keys.weight();
        for table in &self.tables {
            let table = table.borrow();
            weight += table.weight() + self.keys.len() * table.slot_bytes();
        }
        weight
    }

    /// Brings the cache back within its limits. Between two calls no key is in use, so any may be evicted.
    pub fn end_call(&mut self) {
        self.end_call_with(|_| {});
    }

    /// Like [`Self::end_call`], for a caller that holds slots. The size of a value is known only once it is written, so
    /// nobody can tell earlier whether keys will be evicted.
    pub fn end_call_with(&mut self, before_eviction: impl FnOnce(&Self)) {
        self.current.set(super::value::NO_SLOT);
        self.backing.forget_time();
        self.settle();
        let dirty_max = (self.budget_bytes / 4).min(DIRTY_BYTES_MAX);
        let dirty: usize = self.tables.iter().map(|table| table.borrow().dirty_weight()).sum();
        if dirty > dirty_max {
            self.write_out(dirty_max / 2 / self.tables.len().max(1));
        }
        self.heap_floor_bytes = self.heap_floor_bytes.min(heap::live_bytes());
        if self.heap_growth() > self.budget_bytes + HEAP_SLACK_BYTES {
            before_eviction(self);
            self.shrink_heap();
        } else if self.weight() > self.budget_bytes {
            before_eviction(self);
            // Free some extra room, so that eviction does not run in every call.
            let target = self.budget_bytes - self.budget_bytes / 8;
            if !self.evict(target) {
                self.write_out(0);
                self.evict(target);
            }
        }
    }

    fn heap_growth(&self) -> usize {
        heap::live_bytes().saturating_sub(self.heap_floor_bytes)
    }

    /// Evicts by real sizes. Weights are encoded lengths, and miss what a value has gained since it was last written,
    /// what it takes when decoded, and the running totals of windows.
    #[cold]
    #[inline(never)]
    fn shrink_heap(&mut self) {
        self.write_out(0);
        while self.heap_growth() > self.budget_bytes + HEAP_SLACK_BYTES / 2 {
            let weight = self.weight();
            if weight == 0 || !self.evict((weight / 4 * 3).min(self.budget_bytes)) {
                // The rest is the program's own.
                self.heap_floor_bytes = heap::live_bytes();
            }
        }
    }

    /// Forgets the keys that have no state left, here or in the host.
    fn settle(&mut self) {
        for table in &self.tables {
            table.borrow_mut().settle(&mut self.vacated);
        }
        if self.vacated.is_empty() {
            return;
        }
        let mut vacated = std::mem::take(&mut self.vacated);
        vacated.retain(|slot| self.key_of(*slot).is_some());
        for table in &self.tables {
            table.borrow().retain_vacant(&mut vacated);
        }
        // New keys get the slots in ascending order, so that keys of the same age are neighbours in memory.
        sort_and_dedup(&mut vacated);
        vacated.reverse();
        self.forget(&vacated);
        vacated.clear();
        self.vacated = vacated;
    }

    fn forget(&mut self, slots: &[u32]) {
        for table in &self.tables {
            table.borrow_mut().forget_all(slots);
        }
        self.keys.remove_all(slots);
    }

    /// Evicts clean keys and entries with the clock algorithm. Returns whether the cache has shrunk to `target` bytes.
    fn evict(&mut self, target: usize) -> bool {
        let own_clocks = self.tables.iter().map(|table| table.borrow().clock_steps()).max().unwrap_or(0);
        let sweep = self.keys.capacity().max(own_clocks);
        let (steps, mut unused) = (sweep / CHECKS_PER_SWEEP + 1, Vec::new());
        // The first sweep clears the reference bits, so the second can evict everything that is clean.
        for _ in 0..2 * sweep.div_ceil(steps) {
            if self.weight() <= target {
                return true;
            }
            unused.clear();
            unused.extend((0..steps.min(self.keys.capacity())).filter_map(|_| self.keys.advance_hand()));
            for table in &self.tables {
                let table = &mut *table.borrow_mut();
                (0..steps.min(table.clock_steps())).for_each(|_| table.evict_step());
                unused.retain(|slot| !table.is_dirty(*slot));
            }
            self.forget(&unused);
        }
        self.weight() <= target
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::batch::BatchWriter;
    use crate::state::table::ValueTable;
    use crate::state::value::Values;
    use crate::testing::host::ToyHost;

    type Bytes = ValueTable<Vec<u8>>;

    fn keys(range: std::ops::Range<u64>) -> Vec<u8> {
        let mut batch = BatchWriter::new(false, true);
        range.for_each(|key| batch.row(0, &key.to_le_bytes(), &[]));
        batch.finish().to_vec()
    }

    /// Returns a cache of `budget_bytes` after a hundred batches, each of which set the values of ten new keys.
    fn filled(budget_bytes: usize) -> (KeyedStore<u64>, Rc<RefCell<Bytes>>) {
        let mut states = States::new(Backing::new(Rc::new(ToyHost::new(128))), 0, Some(u64::describe));
        let Values::Permanent(table) = states.value::<Vec<u8>>("bytes").unwrap().values else { unreachable!() };
        let mut store = KeyedStore::<u64>::new(states, budget_bytes);
        for batch in 0..100 {
            let rows = keys(batch * 10..batch * 10 + 10);
            let rows = BatchReader::new(&rows).unwrap();
            store.prepare(&rows).unwrap();
            for row in 0..10 {
                let slot = store.select(&rows, row).unwrap();
                *table.borrow_mut().value_mut(slot) = Some(vec![7; 100]);
            }
            store.end_call();
            assert!(store.weight() <= budget_bytes, "{} of {budget_bytes} bytes after batch {batch}", store.weight());
        }
        (store, table)
    }

    #[test]
    fn between_two_calls_the_cache_keeps_to_its_budget() {
        for budget_bytes in [0, 100, 5_000, 50_000] {
            let (store, table) = filled(budget_bytes);
            assert!(table.borrow().dirty_weight() <= budget_bytes / 4);
            assert!(store.len() < 1000);
        }
    }

    #[test]
    fn many_released_values_are_deleted_before_the_next_flush() {
        let (mut store, table) = filled(10 << 20);
        let rows = keys(0..2000);
        let rows = BatchReader::new(&rows).unwrap();
        store.prepare(&rows).unwrap();
        let slots: Vec<_> = (0..rows.len()).map(|row| store.select(&rows, row).unwrap()).collect();
        slots.iter().for_each(|slot| *table.borrow_mut().value_mut(*slot) = Some(vec![1]));
        store.flush();
        for slot in &slots {
            *table.borrow_mut().value_mut(*slot) = None;
            table.borrow_mut().release(*slot);
        }
        *table.borrow_mut().value_mut(slots[0]) = Some(vec![2]);
        store.end_call();
        assert_eq!((store.len(), table.borrow().dirty_weight()), (1, 0));

        let mut stored = Vec::new();
        let scanned = store.backing.scan(table.borrow().id(), &[], SCAN_BYTES, |rows, _| {
            stored.extend(rows.rows().map(|row| row.payload.to_vec()));
            Ok(true)
        });
        assert_eq!((scanned.unwrap(), stored), (true, vec![vec![2_u8].to_bytes()]));
    }

    #[test]
    fn nothing_is_forgotten_while_there_is_room() {
        let (mut store, table) = filled(10 << 20);
        assert_eq!(store.len(), 1000);
        assert!(table.borrow().dirty_weight() > 0);
        store.flush();
        assert_eq!((store.len(), table.borrow().dirty_weight()), (1000, 0));
    }
}
