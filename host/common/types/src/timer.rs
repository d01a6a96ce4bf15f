//! Timers, as the task, its state and its snapshots keep them.

use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

use crate::time::EventTime;

/// Sizes of the fields after key and namespace: the length of the key, the timestamp and the clock.
const LEN_BYTES: usize = 4;
const TIME_BYTES: usize = 8;
const CLOCK_BYTES: usize = 1;

/// Maximum length of a timer that is stored inline, in bytes. With the length and the enum tag, it fills four words.
const SHORT_BYTES_MAX: usize = 30;

/// The clock that a timer follows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TimerClock {
    /// The operator's watermark.
    EventTime,
    /// The wall clock.
    ProcessingTime,
}

/// A timer of an operator; cheap to clone. Timers of one clock are ordered by the time at which they fire.
#[derive(Clone, PartialEq, Eq)]
pub struct Timer(TimerBytes);

/// An encoded timer. Most timers are short and are stored inline. This saves many allocations at a barrier, where
/// windows hand over a timer for each key.
#[derive(Clone, PartialEq, Eq)]
enum TimerBytes {
    Short { len: u8, bytes: [u8; SHORT_BYTES_MAX] },
    Long(Arc<[u8]>),
}

/// A timer that was set or removed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct TimerUpdate {
    pub timer: Timer,
    /// True if the timer was set, false if it fired or was deleted.
    pub set: bool,
}

impl Timer {
    /// Creates a timer for a timestamp, in milliseconds since 1970-01-01T00:00:00Z. The namespace distinguishes timers
    /// with the same key and timestamp.
    pub fn new(clock: TimerClock, timestamp: EventTime, key: &[u8], namespace: &[u8]) -> Self {
        let mut bytes = Vec::new();
        Self::write(clock, timestamp, key, namespace, &mut bytes);
        Self::from_written(&bytes)
    }

    /// Encodes a timer as its lookup key for a table. Replaces the content of `out`.
    #[inline]
    pub fn write(clock: TimerClock, timestamp: EventTime, key: &[u8], namespace: &[u8], out: &mut Vec<u8>) {
        out.clear();
        out.reserve(key.len() + namespace.len() + LEN_BYTES + TIME_BYTES + CLOCK_BYTES);
        out.extend_from_slice(key);
        out.extend_from_slice(namespace);
        // A key is part of a record, and records are shorter than 4 GiB.
        out.extend_from_slice(&(key.len() as u32).to_le_bytes());
        out.extend_from_slice(&timestamp.to_le_bytes());
        out.push(u8::from(clock == TimerClock::ProcessingTime));
    }

    /// Creates a timer from the bytes that [`Self::write`] wrote.
    #[inline]
    pub fn from_written(written: &[u8]) -> Self {
        let mut bytes = [0; SHORT_BYTES_MAX];
        let Some(place) = bytes.get_mut(..written.len()) else { return Self(TimerBytes::Long(written.into())) };
        place.copy_from_slice(written);
        Self(TimerBytes::Short { len: written.len() as u8, bytes })
    }

    /// Returns the timer as [`Self::write`] encodes it.
    #[inline]
    pub fn bytes(&self) -> &[u8] {
        match &self.0 {
            TimerBytes::Short { len, bytes } => bytes.get(..usize::from(*len)).unwrap_or_default(),
            TimerBytes::Long(bytes) => bytes,
        }
    }

    #[inline]
    fn parts(&self) -> (TimerClock, EventTime, &[u8], &[u8]) {
        let (clock, rest) = self.bytes().split_last().unwrap_or((&0, &[]));
        let (rest, timestamp) = rest.split_last_chunk::<TIME_BYTES>().unwrap_or((&[], &[0; TIME_BYTES]));
        let (rest, len) = rest.split_last_chunk::<LEN_BYTES>().unwrap_or((&[], &[0; LEN_BYTES]));
        let (key, namespace) = rest.split_at_checked(u32::from_le_bytes(*len) as usize).unwrap_or_default();
        let clock = if *clock == 0 { TimerClock::EventTime } else { TimerClock::ProcessingTime };
        (clock, EventTime::from_le_bytes(*timestamp), key, namespace)
    }

    #[inline]
    pub fn clock(&self) -> TimerClock {
        self.parts().0
    }

    /// Returns when the timer fires.
    #[inline]
    pub fn timestamp(&self) -> EventTime {
        self.parts().1
    }

    #[inline]
    pub fn key(&self) -> &[u8] {
        self.parts().2
    }

    /// Returns the namespace, which distinguishes timers with the same key and timestamp.
    #[inline]
    pub fn namespace(&self) -> &[u8] {
        self.parts().3
    }

    /// Returns the length of key and namespace.
    #[inline]
    pub fn byte_len(&self) -> usize {
        self.bytes().len() - LEN_BYTES - TIME_BYTES - CLOCK_BYTES
    }
}

impl Ord for Timer {
    fn cmp(&self, other: &Self) -> Ordering {
        self.parts().cmp(&other.parts())
    }
}

impl PartialOrd for Timer {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Debug for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (clock, timestamp, key, namespace) = self.parts();
        f.debug_struct("Timer")
            .field("clock", &clock)
            .field("timestamp", &timestamp)
            .field("key", &key)
            .field("namespace", &namespace)
            .finish()
    }
}
