//! States with one value for each key: plain, reduced and aggregated.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use super::table::ValueTable;
use super::ttl::{Timed, Ttl, Verdict};
use crate::data::Data;
use crate::operator::AggregateFunction;

/// The slot while no key is being handled.
pub(crate) const NO_SLOT: u32 = u32::MAX;

/// The slot of the current key, shared by an operator and the handles of its states.
#[derive(Clone)]
pub(crate) struct CurrentSlot(pub Rc<Cell<u32>>);

impl CurrentSlot {
    #[inline]
    pub fn get(&self) -> u32 {
        let slot = self.0.get();
        assert!(slot != NO_SLOT, "state belongs to a key, so it can be used only while a record or timer is handled");
        slot
    }
}

/// One value for each key: Flink's `ValueState`.
///
/// The handle always refers to the key of the current record or timer.
pub struct ValueState<V> {
    pub(crate) values: Values<V>,
    pub(crate) slot: CurrentSlot,
}

/// Values with or without a TTL.
pub(crate) enum Values<V> {
    Permanent(Rc<RefCell<ValueTable<V>>>),
    Expiring(Rc<RefCell<ValueTable<Timed<V>>>>, Ttl),
}

impl<V: Data> ValueState<V> {
    /// Returns a copy of the value, if there is one.
    #[inline]
    pub fn get(&self) -> Option<V> {
        self.with(|value| value.cloned())
    }

    /// Returns whether there is a value.
    pub fn exists(&self) -> bool {
        self.with(|value| value.is_some())
    }

    /// Calls a function with the value, without copying it.
    #[inline]
    pub fn with<R>(&self, look: impl FnOnce(Option<&V>) -> R) -> R {
        match &self.values {
            Values::Permanent(table) => look(table.borrow().value(self.slot.get()).as_ref()),
            Values::Expiring(table, ttl) => {
                let table = &mut *table.borrow_mut();
                let slot = self.slot.get();
                let Some(timed) = table.value(slot) else { return look(None) };
                match ttl.judge(timed.expires_at) {
                    Verdict::Keep => look(Some(&timed.value)),
                    Verdict::Renew => {
                        let value = table.value_mut(slot).as_mut();
                        look(value.map(|timed| {
                            timed.expires_at = ttl.expires_at();
                            &timed.value
                        }))
                    }
                    Verdict::Drop => {
                        *table.value_mut(slot) = None;
                        look(None)
                    }
                    Verdict::ShowAndDrop => look(table.value_mut(slot).take().map(|timed| timed.value).as_ref()),
                }
            }
        }
    }

    /// Sets the value.
    #[inline]
    pub fn set(&self, value: V) {
        match &self.values {
            Values::Permanent(table) => *table.borrow_mut().value_mut(self.slot.get()) = Some(value),
            Values::Expiring(table, ttl) => {
                *table.borrow_mut().value_mut(self.slot.get()) = Some(ttl.stamp(value));
            }
        }
    }

    /// Removes the value.
    pub fn clear(&self) {
        self.take();
    }

    /// Removes the value and returns it.
    pub fn take(&self) -> Option<V> {
        fn take<V: Data>(table: &RefCell<ValueTable<V>>, slot: u32) -> Option<V> {
            let mut table = table.borrow_mut();
            if table.value(slot).is_none() { None } else { table.value_mut(slot).take() }
        }
        match &self.values {
            Values::Permanent(table) => take(table, self.slot.get()),
            Values::Expiring(table, ttl) => take(table, self.slot.get()).and_then(|timed| ttl.unwrap(timed)),
        }
    }

    /// Changes the value in place; `None` is no value. `change` must not use the same state.
    #[inline]
    pub fn modify<R>(&self, change: impl FnOnce(&mut Option<V>) -> R) -> R {
        match &self.values {
            Values::Permanent(table) => change(table.borrow_mut().value_mut(self.slot.get())),
            Values::Expiring(table, ttl) => self.modify_expiring(table, ttl, change),
        }
    }

    #[inline(never)]
    fn modify_expiring<R>(
        &self,
        table: &RefCell<ValueTable<Timed<V>>>,
        ttl: &Ttl,
        change: impl FnOnce(&mut Option<V>) -> R,
    ) -> R {
        let mut table = table.borrow_mut();
        let cell = table.value_mut(self.slot.get());
        let mut value = cell.take().and_then(|timed| ttl.unwrap(timed));
        let result = change(&mut value);
        *cell = value.map(|value| ttl.stamp(value));
        result
    }
}

impl<V> Clone for ValueState<V> {
    fn clone(&self) -> Self {
        let values = match &self.values {
            Values::Permanent(table) => Values::Permanent(Rc::clone(table)),
            Values::Expiring(table, ttl) => Values::Expiring(Rc::clone(table), ttl.clone()),
        };
        Self { values, slot: self.slot.clone() }
    }
}

/// All values added for a key, reduced to one: Flink's `ReducingState`.
pub struct ReducingState<T> {
    pub(crate) value: ValueState<T>,
    pub(crate) reduce: Rc<dyn Fn(T, T) -> T>,
}

impl<T: Data> ReducingState<T> {
    /// Adds a value, by reducing it into the current one.
    pub fn add(&self, value: T) {
        self.value.modify(|reduced| {
            *reduced = Some(match reduced.take() {
                Some(so_far) => (self.reduce)(so_far, value),
                None => value,
            });
        });
    }

    /// Returns the reduced value, or `None` if nothing was added.
    pub fn get(&self) -> Option<T> {
        self.value.get()
    }

    /// Removes the value.
    pub fn clear(&self) {
        self.value.clear();
    }
}

/// All values added for a key, aggregated: Flink's `AggregatingState`.
pub struct AggregatingState<T, F: AggregateFunction<T>> {
    pub(crate) accumulator: ValueState<F::Accumulator>,
    pub(crate) function: Rc<F>,
}

impl<T: 'static, F: AggregateFunction<T>> AggregatingState<T, F> {
    /// Adds a value to the accumulator.
    pub fn add(&self, value: T) {
        self.accumulator.modify(|accumulator| {
            self.function.add(accumulator.get_or_insert_with(|| self.function.create()), value);
        });
    }

    /// Returns the aggregated result, or `None` if nothing was added.
    pub fn get(&self) -> Option<F::Output> {
        self.accumulator.get().map(|accumulator| self.function.result(accumulator))
    }

    /// Removes the accumulator.
    pub fn clear(&self) {
        self.accumulator.clear();
    }
}
