//! Keeps what a sink has staged until it is committed.
//!
//! Invariants:
//! - Each checkpoint gets all that is not committed, so it subsumes those that were aborted.
//! - An item is committed once, however many overlapping checkpoints name it, and in the order of its staging.

use std::collections::HashSet;

use bytes::Bytes;

use crate::ConnectorError;

/// Maximum number of items, and maximum length of their committables in bytes.
const ITEMS_MAX: usize = 100_000;
const BYTES_MAX: usize = 256 * 1024 * 1024;

pub struct Pending<T> {
    /// What the sink writes to, for errors.
    target: String,
    items: Vec<(Bytes, T)>,
    bytes: usize,
    /// The number of the first items, which a checkpoint may refer to.
    prepared: usize,
}

impl<T: Clone> Pending<T> {
    pub fn new(target: &str) -> Self {
        Self { target: target.to_owned(), items: Vec::new(), bytes: 0, prepared: 0 }
    }

    /// Adds an item with its committable. It is kept even if that exceeds a limit, so that an abort finds it.
    pub fn push(&mut self, committable: Bytes, item: T) -> Result<(), ConnectorError> {
        self.bytes += committable.len();
        self.items.push((committable, item));
        let (unit, limit) = match (self.items.len() > ITEMS_MAX, self.bytes > BYTES_MAX) {
            (true, _) => ("parts", ITEMS_MAX),
            (_, true) => ("bytes of metadata", BYTES_MAX),
            _ => return Ok(()),
        };
        Err(ConnectorError::Limit {
            what: format!("the uncommitted output for \"{}\" has too many {unit}", self.target),
            limit: limit as u64,
            remedy: "check that checkpoints complete; for files, use fewer partitions or a larger \"roll-size\" (SQL: \
                     'sink.rolling-policy.file-size')",
        })
    }

    pub fn items(&self) -> impl ExactSizeIterator<Item = &T> {
        self.items.iter().map(|(_, item)| item)
    }

    pub fn byte_len(&self) -> usize {
        self.bytes
    }

    pub fn prepared(&self) -> usize {
        self.prepared
    }

    /// Returns the committables for a checkpoint.
    pub fn prepare(&mut self) -> Vec<Bytes> {
        self.prepared = self.items.len();
        self.items.iter().map(|(committable, _)| committable.clone()).collect()
    }

    /// Returns the items of a completed checkpoint that are not committed yet.
    pub fn due(&self, committables: &[Bytes]) -> Vec<T> {
        let given: HashSet<&Bytes> = committables.iter().collect();
        self.items.iter().filter(|(own, _)| given.contains(own)).map(|(_, item)| item.clone()).collect()
    }

    /// Forgets the items that are committed.
    pub fn remove(&mut self, committables: &[Bytes]) {
        let given: HashSet<&Bytes> = committables.iter().collect();
        for (committable, _) in self.items.extract_if(.., |(own, _)| given.contains(own)) {
            (self.bytes, self.prepared) = (self.bytes - committable.len(), self.prepared.saturating_sub(1));
        }
    }

    /// Returns the items that no checkpoint can refer to, for a sink that aborts.
    pub fn take_unprepared(&mut self) -> Vec<T> {
        self.items.drain(self.prepared..).map(|(_, item)| item).collect()
    }

    /// Checks that a sink may end. With checkpoints, they must have covered all of its output.
    pub fn check_end(&self, checkpointed: bool, has_open_output: bool) -> Result<(), ConnectorError> {
        if checkpointed && (has_open_output || !self.items.is_empty()) {
            return Err(ConnectorError::Uncommitted { path: self.target.clone() });
        }
        Ok(())
    }
}
