//! Reads dates, times and timestamps by a column's formats, or else by their unambiguous spellings.

use super::ascii::to_ascii_forms;
use super::clocks;
use super::dates::{self, Reading};
use super::options::{Given, InvalidOption, Scope};
use super::time_formats::{Formats, is_year_day_month};
use crate::calendar::{DAY_MS, DAY_SECONDS, SECOND_MS};
use crate::date_parser::Parsed;
use crate::time::{MILLISECOND_NS, TimeText, unit_ns};
use crate::typed::Kind;

/// Converts a local time to UTC, both in milliseconds since 1970.
pub type Zone = Box<dyn Fn(i64) -> i64 + Send + Sync>;

/// Finds a zone by its name. This crate has no database of zones.
pub type FindZone = fn(&str) -> Result<Zone, String>;

/// A timestamp, the midnight of a date, or a time of day.
#[derive(Debug, Clone, Copy)]
pub struct Moment {
    pub seconds: i64,
    pub nanos: u32,
    /// Whether two of the listed formats read the text differently.
    pub is_ambiguous: bool,
}

impl Moment {
    /// Reads Flink's spelling. A `TIMESTAMP_LTZ` needs a zone. A `TIMESTAMP` that has one is converted to UTC.
    #[inline]
    pub fn parse_standard(text: &str, kind: &Kind) -> Option<Self> {
        let mut text = TimeText::new(text, true);
        let (seconds, nanos) = match kind {
            Kind::Date => (text.date()? * DAY_SECONDS, 0),
            Kind::Time(_) => text.time()?,
            _ => text.moment(!matches!(kind, Kind::Timestamp(_)))?,
        };
        text.has_ended().then_some(Self { seconds, nanos, is_ambiguous: false })
    }

    pub fn days(self) -> i64 {
        self.seconds.div_euclid(DAY_SECONDS)
    }

    /// Returns whether a type holds all digits of the fraction.
    pub fn fits(self, kind: &Kind) -> bool {
        match kind {
            Kind::Time(digits) | Kind::Timestamp(digits) | Kind::TimestampLtz(digits) => {
                self.nanos.is_multiple_of(unit_ns(*digits))
            }
            _ => true,
        }
    }
}

/// Why a text is not read.
pub(super) enum Problem {
    Unknown,
    DayOrMonth,
    NoZone,
    HasTime,
}

pub struct TimeNotation {
    /// Whether a date that matches no pattern may be read in its standard spelling.
    accepts_iso_dates: bool,
    pub(super) dates: Formats,
    pub(super) times: Formats,
    pub(super) timestamps: Formats,
    /// Where the formats are set.
    pub(super) scope: Scope,
    /// The zone of a `TIMESTAMP_LTZ` that is written without one.
    zone: Option<Zone>,
}

impl TimeNotation {
    pub(super) fn new(given: &Given<'_>, find_zone: FindZone) -> Result<Self, InvalidOption> {
        const NAMES: [&str; 3] = ["date-format", "time-format", "timestamp-format"];

        // A column with a format of its own uses none of the table's, which could take precedence.
        let scope =
            if NAMES.iter().any(|name| given.scope(name) == Scope::Column) { Scope::Column } else { Scope::Table };
        let [dates, times, timestamps] = NAMES
            .map(|name| if given.scope(name) == scope { Formats::new(given, name) } else { Ok(Formats::default()) });
        let (dates, times, timestamps) = (dates?, times?, timestamps?);

        let zone =
            given.text("time-zone").map(find_zone).transpose().map_err(|reason| given.invalid("time-zone", reason))?;
        let accepts_iso_dates = !dates.texts().chain(timestamps.texts()).any(is_year_day_month);
        Ok(Self { accepts_iso_dates, dates, times, timestamps, scope, zone })
    }

