//! The timers of one operator and clock.

use millrace_types::{EventTime, KeyGroupRange, Timer, TimerClock};

use super::buffer;
use crate::key::Key;
use crate::limits::StateLimits;
use crate::merge::timers_of;
use crate::packed::PackedMap;
use crate::segment::cache::NodeCache;
use crate::segment::cursor::{Cursor, Merger};
use crate::segment::floors::Floors;
use crate::segment::{Segment, SegmentError};
use crate::store::Growth;
use crate::timer::{END, TimerKey};

/// Maximum length of the timers that are taken at once, in bytes, unless a single one exceeds it.
const DUE_BYTES_MAX: usize = 1024 * 1024;

/// The changes since the last flush.
#[derive(Default)]
pub(super) struct TimerBuffer {
    pub changes: PackedMap,
    pub bytes: u64,
    /// The runs have no pending timer below this key.
    pub floor: Vec<u8>,
    /// About how many of their timers have fired or were dropped.
    pub fired: u64,
}

pub(super) struct Timers {
    pub clock: TimerClock,
    pub buffer: TimerBuffer,
    /// No timer is earlier; `None`: there is none. It spares most watermarks a read.
    pub earliest: Option<EventTime>,
}

impl Timers {
    pub fn change(&mut self, timestamp: EventTime, encoded: &[u8], is_set: bool) {
        let old_len = self.buffer.changes.set(encoded, &[], !is_set);
        self.buffer.bytes = Growth::of(encoded, old_len, Some(0)).applied_to(self.buffer.bytes);
        if is_set {
            self.earliest = Some(self.earliest.map_or(timestamp, |earliest| earliest.min(timestamp)));
        }
    }

    /// Removes and returns the first timers up to a time, in order.
    pub fn due(
        &mut self,
        segments: &[Segment],
        key_groups: KeyGroupRange,
        cache: &NodeCache,
        upto: EventTime,
        count_max: usize,
    ) -> Result<Vec<Timer>, SegmentError> {
        let stored =
            timers_of(segments, self.clock, upto, &mut Floors::new(key_groups, &self.buffer.floor), Some(cache))?;
        let mut timers = Merger::new(vec![buffer::cursor(&self.buffer.changes, &[]), Box::new(stored)])?;
        let (mut due, mut bytes) = (Vec::new(), 0);
        self.earliest = None;
        while let Some(encoded) = timers.key() {
            let timer = TimerKey::decode(encoded)?;
            if timer.timestamp > upto || due.len() >= count_max || bytes >= DUE_BYTES_MAX {
                self.earliest = Some(timer.timestamp);
                break;
            }
            if timers.value().is_some() {
                bytes += encoded.len();
                due.push(timer.to_timer());
            }
            timers.advance()?;
        }
        let next = timers.key().unwrap_or(&END).to_vec();
        drop(timers);
        self.buffer.fired += due.len() as u64;
        self.end_below(next);
        Ok(due)
    }

    /// Ends all timers below a key.
    pub fn end_below(&mut self, floor: Vec<u8>) {
        let buffer = &mut self.buffer;
        let ended = buffer.changes.from(&[]).take_while(|change| change.key < floor.as_slice());
        for (key, is_delete) in ended.map(|change| (Key::from(change.key), change.is_marked)).collect::<Vec<_>>() {
            buffer.changes.remove(key.as_slice());
            buffer.bytes -= StateLimits::cost(key.as_slice(), 0);
            buffer.fired = buffer.fired.saturating_add_signed(if is_delete { 1 } else { -1 });
        }
        if floor > buffer.floor {
            buffer.floor = floor;
        }
    }
}
