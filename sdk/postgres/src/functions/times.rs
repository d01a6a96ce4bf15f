//! Functions and operators of dates, times and intervals.

use millrace_formats::calendar::{
    civil_from_days, day_of_year, days_from_civil, days_in_month, iso_week, since_monday, since_sunday,
};

use super::overload::{Body, Overload, lacking, of};
use super::to_char::{interval_to_char, to_char};
use crate::context::Context;
use crate::error::{BAD_ARGUMENT, Result, division_by_zero, fail, unsupported};
use crate::values::interval::{self, Unit, checked};
use crate::values::numeric;
use crate::values::times::{DAY_US, HOUR_US, MINUTE_US, SECOND_US, Zone, beyond_calendar, days_of};
use crate::values::types::Type::{Date, Float8, Int4, Interval, Numeric, Text, Time, Timestamp, Timestamptz};
use crate::values::value::Value;

fn negated(value: &Value) -> Result<interval::Interval> {
    checked(value.interval().negated())
}

/// Subtracts field by field. A borrowed month has the length of the earlier time's.
fn age(later: i64, earlier: i64, zone: &Zone) -> Result<Value> {
    if later < earlier {
        return Ok(negated(&age(earlier, later, zone)?)?.into());
    }
    let [to, from] = [zone.to_local(later)?, zone.to_local(earlier)?];
    let [(to_year, to_month, to_day), (year, month, day)] = [to, from].map(|it| civil_from_days(it.div_euclid(DAY_US)));
    let us = to.rem_euclid(DAY_US) - from.rem_euclid(DAY_US);
    let days = to_day as i32 - day as i32 - i32::from(us < 0);
    Ok(interval::Interval {
        months: 12 * (to_year - year) as i32 + to_month as i32 - month as i32 - i32::from(days < 0),
        days: if days < 0 { days + days_in_month(year, month) as i32 } else { days },
        us: us.rem_euclid(DAY_US),
    }
    .into())
}

fn multiplied(interval: &Value, factor: &Value) -> Result<Value> {
    Ok(checked(interval.interval().scaled(|field| field * factor.float()))?.into())
}

pub fn operators(name: &str) -> Vec<Overload> {
    let sum: Body = |a, _| Ok((a[0].int() + a[1].int()).into());
    let difference: Body = |a, _| Ok((a[0].int() - a[1].int()).into());
    let between: Body = |a, _| Ok(interval::Interval::between(a[0].int() - a[1].int()).into());
    match name {
        "+" => vec![
            of(&[Date, Int4], Date, sum),
            of(&[Int4, Date], Date, sum),
            of(&[Date, Time], Timestamp, |a, _| Ok((a[0].int() * DAY_US + a[1].int()).into())),
            of(&[Date, Interval], Timestamp, |a, _| Ok(a[1].interval().after(a[0].int() * DAY_US, &Zone::UTC)?.into())),
            of(&[Interval, Date], Timestamp, |a, _| Ok(a[0].interval().after(a[1].int() * DAY_US, &Zone::UTC)?.into())),
            of(&[Timestamp, Interval], Timestamp, |a, _| Ok(a[1].interval().after(a[0].int(), &Zone::UTC)?.into())),
            of(&[Interval, Timestamp], Timestamp, |a, _| Ok(a[0].interval().after(a[1].int(), &Zone::UTC)?.into())),
            of(&[Timestamptz, Interval], Timestamptz, |a, cx| Ok(a[1].interval().after(a[0].int(), &cx.zone)?.into())),
            of(&[Interval, Timestamptz], Timestamptz, |a, cx| Ok(a[0].interval().after(a[1].int(), &cx.zone)?.into())),
            of(&[Interval; 2], Interval, |a, _| Ok(checked(a[0].interval().plus(a[1].interval()))?.into())),
        ],
        "-" => vec![
            of(&[Date, Int4], Date, difference),
            of(&[Date; 2], Int4, difference),
            of(&[Timestamp; 2], Interval, between),
            of(&[Timestamptz; 2], Interval, between),
            of(&[Date, Interval], Timestamp, |a, _| Ok(negated(&a[1])?.after(a[0].int() * DAY_US, &Zone::UTC)?.into())),
            of(&[Timestamp, Interval], Timestamp, |a, _| Ok(negated(&a[1])?.after(a[0].int(), &Zone::UTC)?.into())),
            of(&[Timestamptz, Interval], Timestamptz, |a, cx| Ok(negated(&a[1])?.after(a[0].int(), &cx.zone)?.into())),
            of(&[Interval; 2], Interval, |a, _| Ok(checked(a[0].interval().plus(negated(&a[1])?))?.into())),
            of(&[Interval], Interval, |a, _| Ok(negated(&a[0])?.into())),
        ],
        "*" => vec![
            of(&[Interval, Float8], Interval, |a, _| multiplied(&a[0], &a[1])),
            of(&[Float8, Interval], Interval, |a, _| multiplied(&a[1], &a[0])),
        ],
        "/" => vec![of(&[Interval, Float8], Interval, |a, _| match a[1].float() {
            0.0 => division_by_zero(),
            divisor => Ok(checked(a[0].interval().scaled(|field| field / divisor))?.into()),
        })],
        _ => Vec::new(),
    }
}

