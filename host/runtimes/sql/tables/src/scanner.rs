//! Reads the usual spellings of values, many bytes at a time.
//!
//! Invariant: what it reads, [`crate::text::parse`] reads as the same value in the column's dialect.
//! For anything else it returns `None`.

use millrace_formats::time::{loses_milliseconds, unit_ns};
use sql_scalar::calendar::DAY_SECONDS;
use sql_scalar::{Builder, Span, Tag, Type, Value};

use crate::dialect::Dialect;
use crate::text::DOUBLE_DIGITS_MAX;
use crate::{text, times};

/// Any number with this many digits fits 64 bits without a sign.
const DIGITS_MAX: usize = 19;
const DATE_BYTES: usize = "2026-01-31".len();

pub static POWERS: [u64; DIGITS_MAX + 1] = {
    let mut powers = [1; DIGITS_MAX + 1];
    let mut at = 1;
    while at < powers.len() {
        powers[at] = powers[at - 1] * 10;
        at += 1;
    }
    powers
};

/// How the values of a column are read.
#[derive(Clone)]
pub enum Shape {
    Text,
    Integer {
        least: i64,
        greatest: i64,
    },
    Decimal {
        scale: usize,
        bound: u64,
    },
    Double {
        is_exact: bool,
    },
    Boolean,
    Date(LastDate),
    Timestamp {
        date: LastDate,
        needs_zone: bool,
        is_exact: bool,
        /// The column for which rounded values are counted.
        name: Option<&'static str>,
        ty: Type,
    },
    /// Only the general way reads it.
    Other,
}

/// The last date as text, and its days. The rows of a stream mostly share it.
#[derive(Clone, Default)]
pub struct LastDate(Option<((u64, u16), i64)>);

impl Shape {
    pub fn of(ty: &Type, dialect: Dialect) -> Self {
        match ty {
            _ if ty.is_string() => Self::Text,
            _ if dialect.notation.is_some_and(|it| it.is_custom(ty) || it.has_null_like_value()) => Self::Other,
            _ if ty.is_integer() => {
                let (least, greatest) = text::integer_range(ty).into_inner();
                Self::Integer { least, greatest }
            }
            Type::Decimal(precision, scale) => {
                Self::Decimal { scale: (*scale).into(), bound: POWERS[usize::from(*precision).min(DIGITS_MAX - 1)] }
            }
            Type::Double => Self::Double { is_exact: dialect.is_exact },
            Type::Boolean => Self::Boolean,
            Type::Date => Self::Date(LastDate::default()),
            Type::Timestamp(_) | Type::TimestampLtz(_) => {
                let needs_zone = matches!(ty, Type::TimestampLtz(_));
                let (is_exact, name) = (dialect.is_exact, dialect.notation.map(|_| dialect.column()));
                Self::Timestamp { date: LastDate::default(), needs_zone, is_exact, name, ty: ty.clone() }
            }
            _ => Self::Other,
        }
    }

    pub fn is_temporal(&self) -> bool {
        matches!(self, Self::Date(_) | Self::Timestamp { .. })
    }
}

/// A position in a text.
#[derive(Clone, Copy)]
pub struct Scanner<'a> {
    pub text: Span<'a>,
    /// It can pass the text's end. Whoever then checks that the text has ended finds that it has not.
    pub at: usize,
}

impl<'a> Scanner<'a> {
    #[inline(always)]
    pub fn new(text: Span<'a>) -> Self {
        Self { text, at: 0 }
    }

    #[inline(always)]
    pub fn has_ended(&self) -> bool {
        self.at == self.text.len()
    }

    #[inline(always)]
    pub fn block<const N: usize>(&self) -> [u8; N] {
        self.text.block(self.at)
    }

    /// Returns the next byte, or 0 at the end.
    #[inline(always)]
    pub fn peek(&self) -> u8 {
        self.text.bytes().get(self.at).copied().unwrap_or(0)
    }

