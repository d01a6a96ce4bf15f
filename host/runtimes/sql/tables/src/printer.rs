//! Writes the common values of columns, many bytes at a time.
//!
//! Invariant: what it writes is what [`crate::text::write`] would. For anything else it writes nothing.

use millrace_formats::time::put_date;
use sql_scalar::calendar::DAY_MS;
use sql_scalar::vectors::{VECTOR_BYTES, equal_to, vector};
use sql_scalar::{Cell, Span, Type};
use wide::i8x16;

use crate::dialect::{Decimals, Dialect, Times};
use crate::scanner::POWERS;

const ZEROS: u64 = u64::from_le_bytes([b'0'; 8]);
/// A double whose shortest decimal has up to this many digits after the point is found by a multiplication.
const DOUBLE_SCALE: usize = 6;

/// Returns a number below 100 million with a digit in each byte, the first one in the lowest.
#[inline(always)]
fn eight_digits(number: u32) -> u64 {
    let quads = u64::from(number / 10_000) | u64::from(number % 10_000) << 32;
    let hundreds = ((quads * 10_486) >> 20) & 0x0000_007f_0000_007f;
    let pairs = hundreds | (quads - 100 * hundreds) << 16;
    let tens = ((pairs * 103) >> 10) & 0x000f_000f_000f_000f;
    tens | (pairs - 10 * tens) << 8
}

/// Appends the first bytes of a word.
#[inline(always)]
fn put(word: u64, count: usize, out: &mut Vec<u8>) {
    let end = out.len() + count;
    out.extend_from_slice(&word.to_le_bytes());
    out.truncate(end);
}

/// Appends at least `width` digits.
#[inline(always)]
fn put_digits(number: u64, width: usize, out: &mut Vec<u8>) {
    if number >= POWERS[8] || width > 8 {
        return put_many_digits(number, width, out);
    }
    let digits = eight_digits(number as u32);
    let zeros = (digits.trailing_zeros() as usize / 8).min(8 - width);
    put((digits | ZEROS) >> (8 * zeros), 8 - zeros, out);
}

#[inline(never)]
fn put_many_digits(number: u64, width: usize, out: &mut Vec<u8>) {
    put_digits(number / POWERS[8], width.saturating_sub(8).max(1), out);
    put(eight_digits((number % POWERS[8]) as u32) | ZEROS, 8, out);
}

#[inline(always)]
fn put_decimal(unscaled: i64, scale: usize, out: &mut Vec<u8>) {
    if unscaled < 0 {
        out.push(b'-');
    }
    let digits = unscaled.unsigned_abs();
    if scale == 0 {
        return put_digits(digits, 1, out);
    }
    put_digits(digits / POWERS[scale], 1, out);
    out.push(b'.');
    put_digits(digits % POWERS[scale], scale, out);
}

/// Drops zeros at the end, down to a scale.
#[inline(always)]
fn shortened(mut unscaled: i64, mut scale: usize, scale_min: usize) -> (i64, usize) {
    while scale > scale_min && unscaled % 10 == 0 {
        unscaled /= 10;
        scale -= 1;
    }
    (unscaled, scale)
}

#[derive(Clone)]
pub struct Printer {
    pub dialect: Dialect,
    /// The first millisecond of the last timestamp's day, and that day as text. The rows of a stream mostly share it.
    day_ms: i64,
    date: Vec<u8>,
}

impl Printer {
    pub fn new(dialect: Dialect) -> Self {
        Self { dialect, day_ms: 0, date: Vec::new() }
    }

