//! Dates, times and timestamps in SQL's own spelling.

use millrace_formats::date_pattern::write_fraction;

use crate::calendar::{DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS, civil_from_days, days_from_civil, days_in_month};
use crate::numerals::{all_digits, write_padded};

fn number(text: &str, least: u32, most: u32) -> Option<u32> {
    text.parse().ok().filter(|number| all_digits(text) && (least..=most).contains(number))
}

/// The month and the day may be missing, and what follows a space is ignored.
pub fn parse_date(text: &str) -> Option<i64> {
    let mut parts = text.trim_ascii().split(' ').next()?.splitn(3, '-');
    let year = number(parts.next()?, 0, 9999)?.into();
    let month = number(parts.next().unwrap_or("1"), 1, 12)?;
    let day = number(parts.next().unwrap_or("1"), 1, days_in_month(year, month))?;
    Some(days_from_civil(year, month, day))
}

/// Returns the milliseconds of the day and the nanoseconds after them. Minutes and seconds may be missing.
pub fn parse_time(text: &str) -> Option<(i64, u32)> {
    let (clock, fraction) = text.split_once('.').unwrap_or((text, ""));
    let mut parts = clock.splitn(3, ':');
    let hours = number(parts.next()?, 0, 23)?;
    let minutes = number(parts.next().unwrap_or("0"), 0, 59)?;
    let seconds = number(parts.next().or((clock == text).then_some("0"))?, 0, 59)?;
    let nanos = parse_fraction(fraction)?;
    Some((i64::from(((hours * 60 + minutes) * 60 + seconds) * 1000 + nanos / 1_000_000), nanos % 1_000_000))
}

/// Returns the nanoseconds of the digits after a point.
pub fn parse_fraction(digits: &str) -> Option<u32> {
    match digits.len() {
        0 => Some(0),
        length @ 1..=9 => Some(number(digits, 0, u32::MAX)? * 10u32.pow(9 - length as u32)),
        _ => None,
    }
}

/// As in Java, a day up to 31 that the month does not have is its last one, and 24:00:00 begins the next day.
pub fn parse_timestamp(text: &str) -> Option<(i64, u32)> {
    timestamp(text, days_in_month)
}

/// As in JDBC, a day that the month does not have is in the next one.
pub fn parse_jdbc_timestamp(text: &str) -> Option<(i64, u32)> {
    timestamp(text.trim_ascii(), |_, _| 31)
}

fn timestamp(text: &str, last_day: fn(i64, u32) -> u32) -> Option<(i64, u32)> {
    let (date, time) = text.split_once(' ').unwrap_or((text, "0:0:0"));
    let mut parts = date.splitn(3, '-');
    let year = number(parts.next().filter(|year| year.len() == 4)?, 0, 9999)?.into();
    let month = number(parts.next()?, 1, 12)?;
    let day = number(parts.next()?, 1, 31)?.min(last_day(year, month));
    let clock = time.split('.').next()?;
    if clock.split(':').count() != 3 || clock.split(':').any(|field| field.len() > 2) {
        return None;
    }
    let (ms, nanos) = if time == "24:00:00" { (DAY_MS, 0) } else { parse_time(time)? };
    Some((days_from_civil(year, month, day) * DAY_MS + ms, nanos))
}

pub fn write_date(days: i64, out: &mut String) {
    let (year, month, day) = civil_from_days(days);
    write_padded(year, 4, out);
    for part in [month, day] {
        out.push('-');
        write_padded(part.into(), 2, out);
    }
}

/// Writes the time of day with `digits` after the point.
pub fn write_time(ms: i64, nanos: u32, digits: u8, out: &mut String) {
    let ms = ms.rem_euclid(DAY_MS);
    write_padded(ms / HOUR_MS, 2, out);
    for part in [ms / MINUTE_MS, ms / SECOND_MS] {
        out.push(':');
        write_padded(part % 60, 2, out);
    }
    if digits > 0 {
        out.push('.');
        write_fraction(ms, nanos, digits.into(), out);
    }
}

pub fn write_timestamp(ms: i64, nanos: u32, digits: u8, out: &mut String) {
    write_date(ms.div_euclid(DAY_MS), out);
    out.push(' ');
    write_time(ms, nanos, digits, out);
}
