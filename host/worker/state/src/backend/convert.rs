//! Converts states that gain or lose a time to live, by adding or removing the expiry time at the start of each value.

use super::{KeyedBackend, Place, spilled};
use crate::error::StateError;
use crate::expiry::{converted, has_expired};
use crate::registry::StateId;
use crate::store::Growth;

impl KeyedBackend {
    /// Rewrites all values of a keyed state. Earlier segments have the old values, so the next segment must be a base.
    pub(super) fn convert(&mut self, state: StateId, expires: bool) -> Result<(), StateError> {
        self.base_due = true;
        self.call(state, |backend, at| {
            let table = match &mut backend.states[at].place {
                Place::Memory(table) => table,
                Place::Disk(table) => return Ok(spilled(&mut backend.disk).convert(*table, expires)?),
            };
            let mut growth = table.settle_accounts();
            for (slot, entries) in table.take_entries().enumerate() {
                for old in entries.from(&[]) {
                    growth = growth.and(Growth::of(old.key, Some(old.value.len()), None));
                    if expires || !has_expired(old.value, backend.swept_at_ms) {
                        growth = growth.and(table.load(slot, old.key, &converted(old.value, expires)));
                    }
                }
            }
            backend.grow(growth)
        })
    }
}
