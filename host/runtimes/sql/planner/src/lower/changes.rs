//! What is known about the updates and deletes of a flow.

#[derive(Clone, Default)]
pub(super) struct Changes {
    pub sender: Sender,
    pub replay: Replay,
    /// The nodes that make them. An operator that begins later than these has missed some of their rows.
    pub origins: Vec<usize>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Sender {
    /// It forgets nothing, but within a transaction two rows can have one key.
    #[default]
    Database,
    /// It may forget a row, and still delete it later.
    State,
    /// It forgets a row that it has not sent for the time to live, and then never deletes it.
    ExpiringState,
}

/// What comes again when a job goes back to a checkpoint, if its operators take one record at a time.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Replay {
    #[default]
    SameChanges,
    /// Each key comes again, also in batches, since none is ever deleted.
    LastingKeys,
    /// Each key comes again, perhaps with other values.
    SameKeys,
    /// It depends on the order in which inputs and subtasks take turns.
    Unknown,
}

impl Replay {
    /// Returns what is left if rows are filtered or get another key.
    pub fn without_keys(self) -> Self {
        if self == Self::SameChanges { self } else { Self::Unknown }
    }
}

impl Changes {
    pub fn union<'a>(all: impl Iterator<Item = &'a Self> + Clone) -> Self {
        let is_same = all.clone().all(|changes| changes.replay == Replay::SameChanges);
        Self {
            sender: all.clone().map(|changes| changes.sender).min().unwrap_or_default(),
            replay: if is_same { Replay::SameChanges } else { Replay::Unknown },
            origins: all.flat_map(|changes| changes.origins.iter().copied()).collect(),
        }
    }
}
