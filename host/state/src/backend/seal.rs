//! Seals the state of operators at a barrier.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use millrace_types::{StateKind, TimerUpdate};

use super::{KeyedBackend, Place, State};
use crate::error::StateError;
use crate::operator_state::{OperatorState, SubtaskState};
use crate::sealed::{Layout, Sealed, SealedOperator, SealedSegment};
use crate::segment::{SegmentState, Stamp};
use crate::store::body::Body;
use crate::store::{Frozen, Store};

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
        self.cut.clear();
        self.store.forget_changes();
    }

    /// Returns whether the next [`Self::seal`] returns bases because changes were not tracked. That seal needs all
    /// pending timers, not only the timer changes.
    pub fn base_due(&self) -> bool {
        self.base_due || !self.tracking
    }

    /// Seals each operator that has states or timers. Normally this seals only the changes since the last seal, in time
    /// proportional to them, and `timers` holds the timer changes. If [`Self::base_due`], this seals all state, and
    /// `timers` must hold all pending timers.
    pub fn seal(&mut self, timers: Timers) -> Result<Sealed, StateError> {
        if !self.base_due() {
            return self.seal_changes(timers);
        }
        let sealed = self.seal_bases(timers)?;
        self.store.forget_changes();
        self.base_due = false;
        Ok(sealed)
    }

    /// Does the deferred work of a call that made `changed` changes.
    pub(super) fn settle(&mut self, changed: usize) -> Result<(), StateError> {
        self.spill_if_large()?;
        if self.store.overflows() {
            self.freeze()?;
        }
        self.store.settle(changed).map_err(StateError::Scratch)
    }

    /// Moves keyed state to the scratch file if it has grown too large for memory.
    pub(super) fn spill_if_large(&mut self) -> Result<(), StateError> {
        let Some(bytes_max) = self.spill.as_ref().map(|(_, bytes_max)| *bytes_max) else { return Ok(()) };
        if self.total_bytes <= bytes_max {
            return Ok(());
        }
        // The total may include entries that were already replaced.
        self.total_bytes = self.store.shrink(self.total_bytes, bytes_max);
        if self.total_bytes <= bytes_max {
            return Ok(());
        }
        let Some((mut scratch, _)) = self.spill.take() else { return Ok(()) };
        if !self.base_due() {
            // Only the store in memory knows what has changed.
            let frozen = self.store.freeze().map_err(StateError::Scratch)?;
            self.cut_changes(&frozen, scratch.folder())?;
        }
        if let Store::Memory(tables) = &mut self.store {
            self.total_bytes = self.total_bytes.saturating_sub(scratch.take_over(tables));
        }
        self.store = Store::Scratch(scratch);
        Ok(())
    }

    /// Freezes the changes that are only in memory, and writes them to segments if they are tracked.
    fn freeze(&mut self) -> Result<(), StateError> {
        let folder = self.store.scratch_folder().map(Path::to_path_buf);
        let frozen = self.store.freeze().map_err(StateError::Scratch)?;
        match folder.filter(|_| !self.base_due()) {
            Some(folder) => self.cut_changes(&frozen, &folder),
            None => Ok(()),
        }
    }

    /// Writes frozen changes to segments in a folder. The next seal returns them.
    fn cut_changes(&mut self, frozen: &Frozen, folder: &Path) -> Result<(), StateError> {
        for uid in self.uids() {
            let Layout { states, tables } = self.layout(&uid);
            let Some(body) = self.store.changes(frozen, &tables) else { continue };
            let stamp = Stamp { max_parallelism: self.options.max_parallelism, base: false, states };
            let segment = SealedSegment { stamp, key_groups: self.options.key_groups, body, timers: Vec::new() };
            let cut = segment.cut(folder).map_err(|cause| StateError::Segment { uid: uid.clone(), cause })?;
            self.cut.entry(uid).or_default().push(cut);
        }
        Ok(())
    }

    fn seal_changes(&mut self, mut timers: Timers) -> Result<Sealed, StateError> {
        let frozen = self.store.freeze().map_err(StateError::Scratch)?;
        let mut sealed = Sealed::new();
        for uid in self.uids_with(&timers) {
            let Layout { states, tables } = self.layout(&uid);
            let stamp = Stamp { max_parallelism: self.options.max_parallelism, base: false, states };
            let timers = timers.remove(&uid).unwrap_or_default();
            let mut segments = self.cut.remove(&uid).unwrap_or_default();
            let changes = self.store.changes(&frozen, &tables);
            if changes.is_some() || !timers.is_empty() {
                let body = changes.unwrap_or(Body::Memory { states: Vec::new(), merges: Vec::new() });
                segments.push(SealedSegment { stamp, key_groups: self.options.key_groups, body, timers });
            }
            let operator = self.sealed_operator(&uid, segments);
            sealed.insert(uid, operator);
        }
        Ok(sealed)
    }

    fn seal_bases(&mut self, mut timers: Timers) -> Result<Sealed, StateError> {
        self.freeze()?;
        let mut sealed = Sealed::new();
        for uid in self.uids_with(&timers) {
            let Layout { states, tables } = self.layout(&uid);
            let stamp = Stamp { max_parallelism: self.options.max_parallelism, base: true, states };
            let timers = timers.remove(&uid).unwrap_or_default();
            let body = self.store.snapshot(&tables).map_err(StateError::Scratch)?;
            let segment = SealedSegment { stamp, key_groups: self.options.key_groups, body, timers };
            let operator = self.sealed_operator(&uid, vec![segment]);
            sealed.insert(uid, operator);
        }
        Ok(sealed)
    }

    fn sealed_operator(&self, uid: &str, segments: Vec<SealedSegment>) -> SealedOperator {
        let operator_state = self.operator_state(uid).map(|state| state.encode());
        SealedOperator { segments, fingerprints: self.fingerprints(uid), operator_state }
    }

    fn uids(&self) -> BTreeSet<String> {
        self.states.iter().map(|state| state.descriptor.uid.clone()).collect()
    }

    fn uids_with(&self, timers: &Timers) -> BTreeSet<String> {
        let mut uids = self.uids();
        uids.extend(timers.keys().cloned());
        uids
    }

    fn states_of<'a>(&'a self, uid: &'a str) -> impl Iterator<Item = &'a State> {
        self.states.iter().filter(move |state| state.descriptor.uid == uid)
    }

    fn layout(&self, uid: &str) -> Layout {
        let mut keyed: BTreeMap<&str, (bool, usize)> = BTreeMap::new();
        for State { descriptor, place, .. } in self.states_of(uid) {
            if let Place::Keyed(table) = place {
                keyed.insert(&descriptor.name, (descriptor.expires, *table));
            }
        }
        let states =
            keyed.iter().map(|(name, (expires, _))| SegmentState { name: (*name).to_owned(), expires: *expires });
        Layout { states: states.collect(), tables: keyed.values().map(|(_, table)| *table).collect() }
    }

    fn fingerprints(&self, uid: &str) -> BTreeMap<String, String> {
        let descriptors = self.states_of(uid).map(|state| &state.descriptor);
        descriptors.map(|state| (state.name.clone(), state.fingerprint.clone())).collect()
    }

    fn operator_state(&self, uid: &str) -> Option<OperatorState> {
        let mut states = BTreeMap::new();
        for State { descriptor, place, .. } in self.states_of(uid) {
            let Place::Subtask(table) = place else { continue };
            debug_assert_ne!(descriptor.kind, StateKind::Keyed);
            // The sub-key follows the length of the empty key.
            let entry = |(key, value): (&[u8], &[u8])| (key.get(4..).unwrap_or_default().to_vec(), value.to_vec());
            let entries = table.entries().map(entry).collect();
            let state = SubtaskState { kind: descriptor.kind, expires: descriptor.expires, entries };
            states.insert(descriptor.name.clone(), state);
        }
        (!states.is_empty()).then_some(OperatorState { states })
    }
}
