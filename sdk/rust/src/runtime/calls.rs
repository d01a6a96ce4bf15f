//! The arguments and results of the host's calls.

/// The operators that an instance runs, and its limits.
#[derive(Debug, Clone)]
pub struct OpenContext {
    /// The nodes to run here.
    pub operators: Vec<u32>,
    /// Target size of a batch, in bytes.
    pub batch_bytes: u32,
    /// Maximum size of a row, in bytes.
    pub record_bytes_max: u32,
    /// Approximate maximum size of the state cache, in bytes.
    pub state_cache_bytes: u32,
}

/// A state that an operator uses; its id in the host is its position.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateDescriptor {
    /// The operator's node.
    pub node: u32,
    /// Unique within the node.
    pub name: String,
    /// Identifies the types of key and value.
    pub fingerprint: String,
    /// The owner of the state.
    pub kind: StateKind,
    /// Whether each value begins with an expiry time, at which the host may drop the value.
    pub expires: bool,
}

/// The owner of a state, which determines how it is restored at another parallelism.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum StateKind {
    /// Each key has its own state.
    #[default]
    Keyed,
    /// Each subtask has a list, whose elements are redistributed among the new subtasks.
    List,
    /// Each subtask has a list; each new subtask gets the elements of all.
    Union,
    /// The same in each subtask.
    Broadcast,
}

/// The state of a split after a poll.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PollStatus {
    /// More records can be read at once.
    More,
    /// No records are available for now.
    Idle {
        /// Time until the next poll, in milliseconds.
        wait_ms: u32,
    },
    /// The split was read to its end.
    Finished,
}

/// The outcome of a poll.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Polled {
    /// The offset to continue from.
    pub offset: Vec<u8>,
    /// The state of the split.
    pub status: PollStatus,
}
