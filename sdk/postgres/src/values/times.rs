//! Dates and times of the years 1 to 9999, in ISO's spelling, and time zones.

use jiff::Timestamp;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use millrace_formats::calendar::{civil_from_days, days_from_civil, days_in_month};

use crate::error::{Result, unsupported};

pub const SECOND_US: i64 = 1_000_000;
pub const MINUTE_US: i64 = 60 * SECOND_US;
pub const HOUR_US: i64 = 60 * MINUTE_US;
pub const DAY_US: i64 = 24 * HOUR_US;
/// 0001-01-01 to 9999-12-31.
const DAYS: std::ops::RangeInclusive<i64> = -719_162..=2_932_896;

pub fn beyond_calendar<T>() -> Result<T> {
    unsupported("times before the year 1 or after 9999")
}

pub fn check_days(days: i64) -> Result<i64> {
    if DAYS.contains(&days) { Ok(days) } else { beyond_calendar() }
}

pub fn check_moment(us: i64) -> Result<i64> {
    check_days(us.div_euclid(DAY_US)).map(|_| us)
}

#[derive(Clone)]
pub struct Zone(TimeZone);

impl Zone {
    pub const UTC: Self = Self(TimeZone::UTC);

    /// Refuses abbreviations such as `CET`, which PostgreSQL takes for a zone in some places and for an offset in others.
    pub fn named(name: &str) -> Result<Self> {
        let upper = name.to_ascii_uppercase();
        let zone = match upper.strip_prefix("UTC").or(upper.strip_prefix("GMT")) {
            Some("") => Some(TimeZone::UTC),
            Some(offset) if offset.len() > "+00".len() && !offset.contains(':') => None,
            // As in POSIX, the sign is that of the way to UTC.
            Some(offset) => {
                offset_s(offset).and_then(|west| Offset::from_seconds(-west as i32).ok()).map(TimeZone::fixed)
            }
            None => TimeZone::get(name).ok().filter(|zone| name.contains('/') && !zone.is_unknown()),
        };
        zone.map(Self).map_or_else(
            || unsupported(format_args!("the time zone \"{name:.80}\"; use a name such as Europe/Paris")),
            Ok,
        )
    }

    pub fn place(&self) -> Option<&str> {
        self.0.iana_name().filter(|name| name.contains('/'))
    }

    fn instant(us: i64) -> Timestamp {
        Timestamp::from_second(us.div_euclid(SECOND_US)).unwrap_or(Timestamp::MAX)
    }

    pub fn offset_us(&self, instant: i64) -> i64 {
        i64::from(self.0.to_offset(Self::instant(instant)).seconds()) * SECOND_US
    }

    pub fn to_local(&self, instant: i64) -> Result<i64> {
        check_moment(instant + self.offset_us(instant))
    }

    /// Of the two instants that a time near a change of the clocks could be, PostgreSQL takes the later one.
    pub fn to_instant(&self, local: i64) -> Result<i64> {
        let civil = Offset::UTC.to_datetime(Self::instant(check_moment(local)?));
        let (AmbiguousOffset::Unambiguous { offset }
        | AmbiguousOffset::Gap { before: offset, .. }
        | AmbiguousOffset::Fold { after: offset, .. }) = self.0.to_ambiguous_timestamp(civil).offset();
        check_moment(local - i64::from(offset.seconds()) * SECOND_US)
    }
}

/// Takes up to `length_max` digits.
fn number(rest: &mut &str, length_max: usize) -> Option<i64> {
    let (digits, after) = rest.split_at(rest.bytes().take(length_max).take_while(u8::is_ascii_digit).count());
    *rest = after;
    digits.parse().ok()
}

fn after(rest: &mut &str, separator: char) -> Option<i64> {
    *rest = rest.strip_prefix(separator)?;
    number(rest, 2).filter(|number| *number < 60)
}

