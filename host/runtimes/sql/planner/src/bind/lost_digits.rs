//! Warns about implicit conversions that can lose digits. Once one is bound, it cannot be told from a CAST that the user
//! has written.

use sql_scalar::{Expr, Type};

/// Returns the warning about an argument of a user-defined function.
pub(super) fn of_argument(target: &str, value: &Expr, to: &Type) -> Option<String> {
    let from = &value.ty;
    if any_part(from, to, loses_decimals) || any_part(from, to, loses_milliseconds) {
        return Some(about_fraction(target, from, to));
    }

    // The type of an integer literal is far wider than its value.
    let is_integer_literal = value.as_literal().is_some() && !matches!(from, Type::Decimal(..));
    if !is_integer_literal && any_part(from, to, can_overflow) {
        return Some(format!(
            "{target} loses digits and becomes NULL if a value of the type {from} is too large for {to}: declare it with \
             a wider type, or CAST the value"
        ));
    }
    None
}

/// Returns the warning about an inserted value. Users expect a DECIMAL column to round a computed amount, but not a time
/// to lose its milliseconds.
pub(super) fn of_column(target: &str, from: &Type, to: &Type) -> Option<String> {
    any_part(from, to, loses_milliseconds).then(|| about_fraction(target, from, to))
}

fn about_fraction(target: &str, from: &Type, to: &Type) -> String {
    format!(
        "{target} loses digits, because its type {to} has fewer decimal places than the value's type {from}: declare it \
         with that type, or CAST the value"
    )
}

/// Applies a test to two types, or to the pairs of their elements or fields.
fn any_part(from: &Type, to: &Type, test: fn(&Type, &Type) -> bool) -> bool {
    match (from, to) {
        (Type::Array(from), Type::Array(to)) | (Type::Map(_, from), Type::Map(_, to)) => any_part(from, to, test),
        (Type::Row(from), Type::Row(to)) => {
            from.iter().zip(to.iter()).any(|(from, to)| any_part(&from.ty, &to.ty, test))
        }
        _ => test(from, to),
    }
}

fn loses_decimals(from: &Type, to: &Type) -> bool {
    match (from, to) {
        (Type::Float | Type::Double, Type::Decimal(..)) => true,
        (Type::Decimal(_, given), Type::Decimal(_, kept)) => kept < given,
        _ => false,
    }
}

/// As in sources, less than a millisecond does not count.
fn loses_milliseconds(from: &Type, to: &Type) -> bool {
    match (from, to) {
        (
            Type::Time(given) | Type::Timestamp(given) | Type::TimestampLtz(given),
            Type::Time(kept @ ..3) | Type::Timestamp(kept @ ..3) | Type::TimestampLtz(kept @ ..3),
        ) => kept < given,
        _ => false,
    }
}

fn can_overflow(from: &Type, to: &Type) -> bool {
    let Type::Decimal(precision, scale) = to else { return false };
    let whole_digits = match from {
        Type::TinyInt => 3,
        Type::SmallInt => 5,
        Type::Int => 10,
        Type::BigInt => 19,
        Type::Decimal(precision, scale) => precision - scale,
        _ => return false,
    };
    whole_digits > precision - scale
}
