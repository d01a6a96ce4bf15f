//! Key groups: the unit in which keyed state is distributed among subtasks and moved between them.
//!
//! The rules are those of Flink's `KeyGroupRangeAssignment`; only the hash differs (`xxh3_64` of the key's bytes, the
//! function that the guest contract states).

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::key_hash::hash_amid;

/// Upper limit of the max parallelism: Flink's `UPPER_BOUND_MAX_PARALLELISM`.
pub const MAX_PARALLELISM_LIMIT: u32 = 1 << 15;

/// Lower limit of a default max parallelism: Flink's `DEFAULT_LOWER_BOUND_MAX_PARALLELISM`.
pub const MIN_DEFAULT_MAX_PARALLELISM: u32 = 1 << 7;

/// A key group, from 0 to max parallelism - 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct KeyGroup(pub u16);

#[inline]
pub fn key_group_for_key(key: &[u8], max_parallelism: u32) -> KeyGroup {
    key_group_for_hash(xxh3_64(key), max_parallelism)
}

/// Returns the key group of the key `bytes[at..at + len]`. Cheaper than [`key_group_for_key`] if keys differ in length
/// and are surrounded by other bytes. This runs for every record of a keyed edge.
///
/// # Panics
/// If the range is out of bounds.
#[inline]
pub fn key_group_amid(bytes: &[u8], at: usize, len: usize, max_parallelism: u32) -> KeyGroup {
    key_group_for_hash(hash_amid(bytes, at, len), max_parallelism)
}

/// Avoids the division if possible: a default max parallelism is a power of two.
#[inline]
fn key_group_for_hash(hash: u64, max_parallelism: u32) -> KeyGroup {
    debug_assert!((1..=MAX_PARALLELISM_LIMIT).contains(&max_parallelism));
    let groups = u64::from(max_parallelism);
    KeyGroup(if groups.is_power_of_two() { hash & (groups - 1) } else { hash % groups } as u16)
}

/// Returns the default max parallelism of a vertex: one and a half times its parallelism, rounded up to a power of two,
/// and clamped between 128 and 32768.
pub fn default_max_parallelism(parallelism: u32) -> u32 {
    let scaled = parallelism.saturating_add(parallelism / 2).min(MAX_PARALLELISM_LIMIT);
    scaled.next_power_of_two().clamp(MIN_DEFAULT_MAX_PARALLELISM, MAX_PARALLELISM_LIMIT)
}

/// The key groups of one subtask: `start..=end`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyGroupRange {
    pub start: u16,
    pub end: u16,
}

impl KeyGroupRange {
    /// Returns the key groups of a subtask. Every group belongs to exactly one subtask; `parallelism` must not exceed
    /// `max_parallelism`.
    pub fn of_subtask(subtask: u32, parallelism: u32, max_parallelism: u32) -> Self {
        debug_assert!(subtask < parallelism && parallelism <= max_parallelism);
        let start = (subtask * max_parallelism).div_ceil(parallelism);
        let end = ((subtask + 1) * max_parallelism - 1) / parallelism;
        Self { start: start as u16, end: end as u16 }
    }

    pub fn contains(&self, group: KeyGroup) -> bool {
        (self.start..=self.end).contains(&group.0)
    }

    /// Returns the number of key groups.
    pub fn count(self) -> u32 {
        (u32::from(self.end) + 1).saturating_sub(self.start.into())
    }

    /// Returns the key groups that are in both ranges, if there are any.
    pub fn intersection(self, other: Self) -> Option<Self> {
        let (start, end) = (self.start.max(other.start), self.end.min(other.end));
        (start <= end).then_some(Self { start, end })
    }

    /// Returns the subtask that a key group belongs to.
    #[inline]
    pub fn subtask_of(group: KeyGroup, parallelism: u32, max_parallelism: u32) -> u32 {
        let share = u32::from(group.0) * parallelism;
        // Avoids the division, as in `key_group_for_hash`.
        if max_parallelism.is_power_of_two() {
            share >> max_parallelism.trailing_zeros()
        } else {
            share / max_parallelism
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn every_group_belongs_to_the_one_subtask_that_claims_it(
            (max, parallelism) in (1u32..=MAX_PARALLELISM_LIMIT).prop_flat_map(|max| (Just(max), 1..=max.min(300)))
        ) {
            let mut next = 0u32;
            for subtask in 0..parallelism {
                let range = KeyGroupRange::of_subtask(subtask, parallelism, max);
                prop_assert_eq!(u32::from(range.start), next);
                for group in [range.start, range.end] {
                    prop_assert_eq!(KeyGroupRange::subtask_of(KeyGroup(group), parallelism, max), subtask);
                }
                next = u32::from(range.end) + 1;
            }
            prop_assert_eq!(next, max);
        }
    }

    #[test]
    fn max_parallelism_is_derived_as_flink_derives_it() {
        for (parallelism, expected) in [(1, 128), (85, 128), (86, 256), (128, 256), (1000, 2048), (30_000, 32_768)] {
            assert_eq!(default_max_parallelism(parallelism), expected, "{parallelism}");
        }
    }
}
