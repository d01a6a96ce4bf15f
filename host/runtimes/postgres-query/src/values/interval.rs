//! The type `interval`, and the units of time.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};

use millrace_formats::calendar::add_months;

use super::times::{DAY_US, HOUR_US, MINUTE_US, SECOND_US, Zone, check_days, check_timestamp, clock_text, take_clock};
use crate::error::{Result, fail, sqlstate};

/// Where intervals are compared or divided, a month has this many days.
const MONTH_DAYS: i32 = 30;

/// The fields are separate, because the lengths of a month and a day depend on the date to which they are added.
#[derive(Debug, Clone, Copy, Default)]
pub struct Interval {
    pub months: i32,
    pub days: i32,
    pub us: i64,
}

/// A unit of time, as a multiple of one field of [`Interval`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    Months(i32),
    Days(i32),
    Micros(i64),
}

impl Unit {
    /// Takes a name in lower case.
    pub fn named(name: &str) -> Option<Self> {
        Some(match name {
            "microsecond" | "microseconds" | "us" => Self::Micros(1),
            "millisecond" | "milliseconds" | "ms" => Self::Micros(1_000),
            "second" | "seconds" | "sec" | "secs" | "s" => Self::Micros(SECOND_US),
            "minute" | "minutes" | "min" | "mins" | "m" => Self::Micros(MINUTE_US),
            "hour" | "hours" | "hr" | "hrs" | "h" => Self::Micros(HOUR_US),
            "day" | "days" | "d" => Self::Days(1),
            "week" | "weeks" | "w" => Self::Days(7),
            "month" | "months" | "mon" | "mons" => Self::Months(1),
            "quarter" => Self::Months(3),
            "year" | "years" | "yr" | "yrs" | "y" => Self::Months(12),
            _ => return None,
        })
    }
}

/// Turns the `None` of checked interval arithmetic into an error.
pub fn or_overflow(interval: Option<Interval>) -> Result<Interval> {
    interval.map_or_else(|| fail(sqlstate::DATETIME_FIELD_OVERFLOW, "interval out of range"), Ok)
}

impl Interval {
    /// Converts the difference of two timestamps to days and a time.
    pub fn between(us: i64) -> Self {
        Self { months: 0, days: (us / DAY_US) as i32, us: us % DAY_US }
    }

    /// Returns the length by which intervals are compared.
    pub fn span_us(self) -> i128 {
        (i128::from(self.months) * i128::from(MONTH_DAYS) + i128::from(self.days)) * i128::from(DAY_US)
            + i128::from(self.us)
    }

    pub fn plus(self, other: Self) -> Option<Self> {
        Some(Self {
            months: self.months.checked_add(other.months)?,
            days: self.days.checked_add(other.days)?,
            us: self.us.checked_add(other.us)?,
        })
    }

    pub fn negated(self) -> Option<Self> {
        Some(Self { months: self.months.checked_neg()?, days: self.days.checked_neg()?, us: self.us.checked_neg()? })
    }

    /// Multiplies or divides each field. Fractions of months become days, and those of days become time.
    pub fn scaled(self, scale: impl Fn(f64) -> f64) -> Option<Self> {
        const DAY_S: f64 = 86_400.0;
        let to_micros = |number: f64| (number * 1e6).round_ties_even() / 1e6;
        let whole = |number: f64| if number.is_finite() { Some(number as i128) } else { None };

        let months = scale(self.months.into());
        let days = scale(self.days.into());
        let more_days = to_micros(months.fract() * f64::from(MONTH_DAYS));
        let seconds = to_micros((days.fract() + more_days - more_days.trunc()) * DAY_S);
        Some(Self {
            months: whole(months)?.try_into().ok()?,
            days: whole(days.trunc() + more_days.trunc() + (seconds / DAY_S).trunc())?.try_into().ok()?,
            us: whole((scale(self.us as f64) + seconds % DAY_S * 1e6).round_ties_even())?.try_into().ok()?,
        })
    }

