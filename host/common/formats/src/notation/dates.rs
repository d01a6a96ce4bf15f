//! Reads a date without a pattern, as in `2026/01/31` or `Sat, 31 Jan 2026`.

use std::ops::Range;

use super::ascii::split_digits;
use crate::calendar::{days_from_civil, days_in_month, since_monday};
use crate::date_pattern::{MONTHS, WEEKDAYS};

/// The years of a date that is eight digits. Their centuries are no months, so `ddMMyyyy` is never mistaken for one.
const COMPACT_YEARS: Range<i64> = 1800..2200;

const SEPARATORS: [char; 8] = [' ', ',', '.', '/', '-', '年', '月', '日'];

/// The days since 1970 that a text can mean.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reading {
    Certain(i64),
    /// The spelling does not say whether the day or the month is first, but only one date fits.
    Deduced(i64),
    Ambiguous,
}

#[derive(Default)]
struct Parts<'a> {
    numbers: Vec<&'a str>,
    month: Option<u32>,
    weekday: Option<i64>,
}

pub fn read(text: &str) -> Option<Reading> {
    let Parts { numbers, month, weekday } = split(text)?;
    let small = |number: &str| if number.len() <= 2 { number.parse::<u32>().ok() } else { None };
    let date = |year: &str, month: u32, day: &str| {
        if year.len() != 4 {
            return None;
        }

        let year: i64 = year.parse().ok()?;
        let day = small(day)?;
        let exists = (1..=12).contains(&month) && (1..=days_in_month(year, month)).contains(&day);
        let days = exists.then(|| days_from_civil(year, month, day))?;
        weekday.is_none_or(|weekday| weekday == since_monday(days)).then_some(days)
    };

    match (month, numbers.as_slice()) {
        (Some(month), [one, other]) => {
            date(one, month, other).or_else(|| date(other, month, one)).map(Reading::Certain)
        }
        (None, [year, month, day]) if year.len() == 4 => date(year, small(month)?, day).map(Reading::Certain),
        (None, [one, other, year]) => match (date(year, small(other)?, one), date(year, small(one)?, other)) {
            (Some(day_first), Some(month_first)) if day_first != month_first => Some(Reading::Ambiguous),
            (day_first, month_first) => day_first.or(month_first).map(Reading::Deduced),
        },
        (None, [digits]) if digits.len() == 8 && COMPACT_YEARS.contains(&digits[..4].parse().ok()?) => {
            date(&digits[..4], small(&digits[4..6])?, &digits[6..]).map(Reading::Certain)
        }
        _ => None,
    }
}

fn split(text: &str) -> Option<Parts<'_>> {
    // What followed it was an offset, and no time of day.
    if text.ends_with('-') {
        return None;
    }

    let mut parts = Parts::default();
    let mut rest = text;
    while !rest.is_empty() {
        let (digits, after_digits) = split_digits(rest);
        if digits.is_empty() {
            let word;
            (word, rest) = rest.split_at(rest.bytes().take_while(u8::is_ascii_alphabetic).count());
            match (position(&MONTHS, word), position(&WEEKDAYS, word)) {
                (Some(month), _) if parts.month.is_none() => parts.month = Some(month + 1),
                (_, Some(weekday)) if parts.weekday.is_none() => parts.weekday = Some(weekday.into()),
                _ => return None,
            }
        } else {
            parts.numbers.push(digits);
            let after_ordinal = ["st", "nd", "rd", "th"].iter().find_map(|suffix| after_digits.strip_prefix(suffix));
            rest = after_ordinal.unwrap_or(after_digits);
        }
        rest = rest.trim_start_matches(SEPARATORS);
    }
    Some(parts)
}

/// Finds an English name, which may be shortened to three or more letters.
fn position(names: &[&str], word: &str) -> Option<u32> {
    let is_meant =
        |name: &&str| word.len() >= 3 && name.get(..word.len()).is_some_and(|it| it.eq_ignore_ascii_case(word));
    names.iter().position(is_meant).and_then(|at| at.try_into().ok())
}