pub fn days_of(year: i64, month: i64, day: i64) -> Option<i64> {
    let is_valid = (1..=9999).contains(&year) && (1..=12).contains(&month);
    (is_valid && (1..=days_in_month(year, month as u32).into()).contains(&day))
        .then(|| days_from_civil(year, month as u32, day as u32))
}

/// Takes `H:MM`, with optional seconds and their fraction.
pub fn clock(rest: &mut &str) -> Option<i64> {
    let mut us = number(rest, 9)? * HOUR_US + after(rest, ':')? * MINUTE_US;
    if rest.starts_with(':') {
        us += after(rest, ':')? * SECOND_US;
        if let Some(digits) = rest.strip_prefix('.') {
            let fraction;
            (fraction, *rest) = rest.split_at(1 + digits.bytes().take_while(u8::is_ascii_digit).count());
            us += (fraction.parse::<f64>().ok()? * SECOND_US as f64).round_ties_even() as i64;
        }
    }
    Some(us)
}

fn offset_s(text: &str) -> Option<i64> {
    let rest = &mut text.strip_prefix(['+', '-'])?;
    let is_compact = rest.len() == 4 && !rest.contains(':');
    let mut seconds = number(rest, 2).filter(|hours| *hours < 16)? * 3600;
    if is_compact {
        seconds += number(rest, 2).filter(|minutes| *minutes < 60)? * 60;
    }
    for unit in [60, 1] {
        seconds += if rest.is_empty() { 0 } else { after(rest, ':')? * unit };
    }
    rest.is_empty().then_some(if text.starts_with('-') { -seconds } else { seconds })
}

fn stated_offset_us(text: &str) -> Option<Option<i64>> {
    match text.trim_ascii_start() {
        "" => Some(None),
        "Z" | "z" | "UTC" | "utc" | "GMT" => Some(Some(0)),
        offset => Some(Some(offset_s(offset)? * SECOND_US)),
    }
}

pub fn parse_time(mut text: &str) -> Option<i64> {
    clock(&mut text).filter(|us| *us <= DAY_US && stated_offset_us(text).is_some())
}

/// Returns the date, the time, and the offset if the text has one.
pub fn parse_moment(mut text: &str) -> Option<(i64, i64, Option<i64>)> {
    if text == "epoch" {
        return Some((0, 0, Some(0)));
    }
    let has_century = text.as_bytes().get(..4)?.iter().all(u8::is_ascii_digit);
    let days = days_of(number(&mut text, 4).filter(|_| has_century)?, after(&mut text, '-')?, after(&mut text, '-')?)?;
    let mut us = 0;
    if let [b' ' | b'T' | b't', b'0'..=b'9', ..] = text.as_bytes() {
        text = &text[1..];
        us = clock(&mut text).filter(|us| *us <= DAY_US)?;
    } else if text.starts_with('-') {
        return None;
    }
    Some((days, us, stated_offset_us(text)?))
}

pub fn date_text(days: i64) -> String {
    let (year, month, day) = civil_from_days(days);
    format!("{year:04}-{month:02}-{day:02}")
}

pub fn clock_text(us: u64) -> String {
    let seconds = us / 1_000_000;
    let fraction = format!(".{:06}", us % 1_000_000);
    format!(
        "{:02}:{:02}:{:02}{}",
        seconds / 3600,
        seconds / 60 % 60,
        seconds % 60,
        fraction.trim_end_matches(['0', '.'])
    )
}

pub fn moment_text(us: i64) -> String {
    format!("{} {}", date_text(us.div_euclid(DAY_US)), clock_text(us.rem_euclid(DAY_US).unsigned_abs()))
}

pub fn instant_text(us: i64, zone: &Zone) -> Result<String> {
    let local = zone.to_local(us)?;
    let sign = if local < us { '-' } else { '+' };
    Ok(format!("{}{sign}{}", moment_text(local), clock_text(local.abs_diff(us)).trim_end_matches(":00")))
}