    #[inline(always)]
    pub fn eat(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == byte;
        if is_next {
            self.at += 1;
        }
        is_next
    }

    #[inline(always)]
    pub fn eat_word<const N: usize>(&mut self, word: &[u8; N]) -> bool {
        let is_next = self.block() == *word;
        if is_next {
            self.at += N;
        }
        is_next
    }

    /// Returns up to eight digits as a number, and their count.
    #[inline(always)]
    fn some_digits(&mut self) -> (u64, usize) {
        let digits = u64::from_le_bytes(self.block()) ^ 0x3030_3030_3030_3030;
        let others = (digits.wrapping_add(0x7676_7676_7676_7676) | digits) & 0x8080_8080_8080_8080;
        let count = (others.trailing_zeros() as usize / 8).min(self.text.len().saturating_sub(self.at));
        self.at += count;
        let digits = digits.unbounded_shl(64 - 8 * count as u32);
        let pairs = (digits.wrapping_mul(10) + (digits >> 8)) & 0x00ff_00ff_00ff_00ff;
        let quads = (pairs.wrapping_mul(100) + (pairs >> 16)) & 0x0000_ffff_0000_ffff;
        ((quads.wrapping_mul(10_000) + (quads >> 32)) & 0xffff_ffff, count)
    }

    /// Returns from one to [`DIGITS_MAX`] digits as a number, and their count.
    #[inline(always)]
    pub fn digits(&mut self) -> Option<(u64, usize)> {
        let (mut number, mut count) = self.some_digits();
        let mut last = count;
        while last == 8 && count <= DIGITS_MAX {
            let more;
            (more, last) = self.some_digits();
            number = number.wrapping_mul(POWERS[last]).wrapping_add(more);
            count += last;
        }
        (1..=DIGITS_MAX).contains(&count).then_some((number, count))
    }

    /// Reads a number as JSON spells it, without an exponent. Returns its sign, its digits, and how many follow its point.
    #[inline(always)]
    pub fn number(&mut self) -> Option<(bool, u64, usize)> {
        let is_negative = self.eat(b'-');
        let first = self.peek();
        let (mut digits, whole) = self.digits().filter(|(_, count)| first != b'0' || *count == 1)?;
        let mut scale = 0;
        if self.eat(b'.') {
            let fraction;
            (fraction, scale) = self.digits().filter(|(_, count)| whole + count <= DIGITS_MAX)?;
            digits = digits * POWERS[scale] + fraction;
        }
        (self.peek() | 0x20 != b'e').then_some((is_negative, digits, scale))
    }

    #[inline(always)]
    fn date(&mut self, LastDate(last): &mut LastDate) -> Option<i64> {
        let text = (u64::from_le_bytes(self.block()), u16::from_le_bytes(self.text.block(self.at + 8)));
        let days = match *last {
            Some((known, days)) if known == text => days,
            _ => last.insert((text, days_of(self.block())?)).1,
        };
        self.at += DATE_BYTES;
        Some(days)
    }

    #[inline(always)]
    fn timestamp(&mut self, date: &mut LastDate, needs_zone: bool) -> Option<(i64, u32)> {
        let days = self.date(date).filter(|_| self.eat(b' ') || self.eat(b'T'))?;
        // The colons become zeros too.
        let clock = u64::from_le_bytes(self.block()) ^ u64::from_le_bytes(*b"00:00:00");
        let is_wrong = (clock.wrapping_add(0x7676_7f76_767f_7676) | clock) & 0x8080_8080_8080_8080 != 0;
        let pairs = clock.wrapping_mul(10).wrapping_add(clock >> 8);
        let [hours, minutes, seconds] = [0, 24, 48].map(|shift| i64::from((pairs >> shift) as u8));
        if is_wrong || hours > 23 || minutes > 59 || seconds > 59 {
            return None;
        }
        self.at += 8;
        let mut nanos = 0;
        if self.eat(b'.') {
            let (fraction, count) = self.digits().filter(|(_, count)| *count <= 9)?;
            nanos = fraction as u32 * unit_ns(count as u8);
        }
        (self.eat(b'Z') || !needs_zone).then_some((days * DAY_SECONDS + (hours * 60 + minutes) * 60 + seconds, nanos))
    }