    /// Appends a value without quotes, and returns whether it has. It does not take nulls and strings.
    #[inline(always)]
    pub fn write(&mut self, cell: Cell<'_>, ty: &Type, out: &mut Vec<u8>) -> bool {
        match (cell, ty) {
            (Cell::Int(number), _) if ty.is_integer() => put_decimal(number, 0, out),
            (Cell::Int(unscaled), Type::Decimal(_, scale @ ..=18)) => {
                return self.decimal(unscaled, (*scale).into(), out);
            }
            (Cell::Millis(millis), Type::Timestamp(3..) | Type::TimestampLtz(3..)) => {
                self.timestamp(millis, out);
                if matches!(ty, Type::TimestampLtz(_)) {
                    out.push(b'Z');
                }
            }
            (Cell::Float(number), Type::Double) => return write_double(number, out),
            (Cell::Bool(truth), _) => out.extend_from_slice(if truth { b"true" } else { b"false" }),
            _ => return false,
        }
        true
    }

    #[inline(never)]
    fn decimal(&self, mut unscaled: i64, mut scale: usize, out: &mut Vec<u8>) -> bool {
        if self.dialect.decimals == Decimals::Scientific {
            (unscaled, scale) = shortened(unscaled, scale, 0);
            // Java gives these an exponent.
            if unscaled % 10 == 0 && unscaled != 0 || scale > 6 {
                return false;
            }
        }
        put_decimal(unscaled, scale, out);
        true
    }

    #[inline(never)]
    fn timestamp(&mut self, millis: i64, out: &mut Vec<u8>) {
        if self.date.is_empty() || millis.wrapping_sub(self.day_ms) as u64 >= DAY_MS as u64 {
            self.day_ms = millis.wrapping_sub(millis.rem_euclid(DAY_MS));
            self.date.clear();
            put_date(&mut self.date, millis.div_euclid(DAY_MS));
            self.date.push(if self.dialect.times == Times::Sql { b' ' } else { b'T' });
        }
        millrace::raw::append(out, &self.date);
        let of_day = millis.wrapping_sub(self.day_ms) as u32;
        let seconds = of_day / 1000;
        // A zero stands for each colon.
        let clock = eight_digits(seconds / 3600 * 1_000_000 + seconds / 60 % 60 * 1000 + seconds % 60);
        put(clock | u64::from_le_bytes(*b"00:00:00"), 8, out);
        let fraction = eight_digits(of_day % 1000) >> 32;
        put(fraction | u64::from(u32::from_le_bytes(*b".000")), 8 - fraction.leading_zeros() as usize / 8, out);
    }
}

/// A decimal of up to 15 digits that gives a double is that double's shortest one.
#[inline(never)]
fn write_double(number: f64, out: &mut Vec<u8>) -> bool {
    let factor = POWERS[DOUBLE_SCALE] as f64;
    let unscaled = (number * factor).round_ties_even();
    let is_short = (1e-3..1e7).contains(&number.abs()) && unscaled / factor == number;
    if is_short {
        let (unscaled, scale) = shortened(unscaled as i64, DOUBLE_SCALE, 1);
        put_decimal(unscaled, scale, out);
    }
    is_short
}

/// Appends a string of JSON, and looks for escapes while it copies.
#[inline(always)]
pub fn write_string(text: Span<'_>, out: &mut Vec<u8>) {
    let start = out.len();
    out.push(b'"');
    let mut at = 0;
    loop {
        let block = text.block(at);
        out.extend_from_slice(&block);
        let bytes = vector(block);
        let controls = (bytes & i8x16::splat(!0x1f)).simd_eq(i8x16::splat(0));
        let special = (equal_to(bytes, b'"') | equal_to(bytes, b'\\') | controls).to_bitmask();
        let plain = at + (special | 1 << VECTOR_BYTES).trailing_zeros() as usize;
        if plain >= text.len() {
            out.truncate(start + 1 + text.len());
            return out.push(b'"');
        }
        if special != 0 {
            out.truncate(start);
            return write_with_escapes(text.bytes(), out);
        }
        at += VECTOR_BYTES;
    }
}

#[inline(never)]
fn write_with_escapes(text: &[u8], out: &mut Vec<u8>) {
    millrace_formats::text::write_string(text, out);
}
