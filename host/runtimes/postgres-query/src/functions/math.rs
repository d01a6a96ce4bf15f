//! Arithmetic operators and mathematical functions.

use super::overload::{Body, Overload, overload, unsupported_overload};
use crate::error::{Result, division_by_zero, fail, out_of_range, sqlstate, unsupported};
use crate::values::numeric::{self, Rounding, SCALE_MAX};
use crate::values::types::Type::{Float4, Float8, Int2, Int4, Int8, Numeric};
use crate::values::value::Value;

/// Declares an overload for each integer type. `body` computes in 64 bits, and the executor checks the range.
fn integer_overloads(arity: usize, body: Body) -> impl Iterator<Item = Overload> {
    [Int2, Int4, Int8].into_iter().map(move |ty| overload(&[ty; 2][..arity], ty, body))
}

/// Declares an overload for each number type.
fn number_overloads(arity: usize, integer: Body, exact: Body, float: Body) -> Vec<Overload> {
    let mut overloads: Vec<_> = integer_overloads(arity, integer).collect();
    for (ty, body) in [(Numeric, exact), (Float4, float), (Float8, float)] {
        overloads.push(overload(&[ty; 2][..arity], ty, body));
    }

    // These make `real + integer` resolve to `double precision`, as in PostgreSQL.
    if arity == 2 {
        overloads.push(overload(&[Float4, Float8], Float8, float));
        overloads.push(overload(&[Float8, Float4], Float8, float));
    }
    overloads
}

fn or_overflow(number: Option<i64>) -> Result<Value> {
    number.map_or_else(|| out_of_range(Int8), |number| Ok(number.into()))
}

fn nonzero(value: &Value) -> Result<&Value> {
    let is_zero = match value {
        Value::Numeric(number) => number.signum() == 0,
        _ => [Value::Int(0), 0.0.into()].contains(value),
    };
    if is_zero { division_by_zero() } else { Ok(value) }
}

/// Reports an error if finite arguments give infinity or NaN.
fn check_finite(arguments: &[Value], result: f64) -> Result<Value> {
    if result.is_finite() || arguments.iter().any(|argument| !argument.float().is_finite()) {
        return Ok(result.into());
    }
    fail(sqlstate::NUMERIC_VALUE_OUT_OF_RANGE, "the result is out of range, or is not defined for these numbers")
}

/// Like [`check_finite`], but also reports underflow if finite, nonzero arguments give zero.
fn check_underflow(arguments: &[Value], result: f64) -> Result<Value> {
    let is_underflow =
        result == 0.0 && arguments.iter().all(|argument| argument.float() != 0.0 && argument.float().is_finite());
    if is_underflow { out_of_range("value") } else { check_finite(arguments, result) }
}

fn rounded(arguments: &[Value], rounding: Rounding) -> Result<Value> {
    match arguments.get(1).map_or(0, Value::int) {
        scale if scale.abs() <= SCALE_MAX.into() => Ok(arguments[0].numeric().rounded(scale as i32, rounding).into()),
        _ => unsupported("rounding to so many digits"),
    }
}

fn multiply_by_sign(number: &numeric::Numeric, sign: i64) -> Result<Value> {
    Ok(number.multiply(&numeric::Numeric::new(sign, 0)).into())
}

