//! Tells an operator which variances have to fit an integer type.
//!
//! `VAR_*` and `STDDEV_*` are expressions of the form `CAST([SQRT](deviation / NULLIF(count - n, 0)))`, and those with the
//! same argument share one deviation. Its limits are therefore known only when all expressions are bound.

use sql_operators::aggregates::Function;
use sql_scalar::{Expr, Type};

use crate::exprs::{int, walk};

/// If `function` is a deviation of `argument`, adds the limits that follow from the uses of its `result` in `exprs`.
pub(super) fn limit_variances<'a>(
    function: &mut Function,
    argument: &Expr,
    result: &Expr,
    exprs: impl IntoIterator<Item = &'a Expr>,
) {
    let Function::Deviation(limits) = function else { return };
    let Some(ty) = integer_type(argument) else { return };

    for expr in exprs {
        walk(expr, &mut |part| {
            let Some(("CAST", [value])) = part.as_call() else { return };
            let (variance, is_root) = match value.as_call() {
                Some(("SQRT", [variance])) => (variance, true),
                _ => (value, false),
            };
            if let Some(("/", [deviation, divisor])) = variance.as_call()
                && deviation == result
                && part.ty == *ty
            {
                limits.require(ty, subtracts_one(divisor), is_root);
            }
        });
    }
}

/// Returns the type that a deviation's argument was cast from. A pattern wraps a filtered argument in a `CASE`.
fn integer_type(argument: &Expr) -> Option<&Type> {
    match argument.as_call()? {
        ("CAST", [value]) if value.ty.is_integer() => Some(&value.ty),
        ("CASE", [_, value, _]) => integer_type(value),
        _ => None,
    }
}

fn subtracts_one(divisor: &Expr) -> bool {
    match divisor.as_call() {
        Some(("-", [_, subtracted])) => *subtracted == int(1),
        Some((_, [first, ..])) => subtracts_one(first),
        _ => false,
    }
}
