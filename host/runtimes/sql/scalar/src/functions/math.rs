//! Rounding, and the functions of floating-point numbers.

use std::f64::consts::{E, LN_2, PI};

use super::time_parts;
use crate::convert::{from_exact, from_float};
use crate::decimal::{self, DIGITS_MAX};
use crate::expr::Expr;
use crate::function::{DOUBLE, FIRST, Function, compiled, strict};
use crate::node::Node;
use crate::numerals::{Numeral, decimal_to_float, round_if_clear};
use crate::site::{Args, Outcome, Site};
use crate::types::Type;
use crate::value::Value;

/// No number has digits further from its point.
const PLACES_MAX: i64 = 400;

pub const FUNCTIONS: &[Function] = &[
    strict("ABS", "NUMBER | INTERVAL", FIRST, |a| match &a[0] {
        Value::Float(number) => double(number.abs()),
        exact => Ok(from_exact(exact.wide().abs(), a.ty(0).scale(), a.ty(0))),
    }),
    strict("SIGN", "NUMBER", FIRST, |a| match &a[0] {
        Value::Float(number) => double(if *number == 0.0 { *number } else { number.signum() }),
        exact => Ok(from_exact(exact.wide().signum(), 0, a.ty(0))),
    }),
    compiled("FLOOR", "NUMBER | DATETIME, KEYWORD", whole_type, |site| whole(site, false)),
    compiled("CEIL, CEILING", "NUMBER | DATETIME, KEYWORD", whole_type, |site| whole(site, true)),
    strict("ROUND", "NUMBER, INTEGER?", rounded_type, |a| to_places(a, true)),
    strict("TRUNCATE", "NUMBER, INTEGER?", rounded_type, |a| to_places(a, false)),
    strict("PI", "", DOUBLE, |_| double(PI)),
    strict("E", "", DOUBLE, |_| double(E)),
    strict("POWER", "DOUBLE, DOUBLE", DOUBLE, |a| double(a[0].float().powf(a[1].float()))),
    strict("SQRT", "DOUBLE", DOUBLE, |a| double(a[0].float().sqrt())),
    strict("EXP", "DOUBLE", DOUBLE, |a| double(a[0].float().exp())),
    strict("LN", "DOUBLE", DOUBLE, |a| double(a[0].float().ln())),
    strict("LOG10", "DOUBLE", DOUBLE, |a| double(a[0].float().log10())),
    strict("LOG2", "DOUBLE", DOUBLE, |a| double(a[0].float().ln() / LN_2)),
    strict("LOG", "DOUBLE, DOUBLE?", DOUBLE, |a| {
        let first = a[0].float().ln();
        double(a.get(1).map_or(first, |number| number.float().ln() / first))
    }),
    strict("SIN", "DOUBLE", DOUBLE, |a| double(a[0].float().sin())),
    strict("COS", "DOUBLE", DOUBLE, |a| double(a[0].float().cos())),
    strict("TAN", "DOUBLE", DOUBLE, |a| double(a[0].float().tan())),
    strict("COT", "DOUBLE", DOUBLE, |a| double(a[0].float().tan().recip())),
    strict("ASIN", "DOUBLE", DOUBLE, |a| double(a[0].float().asin())),
    strict("ACOS", "DOUBLE", DOUBLE, |a| double(a[0].float().acos())),
    strict("ATAN", "DOUBLE", DOUBLE, |a| double(a[0].float().atan())),
    strict("ATAN2", "DOUBLE, DOUBLE", DOUBLE, |a| double(a[0].float().atan2(a[1].float()))),
    strict("SINH", "DOUBLE", DOUBLE, |a| double(a[0].float().sinh())),
    strict("COSH", "DOUBLE", DOUBLE, |a| double(a[0].float().cosh())),
    strict("TANH", "DOUBLE", DOUBLE, |a| double(a[0].float().tanh())),
    strict("DEGREES", "DOUBLE", DOUBLE, |a| double(a[0].float().to_degrees())),
    strict("RADIANS", "DOUBLE", DOUBLE, |a| double(a[0].float().to_radians())),
];

fn double(number: f64) -> Outcome {
    Ok(Value::Float(number))
}

fn whole_type(arguments: &mut [Expr]) -> Outcome<Type> {
    Ok(if let Type::Decimal(precision, _) = arguments[0].ty {
        Type::Decimal(precision, 0)
    } else {
        arguments[0].ty.clone()
    })
}

fn whole(site: Site, is_up: bool) -> Outcome<Node> {
    if site.ty(0).is_datetime() {
        return time_parts::rounded(site, is_up);
    }
    let one = decimal::power(site.ty(0).scale());
    let sign = if is_up { -1 } else { 1 };
    Ok(site.strict(move |a| match &a[0] {
        Value::Float(number) => double(if is_up { number.ceil() } else { number.floor() }),
        exact => Ok(Value::decimal(sign * (sign * exact.wide()).div_euclid(one))),
    }))
}

fn rounded_type(arguments: &mut [Expr]) -> Outcome<Type> {
    let places = arguments.get(1).map_or(Some(0), |places| places.as_literal().map(Value::int));
    Ok(match (&arguments[0].ty, places) {
        (&Type::Decimal(precision, scale), Some(places)) if places < scale.into() => {
            let kept = places.max(0) as u8;
            Type::Decimal((1 + precision - scale + kept).min(DIGITS_MAX), kept)
        }
        (ty, _) => ty.clone(),
    })
}

fn to_places(a: &Args<'_>, rounds: bool) -> Outcome {
    let places = a[1].int().clamp(-PLACES_MAX, PLACES_MAX) as i32;
    let shorten = |number: i128, scale: i32| match scale - places {
        dropped if rounds => decimal::shift(number, -dropped).unwrap_or(0),
        dropped => number / decimal::power(dropped.min(DIGITS_MAX.into()) as u8),
    };
    let result = &a.context.result;
    if let Value::Float(number) = a[0] {
        // A zero keeps its sign, which an integer would lose.
        if rounds
            && number != 0.0
            && let Some(rounded) = round_if_clear(number, places)
        {
            return from_float(decimal_to_float(rounded.into(), places), result);
        }

        // As in Flink, what is rounded is the shortest decimal that identifies the number.
        let text = format!("{number:e}");
        let Some(numeral) = Numeral::parse(&text).filter(|numeral| numeral.scale > places.into()) else {
            return double(number);
        };
        let scale = numeral.scale as i32;
        return from_float(decimal_to_float(shorten(numeral.unscaled(scale).unwrap_or(0), scale), places), result);
    }
    let scale = a.ty(0).scale().into();
    if places >= scale {
        return Ok(a[0].clone());
    }
    let number = decimal::shift(shorten(a[0].wide(), scale), i32::from(result.scale()) - places);
    Ok(number.map_or(Value::Null, |number| from_exact(number, result.scale(), result)))
}
