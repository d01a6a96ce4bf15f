//! Dates and times as ISO 8601 text, without leap seconds. A moment is its seconds since 1970, and its nanoseconds.

use crate::calendar::{DAY_SECONDS, civil_from_days, days_from_civil};
use crate::numbers::write_integer;

pub const MILLISECOND_NS: u32 = 1_000_000;
const SECOND_NS: u32 = 1_000_000_000;

/// Returns the digits of the unit in which files store a time with this many: milliseconds, microseconds or nanoseconds.
#[inline]
pub fn unit_digits(digits: u8) -> u8 {
    digits.max(1).next_multiple_of(3)
}

/// Returns the nanoseconds of the last of this many digits.
#[inline]
pub fn unit_ns(digits: u8) -> u32 {
    [SECOND_NS, 100_000_000, 10_000_000, 1_000_000, 100_000, 10_000, 1_000, 100, 10, 1][usize::from(digits.min(9))]
}

/// Returns whether keeping this many digits of a fraction deserves a warning. Losing less than a millisecond does not,
/// because a column with event time cannot have more than three digits.
#[inline]
pub fn loses_milliseconds(nanos: u32, digits: u8) -> bool {
    nanos % unit_ns(digits) >= MILLISECOND_NS
}

/// Splits a count of units, as [`unit_digits`] chooses them.
#[inline]
pub fn from_unit(count: i64, digits: u8) -> (i64, u32) {
    // Divisions by constants are much faster.
    let split = |per_second: i64| {
        (count.div_euclid(per_second), count.rem_euclid(per_second) as u32 * (SECOND_NS / per_second as u32))
    };
    match digits {
        ..=3 => split(1_000),
        4..=6 => split(1_000_000),
        _ => split(1_000_000_000),
    }
}

/// The opposite of [`from_unit`].
#[inline]
pub fn in_unit(seconds: i64, nanos: u32, digits: u8) -> Result<i64, String> {
    let unit_ns = unit_ns(unit_digits(digits));
    let count = i128::from(seconds) * i128::from(SECOND_NS / unit_ns) + i128::from(nanos / unit_ns);
    i64::try_from(count).map_err(|_| {
        "the timestamp is out of range for 64 bits at this precision; declare fewer fractional digits".to_owned()
    })
}

#[inline]
fn pair(number: u32) -> [u8; 2] {
    [b'0' + (number / 10 % 10) as u8, b'0' + (number % 10) as u8]
}

/// Appends `2026-01-31`. Years outside 0 to 9999 have a sign.
#[inline]
pub fn put_date(out: &mut Vec<u8>, days: i64) {
    let (year, month, day) = civil_from_days(days);
    if !(0..10_000).contains(&year) {
        out.push(if year < 0 { b'-' } else { b'+' });
        if year.abs() >= 10_000 {
            write_integer(year.abs() / 10_000, out);
        }
    }
    let year = (year.abs() % 10_000) as u32;
    let ([a, b], [c, d], [e, f], [g, h]) = (pair(year / 100), pair(year), pair(month), pair(day));
    out.extend_from_slice(&[a, b, c, d, b'-', e, f, b'-', g, h]);
}

/// Appends `08:00:00.5`, the time of day of a moment. Zeros at the end of the fraction are dropped, down to `digits_min`.
#[inline]
pub fn put_time(out: &mut Vec<u8>, seconds: i64, nanos: u32, digits_min: u8) {
    let second = seconds.rem_euclid(DAY_SECONDS) as u32;
    let ([a, b], [c, d], [e, f]) = (pair(second / 3_600), pair(second / 60 % 60), pair(second % 60));
    out.extend_from_slice(&[a, b, b':', c, d, b':', e, f]);
    if nanos > 0 || digits_min > 0 {
        out.push(b'.');
    }
    let (mut rest, mut digits) = (nanos, 0);
    while rest > 0 || digits < digits_min {
        out.push(b'0' + (rest / (SECOND_NS / 10)) as u8);
        (rest, digits) = (rest % (SECOND_NS / 10) * 10, digits + 1);
    }
}

/// The unread rest of a date or a time. Each method returns `None` if the text is wrong.
pub struct TimeText<'a> {
    rest: &'a [u8],
    /// Flink's dialect, in which a number may lack its leading zero, and a long year its sign.
    is_flink: bool,
}

