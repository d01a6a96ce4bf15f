//! Java's patterns for dates, and how they format.

use crate::calendar::{self, DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS};
use crate::limits::{check_pattern, excerpt};
use crate::numbers::write_padded;

pub const MONTHS: [&str; 12] = [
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
pub const WEEKDAYS: [&str; 7] = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];
const QUARTERS: [&str; 4] = ["1st quarter", "2nd quarter", "3rd quarter", "4th quarter"];

/// Flink's functions use two classes of Java, whose letters differ a little.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    DateTimeFormatter,
    SimpleDateFormat,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Piece {
    Literal(char),
    /// A letter, and how often it is repeated.
    Field(char, usize),
    BeginOptional,
    EndOptional,
}

pub struct DatePattern {
    pub pieces: Vec<Piece>,
    pub is_simple: bool,
}

/// A local time with its zone.
pub struct Moment<'a> {
    pub ms: i64,
    pub nanos: u32,
    pub offset_ms: i64,
    pub zone: &'a str,
}

impl DatePattern {
    pub fn new(pattern: &str, dialect: Dialect) -> Result<Self, String> {
        check_pattern(pattern)?;
        let is_simple = dialect == Dialect::SimpleDateFormat;
        let mut pieces = Vec::new();
        let mut letters = pattern.chars().peekable();
        let mut is_quoted = false;
        while let Some(letter) = letters.next() {
            match letter {
                '\'' if letters.next_if_eq(&'\'').is_none() => is_quoted = !is_quoted,
                _ if is_quoted => pieces.push(Piece::Literal(letter)),
                '[' if !is_simple => pieces.push(Piece::BeginOptional),
                ']' if !is_simple => pieces.push(Piece::EndOptional),
                'a'..='z' | 'A'..='Z' => {
                    let count = 1 + std::iter::from_fn(|| letters.next_if_eq(&letter)).count();
                    if count > repeats_max(letter, is_simple) {
                        let field = excerpt(&letter.to_string().repeat(count));
                        return Err(format!(
                            "the field {field} of the date pattern '{}' is not supported; put plain letters in single quotes",
                            excerpt(pattern)
                        ));
                    }
                    pieces.push(Piece::Field(letter, count));
                }
                _ => pieces.push(Piece::Literal(letter)),
            }
        }
        if is_quoted {
            return Err(format!("the date pattern '{}' lacks a closing quote", excerpt(pattern)));
        }
        Ok(Self { pieces, is_simple })
    }

    pub fn letters(&self) -> impl Iterator<Item = char> {
        self.pieces.iter().filter_map(|piece| if let Piece::Field(letter, _) = piece { Some(*letter) } else { None })
    }

    /// Returns for how long the text stays the same, or nothing if it depends on more than the local second.
    pub fn resolution_ms(&self) -> Option<i64> {
        self.letters().try_fold(DAY_MS, |finest, letter| match letter {
            'S' | 'n' | 'X' | 'x' | 'Z' => None,
            's' => Some(SECOND_MS),
            'm' => Some(finest.min(MINUTE_MS)),
            'H' | 'h' | 'K' | 'k' | 'a' => Some(finest.min(HOUR_MS)),
            _ => Some(finest),
        })
    }

    pub fn write(&self, moment: &Moment<'_>, out: &mut String) {
        let date = calendar::civil_from_days(moment.ms.div_euclid(DAY_MS));
        for piece in &self.pieces {
            match *piece {
                Piece::Literal(letter) => out.push(letter),
                Piece::Field(letter, count) => self.write_field(letter, count, moment, date, out),
                Piece::BeginOptional | Piece::EndOptional => {}
            }
        }
    }

    fn write_field(
        &self,
        letter: char,
        count: usize,
        moment: &Moment<'_>,
        (year, month, day): (i64, u32, u32),
        out: &mut String,
    ) {
        let days = moment.ms.div_euclid(DAY_MS);
        let ms = moment.ms.rem_euclid(DAY_MS);
        let hour = ms / HOUR_MS;
        let shortened = |year: i64| if count == 2 { year.rem_euclid(100) } else { year };
        let number = match letter {
            'u' if self.is_simple => calendar::since_monday(days) + 1,
            'u' => shortened(year),
            'y' => shortened(if year > 0 { year } else { 1 - year }),
            'Y' => shortened(calendar::us_week(days).0),
            'G' => return out.push_str(if year > 0 { "AD" } else { "BC" }),
            'Q' if count == 4 => return out.push_str(QUARTERS[(month as usize - 1) / 3]),
            'Q' if count == 3 => return out.extend(['Q', char::from(b'0' + month.div_ceil(3) as u8)]),
            'Q' => month.div_ceil(3).into(),
            'M' | 'L' if count < 3 => month.into(),
            'M' | 'L' => return out.push_str(self.name(MONTHS[month as usize - 1], count)),
            'w' => calendar::us_week(days).1,
            'W' => (i64::from(day) + 12 - calendar::since_sunday(days)) / 7,
            'd' => day.into(),
            'D' => calendar::day_of_year(days),
            'e' if count < 3 => calendar::since_sunday(days) + 1,
            'E' | 'e' => return out.push_str(self.name(WEEKDAYS[calendar::since_monday(days) as usize], count)),
            'a' => return out.push_str(if hour < 12 { "AM" } else { "PM" }),
            'H' => hour,
            'k' => (hour + 23) % 24 + 1,
            'K' => hour % 12,
            'h' => (hour + 11) % 12 + 1,
            'm' => ms / MINUTE_MS % 60,
            's' => ms / SECOND_MS % 60,
            'S' if self.is_simple => ms % SECOND_MS,
            'S' => return write_fraction(ms, moment.nanos, count, out),
            'n' => ms % SECOND_MS * 1_000_000 + i64::from(moment.nanos),
            'V' => return out.push_str(moment.zone),
            'X' if moment.offset_ms == 0 => return out.push('Z'),
            _ => return self.write_offset(if letter == 'Z' { 2 } else { count }, moment.offset_ms, out),
        };
        write_padded(number, count, out);
    }

    pub fn name(&self, full: &'static str, count: usize) -> &'static str {
        match count {
            ..=3 => &full[..3],
            5 if !self.is_simple => &full[..1],
            _ => full,
        }
    }

    fn write_offset(&self, count: usize, offset_ms: i64, out: &mut String) {
        let minutes = offset_ms.abs() / MINUTE_MS;
        out.push(if offset_ms < 0 { '-' } else { '+' });
        write_padded(minutes / 60, 2, out);
        if count > 1 || (minutes % 60 != 0 && !self.is_simple) {
            out.push_str(if count == 3 { ":" } else { "" });
            write_padded(minutes % 60, 2, out);
        }
    }
}

fn repeats_max(letter: char, is_simple: bool) -> usize {
    match letter {
        'Q' | 'e' | 'n' | 'V' | 'x' if is_simple => 0,
        'y' | 'u' | 'Y' | 'S' | 'n' => 9,
        'M' | 'L' | 'E' | 'e' => 5,
        'Q' | 'z' => 4,
        'D' | 'G' | 'X' | 'x' | 'Z' | 'a' => 3,
        'd' | 'w' | 'W' | 'H' | 'h' | 'K' | 'k' | 'm' | 's' | 'V' => 2,
        _ => 0,
    }
}

/// Writes the first digits of the fraction of a second.
pub fn write_fraction(ms: i64, nanos: u32, digits: usize, out: &mut String) {
    let all = ms.rem_euclid(SECOND_MS) * 1_000_000 + i64::from(nanos);
    write_padded(all / 10i64.pow(9 - digits.min(9) as u32), digits, out);
}