    /// Adds the interval to a timestamp. Months and then days are added in local time, and the rest as elapsed time.
    pub fn add_to(self, mut instant: i64, zone: &Zone) -> Result<i64> {
        for (added_months, added_days) in [(self.months, 0), (0, self.days)] {
            // Even a round trip through local time would move an instant in a repeated hour.
            if added_months == 0 && added_days == 0 {
                continue;
            }

            let local = zone.to_local(instant)?;
            let days = check_days(add_months(local.div_euclid(DAY_US), added_months) + i64::from(added_days))?;
            instant = zone.to_instant(days * DAY_US + local.rem_euclid(DAY_US))?;
        }
        check_timestamp(instant.saturating_add(self.us))
    }

    /// Parses amounts with units, optionally followed by a time and by `ago`: `1 day -02:00`, `5m ago`.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.to_ascii_lowercase();
        let mut rest = text.strip_suffix(" ago").unwrap_or(&text);
        let mut sum = Self::default();
        let mut units = Vec::new();
        loop {
            let is_negative = rest.starts_with('-');
            rest = rest.strip_prefix(['+', '-']).unwrap_or(rest);
            let after_number = rest.trim_start_matches(|digit: char| digit.is_ascii_digit() || digit == '.');
            let part = if after_number.starts_with(':') {
                let has_time = sum.us != 0 || units.iter().any(|unit| matches!(unit, Unit::Micros(_)));
                let us = take_clock(&mut rest)?;
                if has_time || !rest.is_empty() {
                    return None;
                }
                Self { us, ..Self::default() }
            } else {
                let amount = &rest[..rest.len() - after_number.len()];
                let from_unit = after_number.trim_ascii_start();
                rest = from_unit.trim_start_matches(|ch: char| ch.is_ascii_alphabetic());

                // A final number without a unit means seconds. PostgreSQL rejects quarters and repeated units.
                let name = if from_unit.is_empty() { "s" } else { &from_unit[..from_unit.len() - rest.len()] };
                let unit = Unit::named(name)?;
                if unit == Unit::Months(3) || units.contains(&unit) {
                    return None;
                }
                units.push(unit);
                Self::from_amount(amount, unit)?
            };
            sum = sum.plus(if is_negative { part.negated()? } else { part })?;

            // A sign needs a separator before it: `1h-30m` is invalid.
            if rest.starts_with(['+', '-']) {
                return None;
            }
            rest = rest.trim_start_matches([' ', ',']);
            if rest.is_empty() {
                return if text.ends_with(" ago") { sum.negated() } else { Some(sum) };
            }
        }
    }

    /// Converts an unsigned amount. Fractions are supported for units up to a day.
    fn from_amount(amount: &str, unit: Unit) -> Option<Self> {
        let (whole, fraction) = amount.split_at(amount.find('.').unwrap_or(amount.len()));
        let whole: i64 = whole.parse().ok()?;
        let fraction: f64 = if fraction.is_empty() { 0.0 } else { fraction.parse().ok()? };
        // PostgreSQL rounds a half down here.
        let part_of = |us: i64| (fraction * us as f64 - 0.5).ceil() as i64;
        let times = |count: i32| i32::try_from(whole).ok()?.checked_mul(count);
        match unit {
            Unit::Micros(us) => Some(Self { us: whole.checked_mul(us)?.checked_add(part_of(us))?, ..Self::default() }),
            Unit::Days(1) => Some(Self { months: 0, days: times(1)?, us: part_of(DAY_US) }),
            _ if fraction != 0.0 => None,
            Unit::Days(days) => Some(Self { days: times(days)?, ..Self::default() }),
            Unit::Months(months) => Some(Self { months: times(months)?, ..Self::default() }),
        }
    }
}

impl Ord for Interval {
    fn cmp(&self, other: &Self) -> Ordering {
        self.span_us().cmp(&other.span_us())
    }
}

impl Hash for Interval {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.span_us().hash(state);
    }
}

impl fmt::Display for Interval {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        // A field has a plus if the one before it is negative.
        let mut plus = "";
        for (count, unit) in [(self.months / 12, "year"), (self.months % 12, "mon"), (self.days, "day")] {
            if count != 0 {
                let sign = if count > 0 { plus } else { "" };
                let plural = if count == 1 { "" } else { "s" };
                parts.push(format!("{sign}{count} {unit}{plural}"));
                plus = if count < 0 { "+" } else { "" };
            }
        }

        if parts.is_empty() || self.us != 0 {
            parts.push(format!("{}{}", if self.us < 0 { "-" } else { plus }, clock_text(self.us.unsigned_abs())));
        }
        f.write_str(&parts.join(" "))
    }
}
