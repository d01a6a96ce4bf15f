//! The formats that options such as `date-format` list: patterns, and counts since an epoch.

use std::ops::Range;

use super::options::{Given, InvalidOption};
use crate::calendar::DAY_MS;
use crate::date_parser::{DateParser, Parsed};
use crate::numbers::parse_scaled;
use crate::time::MILLISECOND_NS;
use crate::typed::Kind;

/// The years 1 to 9999, in days since 1970. A count outside them has another unit than its format says.
const COUNTED_DAYS: Range<i64> = -719_162..2_932_897;

/// A spreadsheet's numbers for 1970-01-01, and for 1900-03-01, before which spreadsheets disagree with each other.
const SPREADSHEET_EPOCH_DAYS: i64 = 25_569;
const SPREADSHEET_DAYS_MIN: i64 = 61;

/// The names of the units since 1970, each with the power of ten that gives nanoseconds.
const EPOCH_UNITS: [(&str, u8); 4] =
    [("epoch-seconds", 9), ("epoch-millis", 6), ("epoch-micros", 3), ("epoch-nanos", 0)];

enum Format {
    Pattern(DateParser),
    Epoch { digits: u8 },
    EpochDays,
    Spreadsheet,
}

/// The formats of one option, each with its text.
#[derive(Default)]
pub struct Formats(Vec<(String, Format)>);

impl Formats {
    pub(super) fn new(given: &Given<'_>, name: &str) -> Result<Self, InvalidOption> {
        let mut formats = Vec::new();
        for text in given.list(name) {
            let format = Format::new(text, name != "time-format").map_err(|reason| given.invalid(name, reason))?;
            formats.push((text.to_owned(), format));
        }
        Ok(Self(formats))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn texts(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(text, _)| text.as_str())
    }

    /// Reads a value in the first format that fits one of its spellings. Also returns whether a later format disagrees.
    pub fn read(&self, spellings: &[&str], kind: &Kind) -> Option<(Parsed, bool)> {
        let mut readings =
            self.0.iter().filter_map(|(_, format)| spellings.iter().find_map(|text| format.read(text, kind)));
        let first = readings.next()?;
        let is_ambiguous = readings.any(|other| other != first);
        Some((first, is_ambiguous))
    }
}

impl Format {
    fn new(text: &str, has_date: bool) -> Result<Self, String> {
        if let Some((_, digits)) = EPOCH_UNITS.into_iter().find(|(name, _)| *name == text) {
            return Ok(Self::Epoch { digits });
        }
        match text {
            "epoch-days" => Ok(Self::EpochDays),
            "spreadsheet" => Ok(Self::Spreadsheet),
            _ if text.contains('%') => {
                Err("write a pattern with Java's letters, as in 'dd/MM/yyyy HH:mm:ss'".to_owned())
            }
            _ => DateParser::for_input(text, has_date).map(Self::Pattern),
        }
    }

    fn read(&self, text: &str, kind: &Kind) -> Option<Parsed> {
        let local = |local_ms| Parsed { local_ms, nanos: 0, offset_ms: None };
        let parsed = match self {
            Self::Pattern(parser) => parser.parse(text).ok()??,
            Self::Epoch { digits } => {
                let nanos = parse_scaled(text, *digits)?.truncated;
                Parsed {
                    local_ms: nanos.div_euclid(MILLISECOND_NS.into()).try_into().ok()?,
                    nanos: nanos.rem_euclid(MILLISECOND_NS.into()).try_into().ok()?,
                    offset_ms: Some(0),
                }
            }
            Self::EpochDays => local(days_as_ms(text)?),
            Self::Spreadsheet if matches!(kind, Kind::Time(_)) => local(days_as_ms(text)?),
            Self::Spreadsheet => {
                let millis = days_as_ms(text).filter(|millis| *millis >= SPREADSHEET_DAYS_MIN * DAY_MS)?;
                local(millis - SPREADSHEET_EPOCH_DAYS * DAY_MS)
            }
        };
        COUNTED_DAYS.contains(&parsed.local_ms.div_euclid(DAY_MS)).then_some(parsed)
    }
}

/// A fraction of a day is rarely exact, so it is rounded to the nearest millisecond.
fn days_as_ms(text: &str) -> Option<i64> {
    let days = text.parse::<f64>().ok().filter(|days| days.is_finite())?;
    Some((days * DAY_MS as f64).round() as i64)
}

/// Recognises a pattern such as `yyyy-dd-MM`, whose values look like ISO dates.
pub fn is_year_day_month(pattern: &str) -> bool {
    match (pattern.find(['y', 'u']), pattern.find('d'), pattern.find('M')) {
        (Some(year), Some(day), Some(month)) => year < day && day < month,
        _ => false,
    }
}
