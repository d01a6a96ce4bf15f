//! The arithmetic operators. Integers wrap around, as in Flink.

use super::time_arithmetic;
use crate::access::wrap;
use crate::coercion::{coerce, require_common, unify};
use crate::column::Tag;
use crate::convert::{from_exact, from_float};
use crate::decimal::{self, Operation};
use crate::division;
use crate::expr::Expr;
use crate::function::{FIRST, Function, compiled, strict};
use crate::kernels::{INTS, float, float_word, on_all_rows, on_selected_rows};
use crate::node::Node;
use crate::site::{Outcome, Site};
use crate::types::Type;
use crate::value::Value;

const BY_ZERO: &str = "division by zero; NULLIF(divisor, 0) gives NULL instead";

pub const FUNCTIONS: &[Function] = &[
    compiled(
        "+",
        "NUMBER, NUMBER | DATETIME, INTERVAL | INTERVAL, INTERVAL | INTERVAL, DATETIME",
        |a| result_type(Operation::Add, a),
        |site| Ok(build(Operation::Add, site)),
    ),
    compiled(
        "-",
        "NUMBER, NUMBER | DATETIME, INTERVAL | INTERVAL, INTERVAL",
        |a| result_type(Operation::Subtract, a),
        |site| Ok(build(Operation::Subtract, site)),
    ),
    compiled(
        "*",
        "NUMBER, NUMBER | INTERVAL, NUMBER | NUMBER, INTERVAL",
        |a| result_type(Operation::Multiply, a),
        |site| Ok(build(Operation::Multiply, site)),
    ),
    compiled(
        "/",
        "NUMBER, NUMBER | INTERVAL, NUMBER",
        |a| result_type(Operation::Divide, a),
        |site| Ok(build(Operation::Divide, site)),
    ),
    compiled(
        "%, MOD",
        "NUMBER, NUMBER",
        |a| result_type(Operation::Remainder, a),
        |site| Ok(build(Operation::Remainder, site)),
    ),
    strict("NEGATE", "NUMBER | INTERVAL", FIRST, |a| match &a[0] {
        Value::Float(number) => Ok(Value::Float(-number)),
        exact => Ok(from_exact(-exact.wide(), a.ty(0).scale(), a.ty(0))),
    }),
];

fn result_type(operation: Operation, operands: &mut [Expr]) -> Outcome<Type> {
    if operands[1].ty.is_datetime() || (operands[0].ty.is_numeric() && operands[1].ty.is_interval()) {
        operands.swap(0, 1);
    }
    let a = operands[0].ty.clone();
    let b = operands[1].ty.clone();
    match (a.exact(), b.exact()) {
        _ if a.is_datetime() => Ok(a),
        _ if a.is_interval() && b.is_integer() => Ok(a),
        _ if a.is_interval() && b.is_numeric() => coerce(&mut operands[1], &Type::Double).map(|()| a),
        (Some((_, 0)), Some((_, 0))) if operation == Operation::Remainder => Ok(b),
        _ if a.is_integer() && b.is_integer() => require_common(&a, &b),
        (Some(a), Some(b)) => Ok(operation.result_type(a, b)),
        // In Flink, the first of FLOAT and DOUBLE decides.
        _ if a == Type::Float && b == Type::Double => coerce(&mut operands[1], &a).map(|()| a),
        _ => unify(operands),
    }
}

fn build(operation: Operation, site: Site) -> Node {
    let result = &site.context.result;
    if result.is_datetime() {
        time_arithmetic::shifted(site, if operation == Operation::Add { 1 } else { -1 })
    } else if result.is_float() {
        let is_single = *result == Type::Float;
        let rounded = move |a, b| {
            let number = on_floats(operation, a, b);
            if is_single { (number as f32).into() } else { number }
        };
        site.binary(move |a, b| Ok(Value::Float(rounded(a.float(), b.float())))).with_kernel(move |inputs, chunk| {
            on_selected_rows(inputs, chunk, [Tag::Float; 3], |a, b| Some(float_word(rounded(float(a), float(b)))))
        })
    } else if site.ty(1).is_float() {
        site.strict(move |a| match a[1].float() {
            0.0 if operation == Operation::Divide => Err(BY_ZERO.into()),
            factor => from_float(on_floats(operation, a[0].int() as f64, factor), &a.context.result),
        })
    } else if site.context.types.iter().any(|ty| matches!(ty, Type::Decimal(..))) {
        on_decimals(operation, site)
    } else {
        on_integers(operation, site)
    }
}

