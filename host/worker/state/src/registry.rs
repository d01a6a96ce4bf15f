//! The descriptors of states, and the numbers by which guests refer to them.
//!
//! A guest numbers its states from 0, in the order in which its `open` returned them. A subtask may run several
//! instances and may reopen them. So each instance has a [`SegmentStates`], which maps the guest's numbers to the
//! backend's [`StateId`]s.

use millrace_types::StateKind;

use crate::error::StateError;

/// A state that an operator uses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateDescriptor {
    /// The operator's uid.
    pub uid: String,
    /// The state's name, unique within the operator.
    pub name: String,
    /// Identifies the type of key and value.
    pub fingerprint: String,
    pub kind: StateKind,
    /// Whether each value begins with its expiry time.
    pub expires: bool,
}

/// A state of a backend.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct StateId(pub(crate) usize);

/// The states of one instance, by the guest's numbers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SegmentStates {
    pub(crate) ids: Vec<StateId>,
}

impl SegmentStates {
    /// Returns the state that the guest refers to by a number.
    pub fn resolve(&self, state: u32) -> Result<StateId, StateError> {
        let id = usize::try_from(state).ok().and_then(|at| self.ids.get(at));
        id.copied().ok_or(StateError::UnknownState { state, count: self.ids.len() })
    }
}
