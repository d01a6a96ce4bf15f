//! The types and values of literals.

use crate::calendar::{DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS};
use crate::decimal::DIGITS_MAX;
use crate::expr::Expr;
use crate::limits::excerpt;
use crate::numerals::{Numeral, all_digits, from_hex};
use crate::settings::Settings;
use crate::text::parse_text;
use crate::time_text::{parse_date, parse_fraction};
use crate::types::Type;
use crate::value::Value;

pub fn number_literal(text: &str) -> Result<Expr, String> {
    let numeral = Numeral::parse(text).ok_or_else(|| format!("'{}' is not a number", excerpt(text)))?;
    if text.contains(['e', 'E']) {
        let number = text.parse::<f64>().ok().filter(|number| number.is_finite());
        let number = number.ok_or_else(|| format!("{} is too large for a DOUBLE", excerpt(text)))?;
        return Ok(Expr::literal(Value::Float(number), Type::Double));
    }
    let scale = numeral.fraction.len();
    let digits = numeral.whole.trim_start_matches('0').len() + scale;
    let number = numeral
        .unscaled(scale as i32)
        .filter(|_| digits <= DIGITS_MAX.into())
        .ok_or_else(|| format!("{} has more than {DIGITS_MAX} digits; append E0 to make it a DOUBLE", excerpt(text)))?;
    let ty = match scale {
        0 if i32::try_from(number).is_ok() => Type::Int,
        0 if i64::try_from(number).is_ok() => Type::BigInt,
        _ => Type::Decimal((numeral.whole.len() + scale).min(DIGITS_MAX.into()) as u8, scale as u8),
    };
    Ok(Expr::literal(Value::decimal(number), ty))
}

pub fn string_literal(text: &str) -> Expr {
    Expr::literal(Value::of_str(text), Type::Char(text.chars().count() as u32))
}

/// `keyword` is `DATE`, `TIME`, `TIMESTAMP`, `TIMESTAMP_LTZ` or `X`.
pub fn typed_literal(keyword: &str, text: &str) -> Result<Expr, String> {
    let invalid = |example| format!("'{}' is not a valid {keyword} literal; write it like '{example}'", excerpt(text));
    let digits = text.split_once('.').map_or(0, |(_, fraction)| fraction.len().min(9) as u8);
    let has_date = text.matches('-').count() == 2 && parse_date(text).is_some();
    let (ty, is_complete, example) = match keyword {
        "X" => {
            let bytes = from_hex(text.as_bytes()).ok_or_else(|| invalid("00ff"))?;
            return Ok(Expr::literal(Value::Bytes(bytes.as_slice().into()), Type::Binary(bytes.len() as u32)));
        }
        "DATE" => (Type::Date, has_date && !text.trim().contains(' '), "2025-03-30"),
        "TIME" => (Type::Time(digits.min(3)), text.matches(':').count() == 2, "13:59:00"),
        "TIMESTAMP" | "TIMESTAMP_LTZ" => (Type::Timestamp(digits), has_date, "2025-03-30 13:59:00.250"),
        _ => return Err(format!("{keyword} has no literals; use CAST")),
    };
    let value = parse_text(text, &ty, &Settings::default()).ok().filter(|_| is_complete);
    let literal = Expr::literal(value.ok_or_else(|| invalid(example))?, ty);
    // The instant depends on the session's time zone.
    Ok(if keyword == "TIMESTAMP_LTZ" { Expr::call("CAST", vec![literal], Type::TimestampLtz(digits)) } else { literal })
}

/// Returns the type of intervals in a unit, and its length in months or milliseconds.
pub(crate) fn interval_unit(name: &str) -> Option<(Type, i64)> {
    Some(match name {
        "MILLENNIUM" => (Type::YearMonthInterval, 12_000),
        "CENTURY" => (Type::YearMonthInterval, 1200),
        "DECADE" => (Type::YearMonthInterval, 120),
        "YEAR" => (Type::YearMonthInterval, 12),
        "QUARTER" => (Type::YearMonthInterval, 3),
        "MONTH" => (Type::YearMonthInterval, 1),
        "WEEK" => (Type::DayTimeInterval, 7 * DAY_MS),
        "DAY" => (Type::DayTimeInterval, DAY_MS),
        "HOUR" => (Type::DayTimeInterval, HOUR_MS),
        "MINUTE" => (Type::DayTimeInterval, MINUTE_MS),
        "SECOND" => (Type::DayTimeInterval, SECOND_MS),
        "MILLISECOND" => (Type::DayTimeInterval, 1),
        _ => return None,
    })
}

/// The units are singular and in upper case.
pub fn interval_literal(text: &str, from: &str, to: Option<&str>) -> Result<Expr, String> {
    let (ty, _) = interval_unit(from)
        .ok_or_else(|| format!("{from} is not a unit of intervals; use YEAR, MONTH, DAY, HOUR, MINUTE or SECOND"))?;
    let trimmed = text.trim();
    let size = interval_size(trimmed.strip_prefix(['+', '-']).unwrap_or(trimmed), from, to.unwrap_or(from));
    let size = size.filter(|size| ty == Type::DayTimeInterval || i32::try_from(*size).is_ok()).ok_or_else(|| {
        let units = to.map_or(from.to_owned(), |to| format!("{from} TO {to}"));
        let examples = "'5' MINUTE, '0.5' SECOND, '1 02:30' DAY TO MINUTE or '1-6' YEAR TO MONTH";
        format!("'{}' {units} is not a valid interval; write it like {examples}", excerpt(text))
    })?;
    Ok(Expr::literal(Value::Int(if trimmed.starts_with('-') { -size } else { size }), ty))
}

fn interval_size(text: &str, unit: &str, last: &str) -> Option<i64> {
    let (_, length) = interval_unit(unit)?;
    let (count, rest) = if unit != last {
        let (separator, next) = match unit {
            "YEAR" => ('-', "MONTH"),
            "DAY" => (' ', "HOUR"),
            "HOUR" => (':', "MINUTE"),
            "MINUTE" => (':', "SECOND"),
            _ => return None,
        };
        let (count, rest) = text.split_once(separator)?;
        (count, interval_size(rest, next, last).filter(|rest| *rest < length)?)
    } else if let ("SECOND", Some((count, fraction))) = (unit, text.split_once('.')) {
        (count, i64::from(parse_fraction(fraction)? / 1_000_000))
    } else {
        (text, 0)
    };
    count.parse::<i64>().ok().filter(|_| all_digits(count))?.checked_mul(length)?.checked_add(rest)
}
