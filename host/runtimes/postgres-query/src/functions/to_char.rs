//! `to_char` for timestamps and intervals. An unknown letter in the format is an error, because it may start a pattern
//! that PostgreSQL would replace.

use millrace_formats::calendar::{civil_from_days, day_of_year, iso_week, since_monday, since_sunday};

use crate::error::{Result, unsupported};
use crate::values::interval::Interval;
use crate::values::times::{DAY_US, HOUR_US, MINUTE_US, SECOND_US};
use crate::values::value::Value;

const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];
const DAYS: [&str; 7] = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];
/// Unsupported patterns that start like supported ones.
const UNSUPPORTED_PATTERNS: [&str; 3] = ["SSSS", "IDDD", "DDDD"];

/// A pattern, its value, and the width to which the value is padded.
type Field<T> = (&'static str, T, usize);

/// Returns the numeric patterns. A pattern must come before its own prefixes.
fn numbers(days: i64, us: i64) -> [Field<i64>; 17] {
    let (year, month, day) = civil_from_days(days);
    let (iso_year, week) = iso_week(days);
    let hour_12 = (us / HOUR_US + 11) % 12 + 1;
    [
        ("YYYY", year, 4),
        ("YY", year % 100, 2),
        ("IYYY", iso_year, 4),
        ("IW", week, 2),
        ("ID", since_monday(days) + 1, 1),
        ("Q", month.div_ceil(3).into(), 1),
        ("MM", month.into(), 2),
        ("DDD", day_of_year(days), 3),
        ("DD", day.into(), 2),
        ("D", since_sunday(days) + 1, 1),
        ("HH24", us / HOUR_US, 2),
        ("HH12", hour_12, 2),
        ("HH", hour_12, 2),
        ("MI", us / MINUTE_US % 60, 2),
        ("SS", us / SECOND_US % 60, 2),
        ("MS", us / 1000 % 1000, 3),
        ("US", us % SECOND_US, 6),
    ]
}

fn words(days: i64, us: i64) -> [Field<&'static str>; 6] {
    let month = MONTHS[civil_from_days(days).1 as usize - 1];
    let day = DAYS[since_sunday(days) as usize];
    let meridiem = if us < 12 * HOUR_US { "AM" } else { "PM" };
    [
        ("Month", month, 9),
        ("Mon", &month[..3], 3),
        ("Day", day, 9),
        ("Dy", &day[..3], 3),
        ("AM", meridiem, 2),
        ("PM", meridiem, 2),
    ]
}

/// Formats the pattern at the start of `format`, and also returns the rest of the format.
fn field<'f>(format: &'f str, words: &[Field<&str>], numbers: &[Field<i64>]) -> Option<(String, &'f str)> {
    // The prefix `FM` (fill mode) suppresses padding.
    let after_prefix = format.strip_prefix("FM").or(format.strip_prefix("fm"));
    let is_padded = after_prefix.is_none();
    let format = after_prefix.unwrap_or(format);

    // The case of a pattern selects the case of its output: `Mon`, `MON` or `mon`.
    let cases: [fn(&str) -> String; 3] = [str::to_owned, str::to_ascii_uppercase, str::to_ascii_lowercase];
    let strip_pattern =
        |pattern: &str| cases.iter().find_map(|to_case| Some((to_case, format.strip_prefix(&to_case(pattern))?)));
    if UNSUPPORTED_PATTERNS.into_iter().any(|pattern| strip_pattern(pattern).is_some()) {
        return None;
    }

    for &(pattern, word, width) in words {
        if let Some((to_case, rest)) = strip_pattern(pattern) {
            let width = if is_padded { width } else { 0 };
            return Some((format!("{:width$}", to_case(word)), rest));
        }
    }

    for &(pattern, number, width) in numbers {
        if let Some((_, rest)) = strip_pattern(pattern) {
            // Fractions of a second always keep their leading zeros.
            let width = if is_padded || matches!(pattern, "MS" | "US") { width } else { 0 };
            return Some((format!("{number:0width$}"), rest));
        }
    }
    None
}

/// Formats a local time, given in microseconds since 1970.
pub fn to_char(local: i64, format: &str) -> Result<Value> {
    let [days, us] = [local.div_euclid(DAY_US), local.rem_euclid(DAY_US)];
    apply_format(format, &words(days, us), &numbers(days, us))
}

/// Formats the days and the time of an interval.
pub fn interval_to_char(Interval { days, us, .. }: Interval, format: &str) -> Result<Value> {
    let signed = |pattern, number: i64| (pattern, number, 2 + usize::from(number < 0));
    let numbers = [
        ("DD", days.into(), 2),
        signed("HH24", us / HOUR_US),
        signed("MI", us / MINUTE_US % 60),
        signed("SS", us / SECOND_US % 60),
        ("MS", us / 1000 % 1000, 3),
    ];
    apply_format(format, &[], &numbers)
}

fn apply_format(format: &str, words: &[Field<&str>], numbers: &[Field<i64>]) -> Result<Value> {
    if format.is_empty() {
        return Ok(Value::Null);
    }

    let mut text = String::new();
    let mut rest = format;
    while let Some(first) = rest.chars().next() {
        let after = &rest[first.len_utf8()..];
        let part = match first {
            '"' => after.split_once('"').map(|(quoted, rest)| (quoted.to_owned(), rest)),
            _ if first.is_ascii_alphabetic() => field(rest, words, numbers),
            _ => Some((first.into(), after)),
        };
        let Some((part, after)) = part.filter(|(part, _)| !part.contains('\\')) else {
            return unsupported(format_args!(
                "the pattern at \"{rest:.20}\" in to_char; put plain text in double quotes"
            ));
        };
        text += &part;
        rest = after;
    }
    Ok(text.into())
}
