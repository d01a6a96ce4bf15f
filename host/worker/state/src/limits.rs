//! Limits of the state of one subtask.

use millrace_types::RECORD_BYTES_MAX;

use crate::error::{Refusal, show_key};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateLimits {
    /// Maximum total length of a state key and its value, in bytes, including appended parts. A longer entry could not
    /// be read back.
    pub entry_bytes_max: u32,
    /// Maximum length of the answer to one `get` or `scan`, in bytes, unless a single entry is longer. The guest calls
    /// again for the rest. The guest holds both the answer and its decoded entries in memory.
    pub answer_bytes_max: u32,
    /// Maximum size of all state keys and values in memory, in bytes, including [`StateLimits::ENTRY_BYTES`] per entry.
    /// This covers all entries of the `hashmap` backend, and the non-keyed states of both backends.
    pub total_bytes_max: u64,
    /// Maximum number of states of all operators.
    pub states_max: usize,
}

impl StateLimits {
    /// Approximate overhead of an entry besides its state key and value, in bytes: its place in the index, and
    /// unused room.
    pub const ENTRY_BYTES: u64 = 32;

    /// Returns the size of an entry with its overhead, in bytes.
    pub(crate) fn cost(key: &[u8], value_len: usize) -> u64 {
        (key.len() + value_len) as u64 + Self::ENTRY_BYTES
    }

    /// Refuses an entry that is too long to be read back.
    #[inline(always)]
    pub(crate) fn check_entry(&self, key: &[u8], value_len: usize) -> Result<(), Refusal> {
        let len = (key.len() + value_len) as u64;
        let max = self.entry_bytes_max;
        if len <= u64::from(max) { Ok(()) } else { Err(Refusal::EntryTooLong { key: show_key(key), len, max }) }
    }
}

impl Default for StateLimits {
    fn default() -> Self {
        Self {
            entry_bytes_max: RECORD_BYTES_MAX,
            answer_bytes_max: 4 * 1024 * 1024,
            total_bytes_max: 2 * 1024 * 1024 * 1024,
            states_max: 256,
        }
    }
}
