//! Exact decimal arithmetic. Halves round away from zero, and a result with too many digits is null, as in Flink.

use num_bigint::{BigInt, Sign};

use crate::types::Type;
use crate::value::Value;

pub const DIGITS_MAX: u8 = 38;
/// The digits after the point that a result keeps when its type would exceed `DIGITS_MAX`.
const SCALE_KEPT: u8 = 6;

static POWERS: [i128; DIGITS_MAX as usize + 1] = {
    let mut powers = [1; DIGITS_MAX as usize + 1];
    let mut at = 1;
    while at < powers.len() {
        powers[at] = powers[at - 1] * 10;
        at += 1;
    }
    powers
};

pub fn power(digits: u8) -> i128 {
    POWERS[usize::from(digits.min(DIGITS_MAX))]
}

pub fn fit(number: Option<i128>, precision: u8) -> Value {
    number.filter(|number| number.unsigned_abs() < power(precision) as u128).map_or(Value::Null, Value::decimal)
}

/// Multiplies by ten to the power of `digits`, and rounds.
pub fn shift(number: i128, digits: i32) -> Option<i128> {
    match POWERS.get(digits.unsigned_abs() as usize) {
        _ if digits == 0 || number == 0 => Some(number),
        Some(factor) if digits > 0 => number.checked_mul(*factor),
        Some(divisor) => quotient(number, *divisor),
        None => (digits < 0).then_some(0),
    }
}

fn quotient(a: i128, b: i128) -> Option<i128> {
    let whole = a.checked_div(b)?;
    let rounds = (a - whole * b).unsigned_abs() * 2 >= b.unsigned_abs();
    Some(if rounds { whole + a.signum() * b.signum() } else { whole })
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
}

impl Operation {
    /// Takes the precision and scale of both operands.
    pub fn result_type(self, a: (u8, u8), b: (u8, u8)) -> Type {
        let whole_a = a.0.saturating_sub(a.1);
        let whole_b = b.0.saturating_sub(b.1);
        let (whole, scale) = match self {
            Self::Add | Self::Subtract => (whole_a.max(whole_b) + 1, a.1.max(b.1)),
            Self::Multiply => (whole_a + whole_b + 1, a.1 + b.1),
            Self::Divide => (whole_a + b.1, SCALE_KEPT.max(a.1 + b.0 + 1)),
            Self::Remainder => (whole_a.min(whole_b), a.1.max(b.1)),
        };
        if whole + scale <= DIGITS_MAX {
            return Type::Decimal(whole + scale, scale);
        }
        Type::Decimal(DIGITS_MAX, DIGITS_MAX.saturating_sub(whole).max(scale.min(SCALE_KEPT)))
    }

    /// From the scales of both operands and of the result, returns by how many digits each of the three is shifted.
    pub fn shifts(self, scales: [u8; 3]) -> [i32; 3] {
        let [a, b, result] = scales.map(i32::from);
        match self {
            Self::Multiply => [0, 0, result - a - b],
            Self::Divide => [(result + b - a).max(0), (a - b - result).max(0), 0],
            _ => [a.max(b) - a, a.max(b) - b, result - a.max(b)],
        }
    }

    /// A divisor must not be zero.
    pub fn apply(self, a: i128, b: i128, shifts: [i32; 3]) -> Option<i128> {
        self.in_128_bits(a, b, shifts).or_else(|| self.unbounded(a, b, shifts))
    }

    fn in_128_bits(self, a: i128, b: i128, shifts: [i32; 3]) -> Option<i128> {
        let a = shift(a, shifts[0])?;
        let b = shift(b, shifts[1])?;
        let result = match self {
            Self::Add => a.checked_add(b),
            Self::Subtract => a.checked_sub(b),
            Self::Multiply => a.checked_mul(b),
            Self::Divide => quotient(a, b),
            Self::Remainder => a.checked_rem(b),
        };
        shift(result?, shifts[2])
    }

    #[cold]
    fn unbounded(self, a: i128, b: i128, shifts: [i32; 3]) -> Option<i128> {
        let a = big_shift(&a.into(), shifts[0]);
        let b = big_shift(&b.into(), shifts[1]);
        let result = match self {
            Self::Add => &a + &b,
            Self::Subtract => &a - &b,
            Self::Multiply => &a * &b,
            Self::Divide => {
                // Flink rounds twice: to 38 significant digits, and then to the scale.
                let whole = i128::try_from(&a / &b).ok()?.unsigned_abs();
                let spare = i32::from(DIGITS_MAX) - whole.checked_ilog10().map_or(0, |log| log as i32 + 1);
                big_shift(&big_quotient(&big_shift(&a, spare), &b), -spare)
            }
            Self::Remainder => &a % &b,
        };
        i128::try_from(big_shift(&result, shifts[2])).ok()
    }
}

fn big_shift(number: &BigInt, digits: i32) -> BigInt {
    let factor = BigInt::from(10).pow(digits.unsigned_abs());
    if digits >= 0 { number * &factor } else { big_quotient(number, &factor) }
}

fn big_quotient(a: &BigInt, b: &BigInt) -> BigInt {
    let half = b / &BigInt::from(2);
    &(if a.sign() * b.sign() == Sign::Minus { a - &half } else { a + &half }) / b
}
