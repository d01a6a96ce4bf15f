//! Reads text by a date pattern.
//!
//! As in Java, the dialect of `SimpleDateFormat` is lenient: it takes numbers of any width, carries what is too large into the
//! next field, and ignores the rest of the text.

use crate::calendar::{self, DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS};
use crate::date_pattern::{DatePattern, Dialect, MONTHS, Piece, WEEKDAYS};
use crate::limits::excerpt;

const DIGITS_MAX: usize = 9;
/// In the lenient dialect, years of two digits begin here. Java moves this year with the clock, which a replay could not repeat.
const CENTURY_START: i64 = 1950;
/// In a table's input, they begin where POSIX has them begin.
const INPUT_CENTURY_START: i64 = 1969;

pub struct DateParser {
    pattern: DatePattern,
    /// See [`Self::for_input`].
    is_for_input: bool,
}

#[derive(PartialEq, Eq)]
pub struct Parsed {
    pub local_ms: i64,
    pub nanos: u32,
    pub offset_ms: Option<i64>,
}

#[derive(Clone, Copy, Default)]
struct Fields {
    year: Option<i64>,
    month: Option<i64>,
    day: Option<i64>,
    day_of_year: Option<i64>,
    weekday: Option<i64>,
    hour: Option<i64>,
    hour_of_half: Option<i64>,
    half: Option<i64>,
    minute: Option<i64>,
    second: Option<i64>,
    nanos: Option<i64>,
    offset_ms: Option<i64>,
}

impl DateParser {
    pub fn new(pattern: &str, dialect: Dialect) -> Result<Self, String> {
        let pattern = DatePattern::new(pattern, dialect)?;
        let unreadable = if pattern.is_simple { "YwWGu" } else { "YwWGQeV" };
        if let Some(letter) = pattern.letters().find(|letter| unreadable.contains(*letter)) {
            return Err(format!(
                "the date pattern letter {letter} is supported only for formatting; parse dates with yyyy, MM and dd"
            ));
        }
        Ok(Self { pattern, is_for_input: false })
    }

    /// Returns a parser for the values of a table. Unlike Java's, it needs no leading zeros, takes a fraction of any length,
    /// and rejects a day that its month does not have.
    pub fn for_input(pattern: &str, has_date: bool) -> Result<Self, String> {
        let parser = Self { is_for_input: true, ..Self::new(pattern, Dialect::DateTimeFormatter)? };
        let has = |letters: &str| parser.pattern.letters().any(|letter| letters.contains(letter));

        let letters: String = parser.pattern.letters().collect();
        let has_month_after_hour = ["HM", "hM", "kM", "KM"].iter().any(|pair| letters.contains(pair));

        let mistake = if has_date && !has("yu") {
            "has no year (yyyy)"
        } else if (has("d") && !has("ML")) || (has_date && has("m") && !has("HkhK")) {
            "lacks the month or the hour: MM is the month, and mm is the minute"
        } else if has_month_after_hour {
            "has a month after the hour: MM is the month, and mm is the minute"
        } else if has("S") && !has("s") {
            "has no seconds: ss is the second, and SS is a fraction of it"
        } else if has("hK") && !has("a") {
            "has a 12-hour clock without AM or PM: add a, or write HH"
        } else {
            return Ok(parser);
        };
        Err(format!("the pattern '{}' {mistake}", excerpt(pattern)))
    }

    /// Fails at the abbreviation of a zone, which Java might know.
    pub fn parse(&self, mut text: &str) -> Result<Option<Parsed>, String> {
        let mut fields = Fields::default();
        let mut before_optional = Vec::new();
        // How many optional sections have to end before reading goes on.
        let mut skipped = 0;
        for (at, piece) in self.pattern.pieces.iter().enumerate() {
            match piece {
                Piece::BeginOptional if skipped > 0 => skipped += 1,
                Piece::EndOptional if skipped > 0 => skipped -= 1,
                _ if skipped > 0 => {}
                Piece::BeginOptional => before_optional.push((text, fields)),
                Piece::EndOptional => _ = before_optional.pop(),
                Piece::Literal(letter) if text.starts_with(*letter) => text = &text[letter.len_utf8()..],
                _ if self.field(at, &mut text, &mut fields).is_some() => {}
                Piece::Field(letter, _) if self.names_zones(*letter) && begins_with_abbreviation(text) => {
                    return Err("the only time zone names that can be parsed are UTC and GMT; use an offset".into());
                }
                _ => {
                    let Some(earlier) = before_optional.pop() else { return Ok(None) };
                    (text, fields) = earlier;
                    skipped = 1;
                }
            }
        }

        if !text.is_empty() && !self.pattern.is_simple {
            return Ok(None);
        }
        Ok(self.resolve(&fields))
    }

