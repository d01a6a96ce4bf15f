//! The arbitrary-precision type `numeric`, without NaN and infinities.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};

use num_bigint::{BigInt, Sign};

use crate::error::{Result, division_by_zero, unsupported};

/// Maximum number of digits after the point, and of an exponent.
pub const SCALE_MAX: i32 = 1_000;
const BITS_MAX: u64 = 16_000;
/// PostgreSQL gives a quotient at least this many digits. It counts them in groups of four.
const QUOTIENT_DIGITS_MIN: i32 = 16;

/// The number `digits / 10^scale`. The scale affects how it prints, but not how it compares.
#[derive(Debug, Clone, Default)]
pub struct Numeric {
    pub digits: BigInt,
    /// Never negative.
    pub scale: i32,
}

#[derive(Clone, Copy)]
pub enum Rounding {
    HalfAway,
    TowardZero,
    Down,
    Up,
}

fn power_of_ten(exponent: i32) -> BigInt {
    10_u64
        .checked_pow(exponent.unsigned_abs())
        .map_or_else(|| BigInt::from(10).pow(exponent.unsigned_abs()), BigInt::from)
}

impl Numeric {
    /// A negative scale is multiplied out.
    pub fn new(digits: impl Into<BigInt>, scale: i32) -> Self {
        match scale {
            0.. => Self { digits: digits.into(), scale },
            _ => Self { digits: digits.into() * power_of_ten(scale), scale: 0 },
        }
    }

    /// Parses a decimal number with an optional sign and exponent.
    pub fn parse(text: &str) -> Option<Self> {
        let (number, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let exponent = exponent.parse::<i32>().ok().filter(|exponent| (-SCALE_MAX..=SCALE_MAX).contains(exponent))?;
        let unsigned = number.strip_prefix(['+', '-']).unwrap_or(number);
        let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));

