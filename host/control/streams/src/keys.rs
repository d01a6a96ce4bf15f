//! The most recent idempotency keys of a stream.
//!
//! Each object has the keys of its requests, and every [`SNAPSHOT_INTERVAL`]th has all. So a new leader reads few objects.

use std::collections::{HashMap, VecDeque};

use serde::{Deserialize, Serialize};

/// Number of keys that a stream remembers.
pub(crate) const KEYS_MAX: usize = 10_000;

pub(crate) const SNAPSHOT_INTERVAL: u64 = 256;

/// The end of another stream just before a request was appended. The request's answer is the first match from there on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnswerStart {
    /// The id of that stream.
    pub stream: u64,
    pub record: u64,
}

/// A request that was appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KnownKey {
    /// A hash of its key.
    pub(crate) key: u128,
    /// The xxh3_64 of its content.
    pub(crate) checksum: u64,
    pub(crate) first: u64,
    pub(crate) records: u64,
    /// Set if it asked for an answer. An object stores this after its head, where earlier releases ignore it.
    #[serde(skip)]
    pub(crate) answer_start: Option<AnswerStart>,
}

#[derive(Debug, Default)]
pub(crate) struct Keys {
    by_key: HashMap<u128, KnownKey>,
    /// The oldest first.
    order: VecDeque<u128>,
}

impl Keys {
    pub(crate) fn get(&self, key: u128) -> Option<KnownKey> {
        self.by_key.get(&key).copied()
    }

    pub(crate) fn extend(&mut self, keys: &[KnownKey]) {
        for known in keys {
            if self.by_key.insert(known.key, *known).is_none() {
                self.order.push_back(known.key);
            }
            if self.order.len() > KEYS_MAX {
                self.order.pop_front().and_then(|oldest| self.by_key.remove(&oldest));
            }
        }
    }

    /// Returns the earlier keys that the object with this number has to repeat.
    pub(crate) fn repeated_in(&self, object: u64) -> Vec<KnownKey> {
        let repeated = if object.is_multiple_of(SNAPSHOT_INTERVAL) { self.order.len() } else { 0 };
        self.order.iter().take(repeated).filter_map(|key| self.get(*key)).collect()
    }
}