    fn names_zones(&self, letter: char) -> bool {
        letter == 'z' || letter == 'Z' && self.pattern.is_simple
    }

    /// Unless the dialect is lenient, a field that occurs twice needs the same value, as when `mm` was meant to be `MM`.
    fn set(&self, field: &mut Option<i64>, value: i64) -> Option<()> {
        (field.replace(value).is_none_or(|earlier| earlier == value) || self.pattern.is_simple).then_some(())
    }

    fn field(&self, at: usize, text: &mut &str, fields: &mut Fields) -> Option<()> {
        let Piece::Field(letter, count) = self.pattern.pieces[at] else { return None };
        let is_simple = self.pattern.is_simple;
        if is_simple {
            *text = text.trim_start_matches([' ', '\t']);
        }
        if !is_number(letter, count) {
            return self.word(letter, count, text, fields);
        }
        let (digits, rest) = text.split_at(self.width(at, letter, count, text)?);
        let number: i64 = digits.parse().ok()?;
        *text = rest;
        let (field, value) = match letter {
            'y' if is_simple && count <= 2 && digits.len() == 2 => {
                (&mut fields.year, CENTURY_START + (number - CENTURY_START).rem_euclid(100))
            }
            'y' | 'u' if self.is_for_input && count <= 2 && digits.len() == 2 => {
                (&mut fields.year, INPUT_CENTURY_START + (number - INPUT_CENTURY_START).rem_euclid(100))
            }
            'y' | 'u' => (&mut fields.year, if count == 2 && !is_simple { 2000 + number } else { number }),
            'M' | 'L' => (&mut fields.month, number),
            'd' => (&mut fields.day, number),
            'D' => (&mut fields.day_of_year, number),
            'H' | 'k' => (&mut fields.hour, if letter == 'k' && number == 24 { 0 } else { number }),
            'K' | 'h' => (&mut fields.hour_of_half, if letter == 'h' && number == 12 { 0 } else { number }),
            'm' => (&mut fields.minute, number),
            's' => (&mut fields.second, number),
            'S' => (&mut fields.nanos, number * 10i64.pow(if is_simple { 6 } else { 9 - digits.len() as u32 })),
            _ => (&mut fields.nanos, number),
        };
        self.set(field, value)
    }

    /// Returns how many digits belong to a field. Those of the numbers that follow without a gap do not.
    fn width(&self, at: usize, letter: char, count: usize, text: &str) -> Option<usize> {
        let found = text.bytes().take_while(u8::is_ascii_digit).count();
        let widths = self.pattern.pieces[at + 1..].iter().map_while(|piece| match *piece {
            Piece::Field(letter, count) if is_number(letter, count) => Some(count),
            _ => None,
        });
        let reserved: usize = widths.sum();
        let follows_field = matches!(self.pattern.pieces[..at].last(), Some(Piece::Field(..)));
        let stands_alone = reserved == 0 && !follows_field;
        let width = match (letter, count) {
            _ if self.pattern.is_simple && reserved == 0 => found,
            _ if self.pattern.is_simple => count.min(found),
            ('S', _) if self.is_for_input && reserved == 0 => found,
            ('M' | 'L' | 'd' | 'H' | 'h', 2) if self.is_for_input && stands_alone => found.min(count),
            ('S', _) => count,
            (_, 1) | ('D', 2) | ('y' | 'u', 3) => found.saturating_sub(reserved).max(count),
            _ => count,
        };
        (width <= found.min(DIGITS_MAX)).then_some(width)
    }

