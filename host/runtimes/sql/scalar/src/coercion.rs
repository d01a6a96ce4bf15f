//! Which casts exist, which are implicit, and the type that several types have in common.

use std::rc::Rc;

use crate::decimal::DIGITS_MAX;
use crate::expr::Expr;
use crate::types::{Field, Type};
use crate::value::Value;

pub fn cast(expr: Expr, to: &Type) -> Result<Expr, String> {
    cast_with("CAST", expr, to)
}

pub fn try_cast(expr: Expr, to: &Type) -> Result<Expr, String> {
    cast_with("TRY_CAST", expr, to)
}

fn cast_with(name: &str, expr: Expr, to: &Type) -> Result<Expr, String> {
    match &expr.ty {
        from if from == to => Ok(expr),
        Type::Null => Ok(Expr::literal(Value::Null, to.clone())),
        from if is_castable(from, to) => Ok(Expr::call(name, vec![expr], to.clone())),
        from if from.is_numeric() && to.is_timestamp() => {
            Err(format!("cannot cast {from} to {to}; use TO_TIMESTAMP_LTZ(number, precision)"))
        }
        from if from.is_timestamp() && to.is_numeric() => {
            Err(format!("cannot cast {from} to {to}; use EXTRACT(EPOCH FROM timestamp)"))
        }
        from => Err(format!("cannot cast {from} to {to}")),
    }
}

fn is_castable(from: &Type, to: &Type) -> bool {
    match (from, to) {
        (Type::Null, _) | (_, Type::Char(_) | Type::Varchar(_)) => true,
        (Type::Date, Type::Time(_)) | (Type::Time(_), Type::Date) => false,
        (Type::Int, Type::YearMonthInterval) | (Type::BigInt, Type::DayTimeInterval) => true,
        (Type::YearMonthInterval, Type::Int | Type::BigInt) | (Type::DayTimeInterval, Type::BigInt) => true,
        _ if to.is_numeric() || *to == Type::Boolean => from.is_string() || from.is_numeric() || *from == Type::Boolean,
        _ if to.is_datetime() => from.is_string() || from.is_datetime(),
        _ if to.is_binary() => from.is_string() || from.is_binary(),
        _ => parts_agree(from, to, is_castable),
    }
}

/// Whether `INSERT INTO` and the call of a user's function cast by themselves.
pub fn is_assignable(from: &Type, to: &Type) -> bool {
    match (from, to) {
        (Type::Null, _) => true,
        (Type::Time(_) | Type::Timestamp(_), Type::Time(_)) | (Type::Timestamp(_), Type::Date) => true,
        (_, Type::Decimal(..) | Type::Double) => from.is_numeric(),
        (_, Type::Float) => from.is_numeric() && *from != Type::Double,
        _ if to.is_integer() => from.is_integer() && from.spare_bits() >= to.spare_bits(),
        _ if to.is_string() => from.is_string(),
        _ if to.is_binary() => from.is_binary(),
        _ if to.is_timestamp() => from.is_timestamp(),
        _ => parts_agree(from, to, is_assignable),
    }
}

fn parts_agree(from: &Type, to: &Type, agree: fn(&Type, &Type) -> bool) -> bool {
    match (from, to) {
        (Type::Array(a), Type::Array(b)) | (Type::Multiset(a), Type::Multiset(b)) => agree(a, b),
        (Type::Map(a, a_value), Type::Map(b, b_value)) => agree(a, b) && agree(a_value, b_value),
        (Type::Row(a), Type::Row(b)) => a.len() == b.len() && a.iter().zip(b.iter()).all(|(a, b)| agree(&a.ty, &b.ty)),
        _ => from == to,
    }
}

/// Returns the type of a `UNION`, `VALUES` or `CASE` over these types.
pub fn common_type(types: &[Type]) -> Option<Type> {
    types.iter().try_fold(Type::Null, |all, next| common(&all, next))
}

pub(crate) fn common(a: &Type, b: &Type) -> Option<Type> {
    let scale = a.scale().max(b.scale());
    let inner = |a, b| common(a, b).map(Rc::new);
    Some(match (a, b) {
        _ if a == b => a.clone(),
        (Type::Null, other) | (other, Type::Null) => other.clone(),
        _ if a.is_integer() && b.is_integer() => if a.spare_bits() < b.spare_bits() { a } else { b }.clone(),
        (Type::Float, other) | (other, Type::Float) if other.is_integer() => Type::Float,
        _ if a.is_numeric() && b.is_numeric() => a.exact().zip(b.exact()).map_or(Type::Double, |(a, b)| {
            let whole = (a.0 - a.1).max(b.0 - b.1);
            let scale = scale.min(DIGITS_MAX - whole);
            Type::Decimal(whole + scale, scale)
        }),
        _ if a.is_string() && b.is_string() => Type::Varchar(a.length().max(b.length())),
        _ if a.is_binary() && b.is_binary() => Type::Varbinary(a.length().max(b.length())),
        (Type::Time(_), Type::Time(_)) => Type::Time(scale),
        (Type::Timestamp(_) | Type::Date, Type::Timestamp(_) | Type::Date) => Type::Timestamp(scale),
        _ if [a, b].iter().all(|ty| ty.is_timestamp() || **ty == Type::Date) => Type::TimestampLtz(scale),
        (Type::Array(a), Type::Array(b)) => Type::Array(inner(a, b)?),
        (Type::Multiset(a), Type::Multiset(b)) => Type::Multiset(inner(a, b)?),
        (Type::Map(a, a_value), Type::Map(b, b_value)) => Type::Map(inner(a, b)?, inner(a_value, b_value)?),
        (Type::Row(a), Type::Row(b)) if a.len() == b.len() => {
            let field = |(a, b): (&Field, &Field)| Some(Field { name: a.name.clone(), ty: common(&a.ty, &b.ty)? });
            Type::Row(a.iter().zip(b.iter()).map(field).collect::<Option<_>>()?)
        }
        _ => return None,
    })
}

pub(crate) fn take(expr: &mut Expr) -> Expr {
    std::mem::replace(expr, Expr::literal(Value::Null, Type::Null))
}

pub(crate) fn coerce(expr: &mut Expr, to: &Type) -> Result<(), String> {
    *expr = cast(take(expr), to)?;
    Ok(())
}

pub(crate) fn require_common(a: &Type, b: &Type) -> Result<Type, String> {
    common(a, b).ok_or_else(|| format!("{a} and {b} have no common type; CAST one of them"))
}

/// Casts the arguments at the chosen positions to their common type.
pub(crate) fn unify_some(arguments: &mut [Expr], is_chosen: &dyn Fn(usize) -> bool) -> Result<Type, String> {
    let chosen = (0..arguments.len()).filter(|at| is_chosen(*at));
    let ty = chosen.clone().try_fold(Type::Null, |all, at| require_common(&all, &arguments[at].ty))?;
    for at in chosen {
        coerce(&mut arguments[at], &ty)?;
    }
    Ok(ty)
}

pub(crate) fn unify(arguments: &mut [Expr]) -> Result<Type, String> {
    unify_some(arguments, &|_| true)
}
