//! What is known about the updates and deletes of a flow.

/// Where the updates and deletes of a flow come from, and what later operators can assume about them.
#[derive(Clone, Default)]
pub(super) struct Changes {
    pub sender: Sender,
    pub replay: Replay,
    /// The nodes that produce the changes. An operator that starts later than these has missed some of their rows.
    pub origins: Vec<usize>,
}

/// What produces the changes, and so whether state expiry affects them. A union takes the first variant that any of its
/// inputs has.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Sender {
    /// An external database. It forgets no row, but within a transaction two rows can have the same key.
    #[default]
    Database,
    /// An operator that may forget a row, and may still emit its delete later.
    State,
    /// An operator that forgets a row which it has not emitted within the TTL, and then never emits its delete.
    ExpiringState,
}

/// What a flow emits again after the job restores a checkpoint, provided that its operators process one record at a
/// time.
///
/// An at-least-once sink keeps what it wrote after the checkpoint. It only becomes correct if the replay overwrites
/// that.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Replay {
    /// Exactly the same changes.
    #[default]
    SameChanges,
    /// Changes for the same keys. No key is ever deleted, so this also holds when operators process batches.
    PermanentKeys,
    /// Changes for the same keys, possibly with other values.
    SameKeys,
    /// The changes depend on how the records of several inputs or subtasks interleave.
    Unknown,
}

impl Replay {
    /// Returns the guarantee that remains after rows are filtered or get another key.
    pub fn without_keys(self) -> Self {
        if self == Self::SameChanges { self } else { Self::Unknown }
    }
}

impl Changes {
    /// Returns what holds for the union of several updating flows.
    pub fn union<'a>(all: impl Iterator<Item = &'a Self> + Clone) -> Self {
        let is_same = all.clone().all(|changes| changes.replay == Replay::SameChanges);
        Self {
            sender: all.clone().map(|changes| changes.sender).min().unwrap_or_default(),
            replay: if is_same { Replay::SameChanges } else { Replay::Unknown },
            origins: all.flat_map(|changes| changes.origins.iter().copied()).collect(),
        }
    }
}
