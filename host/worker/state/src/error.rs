//! Errors of state, and what to do about them.

use std::fmt::Write;

use millrace_types::{Failure, FailureKind, KeyGroup, KeyGroupRange, format_bytes};
use millrace_wire::BatchError;

use crate::operator_state::OperatorStateError;
use crate::segment::SegmentError;

/// Number of bytes of a key that an error shows.
const KEY_BYTES_SHOWN: usize = 32;

/// Why a call for state was refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StateError {
    /// The guest used a state number that its `open` did not declare.
    #[error("there is no state {state}: open returned {count} descriptors")]
    UnknownState {
        state: u32,
        /// Number of states that exist.
        count: usize,
    },
    /// The operators of the subtask have too many states.
    #[error("the state \"{name}\" of operator \"{uid}\" exceeds the limit: a task may have {max} states")]
    TooManyStates {
        uid: String,
        name: String,
        /// From `StateLimits::states_max`.
        max: usize,
    },
    /// Two descriptors have the same name.
    #[error("open returned two descriptors of the state \"{name}\" of operator \"{uid}\"")]
    DuplicateState {
        /// The operator's uid.
        uid: String,
        name: String,
    },
    /// A state's type does not match the stored values.
    #[error(
        "the state \"{name}\" of operator \"{uid}\" holds values of the type \"{found}\", but open returned the type \
         \"{requested}\""
    )]
    Fingerprint {
        uid: String,
        name: String,
        /// The fingerprint of the stored values.
        found: String,
        /// The fingerprint in the new descriptor.
        requested: String,
    },
    /// A state's kind has changed.
    #[error("the state \"{name}\" of operator \"{uid}\" was {found}, but open returned one that is {requested}")]
    OtherKind {
        uid: String,
        name: String,
        /// The earlier kind.
        found: String,
        /// The kind in the new descriptor.
        requested: String,
    },
    /// A snapshot has entries of a state, but not their type.
    #[error("the snapshot of operator \"{uid}\" has entries of the state \"{name}\" and does not name its type")]
    NoFingerprint {
        /// The operator's uid.
        uid: String,
        name: String,
    },
    /// Restoring or sealing an operator has failed, or a call for its timers.
    #[error("operator \"{uid}\": {cause}")]
    Operator {
        /// The operator's uid.
        uid: String,
        cause: Refusal,
    },
    /// The operator state of a snapshot is damaged.
    #[error("operator \"{uid}\": {cause}")]
    OperatorState {
        /// The operator's uid.
        uid: String,
        cause: OperatorStateError,
    },
    /// A call for one state was refused.
    #[error("state \"{name}\" of operator \"{uid}\": {cause}")]
    Refused {
        /// The operator's uid.
        uid: String,
        name: String,
        cause: Refusal,
    },
}

/// Why a call for one state was refused. Keys are shown by their first bytes, in hexadecimal digits.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The batch is malformed.
    #[error(transparent)]
    Batch(#[from] BatchError),
    /// A state key is shorter than its length prefix says.
    #[error(
        "the state key {key} of {len} bytes is malformed: it must begin with the length of its key as 4 bytes \
         little-endian, followed by the key and the sub-key"
    )]
    MalformedKey {
        /// The beginning of the state key.
        key: String,
        /// Its length, in bytes.
        len: usize,
    },
    /// A state key has a key part, but the state is not keyed.
    #[error("the state is not keyed, but the state key has the key {key}")]
    KeyWithoutKeys {
        /// The beginning of the key.
        key: String,
    },
    /// The key belongs to another subtask.
    #[error(
        "the key {key} belongs to key group {}, but this subtask has the key groups {} to {}",
        group.0, range.start, range.end
    )]
    ForeignKey {
        /// The beginning of the key.
        key: String,
        group: KeyGroup,
        /// The subtask's key groups.
        range: KeyGroupRange,
    },
    /// An entry would become too long.
    #[error("the key {key} and its value would have {len} bytes; the limit is {max}")]
    EntryTooLong {
        /// The beginning of the key.
        key: String,
        /// The length that key and value together would have, in bytes.
        len: u64,
        /// The limit, in bytes.
        max: u32,
    },
    /// A segment is damaged or cannot be read, or a new one cannot be written.
    #[error(transparent)]
    Segment(Box<SegmentError>),
    /// The subtask has too much state for its share of the disk.
    #[error("the files of the state exceed the limit of {}", format_bytes(*max))]
    DiskTooLarge {
        /// The limit, in bytes.
        max: u64,
    },
    /// The subtask has too much state.
    #[error("all state of this subtask would exceed the limit of {}", format_bytes(*max))]
    TotalTooLarge {
        /// The limit, in bytes.
        max: u64,
    },
}

