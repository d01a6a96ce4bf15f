//! Finds the time of day and the zone in a text without a pattern, as in `Jan 31, 2026 8:00 PM UTC`.

use super::ascii::{is_digits, split_digits};
use crate::time::TimeText;

const HOUR_SECONDS: i64 = 3600;

/// The length of `08:00:00.123456789`. Further digits are dropped.
const CLOCK_BYTES_MAX: usize = 18;

#[derive(Default)]
pub struct Clock {
    pub seconds: i64,
    pub nanos: u32,
    pub offset_seconds: Option<i64>,
}

/// Returns the text of the date, which may be empty, and the time of day, if there is one.
pub fn split(text: &str) -> Option<(String, Option<Clock>)> {
    let extended = with_colons(text);
    let text = extended.as_deref().unwrap_or(text);
    let Some(start) = clock_start(text) else { return Some((text.to_owned(), None)) };

    let (before, rest) = text.split_at(start);
    let length = rest.bytes().take_while(|byte| byte.is_ascii_digit() || b":.,".contains(byte)).count();
    let (digits, rest) = rest.split_at(length);
    let (seconds, nanos) = time_of_day(digits)?;
    let (seconds, rest) = with_half_of_day(seconds, rest.trim_start())?;

    // C's `asctime` and the `date` command put the year last.
    let (zone, year) = rest.rsplit_once(' ').unwrap_or(("", rest));
    let (zone, year) = if year.len() == 4 && is_digits(year) { (zone, year) } else { (rest, "") };
    let offset_seconds = if zone.is_empty() { None } else { Some(offset(zone)?) };

    let date = without_joint(before);
    let date = if year.is_empty() { date.trim().to_owned() } else { format!("{date} {year}").trim().to_owned() };
    Some((date, Some(Clock { seconds, nanos, offset_seconds })))
}

/// Adds the colons that the basic format of ISO 8601 leaves out, as in `20260131T080000Z`.
fn with_colons(text: &str) -> Option<String> {
    let (date, time) = text.split_once('T')?;
    let (digits, rest) = split_digits(time);
    (digits.len() == 6).then(|| format!("{date}T{}:{}:{}{rest}", &digits[..2], &digits[2..4], &digits[4..]))
}

/// Returns where the hours begin. In a web server's log, a colon also follows the year.
fn clock_start(text: &str) -> Option<usize> {
    text.match_indices(':').find_map(|(colon, _)| {
        let digits = text[..colon].bytes().rev().take_while(u8::is_ascii_digit).count();
        matches!(digits, 1 | 2).then(|| colon - digits)
    })
}

/// Removes what joins a date to its time.
fn without_joint(date: &str) -> &str {
    let before_t = date.strip_suffix(['T', 't']).filter(|rest| rest.ends_with(|last: char| last.is_ascii_digit()));
    before_t.or_else(|| date.strip_suffix(" at ")).unwrap_or(date).trim_end_matches([' ', ',', ':', '_'])
}

fn time_of_day(digits: &str) -> Option<(i64, u32)> {
    let (kept, dropped) = digits.split_at(digits.len().min(CLOCK_BYTES_MAX));
    let kept = kept.replace(',', ".");
    if !is_digits(dropped) {
        return None;
    }

    // In ISO 8601, 24:00 is the midnight that ends a day.
    if let Some(rest) = kept.strip_prefix("24:") {
        return (ordinary_time(&format!("00:{rest}"))? == (0, 0)).then_some((24 * HOUR_SECONDS, 0));
    }
    // A leap second repeats the second before it, so that it stays in its day.
    if kept.get(2..8) == Some(":59:60") {
        return ordinary_time(&kept.replacen(":59:60", ":59:59", 1));
    }
    ordinary_time(&kept)
}

fn ordinary_time(digits: &str) -> Option<(i64, u32)> {
    let mut text = TimeText::new(digits, true);
    let time = text.time()?;
    text.has_ended().then_some(time)
}

/// Applies AM or PM, if the text begins with one, and returns the rest of the text.
fn with_half_of_day(seconds: i64, text: &str) -> Option<(i64, &str)> {
    const HALF_DAY_SECONDS: i64 = 12 * HOUR_SECONDS;

    for (word, half) in [("am", 0), ("a.m.", 0), ("pm", 1), ("p.m.", 1)] {
        if let Some(rest) = strip_word(text, word) {
            let is_on_dial = (1..=12).contains(&(seconds / HOUR_SECONDS));
            return is_on_dial.then(|| (seconds % HALF_DAY_SECONDS + half * HALF_DAY_SECONDS, rest.trim_start()));
        }
    }
    Some((seconds, text))
}

/// Reads a zone. An abbreviation such as CST has several meanings, so it needs an offset before it.
fn offset(zone: &str) -> Option<i64> {
    // Go, Java and JavaScript add the zone's name to the offset.
    let (zone, name) = zone.split_once([' ', '[']).unwrap_or((zone, ""));
    let is_era_or_half_of_day =
        |word: &str| ["BC", "BCE", "AM", "PM"].contains(&word.replace('.', "").to_ascii_uppercase().as_str());
    if name.split(' ').any(is_era_or_half_of_day) || name.contains(|sign: char| sign.is_ascii_digit()) {
        return None;
    }

    let number = ["UTC", "GMT", "Z"].iter().find_map(|word| strip_word(zone, word));
    if number == Some("") {
        // Further words can name another zone: Windows calls British summer time "GMT Daylight Time".
        let is_utc = name.is_empty() || name.ends_with([')', ']']);
        return is_utc.then_some(0);
    }
    let mut text = TimeText::new(number.unwrap_or(zone), true);
    let seconds = text.offset()?;
    text.has_ended().then_some(seconds)
}

fn strip_word<'a>(text: &'a str, word: &str) -> Option<&'a str> {
    let (start, rest) = text.split_at_checked(word.len())?;
    start.eq_ignore_ascii_case(word).then_some(rest)
}