/// Returns the overloads of an arithmetic operator.
pub fn operators(name: &str) -> Vec<Overload> {
    match name {
        "+" => {
            let mut overloads = number_overloads(
                2,
                |args, _| or_overflow(args[0].int().checked_add(args[1].int())),
                |args, _| Ok(args[0].numeric().aligned(args[1].numeric(), |a, b| a + b).into()),
                |args, _| check_finite(args, args[0].float() + args[1].float()),
            );
            let identity: Body = |args, _| Ok(args[0].clone());
            overloads.extend(number_overloads(1, identity, identity, identity));
            overloads
        }
        "-" => {
            let mut overloads = number_overloads(
                2,
                |args, _| or_overflow(args[0].int().checked_sub(args[1].int())),
                |args, _| Ok(args[0].numeric().aligned(args[1].numeric(), |a, b| a - b).into()),
                |args, _| check_finite(args, args[0].float() - args[1].float()),
            );
            overloads.extend(number_overloads(
                1,
                |args, _| or_overflow(args[0].int().checked_neg()),
                |args, _| multiply_by_sign(args[0].numeric(), -1),
                |args, _| Ok((-args[0].float()).into()),
            ));
            overloads
        }
        "*" => number_overloads(
            2,
            |args, _| or_overflow(args[0].int().checked_mul(args[1].int())),
            |args, _| Ok(args[0].numeric().multiply(args[1].numeric()).into()),
            |args, _| check_underflow(args, args[0].float() * args[1].float()),
        ),
        "/" => number_overloads(
            2,
            |args, _| or_overflow(args[0].int().checked_div(nonzero(&args[1])?.int())),
            |args, _| Ok(args[0].numeric().divide(args[1].numeric())?.into()),
            |args, _| check_underflow(args, args[0].float() / nonzero(&args[1])?.float()),
        ),
        "%" | "mod" => {
            let integer: Body = |args, _| Ok(args[0].int().wrapping_rem(nonzero(&args[1])?.int()).into());
            let exact: Body =
                |args, _| Ok(args[0].numeric().aligned(nonzero(&args[1])?.numeric(), |a, b| a % b).into());
            integer_overloads(2, integer).chain([overload(&[Numeric; 2], Numeric, exact)]).collect()
        }
        "&" => integer_overloads(2, |args, _| Ok((args[0].int() & args[1].int()).into())).collect(),
        "|" => integer_overloads(2, |args, _| Ok((args[0].int() | args[1].int()).into())).collect(),
        _ => Vec::new(),
    }
}

/// Returns the overloads of a mathematical function.
pub fn functions(name: &str) -> Vec<Overload> {
    let numeric_and_float =
        |exact: Body, float: Body| vec![overload(&[Numeric], Numeric, exact), overload(&[Float8], Float8, float)];
    let with_optional_scale = |exact: Body, float: Body| {
        vec![overload(&[Numeric, Int4], Numeric, exact).optional(1), overload(&[Float8], Float8, float)]
    };

    let float_only = |arity: usize, float: Body| {
        vec![unsupported_overload(&[Numeric; 2][..arity]), overload(&[Float8; 2][..arity], Float8, float)]
    };

    match name {
        "abs" => number_overloads(
            1,
            |args, _| or_overflow(args[0].int().checked_abs()),
            |args, _| multiply_by_sign(args[0].numeric(), args[0].numeric().signum()),
            |args, _| Ok(args[0].float().abs().into()),
        ),
        "floor" => {
            numeric_and_float(|args, _| rounded(args, Rounding::Down), |args, _| Ok(args[0].float().floor().into()))
        }
        "ceil" | "ceiling" => {
            numeric_and_float(|args, _| rounded(args, Rounding::Up), |args, _| Ok(args[0].float().ceil().into()))
        }
        "round" => with_optional_scale(
            |args, _| rounded(args, Rounding::HalfAway),
            |args, _| Ok(args[0].float().round_ties_even().into()),
        ),
        "trunc" => with_optional_scale(
            |args, _| rounded(args, Rounding::TowardZero),
            |args, _| Ok(args[0].float().trunc().into()),
        ),
        "sign" => numeric_and_float(
            |args, _| Ok(numeric::Numeric::new(args[0].numeric().signum(), 0).into()),
            |args, _| Ok(args[0].float().partial_cmp(&0.0).map_or(0.0, |order| f64::from(order as i8)).into()),
        ),
        "sqrt" => float_only(1, |args, _| check_finite(args, not_negative(&args[0])?.sqrt())),
        "ln" => float_only(1, |args, _| check_finite(args, not_negative(&args[0])?.ln())),
        "log" | "log10" => float_only(1, |args, _| check_finite(args, not_negative(&args[0])?.log10())),
        "exp" => float_only(1, |args, _| check_underflow(args, args[0].float().exp())),
        "power" | "pow" | "^" => float_only(2, |args, _| {
            let base = if args[1].float().fract().abs() > 0.0 { not_negative(&args[0])? } else { args[0].float() };
            check_underflow(args, base.powf(args[1].float()))
        }),
        "pi" => vec![overload(&[], Float8, |_, _| Ok(std::f64::consts::PI.into()))],
        _ => Vec::new(),
    }
}

fn not_negative(value: &Value) -> Result<f64> {
    if value.float() < 0.0 {
        fail(sqlstate::INVALID_PARAMETER_VALUE, "cannot take the square root or logarithm of a negative number")
    } else {
        Ok(value.float())
    }
}
