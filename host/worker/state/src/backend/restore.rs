//! Restores state from the snapshots of earlier subtasks.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use millrace_types::{EventTime, StateKind, Timer};
use millrace_wire::Change;

use super::KeyedBackend;
use crate::address::{split_address, state_key};
use crate::error::{Refusal, StateError};
use crate::expiry::has_expired;
use crate::merge::{MERGE_SEGMENTS_MAX, MergeOptions, entries_of, merge, states_of, timers_of};
use crate::operator_state::OperatorState;
use crate::registry::{StateDescriptor, StateId};
use crate::segment::cursor::Cursor;
use crate::segment::floors::Floors;
use crate::segment::{Segment, SegmentError, SegmentInput};
use crate::store::Growth;
use crate::timer::{CLOCKS, TimerKey};

/// A restore allocates and frees this much ahead of its entries. Otherwise glibc grows a thread's heap with one system call
/// for each page, which also holds up the other threads' page faults.
const HEAP_STEP_BYTES: usize = 120 * 1024;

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
        let at_once = if self.disk.is_some() { MERGE_SEGMENTS_MAX } else { usize::MAX };
        for inputs in segments.iter().flat_map(|subtask| subtask.chunks(at_once)) {
            let inputs = self.shortened(inputs.to_vec()).map_err(blame)?;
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
                disk.restore(uid, segments, is_foreign).map_err(|cause| StateError::of_operator(uid, cause))?;
                continue;
            }
            for clock in CLOCKS {
                let mut timers =
                    timers_of(&segments, clock, EventTime::MAX, &mut Floors::default(), None).map_err(blame)?;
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

    /// Merges the first segments in memory while there are too many to read at once.
    fn shortened(&self, mut inputs: Vec<SegmentInput>) -> Result<Vec<SegmentInput>, SegmentError> {
        let (key_groups, max_parallelism) = (self.options.key_groups, self.options.max_parallelism);
        let options = MergeOptions { key_groups, max_parallelism, expired_at: None, base: true };
        let max = self.options.limits.total_bytes_max;
        while inputs.len() > MERGE_SEGMENTS_MAX {
            let mut merged = Vec::new();
            merge(inputs.drain(..MERGE_SEGMENTS_MAX).collect(), &options, &mut |chunk| {
                merged.extend_from_slice(&chunk);
                if merged.len() as u64 > max { Err(io::Error::other(Refusal::TotalTooLarge { max })) } else { Ok(()) }
            })?;
            inputs.insert(0, SegmentInput { source: Arc::new(Bytes::from(merged)), key_groups });
        }
        Ok(inputs)
    }

    fn load(&mut self, at: usize, segments: &[Segment], expired_at: Option<i64>) -> Result<(), Refusal> {
        let mut entries = entries_of(segments, &self.states[at].descriptor.name)?;
        let first_group = self.options.key_groups.start;
        let mut grown_at = self.total_bytes;
        while let Some(table) = self.states[at].table() {
            let mut growth = Growth::default();
            let goes_on = entries.take_next(&mut |address, value| {
                let (group, key) = split_address(address);
                if let Some(value) = value.filter(|value| !expired_at.is_some_and(|now_ms| has_expired(value, now_ms)))
                {
                    growth = growth.and(table.load(usize::from(group - first_group), key, value));
                }
            })?;
            if !goes_on {
                break;
            }
            self.grow(growth)?;
            if self.total_bytes > grown_at + HEAP_STEP_BYTES as u64 {
                grown_at = self.total_bytes;
                drop(std::hint::black_box(Vec::<u8>::with_capacity(HEAP_STEP_BYTES)));
            }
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
                let key = state_key(&[], sub_key);
                self.call(id, |backend, at| {
                    let slot = backend.states[at].space.slot_of(&key)?;
                    backend.change(at, slot, &key, Change::Set(value), false)
                })?;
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
