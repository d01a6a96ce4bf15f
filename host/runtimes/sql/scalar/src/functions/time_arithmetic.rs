//! Adds intervals to times, and measures between them. As in Flink, instants are shifted and measured in UTC.

use crate::access::wrap;
use crate::calendar::{DAY_MS, add_months, civil_from_days};
use crate::coercion::{coerce, require_common, unify, unify_some};
use crate::column::Tag;
use crate::convert::local_ms;
use crate::expr::Expr;
use crate::function::{Function, compiled, keyword, strict};
use crate::kernels::on_selected_rows;
use crate::literals::interval_unit;
use crate::node::Node;
use crate::settings::Settings;
use crate::site::{Args, Outcome, Site};
use crate::types::Type;
use crate::value::Value;

const OUT_OF_RANGE: &str = "the result is outside the range of timestamps";

pub const FUNCTIONS: &[Function] = &[
    compiled("TIMESTAMPADD", "KEYWORD, INTEGER, DATETIME", sum_type, |site| {
        let (interval, length) = unit(site.constant(0).map_or("", Value::str))?;
        Ok(site.strict(move |a| {
            let amount = a[1].int().checked_mul(length);
            Ok(amount.and_then(|amount| shift(&a[2], a.ty(2), amount, &interval)).ok_or(OUT_OF_RANGE)?)
        }))
    }),
    compiled("TIMESTAMPDIFF", "KEYWORD, DATETIME, DATETIME", |a| unify(&mut a[1..]).map(|_| Type::Int), difference),
    strict("OVERLAPS", "DATETIME, ANY, DATETIME, ANY", overlaps_type, |a| {
        let [start, end] = period(a, 0)?;
        let [other_start, other_end] = period(a, 2)?;
        Ok(Value::Bool(end >= other_start && other_end >= start))
    }),
];

fn unit(name: &str) -> Outcome<(Type, i64)> {
    interval_unit(name).ok_or_else(|| {
        format!(
            "the unit {name} is not supported; use YEAR, QUARTER, MONTH, WEEK, DAY, HOUR, MINUTE, SECOND or MILLISECOND"
        )
    })
}

/// Compiles `time + sign * interval`.
pub fn shifted(site: Site, sign: i64) -> Node {
    let ty = site.ty(0).clone();
    let interval = site.ty(1).clone();
    if ty.is_timestamp() && interval == Type::DayTimeInterval {
        let later = move |ms: i64, amount: i64| ms.checked_add(amount.wrapping_mul(sign));
        let node = site.binary(move |time, amount| {
            Ok(Value::Timestamp(later(time.int(), amount.int()).ok_or(OUT_OF_RANGE)?, time.nanos()))
        });
        let tags = [Tag::Millis, Tag::Int, Tag::Millis];
        return node.with_kernel(move |inputs, chunk| on_selected_rows(inputs, chunk, tags, later));
    }
    site.binary(move |time, amount| shift(time, &ty, amount.int().wrapping_mul(sign), &interval).ok_or(OUT_OF_RANGE))
}

#[inline]
fn shift(time: &Value, ty: &Type, amount: i64, interval: &Type) -> Option<Value> {
    let in_months = matches!(interval, Type::YearMonthInterval);
    let date = |days: i64| i32::try_from(days).ok().map(|_| Value::Int(days));
    match (time, ty) {
        (Value::Timestamp(ms, nanos), _) if in_months => Some(Value::Timestamp(months_later(*ms, amount)?, *nanos)),
        (Value::Timestamp(ms, nanos), _) => Some(Value::Timestamp(ms.checked_add(amount)?, *nanos)),
        (_, Type::Date) if in_months => date(add_months(time.int(), amount.try_into().ok()?)),
        (_, Type::Date) => date(time.int() + amount / DAY_MS),
        _ if in_months => Some(time.clone()),
        _ => Some(Value::Int((time.int() + amount % DAY_MS).rem_euclid(DAY_MS))),
    }
}

fn months_later(ms: i64, months: i64) -> Option<i64> {
    add_months(ms.div_euclid(DAY_MS), months.try_into().ok()?).checked_mul(DAY_MS)?.checked_add(ms.rem_euclid(DAY_MS))
}

fn sum_type(arguments: &mut [Expr]) -> Outcome<Type> {
    let time = &arguments[2].ty;
    let ty = match (unit(keyword(&arguments[0]))?, time) {
        ((Type::DayTimeInterval, 1), Type::Time(_)) => Type::Time(3),
        ((Type::DayTimeInterval, 1), _) => require_common(time, &Type::Timestamp(3))?,
        ((Type::DayTimeInterval, ..DAY_MS), Type::Date) => Type::Timestamp(6),
        _ => time.clone(),
    };
    coerce(&mut arguments[2], &ty)?;
    Ok(ty)
}

fn difference(site: Site) -> Outcome<Node> {
    let (interval, length) = unit(site.constant(0).map_or("", Value::str))?;
    let utc = Settings::default();
    Ok(site.strict(move |a| {
        let [from, to] = [1, 2].map(|at| local_ms(&a[at], a.ty(at), &utc));
        let distance = match interval {
            Type::YearMonthInterval if from <= to => whole_months(from, to),
            Type::YearMonthInterval => -whole_months(to, from),
            _ => to.checked_sub(from).ok_or(OUT_OF_RANGE)?,
        };
        Ok(Value::Int(wrap(distance / length, Type::Int.spare_bits())))
    }))
}

fn whole_months(earlier: i64, later: i64) -> i64 {
    let [from, to] = [earlier, later].map(|ms| civil_from_days(ms.div_euclid(DAY_MS)));
    let months = (to.0 - from.0) * 12 + i64::from(to.1) - i64::from(from.1);
    months - i64::from(months_later(earlier, months).is_some_and(|reached| reached > later))
}

fn overlaps_type(arguments: &mut [Expr]) -> Outcome<Type> {
    let is_time: Vec<_> = arguments.iter().map(|argument| !argument.ty.is_interval()).collect();
    unify_some(arguments, &|at| is_time[at]).map(|_| Type::Boolean)
}

fn period(a: &Args<'_>, at: usize) -> Outcome<[Value; 2]> {
    let start = a[at].clone();
    let end = match a.ty(at + 1) {
        interval if interval.is_interval() => shift(&start, a.ty(at), a[at + 1].int(), interval).ok_or(OUT_OF_RANGE)?,
        _ => a[at + 1].clone(),
    };
    Ok(if start <= end { [start, end] } else { [end, start] })
}
