//! The parts of dates and times, and rounding to a unit. An instant has those of the session's time zone.

use crate::calendar::{self, DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS, civil_from_days, days_from_civil};
use crate::column::Tag;
use crate::convert::{from_local, local_ms};
use crate::function::{BIGINT, Function, compiled};
use crate::kernels::on_selected_rows;
use crate::literals::interval_unit;
use crate::node::Node;
use crate::site::{Outcome, Site};
use crate::types::Type;
use crate::value::Value;

pub const FUNCTIONS: &[Function] = &[
    compiled("EXTRACT", "KEYWORD, DATETIME | KEYWORD, INTERVAL", BIGINT, |site| {
        let unit = site.constant(0).cloned().unwrap_or_default();
        extract(site, 1, unit.str())
    }),
    compiled(
        "YEAR, QUARTER, MONTH, WEEK, DAYOFYEAR, DAYOFMONTH, DAYOFWEEK, HOUR, MINUTE, SECOND",
        "DATETIME | INTERVAL",
        BIGINT,
        |site| {
            let unit = site.context.name.clone();
            extract(site, 0, &unit)
        },
    ),
];

/// Takes milliseconds or months, and nanoseconds.
type Part = fn(i64, i64) -> i64;

fn extract(mut site: Site, at: usize, unit: &str) -> Outcome<Node> {
    let input = site.take(at);
    let ty = site.ty(at).clone();
    let part = match ty {
        Type::YearMonthInterval | Type::DayTimeInterval => interval_part(&ty, unit),
        Type::Time(_) => time_part(unit),
        _ => time_part(unit).or_else(|| date_part(unit)),
    };
    let part = part.ok_or_else(|| format!("{ty} has no {unit}"))?;
    let settings = if unit == "EPOCH" { Default::default() } else { site.context.settings };
    let zone = if matches!(ty, Type::TimestampLtz(_)) { settings.clone() } else { Default::default() };
    let node = Node::unary(input, move |value| {
        Ok(match value {
            Value::Null => Value::Null,
            value => Value::Int(part(local_ms(value, &ty, &settings), value.nanos().into())),
        })
    });
    Ok(node.with_kernel(move |inputs, chunk| {
        on_selected_rows(inputs, chunk, [Tag::Millis, Tag::Millis, Tag::Int], |ms, _| Some(part(zone.to_local(ms), 0)))
    }))
}

fn time_part(unit: &str) -> Option<Part> {
    Some(match unit {
        "HOUR" => |ms, _| ms.rem_euclid(DAY_MS) / HOUR_MS,
        "MINUTE" => |ms, _| ms.rem_euclid(HOUR_MS) / MINUTE_MS,
        "SECOND" => |ms, _| ms.rem_euclid(MINUTE_MS) / SECOND_MS,
        "MILLISECOND" => |ms, _| ms.rem_euclid(SECOND_MS),
        "MICROSECOND" => |ms, nanos| ms.rem_euclid(SECOND_MS) * 1000 + nanos / 1000,
        "NANOSECOND" => |ms, nanos| ms.rem_euclid(SECOND_MS) * 1_000_000 + nanos,
        _ => return None,
    })
}

fn days(ms: i64) -> i64 {
    ms.div_euclid(DAY_MS)
}

fn date_part(unit: &str) -> Option<Part> {
    Some(match unit {
        "MILLENNIUM" => |ms, _| (civil_from_days(days(ms)).0 + 999) / 1000,
        "CENTURY" => |ms, _| (civil_from_days(days(ms)).0 + 99) / 100,
        "DECADE" => |ms, _| civil_from_days(days(ms)).0 / 10,
        "YEAR" => |ms, _| civil_from_days(days(ms)).0,
        "ISOYEAR" => |ms, _| calendar::iso_week(days(ms)).0,
        "QUARTER" => |ms, _| civil_from_days(days(ms)).1.div_ceil(3).into(),
        "MONTH" => |ms, _| civil_from_days(days(ms)).1.into(),
        "WEEK" => |ms, _| calendar::iso_week(days(ms)).1,
        "DAY" | "DAYOFMONTH" => |ms, _| civil_from_days(days(ms)).2.into(),
        "DOY" | "DAYOFYEAR" => |ms, _| calendar::day_of_year(days(ms)),
        "DOW" | "DAYOFWEEK" => |ms, _| calendar::since_sunday(days(ms)) + 1,
        "ISODOW" => |ms, _| calendar::since_monday(days(ms)) + 1,
        "EPOCH" => |ms, _| ms.div_euclid(SECOND_MS),
        _ => return None,
    })
}

fn interval_part(ty: &Type, unit: &str) -> Option<Part> {
    Some(match (ty, unit) {
        (Type::YearMonthInterval, "YEAR") => |months, _| months / 12,
        (Type::YearMonthInterval, "MONTH") => |months, _| months % 12,
        (Type::DayTimeInterval, "DAY") => |ms, _| ms / DAY_MS,
        (Type::DayTimeInterval, "HOUR") => |ms, _| ms % DAY_MS / HOUR_MS,
        (Type::DayTimeInterval, "MINUTE") => |ms, _| ms % HOUR_MS / MINUTE_MS,
        (Type::DayTimeInterval, "SECOND") => |ms, _| ms % MINUTE_MS / SECOND_MS,
        _ => return None,
    })
}

/// Compiles `FLOOR` or `CEIL` of a time.
pub fn rounded(site: Site, is_up: bool) -> Outcome<Node> {
    let unit = site.constant(1).map_or("", Value::str);
    let is_time = matches!(site.ty(0), Type::Time(_));
    let known = interval_unit(unit).filter(|_| !is_time || time_part(unit).is_some());
    let (interval, length) = known.ok_or_else(|| format!("{} cannot be rounded to {unit}", site.ty(0)))?;
    // Weeks begin on Sunday, and centuries with the year 1.
    let origin = match unit {
        "WEEK" => 3 * DAY_MS,
        "CENTURY" | "MILLENNIUM" => 12,
        _ => 0,
    };
    let boundary = move |ms: i64, later: i64| {
        let step = |at: i64| at.saturating_add(later * length - at.saturating_sub(origin).rem_euclid(length));
        if interval == Type::DayTimeInterval {
            return step(ms);
        }
        let (year, month, _) = civil_from_days(days(ms));
        let months = step(year * 12 + i64::from(month) - 1);
        days_from_civil(months.div_euclid(12), months.rem_euclid(12) as u32 + 1, 1).saturating_mul(DAY_MS)
    };
    // In the hour that occurs twice, the local time alone does not say which instant is meant.
    let keeps_offset = site.ty(0).is_timestamp() && time_part(unit).is_some();
    Ok(site.strict(move |a| {
        let ms = local_ms(&a[0], a.ty(0), a.settings());
        let floor = boundary(ms, 0);
        let result = if is_up && (floor < ms || a[0].nanos() > 0) { boundary(ms, 1) } else { floor };
        Ok(if keeps_offset {
            Value::Timestamp(a[0].int().saturating_add(result - ms), 0)
        } else {
            from_local(result, 0, a.ty(0), a.settings())
        })
    }))
}
