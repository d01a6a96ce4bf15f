//! Numbers as text, in Java's spelling.

use std::fmt::Write;

pub use millrace_formats::numbers::write_padded;

use crate::decimal;

/// Below this bound, a double times a power of ten is within 0.0003 of its shortest decimal times that power.
const SCALED_MAX: f64 = 1e12;
/// So if the product is this far from a point where the result changes, both are on the same side of that point.
const SCALED_MARGIN: f64 = 0.001;
/// A double holds each of these exactly.
static POWERS: [f64; 19] =
    [1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18];

/// A number of any length: its digits, divided by ten to the power of `scale`.
pub struct Numeral<'a> {
    pub is_negative: bool,
    pub whole: &'a str,
    pub fraction: &'a str,
    pub scale: i64,
}

impl<'a> Numeral<'a> {
    pub fn parse(text: &'a str) -> Option<Self> {
        let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
        let (digits, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
        let scale = fraction.len() as i64 - i64::from(exponent.parse::<i32>().ok()?);
        let is_valid = all_digits(whole) && all_digits(fraction) && whole.len() + fraction.len() > 0;
        is_valid.then_some(Self { is_negative: text.starts_with('-'), whole, fraction, scale })
    }

    /// Rounds to `scale` digits after the point. Returns nothing on overflow.
    pub fn unscaled(&self, scale: i32) -> Option<i128> {
        let missing = i64::from(scale) - self.scale;
        let kept = (self.whole.len() + self.fraction.len()) as i64 + missing.min(0);
        let mut number = 0i128;
        for (at, digit) in (0..=kept).zip(self.whole.bytes().chain(self.fraction.bytes())) {
            number = if at < kept {
                number.checked_mul(10)?.checked_add(i128::from(digit - b'0'))?
            } else {
                number.checked_add(i128::from(digit >= b'5'))?
            };
        }
        decimal::shift(if self.is_negative { -number } else { number }, missing.clamp(0, 100) as i32)
    }

    /// Writes as `BigDecimal.toString`, which uses an exponent for very small numbers and for a negative scale.
    pub fn write(&self, out: &mut String) {
        let all = [self.whole, self.fraction].concat();
        let digits = Some(all.trim_start_matches('0')).filter(|digits| !digits.is_empty()).unwrap_or("0");
        let exponent = digits.len() as i64 - 1 - self.scale;
        if self.is_negative && digits != "0" {
            out.push('-');
        }
        if self.scale >= 0 && exponent >= -6 {
            write_with_point(digits, self.scale as usize, out);
        } else {
            write_with_point(digits, digits.len() - 1, out);
            let _ = write!(out, "E{exponent:+}");
        }
    }
}

pub fn all_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Drops a fraction, as Flink's cast does.
pub fn parse_integer(text: &str) -> Option<i64> {
    text.parse().ok().or_else(|| {
        let (whole, fraction) = text.split_once('.').filter(|(_, fraction)| all_digits(fraction))?;
        if matches!(whole, "" | "+" | "-") && !fraction.is_empty() { Some(0) } else { whole.parse().ok() }
    })
}

pub fn parse_float(text: &str, is_single: bool) -> Option<f64> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    if unsigned.starts_with(|c: char| c.is_ascii_alphabetic()) && !matches!(unsigned, "NaN" | "Infinity") {
        return None;
    }
    let text = text.strip_suffix(['d', 'D', 'f', 'F']).unwrap_or(text);
    if is_single { text.parse::<f32>().ok().map(f64::from) } else { text.parse().ok() }
}

/// Rounds the shortest decimal that identifies the number.
pub fn float_to_decimal(number: f64, scale: i32) -> Option<i128> {
    match round_if_clear(number, scale) {
        Some(rounded) => Some(rounded.into()),
        None => Numeral::parse(&format!("{number:e}"))?.unscaled(scale),
    }
}

