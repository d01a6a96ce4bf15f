//! Converts states that gain or lose a time to live, by adding or removing the expiry time at the start of each value.

use millrace_wire::Change;

use super::{KeyedBackend, Place};
use crate::error::StateError;
use crate::registry::StateId;
use crate::store::table::ScanRange;

/// Number of entries rewritten at once.
const CONVERTED_AT_ONCE: usize = 1024;

/// Expiry time of values that were written before their state had a time to live. Only the guest knows the time to
/// live, so these values cannot expire until the guest writes them again.
const NO_END: [u8; 8] = i64::MAX.to_le_bytes();

/// A key and its value.
type Entry = (Vec<u8>, Vec<u8>);

impl KeyedBackend {
    /// Rewrites all values of a keyed state. Earlier segments have the old values, so the next segment must be a base.
    pub(super) fn convert(&mut self, state: StateId, expires: bool) -> Result<(), StateError> {
        self.base_due = true;
        self.cut.clear();
        let mut last: Option<Vec<u8>> = None;
        loop {
            let entries = self.entries_after(state, last.as_deref())?;
            for (key, value) in &entries {
                let slot = self.slot_of(state, key)?;
                let timed = [&NO_END[..], value].concat();
                let value = if expires { &timed[..] } else { value.get(NO_END.len()..).unwrap_or_default() };
                self.load(state, slot, key, Change::Set(value))?;
            }
            match entries.into_iter().next_back() {
                Some((key, _)) => last = Some(key),
                None => return Ok(()),
            }
        }
    }

    fn slot_of(&self, state: StateId, key: &[u8]) -> Result<usize, StateError> {
        let state = self.state(state)?;
        state.space.slot_of(key).map_err(|cause| state.blame(cause))
    }

    /// Returns the next entries after a key.
    fn entries_after(&mut self, id: StateId, last: Option<&[u8]>) -> Result<Vec<Entry>, StateError> {
        let after = match last {
            Some(last) => Some((self.slot_of(id, last)?, last)),
            None => None,
        };
        let (state, store, _) = self.opened(id)?;
        let Place::Keyed(table) = &state.place else { return Ok(Vec::new()) };
        let slots = state.space.slots_from(&[], last).map_err(|cause| state.blame(cause))?;
        let mut entries = Vec::new();
        let mut visit = |key: &[u8], value: &[u8]| {
            entries.push((key.to_vec(), value.to_vec()));
            entries.len() < CONVERTED_AT_ONCE
        };
        let scanned = store.scan(*table, ScanRange { slots, prefix: &[], after }, &mut visit);
        scanned.map_err(|cause| state.blame(cause))?;
        Ok(entries)
    }
}
