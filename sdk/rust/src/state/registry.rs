//! Declaring the states of an operator.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use super::backing::Backing;
use super::broadcast::{BroadcastState, BroadcastTable};
use super::cached::{CachedState, OperatorState};
use super::list::{ListState, Lists};
use super::list_table::ListTable;
use super::map::{Entries, MapState};
use super::namespaced::NamespacedTable;
use super::operator_list::{OperatorListState, OperatorListTable};
use super::table::ValueTable;
use super::ttl::{StateTtlConfig, Timed, TimedList, Ttl};
use super::value::{AggregatingState, CurrentSlot, ReducingState, ValueState, Values};
use crate::accumulators::{Accumulator, Accumulators};
use crate::data::{Data, Fingerprint};
use crate::error::{Error, Result};
use crate::host::{Host, Subtask};
use crate::operator::AggregateFunction;
use crate::runtime::StateKind;

/// A declared state. Its id in the host is its position among those of the instance.
pub(crate) struct Declared {
    pub name: String,
    pub fingerprint: String,
    pub kind: StateKind,
    pub expires: bool,
}

/// A keyed state, whether or not it is cached.
pub(crate) struct KeyedState {
    pub id: u32,
    pub expires: bool,
}

/// Declares the states of an operator when it is opened.
///
/// A state's name must be unique within the operator. Keep the name stable, because later versions of the application
/// use it to find the state.
pub struct States {
    /// The id in the host of the first state declared here.
    first_id: u32,
    /// `None`: the operator has no keys.
    describe_key: Option<fn(&mut Fingerprint)>,
    pub(crate) current: Rc<Cell<u32>>,
    /// Whether broadcast state may be changed now.
    pub(crate) is_writable: Rc<Cell<bool>>,
    pub(crate) backing: Rc<Backing>,
    pub(crate) tables: Vec<Rc<RefCell<dyn CachedState>>>,
    pub(crate) operator_tables: Vec<Rc<RefCell<dyn OperatorState>>>,
    pub(crate) accumulators: Accumulators,
    /// In the order of the ids.
    pub(crate) declared: Vec<Declared>,
    pub(crate) keyed_states: Vec<KeyedState>,
    /// The expiry of the next declared state.
    ttl: Option<StateTtlConfig>,
}

impl States {
    pub(crate) fn new(backing: Rc<Backing>, first_id: u32, describe_key: Option<fn(&mut Fingerprint)>) -> Self {
        Self {
            first_id,
            describe_key,
            current: Rc::new(Cell::new(super::value::NO_SLOT)),
            is_writable: Rc::new(Cell::new(true)),
            backing,
            tables: Vec::new(),
            operator_tables: Vec::new(),
            accumulators: Accumulators::default(),
            declared: Vec::new(),
            keyed_states: Vec::new(),
            ttl: None,
        }
    }

    /// Sets a TTL for the next declared state.
    pub fn with_ttl(&mut self, ttl: StateTtlConfig) -> &mut Self {
        self.ttl = Some(ttl);
        self
    }

    /// Declares a state with one value for each key.
    pub fn value<V: Data>(&mut self, name: &str) -> Result<ValueState<V>> {
        self.single(name, "value")
    }

    /// Declares a value state without a TTL, for an operator that works with slots directly.
    pub(crate) fn value_table<V: Data>(&mut self, name: &str) -> Result<Rc<RefCell<ValueTable<V>>>> {
        match self.value(name)?.values {
            Values::Permanent(table) => Ok(table),
            Values::Expiring(..) => Err(Error::msg(format_args!("state '{name}' cannot have a time to live"))),
        }
    }

    /// Declares a state that stays empty. Its fingerprint has settings that later code must not change, so hosts refuse that.
    pub(crate) fn pin(&mut self, name: &str, settings: &str) -> Result<()> {
        self.keyed(name, settings, '<', &[], false).map(drop)
    }

