//! Non-keyed states, and their redistribution on rescaling.
//!
//! # Layout
//! Integers are little-endian. Names, sub-keys and values are prefixed with their length as `u32`.
//! - Header: "MROS", `u32` version 1, `u32` number of states.
//! - Each state: the name, one byte for the kind (1 list, 2 union, 3 broadcast), one byte for expiry (1 if values
//!   expire, else 0), `u32` number of entries, then the sub-key and the value of each entry.
//! - Trailer: the `xxh3_64` of all preceding bytes.

use std::collections::BTreeMap;

use bytes::{BufMut, Bytes, BytesMut};
use millrace_types::StateKind;
use xxhash_rust::xxh3::xxh3_64;

const MAGIC: [u8; 4] = *b"MROS";
const VERSION: u32 = 1;
const CHECKSUM_BYTES: usize = 8;

/// The bytes of operator state are damaged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the operator state is damaged at offset {offset} of {len} bytes: {reason}")]
pub struct OperatorStateError {
    /// Offset of the damage from the first byte.
    pub offset: usize,
    /// Number of bytes in total.
    pub len: usize,
    pub reason: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SubtaskState {
    /// Decides how the state is redistributed on rescaling.
    pub kind: StateKind,
    /// Whether each value begins with its expiry time.
    pub expires: bool,
    /// The values by sub-key. In a list, the sub-key is the element's index as a big-endian `u32`.
    pub entries: BTreeMap<Vec<u8>, Vec<u8>>,
}

/// The non-keyed states of an operator's subtask, by name.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct OperatorState {
    pub states: BTreeMap<String, SubtaskState>,
}

impl OperatorState {
    /// Returns the states of one new subtask. `were` is the old parallelism, and `earlier` holds the states of the old
    /// subtasks that had any. If the parallelism is unchanged, each subtask keeps its lists and its copy of broadcast
    /// states, since records for it may be in flight. Otherwise each list is split into contiguous ranges, and the
    /// first subtasks get one extra element if the split is uneven. All subtasks then get the same broadcast copy.
    /// Every subtask always gets all elements of a union state.
    pub fn redistribute(earlier: &BTreeMap<u32, Self>, were: u32, subtask: u32, parallelism: u32) -> Self {
        let mut states = BTreeMap::new();
        for (name, state) in earlier.values().flat_map(|operator| &operator.states) {
            if states.contains_key(name) {
                continue;
            }
            let all = || {
                let same = earlier.values().filter_map(|operator| operator.states.get(name));
                same.flat_map(|state| state.entries.values())
            };
            let own = earlier.get(&subtask).and_then(|operator| operator.states.get(name));
            let entries = match state.kind {
                StateKind::List if were == parallelism => {
                    number(own.into_iter().flat_map(|state| state.entries.values()))
                }
                StateKind::List => {
                    let count = all().count();
                    let parallelism = parallelism.max(1) as usize;
                    let subtask = subtask as usize;
                    let each = count / parallelism;
                    let more = count % parallelism;
                    let first = subtask * each + subtask.min(more);
                    number(all().skip(first).take(each + usize::from(subtask < more)))
                }
                StateKind::Union => number(all()),
                StateKind::Broadcast if were == parallelism => own.unwrap_or(state).entries.clone(),
                StateKind::Broadcast | StateKind::Keyed => state.entries.clone(),
            };
            let state = SubtaskState { kind: state.kind, expires: state.expires, entries };
            states.insert(name.clone(), state);
        }
        Self { states }
    }

    /// Encodes the states in the layout of this module.
    pub fn encode(&self) -> Bytes {
        let mut bytes = BytesMut::new();
        bytes.put_slice(&MAGIC);
        bytes.put_u32_le(VERSION);
        bytes.put_u32_le(self.states.len() as u32);
        for (name, state) in &self.states {
            put(&mut bytes, name.as_bytes());
            bytes.put_u8(match state.kind {
                StateKind::Keyed => 0,
                StateKind::List => 1,
                StateKind::Union => 2,
                StateKind::Broadcast => 3,
            });
            bytes.put_u8(u8::from(state.expires));
            bytes.put_u32_le(state.entries.len() as u32);
            for (key, value) in &state.entries {
                put(&mut bytes, key);
                put(&mut bytes, value);
            }
        }
        let checksum = xxh3_64(&bytes);
        bytes.put_u64_le(checksum);
        bytes.freeze()
    }

    /// Decodes the output of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, OperatorStateError> {
        let fail = |offset, reason| OperatorStateError { offset, len: bytes.len(), reason };
        let end = bytes.len().checked_sub(CHECKSUM_BYTES).ok_or_else(|| fail(bytes.len(), "it is truncated"))?;
        let (body, checksum) = bytes.split_at(end);
        if xxh3_64(body).to_le_bytes() != checksum {
            return Err(fail(end, "its checksum does not match"));
        }
        let mut reader = Reader { body, at: 0 };
        let read = reader.read();
        let malformed = |reason| OperatorStateError { offset: reader.at, len: bytes.len(), reason };
        let state = read.ok_or_else(|| malformed("it is malformed"))?;
        if reader.at == end { Ok(state) } else { Err(malformed("it has trailing bytes")) }
    }
}

/// Numbers elements from 0.
fn number<'a>(values: impl Iterator<Item = &'a Vec<u8>>) -> BTreeMap<Vec<u8>, Vec<u8>> {
    (0u32..).zip(values).map(|(at, value)| (at.to_be_bytes().to_vec(), value.clone())).collect()
}

fn put(bytes: &mut BytesMut, part: &[u8]) {
    bytes.put_u32_le(part.len() as u32);
    bytes.put_slice(part);
}

struct Reader<'a> {
    body: &'a [u8],
    at: usize,
}

impl<'a> Reader<'a> {
    fn read(&mut self) -> Option<OperatorState> {
        if self.take(4)? != MAGIC || self.u32()? != VERSION {
            return None;
        }
        let mut states = BTreeMap::new();
        for _ in 0..self.u32()? {
            let name = String::from_utf8(self.part()?.to_vec()).ok()?;
            let kind = match self.take(1)? {
                [1] => StateKind::List,
                [2] => StateKind::Union,
                [3] => StateKind::Broadcast,
                _ => return None,
            };
            let expires = self.take(1)? == [1];
            let mut entries = BTreeMap::new();
            for _ in 0..self.u32()? {
                let key = self.part()?.to_vec();
                entries.insert(key, self.part()?.to_vec());
            }
            states.insert(name, SubtaskState { kind, expires, entries });
        }
        Some(OperatorState { states })
    }

    fn take(&mut self, len: usize) -> Option<&'a [u8]> {
        let end = self.at.checked_add(len)?;
        let taken = self.body.get(self.at..end)?;
        self.at = end;
        Some(taken)
    }

    fn u32(&mut self) -> Option<u32> {
        self.take(4)?.first_chunk().copied().map(u32::from_le_bytes)
    }

    fn part(&mut self) -> Option<&'a [u8]> {
        let len = self.u32()? as usize;
        self.take(len)
    }
}
