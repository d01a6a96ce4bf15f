//! Restores state from the snapshots of earlier subtasks.

use std::collections::BTreeMap;

use millrace_types::{StateKind, Timer};
use millrace_wire::Change;

use super::KeyedBackend;
use crate::address::{split_address, state_key};
use crate::error::{Refusal, StateError};
use crate::expiry::has_expired;
use crate::merge::{entries_of, states_of, timers_of};
use crate::operator_state::OperatorState;
use crate::registry::{StateDescriptor, StateId};
use crate::segment::cursor::Cursor;
use crate::segment::floors::Floors;
use crate::segment::{Segment, SegmentError, SegmentInput};
use crate::timer::{CLOCKS, TimerKey};

/// The types of an operator's states, by name.
type Fingerprints = BTreeMap<String, String>;

/// The keyed state and the timers of an operator in a snapshot.
pub struct KeyedRestore<'a> {
    pub uid: &'a str,
    pub fingerprints: &'a Fingerprints,
    /// The segments of each earlier subtask that owned some of the key groups, in order.
    pub segments: Vec<Vec<SegmentInput>>,
    /// Whether they are outside the job's checkpoint folder.
    pub is_foreign: bool,
    /// Entries that expire at this time or earlier may be left out, in milliseconds since 1970.
    pub expired_at: Option<i64>,
}

impl KeyedBackend {
    /// Restores an operator's keyed state. Call it before opening any instance.
    ///
    /// After a spill this only opens the segments. Otherwise it loads the entries, and passes each timer to `set_timer`.
    /// If changes are tracked, the segments then stay part of the state: see `SegmentChain` of `task-core`.
    pub fn restore<E: From<StateError>>(
        &mut self,
        restore: KeyedRestore<'_>,
        mut set_timer: impl FnMut(Timer) -> Result<(), E>,
    ) -> Result<(), E> {
        let KeyedRestore { uid, fingerprints, segments, is_foreign, expired_at } = restore;
        let blame = |cause: SegmentError| StateError::of_operator(uid, cause);
        for inputs in segments {
            self.uids.insert(uid.to_owned());
            let segments =
                Segment::open_all(inputs, self.options.key_groups, self.options.max_parallelism).map_err(blame)?;
            for state in states_of(&segments) {
                let id = self.register_restored(uid, &state.name, fingerprints, StateKind::Keyed, state.expires)?;
                if self.disk.is_none() {
                    self.call(id, |backend, at| backend.load(at, &segments, expired_at.filter(|_| state.expires)))?;
                }
            }
            if let Some(disk) = &mut self.disk {
                disk.restore(uid, segments, is_foreign).map_err(blame)?;
                continue;
            }
            for clock in CLOCKS {
                let mut timers = timers_of(&segments, clock, &mut Floors::default(), None).map_err(blame)?;
                while let Some(timer) = timers.key() {
                    if timers.value().is_some() {
                        set_timer(TimerKey::decode(timer).map_err(blame)?.to_timer())?;
                    }
                    timers.advance().map_err(blame)?;
                }
            }
        }
        Ok(())
    }

    fn load(&mut self, at: usize, segments: &[Segment], expired_at: Option<i64>) -> Result<(), Refusal> {
        let mut entries = entries_of(segments, &self.states[at].descriptor.name)?;
        while let Some((group, key)) = entries.key().map(split_address) {
            let value = entries.value().filter(|value| !expired_at.is_some_and(|now_ms| has_expired(value, now_ms)));
            if let Some((value, table)) = value.zip(self.states[at].table()) {
                let growth = table.load(usize::from(group - self.options.key_groups.start), key, value);
                self.grow(growth)?;
            }
            entries.advance()?;
        }
        Ok(())
    }

    /// Restores an operator's non-keyed states. Call it before opening any instance.
    pub fn restore_operator_state(
        &mut self,
        uid: &str,
        fingerprints: &Fingerprints,
        state: &OperatorState,
    ) -> Result<(), StateError> {
        for (name, state) in &state.states {
            let id = self.register_restored(uid, name, fingerprints, state.kind, state.expires)?;
            for (sub_key, value) in &state.entries {
                self.call(id, |backend, at| backend.change(at, &state_key(&[], sub_key), Change::Set(value), false))?;
            }
        }
        Ok(())
    }

    fn register_restored(
        &mut self,
        uid: &str,
        name: &str,
        fingerprints: &Fingerprints,
        kind: StateKind,
        expires: bool,
    ) -> Result<StateId, StateError> {
        let uid = uid.to_owned();
        let name = name.to_owned();
        let Some(fingerprint) = fingerprints.get(&name).cloned() else {
            return Err(StateError::NoFingerprint { uid, name });
        };
        self.register(StateDescriptor { uid, name, fingerprint, kind, expires })
    }
}
