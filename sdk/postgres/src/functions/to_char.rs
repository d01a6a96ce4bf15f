//! `to_char` of a timestamp or an interval. A letter outside of the known patterns is refused, since it may begin another.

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
/// These begin like known patterns.
const UNKNOWN: [&str; 3] = ["SSSS", "IDDD", "DDDD"];

/// A pattern, its value, and the width of that.
type Field<T> = (&'static str, T, usize);

/// Longer patterns come first.
fn numbers(days: i64, us: i64) -> [Field<i64>; 17] {
    let (year, month, day) = civil_from_days(days);
    let (iso_year, week) = iso_week(days);
    let on_dial = (us / HOUR_US + 11) % 12 + 1;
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
        ("HH12", on_dial, 2),
        ("HH", on_dial, 2),
        ("MI", us / MINUTE_US % 60, 2),
        ("SS", us / SECOND_US % 60, 2),
        ("MS", us / 1000 % 1000, 3),
        ("US", us % SECOND_US, 6),
    ]
}

fn words(days: i64, us: i64) -> [Field<&'static str>; 6] {
    let month = MONTHS[civil_from_days(days).1 as usize - 1];
    let day = DAYS[since_sunday(days) as usize];
    let half = if us < 12 * HOUR_US { "AM" } else { "PM" };
    [
        ("Month", month, 9),
        ("Mon", &month[..3], 3),
        ("Day", day, 9),
        ("Dy", &day[..3], 3),
        ("AM", half, 2),
        ("PM", half, 2),
    ]
}

/// Returns the text of the pattern at the start of a format, and the rest.
fn field<'f>(format: &'f str, words: &[Field<&str>], numbers: &[Field<i64>]) -> Option<(String, &'f str)> {
    let bare = format.strip_prefix("FM").or(format.strip_prefix("fm"));
    let format = bare.unwrap_or(format);
    let spellings: [fn(&str) -> String; 3] = [str::to_owned, str::to_ascii_uppercase, str::to_ascii_lowercase];
    let starts =
        |pattern: &str| spellings.iter().find_map(|spell| Some((spell, format.strip_prefix(&spell(pattern))?)));
    let width = |pattern: &str, width: usize| if bare.is_none() || ["MS", "US"].contains(&pattern) { width } else { 0 };
    let word = words.iter().find_map(|&(pattern, word, full)| {
        starts(pattern).map(|(spell, rest)| (format!("{:1$}", spell(word), width(pattern, full)), rest))
    });
    let number = || {
        numbers.iter().find_map(|&(pattern, number, full)| {
            starts(pattern).map(|(_, rest)| (format!("{number:00$}", width(pattern, full)), rest))
        })
    };
    word.or_else(number).filter(|_| UNKNOWN.into_iter().all(|pattern| starts(pattern).is_none()))
}

pub fn to_char(local: i64, format: &str) -> Result<Value> {
    let [days, us] = [local.div_euclid(DAY_US), local.rem_euclid(DAY_US)];
    formatted(format, &words(days, us), &numbers(days, us))
}

pub fn interval_to_char(Interval { days, us, .. }: Interval, format: &str) -> Result<Value> {
    let signed = |pattern, number: i64| (pattern, number, 2 + usize::from(number < 0));
    let numbers = [
        ("DD", days.into(), 2),
        signed("HH24", us / HOUR_US),
        signed("MI", us / MINUTE_US % 60),
        signed("SS", us / SECOND_US % 60),
        ("MS", us / 1000 % 1000, 3),
    ];
    formatted(format, &[], &numbers)
}

fn formatted(format: &str, words: &[Field<&str>], numbers: &[Field<i64>]) -> Result<Value> {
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
    Ok(Some(text).filter(|_| !format.is_empty()).into())
}
