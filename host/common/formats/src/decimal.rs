//! Decimals of any length, between text and the form in Avro and Kafka Connect: a big-endian two's complement integer
//! and a scale. Nothing is ever rounded.

use std::cmp::Ordering;

use num_bigint::BigInt;

use super::json::shortened;
use super::numbers::from_signed_bytes;

/// Maximum length of a decimal's integer, in bytes: the time to convert it grows faster than its length. PostgreSQL's
/// longest `numeric` has 61,229.
const BYTES_MAX: usize = 64 * 1024;

/// Maximum number of digits, and maximum scale in both directions.
const DIGITS_MAX: usize = 160_000;

/// The number `digits / 10^scale`.
#[derive(Debug, Clone)]
pub struct Decimal {
    is_negative: bool,
    /// Without leading zeros, so empty for 0.
    digits: String,
    scale: i64,
}

pub fn check_scale(scale: i64) -> Result<(), String> {
    if scale.unsigned_abs() > DIGITS_MAX as u64 {
        return Err(format!("a decimal has a scale of {scale}, but the limit is {DIGITS_MAX}"));
    }
    Ok(())
}

fn check_bytes(bytes: &[u8]) -> Result<(), String> {
    if bytes.len() > BYTES_MAX {
        return Err(format!("a decimal has {} bytes, but the limit is {BYTES_MAX}", bytes.len()));
    }
    Ok(())
}

/// Formats an integer with a scale, such as `-12.30`.
pub fn format_decimal(bytes: &[u8], scale: i64) -> Result<String, String> {
    check_bytes(bytes)?;
    check_scale(scale)?;
    let is_negative = bytes.first().is_some_and(|first| first & 0x80 != 0);
    let wide = || BigInt::from_signed_bytes_be(bytes).to_string();
    let mut text = from_signed_bytes(bytes).map_or_else(wide, |number| number.to_string());
    let (sign, places) = (usize::from(is_negative), scale.unsigned_abs() as usize);
    if scale > 0 {
        text.insert_str(sign, &"0".repeat((sign + places + 1).saturating_sub(text.len())));
        text.insert(text.len() - places, '.');
    } else if text != "0" {
        text.push_str(&"0".repeat(places));
    }
    Ok(text)
}

