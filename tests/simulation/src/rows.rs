//! The rows and the state of the simulated job.

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_types::{EventTime, KeyGroup, KeyGroupRange, key_group_for_key};

/// Length of an event-time window.
pub(crate) const WINDOW_MS: EventTime = 16;

/// A unique record of the input.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Record {
    pub(crate) source: u8,
    pub(crate) split: u16,
    pub(crate) sequence: u16,
}

impl Record {
    pub(crate) fn key(self, keys: u16) -> u16 {
        (self.split.wrapping_mul(5) + self.sequence) % keys
    }

    /// Returns the record's event time. Splits follow each other in time.
    pub(crate) fn time(self, split_rows: u16) -> EventTime {
        EventTime::from(self.split) * EventTime::from(split_rows) + EventTime::from(self.sequence)
    }

    pub(crate) fn window(self, split_rows: u16) -> i64 {
        self.time(split_rows).div_euclid(WINDOW_MS)
    }
}

/// A row of a channel or of the output.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Row {
    /// A record as read by a source.
    Read(Record),
    /// The record is the `count`th of its key.
    Counted { record: Record, key: u16, count: u32 },
    /// A key's window has fired. `count` is the number of its records, or of additional late records.
    Window { key: u16, window: i64, count: u32 },
}

impl Row {
    /// Returns the key by which the row is partitioned.
    pub(crate) fn key(&self, keys: u16) -> u16 {
        match self {
            Self::Read(record) => record.key(keys),
            Self::Counted { key, .. } | Self::Window { key, .. } => *key,
        }
    }

    /// Returns the row as a batch of its own.
    pub(crate) fn encode(self) -> Bytes {
        let of = |record: Record| [record.source.into(), record.split.into(), record.sequence.into()];
        let (kind, record, key, number, window): (i64, [i64; 3], _, _, _) = match self {
            Self::Read(record) => (0, of(record), 0, 0, 0),
            Self::Counted { record, key, count } => (1, of(record), key, count, 0),
            Self::Window { key, window, count } => (2, [0; 3], key, count, window),
        };
        let fields = [kind, record[0], record[1], record[2], key.into(), number.into(), window];
        Bytes::copy_from_slice(fields.map(i64::to_be_bytes).as_flattened())
    }

    pub(crate) fn decode(bytes: &[u8]) -> Self {
        let field = |at: usize| i64::from_be_bytes(std::array::from_fn(|byte| bytes[8 * at + byte]));
        let record = Record { source: field(1) as u8, split: field(2) as u16, sequence: field(3) as u16 };
        let (key, count) = (field(4) as u16, field(5) as u32);
        match field(0) {
            0 => Self::Read(record),
            1 => Self::Counted { record, key, count },
            _ => Self::Window { key, window: field(6), count },
        }
    }
}

pub(crate) fn key_group(key: u16, max_parallelism: u32) -> KeyGroup {
    key_group_for_key(&key.to_be_bytes(), max_parallelism)
}

/// Key of an entry of keyed state.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum StateKey {
    /// Number of records of a key.
    Count(u16),
    /// Next expected record of a split for a key.
    Next { key: u16, source: u8, split: u16 },
    /// Records of an open window.
    Window { key: u16, window: i64 },
    /// The timer at the end of a window.
    Timer { key: u16, window: i64 },
}

impl StateKey {
    pub(crate) fn key(&self) -> u16 {
        match self {
            Self::Count(key) | Self::Next { key, .. } | Self::Window { key, .. } | Self::Timer { key, .. } => *key,
        }
    }
}

/// Entries by key; `None` marks a deleted one.
pub(crate) type Entries = BTreeMap<StateKey, Option<u32>>;

/// A segment of keyed state that is not written yet.
#[derive(Debug)]
pub(crate) struct Sealed {
    pub(crate) entries: Entries,
    /// Whether it holds the full state, rather than changes.
    pub(crate) base: bool,
}

/// Returns the entries of a range of key groups.
pub(crate) fn within(
    entries: &Entries,
    key_groups: KeyGroupRange,
    max_parallelism: u32,
) -> impl Iterator<Item = (StateKey, Option<u32>)> {
    let inside = move |key: &StateKey| key_groups.contains(key_group(key.key(), max_parallelism));
    entries.iter().filter(move |(key, _)| inside(key)).map(|(key, value)| (key.clone(), *value))
}

/// A split as the JobMaster passes it on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Split {
    pub(crate) source: u8,
    pub(crate) number: u16,
}

impl Split {
    pub(crate) fn encode(self) -> Vec<u8> {
        let number = self.number.to_be_bytes();
        vec![self.source, number[0], number[1]]
    }

    pub(crate) fn decode(bytes: &[u8]) -> Self {
        assert_eq!(bytes.len(), 3, "a split came back as it was listed");
        Self { source: bytes[0], number: u16::from_be_bytes([bytes[1], bytes[2]]) }
    }
}

/// Encodes the position at which reading resumes in a split.
pub(crate) fn encode_offset(sequence: u16) -> Bytes {
    Bytes::copy_from_slice(&sequence.to_be_bytes())
}

pub(crate) fn decode_offset(offset: &[u8]) -> u16 {
    match offset {
        [] => 0,
        [high, low] => u16::from_be_bytes([*high, *low]),
        other => panic!("an offset of {} bytes", other.len()),
    }
}