    /// Declares a state with a list for each key.
    pub fn list<T: Data>(&mut self, name: &str) -> Result<ListState<T>> {
        let ttl = self.take_ttl();
        let id = self.keyed(name, "list", '(', &[T::describe], ttl.is_some())?;
        let lists = match ttl {
            None => Lists::Permanent(self.add(ListTable::new(id, name, Rc::clone(&self.backing)))),
            Some(ttl) => {
                let table = self.add(ValueTable::<TimedList<T>>::new(id, name, Rc::clone(&self.backing)));
                Lists::Expiring(table, ttl)
            }
        };
        Ok(ListState { lists, slot: self.slot() })
    }

    /// Declares a state with a map for each key.
    pub fn map<K: Data, V: Data>(&mut self, name: &str) -> Result<MapState<K, V>> {
        let ttl = self.take_ttl();
        let id = self.keyed(name, "map", '<', &[K::describe, V::describe], ttl.is_some())?;
        let entries = match ttl {
            None => Entries::Permanent(self.add(NamespacedTable::new(id, name, Rc::clone(&self.backing)))),
            Some(ttl) => {
                let table = self.add(NamespacedTable::<K, Timed<V>>::new(id, name, Rc::clone(&self.backing)));
                Entries::Expiring(table, ttl)
            }
        };
        Ok(MapState { entries, slot: self.slot() })
    }

    /// Declares a state that reduces all values added for a key to one.
    pub fn reducing<T: Data>(&mut self, name: &str, reduce: impl Fn(T, T) -> T + 'static) -> Result<ReducingState<T>> {
        Ok(ReducingState { value: self.single(name, "reducing")?, reduce: Rc::new(reduce) })
    }

