//! The backend: all states of one subtask.

mod calls;
mod convert;
mod restore;
mod seal;
mod spill;
mod sweep;

use std::collections::BTreeSet;

use millrace_types::{KeyGroupRange, StateKind};

use crate::address::Space;
use crate::disk::{DiskStore, DiskTable};
use crate::error::{Refusal, StateError};
use crate::fingerprint::{fingerprint_accepts, fingerprint_without_expiry};
use crate::limits::StateLimits;
use crate::registry::{SegmentStates, StateDescriptor, StateId};
use crate::segment::SegmentState;
use crate::store::Growth;
use crate::store::table::Table;
pub use restore::KeyedRestore;

/// Where the entries of a state are stored.
#[derive(Debug)]
enum Place {
    Memory(Box<Table>),
    Disk(DiskTable),
}

#[derive(Debug)]
struct State {
    descriptor: StateDescriptor,
    space: Space,
    place: Place,
}

impl State {
    fn is_keyed(&self) -> bool {
        self.descriptor.kind == StateKind::Keyed
    }

    fn table(&mut self) -> Option<&mut Table> {
        if let Place::Memory(table) = &mut self.place { Some(table) } else { None }
    }

    fn described(&self) -> SegmentState {
        SegmentState { name: self.descriptor.name.clone(), expires: self.descriptor.expires }
    }
}

#[derive(Debug, Clone)]
pub struct BackendOptions {
    /// The key groups of the subtask.
    pub key_groups: KeyGroupRange,
    /// The number of key groups of all subtasks.
    pub max_parallelism: u32,
    pub limits: StateLimits,
}

/// The state of one subtask. It is in memory until [`Self::spill`] is called.
///
/// Batches have the formats that the guest contract describes at `get`, `scan` and `put`. A failed call may have
/// applied some of its changes, so it ends the attempt.
#[derive(Debug)]
pub struct KeyedBackend {
    keyed: Space,
    options: BackendOptions,
    states: Vec<State>,
    /// The operators that have had state or timers. A base must replace their segments even if nothing is left.
    uids: BTreeSet<String>,
    disk: Option<DiskStore>,
    total_bytes: u64,
    tracking: bool,
    /// An instance was opened, so there may be changes.
    opened: bool,
    /// Some changes were not tracked, so the next seal has to be a base.
    base_due: bool,
    /// The position of the state that is swept next.
    swept: usize,
    /// The time of the last sweep, in milliseconds since 1970.
    swept_at_ms: i64,
}

impl KeyedBackend {
    /// Opens a backend without states. It tracks no changes.
    pub fn open(options: BackendOptions) -> Self {
        let keyed = Space::Keyed { range: options.key_groups, max_parallelism: options.max_parallelism };
        Self {
            keyed,
            options,
            states: Vec::new(),
            uids: BTreeSet::new(),
            disk: None,
            total_bytes: 0,
            tracking: false,
            opened: false,
            base_due: false,
            swept: 0,
            swept_at_ms: i64::MIN,
        }
    }

    /// Registers the states that an instance's `open` returned, in that order. Existing states keep their entries; an
    /// incompatible type or kind is refused. A state that loses its time to live also loses what had expired at the
    /// last [sweep](Self::sweep).
    pub fn open_segment(
        &mut self,
        descriptors: impl IntoIterator<Item = StateDescriptor>,
    ) -> Result<SegmentStates, StateError> {
        self.opened = true;
        let mut segment = SegmentStates::default();
        for descriptor in descriptors {
            let uid = descriptor.uid.clone();
            let name = descriptor.name.clone();
            let id = self.register(descriptor)?;
            if segment.ids.contains(&id) {
                return Err(StateError::DuplicateState { uid, name });
            }
            segment.ids.push(id);
        }
        Ok(segment)
    }

    /// Checks whether an instance with these states could be opened: each is new, or compatible with the existing one.
    ///
    /// # Errors
    /// The first incompatible state.
    pub fn check_segment(&self, descriptors: impl IntoIterator<Item = StateDescriptor>) -> Result<(), StateError> {
        descriptors.into_iter().try_for_each(|descriptor| match self.position(&descriptor) {
            Some(at) => accept(&self.states[at].descriptor, &descriptor),
            None => Ok(()),
        })
    }

    /// Returns all states, also those that were restored and that no instance has declared.
    pub fn states(&self) -> impl Iterator<Item = (StateId, &StateDescriptor)> {
        self.states.iter().enumerate().map(|(at, state)| (StateId(at), &state.descriptor))
    }

    fn position(&self, wanted: &StateDescriptor) -> Option<usize> {
        let same = |state: &State| state.descriptor.uid == wanted.uid && state.descriptor.name == wanted.name;
        self.states.iter().position(same)
    }