    /// Reads a value that is not a string. The caller checks what follows it.
    #[inline(always)]
    pub fn value(&mut self, shape: &mut Shape, column: &mut Builder, row: usize) -> Option<()> {
        let signed = |is_negative, digits| Some(i64::try_from(digits).ok()? * if is_negative { -1 } else { 1 });
        match shape {
            Shape::Integer { least, greatest } => {
                let (is_negative, digits, 0) = self.number()? else { return None };
                column.set_int(row, signed(is_negative, digits).filter(|it| (*least..=*greatest).contains(it))?);
            }
            Shape::Decimal { scale, bound } => {
                let (is_negative, digits, given) = self.number()?;
                let missing = scale.checked_sub(given)?;
                let fits = digits < *POWERS.get(DIGITS_MAX.checked_sub(missing)?)?;
                let unscaled = fits.then(|| digits * POWERS[missing]).filter(|unscaled| unscaled < bound)?;
                column.set_int(row, signed(is_negative, unscaled)?);
            }
            Shape::Timestamp { date, needs_zone, is_exact, name, ty } => {
                let (seconds, nanos) = self.timestamp(date, *needs_zone)?;
                if *is_exact && !nanos.is_multiple_of(unit_ns(times::precision(ty))) {
                    return None;
                }
                if matches!(ty, Type::Timestamp(3) | Type::TimestampLtz(3)) {
                    column.set_word(row, Tag::Millis, seconds * 1000 + i64::from(nanos / times::MILLISECOND_NS));
                } else {
                    if let Some(name) = name.filter(|_| loses_milliseconds(nanos, times::precision(ty))) {
                        sql_scalar::count(sql_scalar::Counter::RoundedValues, name);
                    }
                    column.set(row, &times::from_seconds((seconds, nanos), ty));
                }
            }
            Shape::Double { is_exact } => {
                let start = self.at;
                let (is_negative, digits, scale) = self.number()?;
                let number = if digits < 1 << f64::MANTISSA_DIGITS {
                    // Both operands are exact, so the division rounds correctly.
                    let size = digits as i64 as f64 / POWERS[scale] as i64 as f64;
                    if is_negative { -size } else { size }
                } else if digits.is_multiple_of(POWERS[scale]) || (*is_exact && digits >= POWERS[DOUBLE_DIGITS_MAX]) {
                    // The dialect decides whether an integer or a long number may be rounded.
                    return None;
                } else {
                    long_double(self.text.part(start, self.at).bytes())?
                };
                column.set_word(row, Tag::Float, number.to_bits() as i64);
            }
            Shape::Boolean => {
                let truth = self.eat_word(b"true");
                (truth || self.eat_word(b"false")).then(|| column.set_word(row, Tag::Bool, truth.into()))?;
            }
            Shape::Date(last) => column.set_int(row, self.date(last)?),
            Shape::Text | Shape::Other => return None,
        }
        Some(())
    }
}

#[inline(never)]
fn long_double(text: &[u8]) -> Option<f64> {
    sql_scalar::utf8(text)?.parse().ok()
}

#[inline(never)]
fn days_of(text: [u8; DATE_BYTES]) -> Option<i64> {
    if let Value::Int(days) = times::parse(sql_scalar::utf8(&text)?, &Type::Date)? { Some(days) } else { None }
}

/// Returns the number that a record of the host's `datagen` is.
#[inline(always)]
pub fn sequence_number(record: &millrace::batch::Row<'_>) -> Option<u64> {
    let mut scanner = Scanner::new(Span::new(record.payload_onwards(), record.payload.len()));
    scanner.digits().filter(|_| scanner.has_ended()).map(|(number, _)| number)
}
