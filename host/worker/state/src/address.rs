//! Locates entries: splits state keys, and finds the slot of a key among the subtask's key groups.
//!
//! Invariant: the key alone determines the key group, so all entries of a key are in one slot, in the order of their
//! sub-keys.

use std::ops::RangeInclusive;

use millrace_types::{KeyGroup, KeyGroupRange, key_group_amid, key_group_for_key};

use crate::error::{Refusal, show_key};

/// Size of the length in front of the key, in bytes.
const LEN_BYTES: usize = 4;

/// Returns the key part of a state key or of its prefix, or `None` if the key is truncated.
#[inline]
fn key_of(state_key: &[u8]) -> Option<&[u8]> {
    let (len, rest) = state_key.split_first_chunk::<LEN_BYTES>()?;
    rest.get(..u32::from_le_bytes(*len) as usize)
}

/// How the entries of a state are divided into slots.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Space {
    /// A slot for each of the subtask's key groups.
    Keyed { range: KeyGroupRange, max_parallelism: u32 },
    /// One slot; the state keys have no key.
    Subtask,
}

impl Space {
    /// Returns the number of slots.
    pub(crate) fn slots(self) -> usize {
        match self {
            Self::Keyed { range, .. } => usize::from(range.end.saturating_sub(range.start)) + 1,
            Self::Subtask => 1,
        }
    }

    /// Returns the key group of a slot.
    pub(crate) fn group(self, slot: usize) -> KeyGroup {
        match self {
            // There are at most as many slots as key groups.
            Self::Keyed { range, .. } => KeyGroup(range.start.saturating_add(slot as u16)),
            Self::Subtask => KeyGroup(0),
        }
    }

    /// Returns the slot of a state key; `None` if the key is malformed or does not belong here.
    #[inline(always)]
    pub(crate) fn own_slot(self, state_key: &[u8]) -> Option<usize> {
        let key = key_of(state_key)?;
        match self {
            Self::Keyed { range, max_parallelism } => {
                let group = key_group_amid(state_key, LEN_BYTES, key.len(), max_parallelism);
                range.contains(group).then(|| usize::from(group.0 - range.start))
            }
            Self::Subtask => key.is_empty().then_some(0),
        }
    }

    /// Like [`Self::own_slot`], but says why a state key has no slot.
    #[inline(always)]
    pub(crate) fn slot_of(self, state_key: &[u8]) -> Result<usize, Refusal> {
        self.own_slot(state_key).ok_or_else(|| self.refusal(state_key))
    }

    #[cold]
    fn refusal(self, state_key: &[u8]) -> Refusal {
        match (key_of(state_key), self) {
            (None, _) => Refusal::MalformedKey { key: show_key(state_key), len: state_key.len() },
            (Some(key), Self::Keyed { range, max_parallelism }) => {
                Refusal::ForeignKey { key: show_key(key), group: key_group_for_key(key, max_parallelism), range }
            }
            (Some(key), Self::Subtask) => Refusal::KeyWithoutKeys { key: show_key(key) },
        }
    }

    /// Returns the slots that may have state keys that begin with `prefix` and come after `after`.
    pub(crate) fn slots_from(self, prefix: &[u8], after: Option<&[u8]>) -> Result<RangeInclusive<usize>, Refusal> {
        let first = after.map_or(Ok(0), |after| self.slot_of(after))?;
        let last = self.slots() - 1;
        match (key_of(prefix), self) {
            (Some(key), Self::Keyed { range, max_parallelism }) => {
                let group = key_group_for_key(key, max_parallelism);
                if !range.contains(group) {
                    return Ok(RangeInclusive::new(1, 0));
                }
                let only = usize::from(group.0 - range.start);
                Ok(first.max(only)..=only)
            }
            _ => Ok(first..=last),
        }
    }
}

/// Appends an entry's address, by which segments sort it: the key group, then the state key.
#[inline]
pub(crate) fn append_address(group: u16, state_key: &[u8], out: &mut Vec<u8>) {
    out.extend_from_slice(&group.to_be_bytes());
    out.extend_from_slice(state_key);
}

/// Returns the key group and the state key of an address.
#[inline]
pub(crate) fn split_address(address: &[u8]) -> (u16, &[u8]) {
    address.split_first_chunk().map_or((0, &[]), |(group, state_key)| (u16::from_be_bytes(*group), state_key))
}

/// Returns what the addresses of all entries of a record's key begin with. `None` if the key is truncated.
#[inline]
pub(crate) fn without_sub_key(address: &[u8]) -> Option<&[u8]> {
    address.get(..size_of::<u16>() + LEN_BYTES + key_of(split_address(address).1)?.len())
}

/// Builds a state key, as the guest contract encodes it.
pub fn state_key(key: &[u8], sub_key: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(LEN_BYTES + key.len() + sub_key.len());
    // A key is part of a record, and records are shorter than 4 GiB.
    bytes.extend_from_slice(&(key.len() as u32).to_le_bytes());
    bytes.extend_from_slice(key);
    bytes.extend_from_slice(sub_key);
    bytes
}

/// Returns the key and the sub-key of a state key, or `None` if the state key is truncated.
pub fn split_state_key(state_key: &[u8]) -> Option<(&[u8], &[u8])> {
    let key = key_of(state_key)?;
    Some((key, state_key.get(LEN_BYTES + key.len()..).unwrap_or_default()))
}