fn no_unit<T>(name: &Value) -> Result<T> {
    unsupported(format_args!("the unit \"{:.40}\" for this type", name.text()))
}

fn truncated(unit: &Value, instant: &Value, zone: &Zone) -> Result<Value> {
    let local = zone.to_local(instant.int())?;
    let days = local.div_euclid(DAY_US);
    let first_day = match Unit::named(&unit.text().to_ascii_lowercase()) {
        None => return no_unit(unit),
        // Within a day the offset stays, so an hour that comes twice stays two hours.
        Some(Unit::Micros(us)) => return Ok((instant.int() - local.rem_euclid(us)).into()),
        Some(Unit::Days(1)) => days,
        Some(Unit::Days(_)) => days - since_monday(days),
        Some(Unit::Months(count)) => {
            let (year, month, _) = civil_from_days(days);
            days_from_civil(year, month - (month - 1) % count.unsigned_abs(), 1)
        }
    };
    Ok(zone.to_instant(first_day * DAY_US)?.into())
}

fn binned(a: &[Value]) -> Result<Value> {
    match i64::try_from(a[0].interval().span_us()) {
        Ok(stride @ 1..) if a[0].interval().months == 0 => {
            Ok(a[1].int().saturating_sub((a[1].int() - a[2].int()).rem_euclid(stride)).into())
        }
        _ => fail(BAD_ARGUMENT, "the stride must be greater than zero, and have no months or years"),
    }
}

/// What `extract` takes its fields from.
#[derive(Default)]
struct Fields {
    days: Option<i64>,
    clock_us: Option<i64>,
    span: Option<interval::Interval>,
    epoch_us: i128,
}

impl Fields {
    fn of_date(days: i64) -> Self {
        Self { days: Some(days), epoch_us: (days * DAY_US).into(), ..Self::default() }
    }

    fn of_time(us: i64) -> Self {
        Self { clock_us: Some(us), epoch_us: us.into(), ..Self::default() }
    }

    fn of_moment(instant: i64, zone: &Zone) -> Result<Self> {
        let local = zone.to_local(instant)?;
        Ok(Self {
            days: Some(local.div_euclid(DAY_US)),
            epoch_us: instant.into(),
            ..Self::of_time(local.rem_euclid(DAY_US))
        })
    }

    /// A year has 365.25 days here.
    fn of_interval(span: interval::Interval) -> Self {
        let epoch_us = span.span_us() + i128::from(span.months / 12) * i128::from(21 * DAY_US / 4);
        Self { span: Some(span), epoch_us, ..Self::of_time(span.us) }
    }

    /// Returns digits, and how many of them are after the point.
    fn get(&self, name: &str) -> Option<(i128, i32)> {
        let civil = self.days.map(civil_from_days);
        let whole = match (Unit::named(name), self.span) {
            (Some(Unit::Micros(HOUR_US)), _) => self.clock_us? / HOUR_US,
            (Some(Unit::Micros(MINUTE_US)), _) => self.clock_us? / MINUTE_US % 60,
            (Some(Unit::Micros(unit)), _) => return Some(((self.clock_us? % MINUTE_US).into(), unit.ilog10() as i32)),
            (Some(Unit::Days(1)), Some(span)) => span.days.into(),
            (Some(Unit::Months(1)), Some(span)) => (span.months % 12).into(),
            (Some(Unit::Months(12)), Some(span)) => (span.months / 12).into(),
            (Some(Unit::Days(1)), _) => civil?.2.into(),
            (Some(Unit::Days(_)), _) => iso_week(self.days?).1,
            (Some(Unit::Months(12)), _) => civil?.0,
            (Some(Unit::Months(count)), _) => civil?.1.div_ceil(count.unsigned_abs()).into(),
            (None, _) => match name {
                "epoch" if self.clock_us.is_some() => return Some((self.epoch_us, 6)),
                "epoch" => self.days? * (DAY_US / SECOND_US),
                "dow" => since_sunday(self.days?),
                "isodow" => since_monday(self.days?) + 1,
                "doy" => day_of_year(self.days?),
                "isoyear" => iso_week(self.days?).0,
                _ => return None,
            },
        };
        Some((whole.into(), 0))
    }