impl<'a> TimeText<'a> {
    #[inline]
    pub fn new(text: &'a str, is_flink: bool) -> Self {
        Self { rest: text.as_bytes(), is_flink }
    }

    #[inline]
    pub fn has_ended(&self) -> bool {
        self.rest.is_empty()
    }

    /// Takes a date, and returns its days since 1970.
    #[inline]
    pub fn date(&mut self) -> Option<i64> {
        let sign = self.sign();
        // The seconds of all such years fit 64 bits, and in Flink's dialect their microseconds nearly do.
        let digits_max = if self.is_flink { 6 } else { sign.map_or(4, |_| 9) };
        let year = sign.unwrap_or(1) * i64::from(self.number(4, digits_max)?);
        let (month, day) = (self.after(b'-', 12)?, self.after(b'-', 31)?);
        let days = days_from_civil(year, month, day);
        (month > 0 && day > 0 && (day <= 28 || civil_from_days(days).2 == day)).then_some(days)
    }

    /// Takes a time, and returns its second of the day and its nanoseconds. The seconds may be left out.
    #[inline]
    pub fn time(&mut self) -> Option<(i64, u32)> {
        let minutes = self.two_digits(23)? * 60 + self.after(b':', 59)?;
        if !self.skip(b":") {
            return Some((i64::from(minutes * 60), 0));
        }
        let seconds = i64::from(minutes * 60 + self.two_digits(59)?);
        if !self.skip(b".") {
            return Some((seconds, 0));
        }
        let length = self.rest.len();
        Some((seconds, self.number(1, 9)? * unit_ns((length - self.rest.len()) as u8)))
    }

    #[inline]
    pub fn timestamp(&mut self) -> Option<(i64, u32)> {
        let days = self.date().filter(|_| self.skip(if self.is_flink { b"T " } else { b"Tt " }))?;
        self.time().map(|(seconds, nanos)| (days * DAY_SECONDS + seconds, nanos))
    }

    /// Takes a timestamp, and returns it in UTC. Unless it `needs_zone`, it may end without one.
    #[inline]
    pub fn moment(&mut self, needs_zone: bool) -> Option<(i64, u32)> {
        let (seconds, nanos) = self.timestamp()?;
        Some((seconds - if self.has_ended() && !needs_zone { 0 } else { self.offset()? }, nanos))
    }

    /// Takes `Z`, `+01`, `+0100` or `+01:00`, and returns the seconds that the zone is ahead of UTC.
    pub fn offset(&mut self) -> Option<i64> {
        if self.skip(if self.is_flink { b"Z" } else { b"Zz" }) {
            return Some(0);
        }
        let (sign, hours) = (self.sign()?, self.two_digits(if self.is_flink { 18 } else { 23 })?);
        let minutes = if self.skip(b":") || !self.has_ended() { self.two_digits(59)? } else { 0 };
        Some(sign * i64::from(hours * 3_600 + minutes * 60))
    }

    fn sign(&mut self) -> Option<i64> {
        if self.skip(b"-") { Some(-1) } else { self.skip(b"+").then_some(1) }
    }

    #[inline]
    fn skip(&mut self, any: &[u8]) -> bool {
        let next = self.rest.split_first().filter(|(first, _)| any.iter().any(|byte| byte == *first));
        next.map(|(_, rest)| self.rest = rest).is_some()
    }

    #[inline]
    fn number(&mut self, digits_min: usize, digits_max: usize) -> Option<u32> {
        let count = self.rest.iter().take(digits_max).take_while(|byte| byte.is_ascii_digit()).count();
        let digits = self.rest.split_off(..count).filter(|_| count >= digits_min)?;
        Some(digits.iter().fold(0, |number, digit| number * 10 + u32::from(digit - b'0')))
    }

    #[inline]
    fn two_digits(&mut self, max: u32) -> Option<u32> {
        self.number(2 - usize::from(self.is_flink), 2).filter(|number| *number <= max)
    }

    #[inline]
    fn after(&mut self, separator: u8, max: u32) -> Option<u32> {
        self.skip(&[separator]).then(|| self.two_digits(max))?
    }
}