impl Decimal {
    /// Parses a text such as `-12.30` or `1.5e3`. The scale is the one that is written.
    pub fn parse(text: &str) -> Result<Self, String> {
        let invalid = || format!("\"{}\" is not a decimal", shortened(text));
        let (number, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let exponent: i32 = exponent.parse().map_err(|_| invalid())?;
        let unsigned = number.strip_prefix(['-', '+']).unwrap_or(number);
        let (whole, part) = unsigned.split_once('.').unwrap_or((unsigned, ""));
        if whole.len() + part.len() == 0 || !whole.bytes().chain(part.bytes()).all(|digit| digit.is_ascii_digit()) {
            return Err(invalid());
        }
        let digits: String = whole.chars().chain(part.chars()).skip_while(|digit| *digit == '0').collect();
        if digits.len() > DIGITS_MAX {
            return Err(format!("a decimal has {} digits, but the limit is {DIGITS_MAX}", digits.len()));
        }
        let scale = part.len() as i64 - i64::from(exponent);
        check_scale(scale)?;
        Ok(Self { is_negative: number.starts_with('-') && !digits.is_empty(), digits, scale })
    }

    pub fn scale(&self) -> i64 {
        self.scale
    }

    /// Returns the number of digits of the integer.
    pub fn precision(&self) -> usize {
        self.digits.len().max(1)
    }

    /// Returns the same number with another scale, or `None` if that would round it.
    pub fn with_scale(mut self, scale: i64) -> Option<Self> {
        if !self.digits.is_empty() {
            if scale < self.scale_min() {
                return None;
            }
            let length = usize::try_from(self.digits.len() as i64 + scale - self.scale).ok()?;
            self.digits.truncate(length);
            self.digits.push_str(&"0".repeat(length - self.digits.len()));
        }
        Some(Self { scale, ..self })
    }

    /// Returns the number times `10^places`.
    pub fn shifted(self, places: i64) -> Self {
        Self { scale: self.scale - places, ..self }
    }

    /// Returns the integer in its shortest two's complement.
    pub fn to_bytes(&self) -> Result<Vec<u8>, String> {
        let bytes = self.integer().to_signed_bytes_be();
        check_bytes(&bytes).map(|()| bytes)
    }

    pub fn is_integer(&self) -> bool {
        self.scale_min() <= 0
    }

    /// Returns the number if it is an integer of at most 38 digits.
    pub fn to_i128(&self) -> Option<i128> {
        if self.digits.is_empty() {
            return Some(0);
        }
        let magnitude: i128 = (self.magnitude() <= 38).then(|| self.clone().with_scale(0))??.digits.parse().ok()?;
        Some(if self.is_negative { -magnitude } else { magnitude })
    }

    /// Returns whether the number is a whole multiple of another.
    pub fn is_multiple_of(&self, other: &Self) -> bool {
        let scale = other.scale_min();
        match (self.clone().with_scale(scale), other.clone().with_scale(scale)) {
            (Some(this), Some(other)) if !other.digits.is_empty() => this.integer() % other.integer() == BigInt::ZERO,
            _ => false,
        }
    }

    pub fn compare(&self, other: &Self) -> Ordering {
        let size = |number: &Self| (!number.digits.is_empty()).then(|| number.magnitude());
        let absolute = size(self).cmp(&size(other)).then_with(|| self.significant().cmp(other.significant()));
        other.is_negative.cmp(&self.is_negative).then(if self.is_negative { absolute.reverse() } else { absolute })
    }

    /// Returns a text that is the same for equal numbers.
    pub fn canonical(&self) -> String {
        format!("{}{}e{}", if self.is_negative { "-" } else { "" }, self.significant(), -self.scale_min())
    }

    fn significant(&self) -> &str {
        self.digits.trim_end_matches('0')
    }

    /// Returns the number of digits before the point, which is negative for zeros after it.
    fn magnitude(&self) -> i64 {
        self.digits.len() as i64 - self.scale
    }

    /// Returns the smallest scale that keeps all significant digits.
    fn scale_min(&self) -> i64 {
        if self.digits.is_empty() { 0 } else { self.significant().len() as i64 - self.magnitude() }
    }

    fn integer(&self) -> BigInt {
        let magnitude = BigInt::parse_bytes(self.digits.as_bytes(), 10).unwrap_or_default();
        if self.is_negative { -magnitude } else { magnitude }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimals_are_exact() {
        let long = [&[0x80][..], &[0; 16]].concat();
        for (bytes, scale, text) in [
            (&[0x00][..], 0, "0"),
            (&[0x00], 2, "0.00"),
            (&[0x00], -2, "0"),
            (&[0x7f], 3, "0.127"),
            (&[0xff], 3, "-0.001"),
            (&[0x80], 1, "-12.8"),
            (&[0x00, 0x80], -2, "12800"),
            (&long[..16], 0, "-170141183460469231731687303715884105728"),
            (&long, 2, "-435561429658801233233119497512663310663.68"),
        ] {
            assert_eq!(format_decimal(bytes, scale).unwrap(), text);
            assert_eq!(Decimal::parse(text).unwrap().with_scale(scale).unwrap().to_bytes().unwrap(), bytes, "{text}");
        }
    }

    #[test]
    fn a_decimal_is_never_rounded() {
        let number = |text| Decimal::parse(text).unwrap();
        assert!(number("1.234").with_scale(2).is_none() && number("150").with_scale(-2).is_none());
        assert_eq!(number("1.2300").with_scale(2).unwrap().to_bytes().unwrap(), [123]);
        assert_eq!(
            ["-1.50e1", "9007199254740993.0", "0e99", "1.5", "1e39"].map(|text| number(text).to_i128()),
            [Some(-15), Some(9_007_199_254_740_993), Some(0), None, None]
        );
        for wrong in ["", "-", ".", "1.2.3", "1e", "--1", "NaN", "1e999999"] {
            assert!(Decimal::parse(wrong).is_err(), "{wrong}");
        }
        assert!(format_decimal(&vec![1; BYTES_MAX + 1], 0).unwrap_err().contains("65537 bytes"));
    }

    #[test]
    fn decimals_compare_by_their_values() {
        let rising = ["-100", "-99.9", "-0.01", "0", "1e-9", "0.1", "0.11", "0.2", "1", "1e30"];
        let rising = rising.map(|text| Decimal::parse(text).unwrap());
        for (a, left) in rising.iter().enumerate() {
            for (b, right) in rising.iter().enumerate() {
                assert_eq!(left.compare(right), a.cmp(&b), "{left:?} {right:?}");
            }
        }
        assert!(rising[1].is_multiple_of(&rising[5]) && !rising[6].is_multiple_of(&rising[5]));
    }
}
