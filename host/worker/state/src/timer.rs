//! Timers as the keys of a segment: one byte for the clock (0 event time, 1 processing time), the timestamp big-endian
//! with its sign bit flipped, the length of the key as `u32`, the key, the namespace. So they are sorted by time.

use millrace_types::{EventTime, Timer, TimerClock};

use crate::address::split_state_key;
use crate::segment::{SegmentError, SegmentFault};

pub(crate) const CLOCKS: [TimerClock; 2] = [TimerClock::EventTime, TimerClock::ProcessingTime];

/// Greater than every timer.
pub(crate) const END: [u8; 1] = [2];

/// The fields of a timer.
#[derive(Debug, Clone, Copy)]
pub struct TimerKey<'a> {
    pub clock: TimerClock,
    pub timestamp: EventTime,
    pub key: &'a [u8],
    pub namespace: &'a [u8],
}

impl<'a> TimerKey<'a> {
    pub fn of(timer: &'a Timer) -> Self {
        Self { clock: timer.clock(), timestamp: timer.timestamp(), key: timer.key(), namespace: timer.namespace() }
    }

    pub(crate) fn to_timer(self) -> Timer {
        Timer::new(self.clock, self.timestamp, self.key, self.namespace)
    }

    /// Replaces the content of `bytes`.
    pub(crate) fn encode(self, bytes: &mut Vec<u8>) {
        bytes.clear();
        bytes.push(self.clock as u8);
        bytes.extend_from_slice(&(self.timestamp ^ i64::MIN).to_be_bytes());
        bytes.extend_from_slice(&(self.key.len() as u32).to_le_bytes());
        bytes.extend_from_slice(self.key);
        bytes.extend_from_slice(self.namespace);
    }

    #[inline]
    pub(crate) fn decode(bytes: &'a [u8]) -> Result<Self, SegmentError> {
        let decoded = bytes.split_first_chunk::<9>().and_then(|([clock, timestamp @ ..], rest)| {
            let (clock, (key, namespace)) = (*CLOCKS.get(usize::from(*clock))?, split_state_key(rest)?);
            Some(Self { clock, timestamp: i64::from_be_bytes(*timestamp) ^ i64::MIN, key, namespace })
        });
        let malformed = || SegmentFault::Malformed { part: "key", offset: 0, reason: "it is not a timer" };
        decoded.ok_or_else(|| malformed().of("with the timers"))
    }
}