    fn word(&self, letter: char, count: usize, text: &mut &str, fields: &mut Fields) -> Option<()> {
        let is_simple = self.pattern.is_simple;
        let mut eat = |word: &str| {
            let split = text.split_at_checked(word.len()).filter(|(start, _)| start.eq_ignore_ascii_case(word));
            split.map(|(_, rest)| *text = rest).is_some()
        };
        let mut name = |full: &&'static str| {
            if is_simple { eat(full) || eat(&full[..3]) } else { eat(self.pattern.name(full, count)) }
        };
        match letter {
            'M' | 'L' => self.set(&mut fields.month, MONTHS.iter().position(&mut name)? as i64 + 1),
            'E' => self.set(&mut fields.weekday, WEEKDAYS.iter().position(&mut name)? as i64),
            'a' => self.set(&mut fields.half, ["AM", "PM"].into_iter().position(eat)? as i64),
            _ => {
                let is_named = self.names_zones(letter) && (eat("UTC") || eat("GMT"));
                let offset = |length| Some((parse_offset(text.get(..length)?)?, length));
                let (offset_ms, length) = [6, 5, 3, 1].into_iter().find_map(offset).or(is_named.then_some((0, 0)))?;
                *text = &text[length..];
                self.set(&mut fields.offset_ms, offset_ms)
            }
        }
    }

    fn resolve(&self, fields: &Fields) -> Option<Parsed> {
        let year = fields.year.unwrap_or(1970);
        let month = fields.month.unwrap_or(1);
        let day = fields.day.unwrap_or(1);
        let [half, hour_of_half, minute, second, nanos] =
            [fields.half, fields.hour_of_half, fields.minute, fields.second, fields.nanos]
                .map(Option::unwrap_or_default);
        let hour = fields.hour.unwrap_or(half * 12 + hour_of_half);
        let ms = hour * HOUR_MS + minute * MINUTE_MS + second * SECOND_MS + nanos / 1_000_000;
        let new_year = calendar::days_from_civil(year, 1, 1);
        let first = calendar::add_months(new_year, month as i32 - 1);
        let days = match fields.day_of_year {
            Some(day) => new_year + day - 1,
            None if self.pattern.is_simple || self.is_for_input => first + day - 1,
            None => first + day.min(calendar::days_in_month(year, month as u32).into()) - 1,
        };
        let (found_year, found_month, found_day) = calendar::civil_from_days(days);
        let is_date = found_year == year
            && day <= 31
            && (fields.day_of_year.is_none() || fields.day.is_none_or(|day| day == i64::from(found_day)))
            && fields.month.is_none_or(|month| month == i64::from(found_month))
            && (fields.year.is_none() || fields.weekday.is_none_or(|weekday| weekday == calendar::since_monday(days)));
        let is_time = ms <= DAY_MS
            && hour_of_half < 12
            && minute < 60
            && second < 60
            && fields.half.is_none_or(|half| half == hour % 24 / 12)
            && fields.hour_of_half.is_none_or(|own| own == hour % 12);
        let is_valid = is_date && is_time;
        if !is_valid && !self.pattern.is_simple {
            return None;
        }

        let local_ms = days.checked_mul(DAY_MS)?.checked_add(ms)?;
        Some(Parsed { local_ms, nanos: (nanos % 1_000_000) as u32, offset_ms: fields.offset_ms })
    }
}

fn is_number(letter: char, count: usize) -> bool {
    !matches!((letter, count), ('M' | 'L', 3..) | ('E' | 'a' | 'X' | 'x' | 'Z' | 'z', _))
}

fn begins_with_abbreviation(text: &str) -> bool {
    text.bytes().take_while(u8::is_ascii_uppercase).count() >= 2
}

/// Returns the offset of a zone that never changes it, such as `UTC`, `GMT+8` or `-05:00`.
pub fn fixed_zone_offset_ms(name: &str) -> Option<i64> {
    match name.strip_prefix("UTC").or_else(|| name.strip_prefix("GMT")) {
        Some("") => Some(0),
        offset => parse_offset(offset.unwrap_or(name)),
    }
}

/// Reads `Z`, `+8`, `+08`, `+0800` or `+08:00` as milliseconds.
fn parse_offset(text: &str) -> Option<i64> {
    if text == "Z" {
        return Some(0);
    }
    let digits = text.strip_prefix(['+', '-']).filter(|rest| rest.bytes().all(|b| b.is_ascii_digit() || b == b':'))?;
    let (hours, minutes) =
        digits.split_once(':').unwrap_or(if digits.len() == 4 { digits.split_at(2) } else { (digits, "0") });
    let minutes = minutes.parse::<u8>().ok().filter(|minutes| *minutes < 60)?;
    let size = i64::from(hours.parse::<u8>().ok()?) * HOUR_MS + i64::from(minutes) * MINUTE_MS;
    (size <= 18 * HOUR_MS).then_some(if text.starts_with('-') { -size } else { size })
}