    /// Returns whether a format is set, which can change the meaning of a standard spelling.
    #[inline]
    pub fn is_custom(&self) -> bool {
        !(self.dates.is_empty() && self.times.is_empty() && self.timestamps.is_empty())
    }

    pub fn parse(&self, text: &str, kind: &Kind) -> Option<Moment> {
        match self.read(text, kind) {
            Ok(moment) => Some(moment),
            Err(_) if self.accepts_iso_dates => Moment::parse_standard(text, kind),
            Err(_) => None,
        }
    }

    pub(super) fn read(&self, text: &str, kind: &Kind) -> Result<Moment, Problem> {
        let plain = to_ascii_forms(text);
        let plain = plain.trim();
        let both = [text, plain];
        let spellings = if text == plain { &both[..1] } else { &both[..] };
        let read_with = |formats: &Formats| formats.read(spellings, kind);
        let by_format = match kind {
            Kind::Time(_) => read_with(&self.times),
            Kind::Date => read_with(&self.dates),
            _ => read_with(&self.timestamps).or_else(|| read_with(&self.dates)),
        };
        let (Parsed { local_ms, nanos, offset_ms }, is_ambiguous) = match by_format {
            Some(reading) => reading,
            None => self.read_parts(plain, kind)?,
        };

        let millis = match (kind, offset_ms) {
            (Kind::Date, _) if local_ms % DAY_MS != 0 || nanos != 0 => return Err(Problem::HasTime),
            (Kind::Date, _) => local_ms,
            (Kind::Time(_), None | Some(0)) if (0..DAY_MS).contains(&local_ms) => local_ms,
            (Kind::Time(_), _) => return Err(Problem::Unknown),
            (_, Some(offset_ms)) => local_ms - offset_ms,
            (Kind::TimestampLtz(_), None) => {
                let to_utc = self.zone.as_ref().ok_or(Problem::NoZone)?;
                to_utc(local_ms)
            }
            (_, None) => local_ms,
        };
        let nanos = millis.rem_euclid(SECOND_MS) as u32 * MILLISECOND_NS + nanos;
        Ok(Moment { seconds: millis.div_euclid(SECOND_MS), nanos, is_ambiguous })
    }

    /// Reads the date and the time of day separately. Also returns whether the date's formats disagree.
    fn read_parts(&self, text: &str, kind: &Kind) -> Result<(Parsed, bool), Problem> {
        let (date, clock) = clocks::split(text).ok_or(Problem::Unknown)?;
        let (midnight_ms, is_ambiguous) = match kind {
            Kind::Time(_) if date.is_empty() && clock.is_some() => (0, false),
            Kind::Time(_) => return Err(Problem::Unknown),
            _ => match self.dates.read(&[date.as_str()], kind) {
                Some((parsed, is_ambiguous)) => (parsed.local_ms, is_ambiguous),
                None => (self.days_without_format(&date, kind)? * DAY_MS, false),
            },
        };

        let clock = clock.unwrap_or_default();
        let parsed = Parsed {
            local_ms: midnight_ms + clock.seconds * SECOND_MS + i64::from(clock.nanos / MILLISECOND_NS),
            nanos: clock.nanos % MILLISECOND_NS,
            offset_ms: clock.offset_seconds.map(|seconds| seconds * SECOND_MS),
        };
        Ok((parsed, is_ambiguous))
    }

    fn days_without_format(&self, text: &str, kind: &Kind) -> Result<i64, Problem> {
        // A date that contradicts the declared order of day and month shows that the others are misread.
        let has_format = !self.dates.is_empty() || (*kind != Kind::Date && !self.timestamps.is_empty());
        match dates::read(text) {
            Some(Reading::Certain(days)) if self.accepts_iso_dates => Ok(days),
            Some(Reading::Deduced(days)) if !has_format => Ok(days),
            Some(Reading::Ambiguous) if !has_format => Err(Problem::DayOrMonth),
            _ => Err(Problem::Unknown),
        }
    }
}
