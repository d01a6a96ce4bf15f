//! Avro's logical types for dates and times, and their text in typed rows.

use crate::typed::{put_date, put_time_of_day, put_timestamp, quoted, split_instant};

/// What a number stands for. Times have the number of digits of their fractions.
#[derive(Debug, Clone, Copy)]
pub enum Time {
    Date,
    OfDay(u8),
    Stamp { digits: u8, is_utc: bool },
}

impl Time {
    pub fn of(primitive: &str, logical: &str) -> Option<Self> {
        let (name, unit) = logical.rsplit_once('-').unwrap_or((logical, ""));
        let digits = [("millis", 3), ("micros", 6), ("nanos", 9)].into_iter().find(|(known, _)| *known == unit);
        match (primitive, name, digits.map(|(_, digits)| digits)) {
            ("int", "date", None) if unit.is_empty() => Some(Self::Date),
            ("int", "time", Some(digits @ 3)) | ("long", "time", Some(digits @ 6)) => Some(Self::OfDay(digits)),
            ("long", "timestamp", Some(digits)) => Some(Self::Stamp { digits, is_utc: true }),
            ("long", "local-timestamp", Some(digits)) => Some(Self::Stamp { digits, is_utc: false }),
            _ => None,
        }
    }

    /// Appends a number as a JSON string.
    pub fn put(self, number: i64, out: &mut Vec<u8>) -> Result<(), String> {
        match self {
            Self::Date => {
                let days = i32::try_from(number).map_err(|_| format!("{number} is too large for a date"))?;
                quoted(out, |out| put_date(out, days.into()));
            }
            Self::OfDay(digits) => return quoted(out, |out| put_time_of_day(out, number, digits)),
            Self::Stamp { digits, is_utc } => {
                let (seconds, nanos) = split_instant(number, digits);
                quoted(out, |out| put_timestamp(out, seconds, nanos, is_utc));
            }
        }
        Ok(())
    }
}
