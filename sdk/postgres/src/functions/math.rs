//! Arithmetic.

use super::overload::{Body, Overload, lacking, of};
use crate::error::{BAD_ARGUMENT, Result, division_by_zero, fail, out_of_range, unsupported};
use crate::values::numeric::{self, Rounding, SCALE_MAX};
use crate::values::types::Type::{Float4, Float8, Int2, Int4, Int8, Numeric};
use crate::values::value::Value;

fn integers(count: usize, body: Body) -> impl Iterator<Item = Overload> {
    [Int2, Int4, Int8].into_iter().map(move |ty| of(&[ty; 2][..count], ty, body))
}

fn numbers(count: usize, integer: Body, exact: Body, float: Body) -> Vec<Overload> {
    let same = [(Numeric, exact), (Float4, float), (Float8, float)].map(|(ty, body)| of(&[ty; 2][..count], ty, body));
    // Through these, a real and an integer give a double.
    let mixed =
        [[Float4, Float8], [Float8, Float4]].into_iter().filter(|_| count == 2).map(|pair| of(&pair, Float8, float));
    integers(count, integer).chain(same).chain(mixed).collect()
}

fn integer(number: Option<i64>) -> Result<Value> {
    number.map_or_else(|| out_of_range(Int8), |number| Ok(number.into()))
}

fn divisor(value: &Value) -> Result<&Value> {
    let is_zero = match value {
        Value::Numeric(number) => number.signum() == 0,
        _ => [Value::Int(0), 0.0.into()].contains(value),
    };
    if is_zero { division_by_zero() } else { Ok(value) }
}

/// Finite arguments must not give an infinity or NaN.
fn float(arguments: &[Value], result: f64) -> Result<Value> {
    if result.is_finite() || arguments.iter().any(|argument| !argument.float().is_finite()) {
        return Ok(result.into());
    }
    fail("22003", "the result is out of range, or is not defined for these numbers")
}

/// Neither must a product vanish.
fn product(arguments: &[Value], result: f64) -> Result<Value> {
    let has_vanished = result == 0.0 && arguments.iter().all(|it| it.float() != 0.0 && it.float().is_finite());
    if has_vanished { out_of_range("value") } else { float(arguments, result) }
}

fn rounded(arguments: &[Value], rounding: Rounding) -> Result<Value> {
    match arguments.get(1).map_or(0, Value::int) {
        scale if scale.abs() <= SCALE_MAX.into() => Ok(arguments[0].numeric().rounded(scale as i32, rounding).into()),
        _ => unsupported("rounding to so many digits"),
    }
}

fn signed(number: &numeric::Numeric, sign: i64) -> Result<Value> {
    Ok(number.times(&numeric::Numeric::new(sign, 0)).into())
}

pub fn operators(name: &str) -> Vec<Overload> {
    let same: Body = |a, _| Ok(a[0].clone());
    let [binary, unary] = match name {
        "+" => [
            numbers(
                2,
                |a, _| integer(a[0].int().checked_add(a[1].int())),
                |a, _| Ok(a[0].numeric().aligned(a[1].numeric(), |a, b| a + b).into()),
                |a, _| float(a, a[0].float() + a[1].float()),
            ),
            numbers(1, same, same, same),
        ],
        "-" => [
            numbers(
                2,
                |a, _| integer(a[0].int().checked_sub(a[1].int())),
                |a, _| Ok(a[0].numeric().aligned(a[1].numeric(), |a, b| a - b).into()),
                |a, _| float(a, a[0].float() - a[1].float()),
            ),
            numbers(
                1,
                |a, _| integer(a[0].int().checked_neg()),
                |a, _| signed(a[0].numeric(), -1),
                |a, _| Ok((-a[0].float()).into()),
            ),
        ],
        "*" => {
            return numbers(
                2,
                |a, _| integer(a[0].int().checked_mul(a[1].int())),
                |a, _| Ok(a[0].numeric().times(a[1].numeric()).into()),
                |a, _| product(a, a[0].float() * a[1].float()),
            );
        }
        "/" => {
            return numbers(
                2,
                |a, _| integer(a[0].int().checked_div(divisor(&a[1])?.int())),
                |a, _| Ok(a[0].numeric().divided(a[1].numeric())?.into()),
                |a, _| product(a, a[0].float() / divisor(&a[1])?.float()),
            );
        }
        "%" | "mod" => {
            let exact = of(&[Numeric; 2], Numeric, |a, _| {
                Ok(a[0].numeric().aligned(divisor(&a[1])?.numeric(), |a, b| a % b).into())
            });
            return integers(2, |a, _| Ok(a[0].int().wrapping_rem(divisor(&a[1])?.int()).into()))
                .chain([exact])
                .collect();
        }
        "&" => return integers(2, |a, _| Ok((a[0].int() & a[1].int()).into())).collect(),
        "|" => return integers(2, |a, _| Ok((a[0].int() | a[1].int()).into())).collect(),
        _ => return Vec::new(),
    };
    binary.into_iter().chain(unary).collect()
}

pub fn functions(name: &str) -> Vec<Overload> {
    let both = |exact: Body, float: Body| vec![of(&[Numeric], Numeric, exact), of(&[Float8], Float8, float)];
    let to_digits =
        |exact: Body, float: Body| vec![of(&[Numeric, Int4], Numeric, exact).optional(1), of(&[Float8], Float8, float)];
    let inexact =
        |count: usize, float: Body| vec![lacking(&[Numeric; 2][..count]), of(&[Float8; 2][..count], Float8, float)];
    match name {
        "abs" => numbers(
            1,
            |a, _| integer(a[0].int().checked_abs()),
            |a, _| signed(a[0].numeric(), a[0].numeric().signum()),
            |a, _| Ok(a[0].float().abs().into()),
        ),
        "floor" => both(|a, _| rounded(a, Rounding::Down), |a, _| Ok(a[0].float().floor().into())),
        "ceil" | "ceiling" => both(|a, _| rounded(a, Rounding::Up), |a, _| Ok(a[0].float().ceil().into())),
        "round" => to_digits(|a, _| rounded(a, Rounding::HalfAway), |a, _| Ok(a[0].float().round_ties_even().into())),
        "trunc" => to_digits(|a, _| rounded(a, Rounding::TowardZero), |a, _| Ok(a[0].float().trunc().into())),
        "sign" => both(
            |a, _| Ok(numeric::Numeric::new(a[0].numeric().signum(), 0).into()),
            |a, _| Ok(a[0].float().partial_cmp(&0.0).map_or(0.0, |order| f64::from(order as i8)).into()),
        ),
        "sqrt" => inexact(1, |a, _| float(a, not_negative(&a[0])?.sqrt())),
        "ln" => inexact(1, |a, _| float(a, not_negative(&a[0])?.ln())),
        "log" | "log10" => inexact(1, |a, _| float(a, not_negative(&a[0])?.log10())),
        "exp" => inexact(1, |a, _| product(a, a[0].float().exp())),
        "power" | "pow" | "^" => inexact(2, |a, _| {
            let base = if a[1].float().fract().abs() > 0.0 { not_negative(&a[0])? } else { a[0].float() };
            product(a, base.powf(a[1].float()))
        }),
        "pi" => vec![of(&[], Float8, |_, _| Ok(std::f64::consts::PI.into()))],
        _ => Vec::new(),
    }
}

fn not_negative(value: &Value) -> Result<f64> {
    if value.float() < 0.0 {
        fail(BAD_ARGUMENT, "cannot take the square root or logarithm of a negative number")
    } else {
        Ok(value.float())
    }
}
