//! The time of a row, and the windows that it falls into.
//!
//! Bounds of windows are local times: windows over instants follow the session's time zone.

use millrace::{Clock, Error, Result};
use sql_scalar::{Settings, Value};

/// Where an operator finds a row's time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Time {
    /// A column with a watermark.
    Event(usize),
    /// The clock, when the row arrives.
    Processing,
    /// A column with the end of the row's window.
    WindowEnd(usize),
}

impl Time {
    pub(crate) fn clock(self) -> Clock {
        if self == Self::Processing { Clock::ProcessingTime } else { Clock::EventTime }
    }

    pub(crate) fn column(self) -> Option<usize> {
        if let Self::Event(column) | Self::WindowEnd(column) = self { Some(column) } else { None }
    }

    /// Returns the row's time on the scale of watermarks and timers.
    #[inline]
    pub(crate) fn of(self, row: &[Value], zone: &Settings, now_ms: i64) -> Result<i64> {
        match self {
            Self::Event(column) => millis(&row[column]),
            Self::Processing => Ok(now_ms),
            Self::WindowEnd(column) => Ok(closing_time(millis(&row[column])?, zone)),
        }
    }
}

#[inline]
pub(crate) fn millis(time: &Value) -> Result<i64> {
    match time {
        Value::Timestamp(millis, _) => Ok(*millis),
        _ => Err(Error::msg(
            "a row's event time is NULL; define the WATERMARK on a computed column that replaces NULL with \
             COALESCE. TO_TIMESTAMP_LTZ also gives NULL for a number that is too large: milliseconds need the \
             precision 3, and microseconds or nanoseconds have to be divided first",
        )),
    }
}

/// Returns the watermark that closes a window.
#[inline]
pub(crate) fn closing_time(end: i64, zone: &Settings) -> i64 {
    zone.last_epoch(end - 1)
}

/// Returns `window_start`, `window_end` and `window_time`.
pub(crate) fn window_columns(start: i64, end: i64, zone: &Settings) -> [Value; 3] {
    [start, end, closing_time(end, zone)].map(|millis| Value::Timestamp(millis, 0))
}

/// Windows that end every `step` milliseconds. They tumble if that is also their size.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Windows {
    pub size: i64,
    pub step: i64,
    pub offset: i64,
    /// Whether the windows grow from a common start until they have their size.
    pub is_cumulative: bool,
}

impl Windows {
    fn floor(self, time: i64, unit: i64) -> i64 {
        time - (time - self.offset).rem_euclid(unit)
    }

    /// Returns the first end of a window that is after `time`.
    pub(crate) fn first_end(self, time: i64) -> i64 {
        self.floor(time - self.size, self.step) + self.step + self.size
    }

    /// Returns the times around one that are in the same windows as it is.
    pub(crate) fn pane(self, time: i64) -> std::ops::Range<i64> {
        let mut length = self.size;
        let mut rest = self.step;
        while rest > 0 {
            (length, rest) = (rest, length % rest);
        }
        self.floor(time, length)..self.floor(time, length) + length
    }

    pub(crate) fn start_of(self, end: i64) -> i64 {
        if self.is_cumulative { self.floor(end - 1, self.size) } else { end - self.size }
    }

    /// Returns the ends of the windows that contain a time, in ascending order.
    pub(crate) fn ends(self, time: i64) -> impl Iterator<Item = i64> {
        let ends = std::iter::successors(Some(self.first_end(time)), move |end| Some(end + self.step));
        ends.take_while(move |end| self.start_of(*end) <= time)
    }
}