    fn register(&mut self, descriptor: StateDescriptor) -> Result<StateId, StateError> {
        let Some(at) = self.position(&descriptor) else {
            if self.states.len() >= self.options.limits.states_max {
                let StateDescriptor { uid, name, .. } = descriptor;
                return Err(StateError::TooManyStates { uid, name, max: self.options.limits.states_max });
            }
            let space = if descriptor.kind == StateKind::Keyed { self.keyed } else { Space::Subtask };
            let mut state = State { descriptor, space, place: Place::Memory(Box::new(Table::new(space))) };
            if let Some(disk) = self.disk.as_mut().filter(|_| state.is_keyed()) {
                state.place = Place::Disk(disk.add(&state.descriptor.uid, state.described()));
            }
            self.uids.insert(state.descriptor.uid.clone());
            self.states.push(state);
            return Ok(StateId(self.states.len() - 1));
        };
        accept(&self.states[at].descriptor, &descriptor)?;
        if self.states[at].descriptor.expires != descriptor.expires {
            self.convert(StateId(at), descriptor.expires)?;
        }
        self.states[at].descriptor = descriptor;
        Ok(StateId(at))
    }

    /// Returns the size of all state keys and values in memory, with the overhead of each entry, in bytes.
    pub fn total_bytes(&self) -> u64 {
        let owed =
            |state: &State| if let Place::Memory(table) = &state.place { table.owed() } else { Growth::default() };
        self.states.iter().map(owed).fold(Growth::default(), Growth::and).applied_to(self.total_bytes)
    }

    /// Returns the store that has the keyed state and the timers after a spill.
    pub fn disk(&mut self) -> Option<&mut DiskStore> {
        self.disk.as_mut()
    }

    /// Returns whether the live entries in memory exceed a size. Drops replaced ones as far as it takes to tell.
    #[inline]
    pub fn exceeds(&mut self, bytes_max: u64) -> bool {
        if self.total_bytes > bytes_max {
            let tables = self.states.iter_mut().filter_map(State::table);
            self.total_bytes = tables.fold(self.total_bytes, |total, table| table.compact(total, bytes_max));
        }
        if self.total_bytes > bytes_max {
            let tables = self.states.iter_mut().filter_map(State::table);
            self.total_bytes = tables.fold(self.total_bytes, |total, table| table.settle_accounts().applied_to(total));
        }
        self.total_bytes > bytes_max
    }

    /// Drops replaced entries, until [`Self::total_bytes`] has shrunk by so much or none are left.
    pub fn shrink_by(&mut self, bytes: u64) {
        self.exceeds(self.total_bytes.saturating_sub(bytes));
    }

    /// Updates the size, and fails if it has grown beyond the limit.
    #[inline]
    fn grow(&mut self, growth: Growth) -> Result<(), Refusal> {
        self.total_bytes = growth.applied_to(self.total_bytes);
        let max = self.options.limits.total_bytes_max;
        if growth.after > growth.before && self.exceeds(max) { Err(Refusal::TotalTooLarge { max }) } else { Ok(()) }
    }

    /// Makes a call with the position of a state, and names the state in its error.
    fn call<T>(
        &mut self,
        id: StateId,
        call: impl FnOnce(&mut Self, usize) -> Result<T, Refusal>,
    ) -> Result<T, StateError> {
        if id.0 >= self.states.len() {
            return Err(unknown(id, self.states.len()));
        }
        call(self, id.0).map_err(|cause| {
            let StateDescriptor { uid, name, .. } = self.states[id.0].descriptor.clone();
            StateError::Refused { uid, name, cause }
        })
    }
}

/// Returns the store of a state that is on disk.
fn spilled(disk: &mut Option<DiskStore>) -> &mut DiskStore {
    disk.as_mut().unwrap_or_else(|| unreachable!("only a store hands out tables"))
}

/// Checks that values written under the descriptor `found` can be read under `requested`. Both have the same name.
fn accept(found: &StateDescriptor, requested: &StateDescriptor) -> Result<(), StateError> {
    let uid = requested.uid.clone();
    let name = requested.name.clone();
    let [old, new] = [found, requested].map(|state| fingerprint_without_expiry(&state.fingerprint, state.expires));
    // Lists cannot be converted: their elements expire one by one, and only the guest knows the element boundaries.
    let converts = found.kind == StateKind::Keyed && !old.ends_with(')');
    if found.kind != requested.kind || (found.expires != requested.expires && !converts) {
        let found = describe(found.kind, found.expires);
        let requested = describe(requested.kind, requested.expires);
        return Err(StateError::OtherKind { uid, name, found, requested });
    }
    if !fingerprint_accepts(old, new) {
        let found = found.fingerprint.clone();
        let requested = requested.fingerprint.clone();
        return Err(StateError::Fingerprint { uid, name, found, requested });
    }
    Ok(())
}

/// Describes a kind of state for users.
fn describe(kind: StateKind, expires: bool) -> String {
    let kind = match kind {
        StateKind::Keyed => "keyed",
        StateKind::List => "a list",
        StateKind::Union => "a union list",
        StateKind::Broadcast => "broadcast",
    };
    format!("{kind} {} time to live", if expires { "with" } else { "without" })
}

/// Returns the error for an id of another backend.
fn unknown(id: StateId, count: usize) -> StateError {
    StateError::UnknownState { state: u32::try_from(id.0).unwrap_or(u32::MAX), count }
}
