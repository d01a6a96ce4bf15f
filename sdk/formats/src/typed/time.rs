//! Dates and times as ISO 8601 text, in the Gregorian calendar for all years and without leap seconds.
//!
//! Files have dates beyond the range of the usual libraries, so this module does its own arithmetic.

use super::text::put_integer;

pub const SECONDS_PER_DAY: i64 = 86_400;
const NANOS_PER_SECOND: i64 = 1_000_000_000;

/// The calendar repeats after 400 years. Counted from the 1st of March, a leap day is the last day of its year.
const DAYS_PER_ERA: i64 = 146_097;
const DAYS_FROM_MARCH_OF_YEAR_0: i64 = 719_468;

/// Maximum number of digits of a year. The seconds of all such years fit 64 bits.
const YEAR_DIGITS_MAX: usize = 9;

/// Returns the year, month and day of a number of days since 1970.
#[inline]
pub fn civil_date(days: i64) -> (i64, u32, u32) {
    let days = days + DAYS_FROM_MARCH_OF_YEAR_0;
    let (era, of_era) = (days.div_euclid(DAYS_PER_ERA), days.rem_euclid(DAYS_PER_ERA) as u32);
    let year = (of_era - of_era / 1_460 + of_era / 36_524 - of_era / 146_096) / 365;
    let of_year = of_era - (365 * year + year / 4 - year / 100);
    let from_march = (5 * of_year + 2) / 153;
    let month = (from_march + 2) % 12 + 1;
    (era * 400 + i64::from(year) + i64::from(month <= 2), month, of_year - (153 * from_march + 2) / 5 + 1)
}

fn days_of(year: i64, month: u32, day: u32) -> i64 {
    let year = year - i64::from(month <= 2);
    let (era, year) = (year.div_euclid(400), year.rem_euclid(400));
    let of_year = i64::from((153 * ((month + 9) % 12) + 2) / 5 + day) - 1;
    era * DAYS_PER_ERA + 365 * year + year / 4 - year / 100 + of_year - DAYS_FROM_MARCH_OF_YEAR_0
}

/// Splits a count of fractions of a second, with this many digits, into seconds and nanoseconds.
#[inline]
pub fn split_instant(count: i64, digits: u8) -> (i64, u32) {
    let per_second = 10_i64.pow(digits.into());
    (count.div_euclid(per_second), (count.rem_euclid(per_second) * (NANOS_PER_SECOND / per_second)) as u32)
}

#[inline]
fn pair(number: u32) -> [u8; 2] {
    [b'0' + (number / 10 % 10) as u8, b'0' + (number % 10) as u8]
}

/// Appends `2026-01-31`. Years outside 0 to 9999 have a sign.
#[inline]
pub fn put_date(out: &mut Vec<u8>, days: i64) {
    let (year, month, day) = civil_date(days);
    if !(0..10_000).contains(&year) {
        out.push(if year < 0 { b'-' } else { b'+' });
        if year.abs() >= 10_000 {
            put_integer(out, year.abs() / 10_000);
        }
    }
    let year = (year.abs() % 10_000) as u32;
    let ([a, b], [c, d], [e, f], [g, h]) = (pair(year / 100), pair(year), pair(month), pair(day));
    out.extend_from_slice(&[a, b, c, d, b'-', e, f, b'-', g, h]);
}

/// Appends `08:00:00.5`, without zeros at the end of the fraction.
#[inline]
pub fn put_time(out: &mut Vec<u8>, second_of_day: u32, nanos: u32) {
    let ([a, b], [c, d], [e, f]) =
        (pair(second_of_day / 3_600), pair(second_of_day / 60 % 60), pair(second_of_day % 60));
    out.extend_from_slice(&[a, b, b':', c, d, b':', e, f]);
    if nanos > 0 {
        out.push(b'.');
    }
    let (mut rest, mut unit) = (nanos, NANOS_PER_SECOND as u32 / 10);
    while rest > 0 {
        out.push(b'0' + (rest / unit) as u8);
        (rest, unit) = (rest % unit, unit / 10);
    }
}