        let digits = || whole.bytes().chain(fraction.bytes()).map(|digit| digit.wrapping_sub(b'0'));
        let magnitude = match i32::try_from(whole.len() + fraction.len()).ok()? {
            _ if digits().any(|digit| digit > 9) => return None,
            // These fit in a `u64`, which is faster.
            1..=19 => digits().fold(0, |sum: u64, digit| sum * 10 + u64::from(digit)).into(),
            20..=SCALE_MAX => BigInt::from_radix_be(Sign::Plus, &digits().collect::<Vec<_>>(), 10)?,
            _ => return None,
        };
        Some(Self::new(if number.starts_with('-') { -magnitude } else { magnitude }, fraction.len() as i32 - exponent))
    }

    /// Rounds a float to a number of significant digits, and drops trailing zeros.
    pub fn from_float(number: f64, digits: usize) -> Result<Self> {
        let parsed = Self::parse(&format!("{number:.*e}", digits - 1));
        parsed.map_or_else(|| unsupported(format_args!("{number} as a numeric")), |parsed| Ok(parsed.trimmed()))
    }

    /// Rejects numbers beyond the engine's limits, which are lower than PostgreSQL's.
    pub fn check_size(&self) -> Result<()> {
        if self.scale > SCALE_MAX || self.digits.bits() > BITS_MAX {
            unsupported("a numeric with this many digits")
        } else {
            Ok(())
        }
    }

    /// Drops trailing zeros after the decimal point.
    pub fn trimmed(mut self) -> Self {
        while self.scale > 0 && (&self.digits % 10_u32).sign() == Sign::NoSign {
            self = Self { digits: self.digits / 10_u32, scale: self.scale - 1 };
        }
        self
    }

    pub fn signum(&self) -> i64 {
        match self.digits.sign() {
            Sign::Minus => -1,
            Sign::NoSign => 0,
            Sign::Plus => 1,
        }
    }

    /// Returns the unscaled digits for `scale`, which must be at least the number's own.
    pub fn digits_at(&self, scale: i32) -> Cow<'_, BigInt> {
        if scale == self.scale {
            Cow::Borrowed(&self.digits)
        } else {
            Cow::Owned(&self.digits * power_of_ten(scale - self.scale))
        }
    }

    /// Applies an operation to the digits of both, at the larger scale.
    pub fn aligned(&self, other: &Self, operation: fn(&BigInt, &BigInt) -> BigInt) -> Self {
        let scale = self.scale.max(other.scale);
        Self { digits: operation(&self.digits_at(scale), &other.digits_at(scale)), scale }
    }

    pub fn add(&mut self, other: &Self) {
        if self.scale == other.scale { self.digits += &other.digits } else { *self = self.aligned(other, |a, b| a + b) }
    }

    pub fn multiply(&self, other: &Self) -> Self {
        Self { digits: &self.digits * &other.digits, scale: self.scale + other.scale }
    }

    /// Rounds or pads to a scale. A negative scale rounds to tens, hundreds and so on.
    pub fn rounded(&self, scale: i32, rounding: Rounding) -> Self {
        if scale >= self.scale {
            return Self { digits: self.digits_at(scale).into_owned(), scale };
        }

        let unit = power_of_ten(self.scale - scale);
        let remainder = &self.digits % &unit;
        let rounds_away = match rounding {
            Rounding::HalfAway => remainder.magnitude() * 2_u32 >= *unit.magnitude(),
            Rounding::TowardZero => false,
            Rounding::Down => remainder.sign() == Sign::Minus,
            Rounding::Up => remainder.sign() == Sign::Plus,
        };

        let adjustment = if rounds_away { self.signum() } else { 0 };
        Self::new(&self.digits / unit + adjustment, scale)
    }

    /// Returns the digits in base 10,000, as PostgreSQL stores them, and the exponent (weight) of the first one.
    pub fn groups(&self) -> (Vec<u16>, i32) {
        let after_point = (self.scale + 3) / 4;
        let digits = self.digits_at(4 * after_point).magnitude().to_radix_be(10);
        let group = |digits: &[u8]| digits.iter().fold(0, |sum, digit| sum * 10 + u16::from(*digit));
        let groups: Vec<_> = digits.rchunks(4).rev().map(group).collect();
        let weight = if self.signum() == 0 { 0 } else { groups.len() as i32 - after_point - 1 };
        (groups, weight)
    }

    /// Divides, and gives the quotient the scale that PostgreSQL would.
    pub fn divide(&self, divisor: &Self) -> Result<Self> {
        if divisor.signum() == 0 {
            return division_by_zero();
        }

        // Estimate the quotient's weight from the leading groups.
        let (dividend_groups, dividend_weight) = self.groups();
        let (divisor_groups, divisor_weight) = divisor.groups();
        let mut weight = dividend_weight - divisor_weight;
        if dividend_groups[0] <= divisor_groups[0] {
            weight -= 1;
        }
        let scale = (QUOTIENT_DIGITS_MIN - 4 * weight).max(self.scale).max(divisor.scale);

        // Compute one extra digit for rounding.
        let digits = &*self.digits_at(scale + 1 + divisor.scale) / &divisor.digits;
        Ok(Self { digits, scale: scale + 1 }.rounded(scale, Rounding::HalfAway))
    }

    /// Returns the square root of its magnitude, at its own scale.
    pub fn sqrt(&self) -> Self {
        let scale = self.scale + 1;
        Self::new(self.digits_at(2 * scale).magnitude().sqrt(), scale).rounded(self.scale, Rounding::HalfAway)
    }

    /// Returns whether the number has at most `precision` digits.
    pub fn fits_precision(&self, precision: i32) -> bool {
        self.digits.magnitude() < power_of_ten(precision).magnitude()
    }
}

impl Ord for Numeric {
    fn cmp(&self, other: &Self) -> Ordering {
        let scale = self.scale.max(other.scale);
        self.digits_at(scale).cmp(&other.digits_at(scale))
    }
}

impl Hash for Numeric {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.clone().trimmed().digits.hash(state);
    }
}

impl fmt::Display for Numeric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scale = self.scale.unsigned_abs() as usize;
        let digits = format!("{:0>1$}", self.digits.magnitude().to_string(), scale + 1);
        let (whole, fraction) = digits.split_at(digits.len() - scale);

        let sign = if self.signum() < 0 { "-" } else { "" };
        let point = if scale > 0 { "." } else { "" };
        write!(f, "{sign}{whole}{point}{fraction}")
    }
}