    /// Declares a state with one accumulator for each key, to which values are added.
    pub fn aggregating<T: 'static, F: AggregateFunction<T>>(
        &mut self,
        name: &str,
        function: F,
    ) -> Result<AggregatingState<T, F>> {
        Ok(AggregatingState { accumulator: self.single(name, "aggregating")?, function: Rc::new(function) })
    }

    /// Declares a list of the subtask. Its elements are redistributed among the subtasks when their number changes.
    pub fn operator_list<T: Data>(&mut self, name: &str) -> Result<OperatorListState<T>> {
        self.subtask_list(name, "operator-list", StateKind::List)
    }

    /// Declares a list of the subtask. After a restore, every subtask has the elements of all.
    pub fn union_list<T: Data>(&mut self, name: &str) -> Result<OperatorListState<T>> {
        self.subtask_list(name, "union-list", StateKind::Union)
    }

    /// Declares a map that every subtask keeps in memory as a whole. The copies stay equal if all subtasks make the
    /// same changes.
    pub fn broadcast<K: Data, V: Data>(&mut self, name: &str) -> Result<BroadcastState<K, V>> {
        let id = self.unkeyed(name, "broadcast", &[K::describe, V::describe], StateKind::Broadcast)?;
        let table = Rc::new(RefCell::new(BroadcastTable::new(id, name, Rc::clone(&self.backing))));
        self.operator_tables.push(Rc::clone(&table) as Rc<RefCell<dyn OperatorState>>);
        Ok(BroadcastState { table, is_writable: Rc::clone(&self.is_writable) })
    }

    /// Returns an accumulator, which users see in the dashboard, in the REST API and as an operator metric. An
    /// accumulator is not state: it belongs to no key and resets with each attempt. The same name always returns the
    /// same accumulator.
    pub fn accumulator<A: Accumulator>(&mut self, name: &str) -> Result<A> {
        self.accumulators.get(name)
    }

    /// Returns the subtask that runs the operator.
    pub fn subtask(&self) -> Subtask {
        self.backing.host.subtask()
    }

    /// Declares a state that the caller reads and writes by its own calls of the host. Returns its id and the host.
    #[doc(hidden)]
    pub fn uncached(&mut self, name: &str, shape: &str, kind: StateKind) -> Result<(u32, Rc<dyn Host>)> {
        let id = if kind == StateKind::Keyed {
            let expires = self.take_ttl().is_some();
            self.keyed(name, shape, '<', &[String::describe], expires)?
        } else {
            self.unkeyed(name, shape, &[String::describe], kind)?
        };
        Ok((id, Rc::clone(&self.backing.host)))
    }

    #[cfg(test)]
    pub(crate) fn namespaced<N: Data, V: Data>(
        &mut self,
        name: &str,
        shape: &str,
    ) -> Result<Rc<RefCell<NamespacedTable<N, V>>>> {
        let id = self.keyed(name, shape, '<', &[N::describe, V::describe], false)?;
        Ok(self.add(NamespacedTable::new(id, name, Rc::clone(&self.backing))))
    }

    fn single<V: Data>(&mut self, name: &str, shape: &str) -> Result<ValueState<V>> {
        let ttl = self.take_ttl();
        let id = self.keyed(name, shape, '<', &[V::describe], ttl.is_some())?;
        let values = match ttl {
            None => Values::Permanent(self.add(ValueTable::new(id, name, Rc::clone(&self.backing)))),
            Some(ttl) => {
                let table = self.add(ValueTable::<Timed<V>>::new(id, name, Rc::clone(&self.backing)));
                Values::Expiring(table, ttl)
            }
        };
        Ok(ValueState { values, slot: self.slot() })
    }

    fn subtask_list<T: Data>(&mut self, name: &str, shape: &str, kind: StateKind) -> Result<OperatorListState<T>> {
        let id = self.unkeyed(name, shape, &[T::describe], kind)?;
        let table = Rc::new(RefCell::new(OperatorListTable::new(id, name, Rc::clone(&self.backing))));
        self.operator_tables.push(Rc::clone(&table) as Rc<RefCell<dyn OperatorState>>);
        Ok(OperatorListState { table })
    }

    fn slot(&self) -> CurrentSlot {
        CurrentSlot(Rc::clone(&self.current))
    }

    fn add<S: CachedState + 'static>(&mut self, table: S) -> Rc<RefCell<S>> {
        let table = Rc::new(RefCell::new(table));
        self.tables.push(Rc::clone(&table) as Rc<RefCell<dyn CachedState>>);
        table
    }

    fn take_ttl(&mut self) -> Option<Ttl> {
        let config = self.ttl.take()?;
        Some(Ttl { config, backing: Rc::clone(&self.backing) })
    }

    /// Registers a keyed state and returns its id. If `open` is `(`, the last type cannot gain fields later, because
    /// more bytes may follow it in the encoding.
    fn keyed(
        &mut self,
        name: &str,
        shape: &str,
        open: char,
        types: &[fn(&mut Fingerprint)],
        expires: bool,
    ) -> Result<u32> {
        let Some(describe_key) = self.describe_key else {
            let hint = "call key_by first, or use operator_list, union_list or broadcast";
            return Err(Error::msg(format_args!("state '{name}' is keyed, but the operator is not: {hint}")));
        };
        let parts: Vec<fn(&mut Fingerprint)> = [describe_key].into_iter().chain(types.iter().copied()).collect();
        let mut fingerprint = Fingerprint::default();
        fingerprint.text(if expires { "expiring-" } else { "" });
        fingerprint.composite(shape, open, &parts);
        self.note(Declared {
            name: name.to_owned(),
            fingerprint: fingerprint.into_string(),
            kind: StateKind::Keyed,
            expires,
        })
    }

    /// Registers a state of the subtask and returns its id.
    fn unkeyed(&mut self, name: &str, shape: &str, types: &[fn(&mut Fingerprint)], kind: StateKind) -> Result<u32> {
        if self.take_ttl().is_some() {
            return Err(Error::msg(format_args!("state '{name}' cannot expire: only keyed state can")));
        }
        let mut fingerprint = Fingerprint::default();
        fingerprint.composite(shape, '<', types);
        let fingerprint = fingerprint.into_string();
        self.note(Declared { name: name.to_owned(), fingerprint, kind, expires: false })
    }

    fn note(&mut self, state: Declared) -> Result<u32> {
        let name = &state.name;
        if self.declared.iter().any(|other| other.name == *name) {
            return Err(Error::msg(format_args!("state '{name}' is declared twice; give each state its own name")));
        }

        let id = self.first_id + self.declared.len() as u32;
        if state.kind == StateKind::Keyed {
            self.keyed_states.push(KeyedState { id, expires: state.expires });
        }
        self.declared.push(state);
        Ok(id)
    }
}
