//! The backend: all states of one subtask.

mod calls;
mod convert;
mod restore;
mod seal;
mod sweep;

use std::collections::BTreeMap;

use millrace_types::{KeyGroupRange, StateKind};

use crate::address::Space;
use crate::error::StateError;
use crate::fingerprint::{fingerprint_accepts, lasting_fingerprint};
use crate::limits::StateLimits;
use crate::registry::{SegmentStates, StateDescriptor, StateId};
use crate::sealed::SealedSegment;
use crate::store::Store;
use crate::store::scratch::{ScratchOptions, ScratchStore};
use crate::store::table::{Growth, Table};

/// Where the entries of a state are stored.
#[derive(Debug)]
enum Place {
    /// In the store's table with this number.
    Keyed(usize),
    /// In a table of its own, since non-keyed states are small.
    Subtask(Box<Table>),
}

#[derive(Debug)]
struct State {
    descriptor: StateDescriptor,
    space: Space,
    place: Place,
}

/// Where keyed state is kept: Flink's `state.backend.type`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Storage {
    /// In memory, up to [`StateLimits::total_bytes_max`].
    #[default]
    Hashmap,
    /// In memory up to half of [`ScratchOptions::memory_bytes`], beyond that in a scratch file.
    Redb(ScratchOptions),
}

#[derive(Debug, Clone)]
pub struct BackendOptions {
    /// Where keyed state is kept. States that are not keyed are always in memory.
    pub storage: Storage,
    /// The key groups of the subtask.
    pub key_groups: KeyGroupRange,
    /// The number of key groups of all subtasks.
    pub max_parallelism: u32,
    pub limits: StateLimits,
}

/// The state of one subtask.
///
/// Batches have the formats that the guest contract describes at `get`, `scan` and `put`. A failed call may have
/// applied some of its changes, so it ends the attempt.
#[derive(Debug)]
pub struct KeyedBackend {
    keyed: Space,
    options: BackendOptions,
    states: Vec<State>,
    store: Store,
    /// The scratch store to spill to, and the size in bytes above which the in-memory store spills.
    spill: Option<(Box<ScratchStore>, u64)>,
    total_bytes: u64,
    tracking: bool,
    /// An instance was opened, so there may be changes.
    opened: bool,
    /// Some changes were not tracked, so the next seal has to be a base.
    base_due: bool,
    /// Segments by uid that were written before the next seal, because their changes did not fit into memory.
    cut: BTreeMap<String, Vec<SealedSegment>>,
    /// The position of the state that is swept next.
    swept: usize,
}

impl KeyedBackend {
    /// Opens a backend without states. It tracks no changes.
    pub fn open(options: BackendOptions) -> Result<Self, StateError> {
        let keyed = Space::Keyed { range: options.key_groups, max_parallelism: options.max_parallelism };
        let spill = match &options.storage {
            Storage::Hashmap => None,
            Storage::Redb(scratch) => {
                let store = ScratchStore::open(scratch).map_err(StateError::Scratch)?;
                Some((Box::new(store), scratch.memory_bytes / 2))
            }
        };
        Ok(Self {
            keyed,
            options,
            states: Vec::new(),
            store: Store::Memory(Vec::new()),
            spill,
            total_bytes: 0,
            tracking: false,
            opened: false,
            base_due: false,
            cut: BTreeMap::new(),
            swept: 0,
        })
    }

    /// Registers the states that an instance's `open` returned, in that order. Existing states keep their entries; an
    /// incompatible type or kind is refused.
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
            let (space, place) = match descriptor.kind {
                StateKind::Keyed => (self.keyed, Place::Keyed(self.store.add(self.keyed))),
                StateKind::List | StateKind::Union | StateKind::Broadcast => {
                    (Space::Subtask, Place::Subtask(Box::new(Table::new(Space::Subtask))))
                }
            };
            self.states.push(State { descriptor, space, place });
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
        let Growth { before, after } = self.store.owed();
        self.total_bytes.saturating_add(after).saturating_sub(before)
    }

    /// Returns the size of the scratch file, in bytes.
    pub fn disk_bytes(&self) -> u64 {
        match &self.store {
            Store::Memory(_) => 0,
            Store::Scratch(store) => store.disk_bytes(),
        }
    }

    /// Drops replaced entries, until [`Self::total_bytes`] has shrunk by so much or none are left.
    pub fn shrink_by(&mut self, bytes: u64) {
        self.total_bytes = self.store.shrink(self.total_bytes, self.total_bytes.saturating_sub(bytes));
    }

    /// Returns a state with the store and the options that its calls need.
    fn opened(&mut self, id: StateId) -> Result<(&mut State, &mut Store, &BackendOptions), StateError> {
        let count = self.states.len();
        let state = self.states.get_mut(id.0).ok_or_else(|| unknown(id, count))?;
        Ok((state, &mut self.store, &self.options))
    }

    fn state(&self, id: StateId) -> Result<&State, StateError> {
        self.states.get(id.0).ok_or_else(|| unknown(id, self.states.len()))
    }
}

/// Checks that values written under the descriptor `found` can be read under `requested`. Both have the same name.
fn accept(found: &StateDescriptor, requested: &StateDescriptor) -> Result<(), StateError> {
    let uid = requested.uid.clone();
    let name = requested.name.clone();
    let [old, new] = [found, requested].map(|state| lasting_fingerprint(&state.fingerprint, state.expires));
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