/// Like [`float_to_decimal`], without text. Returns nothing for a large result, or near a tie.
#[inline]
pub fn round_if_clear(number: f64, scale: i32) -> Option<i64> {
    let scaled = number * POWERS.get(usize::try_from(scale).ok()?)?;
    let rounded = scaled.round_ties_even();
    let is_clear = scaled.abs() < SCALED_MAX && (scaled - rounded).abs() < 0.5 - SCALED_MARGIN;
    is_clear.then_some(rounded as i64)
}

pub fn decimal_to_float(number: i128, scale: i32) -> f64 {
    // Both operands are exact here, so the division rounds correctly.
    if number.unsigned_abs() < 1 << 53 && (0..=18).contains(&scale) {
        return number as i64 as f64 / decimal::power(scale as u8) as i64 as f64;
    }
    format!("{number}e{}", -scale).parse().unwrap_or(f64::NAN)
}

pub fn write_decimal(number: i128, scale: u8, out: &mut String) {
    if number < 0 {
        out.push('-');
    }
    write_with_point(&number.unsigned_abs().to_string(), scale.into(), out);
}

fn write_with_point(digits: &str, scale: usize, out: &mut String) {
    let (whole, fraction) = digits.split_at(digits.len().saturating_sub(scale));
    out.push_str(if whole.is_empty() { "0" } else { whole });
    if scale > 0 {
        out.push('.');
        out.extend(std::iter::repeat_n('0', scale - fraction.len()));
        out.push_str(fraction);
    }
}

pub fn write_float(number: f64, is_single: bool, out: &mut String) {
    if !number.is_finite() {
        let infinity = if number < 0.0 { "-Infinity" } else { "Infinity" };
        return out.push_str(if number.is_nan() { "NaN" } else { infinity });
    }
    let start = out.len();
    let _ = match (number == 0.0 || (1e-3..1e7).contains(&number.abs()), is_single) {
        (true, true) => write!(out, "{}", number as f32),
        (true, false) => write!(out, "{number}"),
        (false, true) => write!(out, "{:E}", number as f32),
        (false, false) => write!(out, "{number:E}"),
    };
    if !out[start..].contains('.') {
        out.insert_str(out[start..].find('E').map_or(out.len(), |at| start + at), ".0");
    }
}

pub fn to_hex(bytes: &[u8]) -> String {
    bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]).filter_map(|half| char::from_digit(half.into(), 16)).collect()
}

pub fn from_hex(text: &[u8]) -> Option<Vec<u8>> {
    let (pairs, []) = text.as_chunks() else { return None };
    pairs
        .iter()
        .map(|&[high, low]| Some((char::from(high).to_digit(16)? * 16 + char::from(low).to_digit(16)?) as u8))
        .collect()
}

#[cfg(test)]
mod tests {
    use fastrand::Rng;

    use super::*;

    #[test]
    fn rounding_without_text_gives_the_digits_of_the_text() {
        let random = &mut Rng::with_seed(1);
        let mut clear = 0;
        for _ in 0..100_000 {
            // These are ties, or at various distances from one.
            let scale = random.i32(0..20);
            let bound = 10i64.pow(random.u32(..16));
            let fraction = ["5", "499", "501", "4989", "5011", "49999", "0", "27"][random.usize(..8)];
            let near: f64 = format!("{}.{fraction}e-{scale}", random.i64(-bound..bound)).parse().unwrap();
            let number = [near, near.next_down(), near.next_up()][random.usize(..3)];

            let Some(rounded) = round_if_clear(number, scale) else { continue };
            let text = format!("{number:e}");
            assert_eq!(Numeral::parse(&text).unwrap().unscaled(scale), Some(rounded.into()), "{text} to {scale}");
            clear += 1;
        }

        assert!(clear > 30_000, "{clear}");
        assert_eq!([f64::NAN, f64::INFINITY].map(|number| round_if_clear(number, 2)), [None; 2]);
    }
}
