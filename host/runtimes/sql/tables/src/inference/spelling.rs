//! Says what a text looks like, without regard to any option.

use millrace_formats::sample::NULL_MARKS;

use crate::text::DOUBLE_DIGITS_MAX;

/// A longer text beside a number is more likely a name, unless it is one word in lower case, such as `minutes`.
const UNIT_CHARS_MAX: usize = 5;

/// The currencies that stand before a number, and are neither a symbol nor a code of three capitals.
const CURRENCY_WORDS: [&str; 5] = ["kr", "Kr", "Rs", "Rp", "Fr"];

/// What a number may contain besides digits: signs, parentheses and separators.
const NUMBER_SIGNS: &str = "+-\u{2212}().,'\u{2019} \u{a0}\u{202f}";

/// A rough class of values. It is enough to tell a header from the rows below it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Class {
    Missing,
    Boolean,
    Number,
    Time,
    Text,
}

impl Class {
    pub const TYPED: [Self; 3] = [Self::Boolean, Self::Number, Self::Time];

    pub fn of(text: &str) -> Self {
        let text = text.trim_ascii();
        if text.is_empty() || NULL_MARKS.contains(&text) {
            Self::Missing
        } else if is_boolean(text) {
            Self::Boolean
        } else if text.parse::<f64>().is_ok() || has_only_digits_and(text.trim_start_matches('-'), ".,") {
            Self::Number
        } else if begins_with_digit(text) && text.contains(['-', '/', ':']) && has_only_digits_and(text, "-/:.+ TZAPM")
        {
            Self::Time
        } else {
            Self::Text
        }
    }

    pub fn is_typed(self) -> bool {
        Self::TYPED.contains(&self)
    }
}

fn begins_with_digit(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_digit())
}

fn has_only_digits_and(text: &str, others: &str) -> bool {
    text.bytes().any(|byte| byte.is_ascii_digit())
        && text.chars().all(|sign| sign.is_ascii_digit() || others.contains(sign))
}

pub fn is_boolean(text: &str) -> bool {
    ["true", "false", "yes", "no"].iter().any(|word| word.eq_ignore_ascii_case(text))
}

/// Recognises postal codes, telephone numbers and the like, which would lose their first character as numbers.
pub fn is_code(text: &str) -> bool {
    text.strip_prefix('0').is_some_and(begins_with_digit)
        || text.strip_prefix('+').is_some_and(|rest| has_only_digits_and(rest, ""))
}

/// Recognises a result such as `2:1`. A time of day would have two digits for its minutes.
pub fn is_score(text: &str) -> bool {
    text.split_once(':').is_some_and(|(_, second)| second.len() == 1)
}

/// If a text may be a number as people write it, such as `1 200 kg`, returns its unit, which may be empty.
pub fn unit_of_number(text: &str) -> Option<&str> {
    let is_digit = |sign: char| sign.is_ascii_digit();
    let unit = text.trim_matches(|sign| is_digit(sign) || NUMBER_SIGNS.contains(sign));
    let has_other_signs = unit.contains(|sign| is_digit(sign) || "#;:_'".contains(sign));
    let is_short = unit.chars().count() <= UNIT_CHARS_MAX || unit.chars().all(char::is_lowercase);
    if has_other_signs || !is_short || !text.contains(is_digit) {
        return None;
    }

    // Letters before a number make it a name, as in `A12` or `Room 12`, unless they are a currency, as in `EUR 12`.
    let follows_letters = unit.ends_with(char::is_alphabetic) && !text.ends_with(unit);
    let is_currency_code = unit.len() == 3
        && unit.bytes().all(|byte| byte.is_ascii_uppercase())
        && text.strip_prefix(unit).is_some_and(|rest| rest.starts_with(char::is_whitespace));
    let is_currency = is_currency_code || CURRENCY_WORDS.contains(&unit);
    (!follows_letters || is_currency).then_some(unit)
}

/// Returns whether a number has a fraction after this separator that cannot be a group of thousands.
pub fn proves_decimal_separator(text: &str, separator: char) -> bool {
    let Some((whole, fraction)) = text.trim_start_matches('-').split_once(separator) else { return false };
    let may_be_group = fraction.len() == 3 && whole.len() <= 3 && whole != "0";
    !may_be_group && has_only_digits_and(whole, ".,") && has_only_digits_and(fraction, "")
}

/// Returns whether a number without an exponent has the same digits after a round trip through `DOUBLE`.
pub fn fits_double(text: &str, decimal_separator: char) -> bool {
    if text.len() <= f64::DIGITS as usize {
        return true;
    }

    let digits_of = |part: &str| part.chars().filter(char::is_ascii_digit).collect::<String>();
    let all_digits = digits_of(text);
    let significant = all_digits.trim_matches('0');
    if significant.len() > DOUBLE_DIGITS_MAX {
        return false;
    }

    let scale = text.split_once(decimal_separator).map_or(0, |(_, fraction)| digits_of(fraction).len());
    let Ok(number) = format!("{all_digits}e-{scale}").parse::<f64>() else { return false };
    let is_same =
        |printed: &str| digits_of(printed.split('e').next().unwrap_or_default()).trim_matches('0') == significant;

    // Programs print either the shortest text that identifies the number, or a fixed number of digits.
    let places = significant.len().saturating_sub(1);
    is_same(&format!("{number:e}")) || is_same(&format!("{number:.places$e}"))
}

/// Returns the part of a timestamp before its time of day, if the date is written in digits.
pub fn date_part(text: &str) -> &str {
    let end = text.bytes().position(|byte| matches!(byte, b' ' | b'T' | b','));
    &text[..end.unwrap_or(text.len())]
}

/// Recognises a date as spreadsheets write it, such as `1-May-26`.
pub fn has_month_name(date: &str) -> bool {
    const MONTHS: [&str; 12] = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

    let [day, month, year] = date.split('-').collect::<Vec<_>>()[..] else { return false };
    has_only_digits_and(day, "") && MONTHS.contains(&month) && has_only_digits_and(year, "")
}

/// If a text begins with a date whose spelling does not show the order of its parts, returns its separator and the
/// possible patterns, in which a slash stands for that separator.
pub fn date_patterns(text: &str) -> Option<(char, &'static [&'static str])> {
    let date = date_part(text);
    let sign = date.chars().find(|sign| "/-.".contains(*sign)).filter(|_| has_only_digits_and(date, "/-."))?;
    let lengths: Vec<usize> = date.split(sign).map(str::len).collect();

    let patterns: &[&str] = match lengths[..] {
        [1 | 2, 1 | 2, 4] => &["d/M/yyyy", "M/d/yyyy"],
        [2, 2, 2] => &["d/M/yy", "M/d/yy", "yy/MM/dd"],
        // With points, this is more likely a version number.
        [1 | 2, 1 | 2, 2] if sign != '.' => &["d/M/yy", "M/d/yy"],
        _ => return None,
    };
    Some((sign, patterns))
}
