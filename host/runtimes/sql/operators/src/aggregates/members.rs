//! The rows of each group of a changing input, so that an aggregate subtracts only what it has added.
//!
//! Rows are stored under their unique key. Without one, the row is the key, and the value is the number of its copies.

use millrace::Result;
use millrace::runtime::StateKind;
use sql_scalar::Value;

use super::function::increase;
use crate::codec::{bytes, int};
use crate::row_key::{KeyReader, RowKey};
use crate::state::{Scope, Slot, States, ValueState};

/// What is known about an input that has deletes.
#[derive(Clone)]
pub struct Changing {
    pub key: Option<RowKey>,
    /// Whether a row that was not sent for the time to live is never deleted or replaced any more.
    pub expires: bool,
}

pub(super) struct Members {
    pub state: ValueState,
    reader: Option<KeyReader>,
    replaces: bool,
    name: Vec<u8>,
}

impl Members {
    pub fn new(states: &mut States<'_, '_>, input: &Changing) -> Self {
        let variant = input.key.as_ref().map(|key| format!("-{:016x}", key.digest)).unwrap_or_default();
        Self {
            state: ValueState::on(states.declare_variant("members", &variant, StateKind::Keyed, input.expires)),
            reader: input.key.as_ref().map(|key| KeyReader::new(&key.columns)),
            replaces: input.key.as_ref().is_some_and(|key| key.replaces),
            name: Vec::new(),
        }
    }

    /// The slot has to be loaded before it is used.
    pub fn reserve(&mut self, group: Scope<'_>, row: &[u8]) -> Result<Slot> {
        // The first byte leaves the empty name to the group.
        self.name.clear();
        self.name.push(0);
        self.name.extend_from_slice(self.reader.as_mut().map_or(Ok(row), |reader| reader.read(row))?);
        Ok(self.state.reserve(group, &self.name))
    }

    /// Returns the row that this one replaces.
    pub fn add(&mut self, slot: Slot, row: &[u8]) -> Option<Value> {
        if self.reader.is_none() {
            increase(&mut self.state.get_or_nulls(slot, 1)[0], 1);
            return None;
        }
        let rows = self.state.get_mut(slot);
        let replaced = rows.pop_if(|_| self.replaces);
        rows.reserve_exact(1);
        rows.push(Value::Bytes(row.into()));
        replaced
    }

    /// Returns the row as it was added, unless it is unknown.
    pub fn remove(&mut self, slot: Slot, row: &[u8]) -> Option<Value> {
        self.state.get(slot).first()?;
        let rows = self.state.get_mut(slot);
        if self.reader.is_some() {
            return Some(rows.remove(rows.iter().position(|known| bytes(known) == row).unwrap_or(0)));
        }
        increase(&mut rows[0], -1);
        rows.retain(|count| int(count) > 0);
        Some(Value::Bytes(row.into()))
    }
}