    fn field(&self, name: &Value, is_exact: bool) -> Result<Value> {
        let lower = name.text().to_ascii_lowercase();
        let Some((digits, scale)) = self.get(&lower) else { return no_unit(name) };
        if is_exact {
            return Ok(numeric::Numeric::new(digits, scale).into());
        }
        // PostgreSQL adds the parts as floats, which shows in the last digit.
        if let ("epoch", Some(interval::Interval { months, days, us })) = (lower.as_str(), self.span) {
            let in_days = [f64::from(months / 12) * 365.25, f64::from(months % 12 * 30), f64::from(days)];
            return Ok(in_days.iter().fold(us as f64 / 1e6, |sum, days| sum + days * 86_400.0).into());
        }
        let apart = if lower == "epoch" { digits } else { digits % i128::from(SECOND_US) };
        let unit = 10_f64.powi(scale);
        Ok(((digits - apart) as f64 / unit + apart as f64 / unit).into())
    }
}

fn extractions<const IS_EXACT: bool>() -> Vec<Overload> {
    let from = |source, body: Body| of(&[Text, source], if IS_EXACT { Numeric } else { Float8 }, body);
    vec![
        from(Date, |a, _| {
            Fields { clock_us: (!IS_EXACT).then_some(0), ..Fields::of_date(a[1].int()) }.field(&a[0], IS_EXACT)
        }),
        from(Time, |a, _| Fields::of_time(a[1].int()).field(&a[0], IS_EXACT)),
        from(Timestamp, |a, _| Fields::of_moment(a[1].int(), &Zone::UTC)?.field(&a[0], IS_EXACT)),
        from(Timestamptz, |a, cx| Fields::of_moment(a[1].int(), &cx.zone)?.field(&a[0], IS_EXACT)),
        from(Interval, |a, _| Fields::of_interval(a[1].interval()).field(&a[0], IS_EXACT)),
    ]
}

fn zone(name: &Value, context: &Context<'_>) -> Result<Zone> {
    context.zones.get(name.text(), Zone::named)
}

/// PostgreSQL rounds the microseconds since 2000.
fn from_seconds(seconds: f64) -> Result<Value> {
    const YEAR_2000_S: i64 = 946_684_800;
    let us = ((seconds - YEAR_2000_S as f64) * SECOND_US as f64).round_ties_even();
    if us.is_finite() { Ok((us as i64).saturating_add(YEAR_2000_S * SECOND_US).into()) } else { beyond_calendar() }
}

pub fn functions(name: &str) -> Vec<Overload> {
    match name {
        "now" | "current_timestamp" | "transaction_timestamp" => {
            vec![of(&[], Timestamptz, |_, cx| Ok(cx.request.now_us.into()))]
        }
        "localtimestamp" => vec![of(&[], Timestamp, |_, cx| Ok(cx.zone.to_local(cx.request.now_us)?.into()))],
        "current_date" => {
            vec![of(&[], Date, |_, cx| Ok(cx.zone.to_local(cx.request.now_us)?.div_euclid(DAY_US).into()))]
        }
        "extract" => extractions::<true>(),
        "date_part" => extractions::<false>(),
        "date_trunc" => vec![
            of(&[Text, Timestamp], Timestamp, |a, _| truncated(&a[0], &a[1], &Zone::UTC)),
            of(&[Text, Timestamptz], Timestamptz, |a, cx| truncated(&a[0], &a[1], &cx.zone)),
            of(&[Text, Timestamptz, Text], Timestamptz, |a, cx| truncated(&a[0], &a[1], &zone(&a[2], cx)?)),
            lacking(&[Text, Interval]),
        ],
        "date_bin" => [Timestamp, Timestamptz].map(|ty| of(&[Interval, ty, ty], ty, |a, _| binned(a))).into(),
        "timezone" => vec![
            of(&[Text, Timestamp], Timestamptz, |a, cx| Ok(zone(&a[0], cx)?.to_instant(a[1].int())?.into())),
            of(&[Text, Timestamptz], Timestamp, |a, cx| Ok(zone(&a[0], cx)?.to_local(a[1].int())?.into())),
        ],
        "to_timestamp" => vec![of(&[Float8], Timestamptz, |a, _| from_seconds(a[0].float()))],
        "to_char" => vec![
            of(&[Timestamp, Text], Text, |a, _| to_char(a[0].int(), a[1].text())),
            of(&[Timestamptz, Text], Text, |a, cx| to_char(cx.zone.to_local(a[0].int())?, a[1].text())),
            of(&[Interval, Text], Text, |a, _| interval_to_char(a[0].interval(), a[1].text())),
        ],
        "age" => vec![
            of(&[Timestamp; 2], Interval, |a, _| age(a[0].int(), a[1].int(), &Zone::UTC)),
            of(&[Timestamptz; 2], Interval, |a, cx| age(a[0].int(), a[1].int(), &cx.zone)),
        ],
        "make_date" => vec![of(&[Int4; 3], Date, |a, _| match days_of(a[0].int(), a[1].int(), a[2].int()) {
            Some(days) => Ok(days.into()),
            None => fail("22008", "date field value out of range"),
        })],
        _ => Vec::new(),
    }
}