fn on_floats(operation: Operation, a: f64, b: f64) -> f64 {
    match operation {
        Operation::Add => a + b,
        Operation::Subtract => a - b,
        Operation::Multiply => a * b,
        Operation::Divide => a / b,
        Operation::Remainder => a % b,
    }
}

/// Returns `None` for a division by zero.
#[inline(always)]
fn integer_result(operation: Operation, a: i64, b: i64, spare_bits: u32) -> Option<i64> {
    let number = match operation {
        Operation::Add => a.wrapping_add(b),
        Operation::Subtract => a.wrapping_sub(b),
        Operation::Multiply => a.wrapping_mul(b),
        _ if b == 0 => return None,
        Operation::Divide => a.wrapping_div(b),
        Operation::Remainder => a.wrapping_rem(b),
    };
    Some(wrap(number, spare_bits))
}

fn on_integers(operation: Operation, site: Site) -> Node {
    use Operation::{Add, Divide, Multiply, Remainder, Subtract};
    let spare_bits = site.context.result.spare_bits();
    let result = move |operation, a, b| integer_result(operation, a, b, spare_bits);
    let node = site.binary(move |a, b| result(operation, a.int(), b.int()).map(Value::Int).ok_or(BY_ZERO));
    node.with_kernel(move |inputs, chunk| match operation {
        Add => on_all_rows(inputs, chunk, INTS, |a, b| result(Add, a, b).unwrap_or(0)),
        Subtract => on_all_rows(inputs, chunk, INTS, |a, b| result(Subtract, a, b).unwrap_or(0)),
        Multiply => on_all_rows(inputs, chunk, INTS, |a, b| result(Multiply, a, b).unwrap_or(0)),
        Divide if let Some(quotients) = division::quotients(inputs, chunk, spare_bits) => Some(quotients),
        Remainder if let Some(remainders) = division::remainders(inputs, chunk) => Some(remainders),
        Divide => on_selected_rows(inputs, chunk, INTS, |a, b| result(Divide, a, b)),
        Remainder => on_selected_rows(inputs, chunk, INTS, |a, b| result(Remainder, a, b)),
    })
}

/// Wasm has no overflow flag, and a checked product would call a routine for 128 bits. Counting bits is cheaper.
#[inline]
fn small_product(a: i64, b: i64) -> Option<i64> {
    (a.unsigned_abs().leading_zeros() + b.unsigned_abs().leading_zeros() > 64).then(|| a * b)
}

fn on_decimals(operation: Operation, site: Site) -> Node {
    let (precision, scale) = site.context.result.exact().unwrap_or_default();
    let shifts = operation.shifts([site.ty(0).scale(), site.ty(1).scale(), scale]);
    let factor = |at: usize| 10i64.checked_pow(shifts[at].unsigned_abs());
    let factors = factor(0).zip(factor(1)).filter(|_| shifts[2] == 0);
    let bound = 10u64.saturating_pow(precision.into());
    let in_64_bits = {
        #[inline(always)]
        move |a: i64, b: i64| {
            let (for_a, for_b) = factors?;
            let number = match operation {
                Operation::Multiply => small_product(a, b),
                Operation::Add => small_product(a, for_a)?.checked_add(small_product(b, for_b)?),
                Operation::Subtract => small_product(a, for_a)?.checked_sub(small_product(b, for_b)?),
                Operation::Divide | Operation::Remainder => None,
            };
            number.filter(|number| number.unsigned_abs() < bound)
        }
    };
    let node = site.binary(move |a, b| {
        if let (Value::Int(a), Value::Int(b)) = (a, b)
            && let Some(number) = in_64_bits(*a, *b)
        {
            return Ok(Value::Int(number));
        }
        if b.wide() == 0 && matches!(operation, Operation::Divide | Operation::Remainder) {
            return Err(BY_ZERO);
        }
        Ok(decimal::fit(operation.apply(a.wide(), b.wide(), shifts), precision))
    });
    node.with_kernel(move |inputs, chunk| on_selected_rows(inputs, chunk, INTS, in_64_bits))
}