/// Appends a time that is given in fractions of a second with this many digits.
///
/// # Errors
/// If it does not lie within a day.
pub fn put_time_of_day(out: &mut Vec<u8>, count: i64, digits: u8) -> Result<(), String> {
    let (seconds, nanos) = split_instant(count, digits);
    if !(0..SECONDS_PER_DAY).contains(&seconds) {
        return Err(format!("{seconds} seconds are not a time of day"));
    }
    put_time(out, seconds as u32, nanos);
    Ok(())
}

/// Appends `2026-01-31T08:00:00.123456`, and a `Z` if it is in UTC.
#[inline]
pub fn put_timestamp(out: &mut Vec<u8>, seconds: i64, nanos: u32, is_utc: bool) {
    put_date(out, seconds.div_euclid(SECONDS_PER_DAY));
    out.push(b'T');
    put_time(out, seconds.rem_euclid(SECONDS_PER_DAY) as u32, nanos);
    if is_utc {
        out.push(b'Z');
    }
}

/// The unread rest of a date or a time. Each method returns `None` if the text is wrong.
pub(super) struct TimeText<'a>(pub &'a [u8]);

impl TimeText<'_> {
    /// Takes a date, and returns its days since 1970.
    pub fn date(&mut self) -> Option<i64> {
        let sign = self.sign();
        let count = if sign.is_some() { self.digits() } else { 4 };
        let year = self.number(count).filter(|_| (4..=YEAR_DIGITS_MAX).contains(&count))?;
        let (year, month, day) = (sign.unwrap_or(1) * i64::from(year), self.after(b'-', 12)?, self.after(b'-', 31)?);
        let days = days_of(year, month, day);
        (month > 0 && day > 0 && (day <= 28 || civil_date(days) == (year, month, day))).then_some(days)
    }

    /// Takes a time, and returns its second of the day and its nanoseconds. The seconds may be left out.
    pub fn time(&mut self) -> Option<(i64, u32)> {
        let minutes = self.number(2).filter(|hour| *hour < 24)? * 60 + self.after(b':', 59)?;
        if !self.0.starts_with(b":") {
            return Some((i64::from(minutes * 60), 0));
        }
        let seconds = i64::from(minutes * 60 + self.after(b':', 59)?);
        if !self.skip(b".") {
            return Some((seconds, 0));
        }
        let count = Some(self.digits()).filter(|count| (1..=9).contains(count))?;
        Some((seconds, self.number(count)? * 10_u32.pow(9 - count as u32)))
    }

    /// Takes a date and a time, and returns their seconds since 1970 and their nanoseconds.
    pub fn timestamp(&mut self) -> Option<(i64, u32)> {
        let days = self.date().filter(|_| self.skip(b"Tt "))?;
        self.time().map(|(seconds, nanos)| (days * SECONDS_PER_DAY + seconds, nanos))
    }

    /// Takes `Z`, `+01`, `+0100` or `+01:00`, and returns the seconds that the zone is ahead of UTC.
    pub fn offset(&mut self) -> Option<i64> {
        if self.skip(b"Zz") {
            return Some(0);
        }
        let (sign, hours) = (self.sign()?, self.number(2).filter(|hours| *hours < 24)?);
        let minutes = if self.skip(b":") || !self.0.is_empty() { self.number(2).filter(|it| *it < 60)? } else { 0 };
        Some(sign * i64::from(hours * 3_600 + minutes * 60))
    }

    fn sign(&mut self) -> Option<i64> {
        if self.skip(b"-") { Some(-1) } else { self.skip(b"+").then_some(1) }
    }

    fn skip(&mut self, any: &[u8]) -> bool {
        self.0.split_first().filter(|(first, _)| any.contains(first)).map(|(_, rest)| self.0 = rest).is_some()
    }

    fn digits(&self) -> usize {
        self.0.iter().take_while(|byte| byte.is_ascii_digit()).count()
    }

    fn number(&mut self, count: usize) -> Option<u32> {
        let digits;
        (digits, self.0) = self.0.split_at_checked(count)?;
        digits.iter().try_fold(0_u32, |sum, digit| sum.checked_mul(10)?.checked_add(char::from(*digit).to_digit(10)?))
    }

    /// Takes a separator and two digits.
    fn after(&mut self, separator: u8, max: u32) -> Option<u32> {
        self.skip(&[separator]).then(|| self.number(2))?.filter(|number| *number <= max)
    }
}
