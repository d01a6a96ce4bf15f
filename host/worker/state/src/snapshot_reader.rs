//! Reads a subtask's keyed state and timers from a snapshot, without restoring it.

use millrace_types::{EventTime, KeyGroupRange, key_group_for_key};

use crate::address::{append_address, split_address, split_state_key, state_key, without_sub_key};
use crate::merge::{entries_from, states_of, timers_of};
use crate::segment::cursor::Cursor;
use crate::segment::floors::Floors;
use crate::segment::{Segment, SegmentError, SegmentInput};
use crate::timer::{CLOCKS, TimerKey};

/// An entry of a keyed state.
#[derive(Debug, Clone, Copy)]
pub struct StoredEntry<'a> {
    pub state: &'a str,
    pub key: &'a [u8],
    pub sub_key: &'a [u8],
    pub value: &'a [u8],
    /// Whether the value begins with its expiry.
    pub expires: bool,
}

pub struct SnapshotReader {
    segments: Vec<Segment>,
    /// What the addresses of the wanted entries begin with.
    prefix: Vec<u8>,
}

impl SnapshotReader {
    /// Opens a subtask's segments, for one key or for all.
    pub fn open(inputs: Vec<SegmentInput>, max_parallelism: u32, key: Option<&[u8]>) -> Result<Self, SegmentError> {
        let mut key_groups = KeyGroupRange { start: 0, end: u16::MAX };
        let mut prefix = Vec::new();
        if let Some(key) = key {
            let group = key_group_for_key(key, max_parallelism.max(1)).0;
            key_groups = KeyGroupRange { start: group, end: group };
            append_address(group, &state_key(key, &[]), &mut prefix);
        }
        Ok(Self { segments: Segment::open_all(inputs, key_groups, max_parallelism)?, prefix })
    }

    /// Visits the entries, those of one key together and by state. Returns false as soon as `visit` does.
    pub fn entries(&self, mut visit: impl FnMut(StoredEntry<'_>) -> bool) -> Result<bool, SegmentError> {
        let states = states_of(&self.segments);
        let cursors = states.iter().map(|state| entries_from(&self.segments, &state.name, &self.prefix));
        let mut cursors = cursors.collect::<Result<Vec<_>, _>>()?;
        loop {
            let next = cursors.iter().enumerate().filter_map(|(at, cursor)| Some((at, cursor.key()?)));
            let Some((at, address)) = next.min_by_key(|(_, address)| without_sub_key(address)) else { return Ok(true) };
            if !address.starts_with(&self.prefix) {
                if *address > *self.prefix {
                    return Ok(true);
                }
            } else if let (Some((key, sub_key)), Some(value)) =
                (split_state_key(split_address(address).1), cursors[at].value())
                && !visit(StoredEntry { state: &states[at].name, key, sub_key, value, expires: states[at].expires })
            {
                return Ok(false);
            }
            cursors[at].advance()?;
        }
    }

    /// Visits the timers by clock and time, also those of other keys in the key's group. Returns false as soon as
    /// `visit` does.
    pub fn timers(&self, mut visit: impl FnMut(TimerKey<'_>) -> bool) -> Result<bool, SegmentError> {
        for clock in CLOCKS {
            let mut timers = timers_of(&self.segments, clock, EventTime::MAX, &mut Floors::default(), None)?;
            while let Some(timer) = timers.key() {
                if timers.value().is_some() && !visit(TimerKey::decode(timer)?) {
                    return Ok(false);
                }
                timers.advance()?;
            }
        }
        Ok(true)
    }
}
