//! Seals the state of operators at a barrier.

use std::collections::BTreeMap;

use millrace_types::TimerUpdate;

use super::{KeyedBackend, Place, State};
use crate::error::StateError;
use crate::operator_state::{OperatorState, SubtaskState};
use crate::sealed::{Body, Sealed, SealedOperator, SealedSegment};
use crate::segment::Stamp;
use crate::store::entries::Entries;
use crate::store::table::Table;

/// Changes of timers by operator uid, in the order in which they were made.
type Timers = BTreeMap<String, Vec<TimerUpdate>>;

impl KeyedBackend {
    /// Turns change tracking on or off. With tracking, the cost of a seal depends only on the changes. Leave it off
    /// without periodic checkpoints. If it is turned on after the first `open_segment`, the next seal has to be a base.
    pub fn set_tracking(&mut self, on: bool) {
        if on == self.tracking {
            return;
        }
        self.tracking = on;
        self.base_due |= self.opened;
        self.forget_changes();
    }

    fn forget_changes(&mut self) {
        self.states.iter_mut().filter_map(State::table).for_each(Table::forget_changes);
    }

    /// Returns whether the next [`Self::seal`] returns bases because changes were not tracked. That seal needs all
    /// pending timers, not only the timer changes.
    pub fn base_due(&self) -> bool {
        self.base_due || !self.tracking
    }

    /// Seals each operator that has states or timers. Normally this seals only the changes since the last seal, in time
    /// proportional to them, and `timers` holds the timer changes. If [`Self::base_due`], this seals all state, and
    /// `timers` must hold all pending timers. After a spill it blocks, and the store has the timers.
    pub fn seal(&mut self, mut timers: Timers) -> Result<Sealed, StateError> {
        self.uids.extend(timers.keys().chain(self.disk.iter().flat_map(|disk| disk.uids())).cloned());
        let mut sealed = Sealed::new();
        for uid in self.uids.clone() {
            let segment = self.seal_keyed(&uid, timers.remove(&uid).unwrap_or_default())?;
            let (fingerprints, operator_state) =
                (self.fingerprints(&uid), self.operator_state(&uid).map(|state| state.encode()));
            sealed.insert(uid, SealedOperator { segment, fingerprints, operator_state });
        }
        if self.base_due() {
            self.forget_changes();
            self.base_due = false;
        }
        Ok(sealed)
    }

    fn seal_keyed(&mut self, uid: &str, timers: Vec<TimerUpdate>) -> Result<Option<SealedSegment>, StateError> {
        let base = self.base_due() || self.disk.is_some();
        let mut keyed: Vec<_> =
            self.states.iter_mut().filter(|state| state.descriptor.uid == uid && state.is_keyed()).collect();
        keyed.sort_by(|one, other| one.descriptor.name.cmp(&other.descriptor.name));
        let (key_groups, max_parallelism) = (self.options.key_groups, self.options.max_parallelism);
        let stamp =
            Stamp { key_groups, max_parallelism, base, states: keyed.iter().map(|state| state.described()).collect() };
        if let Some(disk) = &mut self.disk {
            debug_assert!(timers.is_empty(), "timers move to disk with the state");
            let files = disk.seal(uid).map_err(|cause| StateError::of_operator(uid, cause))?;
            return Ok(Some(SealedSegment { stamp, body: Body::Files(files) }));
        }
        let mut merges = Vec::new();
        let tables = keyed.into_iter().filter_map(State::table);
        let states: Vec<_> =
            tables.map(|table| if base { table.copy() } else { table.take_changes(&mut merges) }).collect();
        let is_needed = base || !timers.is_empty() || !states.iter().all(Entries::is_empty);
        Ok(is_needed.then_some(SealedSegment { stamp, body: Body::Memory { states, timers, merges } }))
    }

    fn states_of<'a>(&'a self, uid: &'a str) -> impl Iterator<Item = &'a State> {
        self.states.iter().filter(move |state| state.descriptor.uid == uid)
    }

    fn fingerprints(&self, uid: &str) -> BTreeMap<String, String> {
        let descriptors = self.states_of(uid).map(|state| &state.descriptor);
        descriptors.map(|state| (state.name.clone(), state.fingerprint.clone())).collect()
    }

    fn operator_state(&self, uid: &str) -> Option<OperatorState> {
        let mut states = BTreeMap::new();
        for State { descriptor, place, .. } in self.states_of(uid).filter(|state| !state.is_keyed()) {
            let Place::Memory(table) = place else { continue };
            // The sub-key follows the length of the empty key.
            let entry = |(key, value): (&[u8], &[u8])| (key.get(4..).unwrap_or_default().to_vec(), value.to_vec());
            let entries = table.entries().map(entry).collect();
            let state = SubtaskState { kind: descriptor.kind, expires: descriptor.expires, entries };
            states.insert(descriptor.name.clone(), state);
        }
        (!states.is_empty()).then_some(OperatorState { states })
    }
}