impl From<SegmentError> for Refusal {
    fn from(error: SegmentError) -> Self {
        Self::Segment(Box::new(error))
    }
}

impl StateError {
    pub(crate) fn of_operator(uid: &str, cause: impl Into<Refusal>) -> Self {
        Self::Operator { uid: uid.to_owned(), cause: cause.into() }
    }

    /// Returns the kind of the failure, and what to do about it.
    fn classify(&self) -> (FailureKind, &'static str) {
        const SDK: &str = "This is a bug in the SDK that the component was built with: build it with a current one.";
        const EARLIER: &str = "Restore the missing file. If the job has failed, run it again with -s and its \
             checkpoint directory. Alternatively, restore an earlier checkpoint, or a savepoint.";
        let (Self::Refused { cause, .. } | Self::Operator { cause, .. }) = self else {
            return match self {
                Self::Fingerprint { .. } => (
                    FailureKind::InvalidApplication,
                    "Rename the state if its type has to change, or go back to its previous type. To change a window, give it \
                     another uid and add --allow-non-restored-state.",
                ),
                Self::DuplicateState { .. } => (FailureKind::InvalidApplication, "Give each state a name of its own."),
                Self::TooManyStates { .. } => {
                    (FailureKind::InvalidApplication, "Use fewer states in a chain of operators.")
                }
                Self::OtherKind { .. } => (
                    FailureKind::InvalidApplication,
                    "Rename the state if its kind has to change, or go back to its previous kind.",
                ),
                Self::NoFingerprint { .. } | Self::OperatorState { .. } => (FailureKind::Internal, EARLIER),
                Self::UnknownState { .. } | Self::Refused { .. } | Self::Operator { .. } => {
                    (FailureKind::Contract, SDK)
                }
            };
        };
        match cause {
            Refusal::Batch(_) | Refusal::MalformedKey { .. } | Refusal::KeyWithoutKeys { .. } => {
                (FailureKind::Contract, SDK)
            }
            Refusal::Segment(error) if error.may_pass() => (
                FailureKind::Checkpoint,
                "Make sure that the TaskManager can reach the checkpoint directory, and that both this directory and \
                 its data.dir are writable and have free space.",
            ),
            Refusal::Segment(_) => (FailureKind::StateUnreadable, EARLIER),
            Refusal::DiskTooLarge { .. } => (
                FailureKind::Quota,
                "Delete state that is not needed any more, or give it a time to live. Or raise the parallelism, or \
                 state.backend.disk.disk-per-task of the TaskManagers.",
            ),
            Refusal::ForeignKey { .. } => (
                FailureKind::Contract,
                "Use state only under the key of the current record or timer, after an edge partitioned by that key.",
            ),
            Refusal::EntryTooLong { .. } => (
                FailureKind::Contract,
                "Spread the data over more keys, or make the value smaller. Use a list state or a map state \
                 instead of a collection in a value state. Let a window reduce or aggregate instead of keeping \
                 all of its records.",
            ),
            Refusal::TotalTooLarge { .. } => (
                FailureKind::Memory,
                "Delete state that is not needed any more, or give it a time to live. Or raise the parallelism, or \
                 state.backend.hashmap.memory-per-task of the TaskManagers, or keep keyed state on disk \
                 (state.backend.type: disk).",
            ),
        }
    }
}

impl From<StateError> for Failure {
    fn from(error: StateError) -> Self {
        let (kind, remedy) = error.classify();
        Self::new(kind, error.to_string()).with_remedy(remedy)
    }
}

/// Returns the beginning of a key for messages.
pub(crate) fn show_key(key: &[u8]) -> String {
    let mut text = String::from("0x");
    for byte in key.iter().take(KEY_BYTES_SHOWN) {
        // Writing to a string cannot fail.
        let _ = write!(text, "{byte:02x}");
    }
    if key.len() > KEY_BYTES_SHOWN {
        text.push('…');
    }
    text
}
