//! The rules of time zones.

use serde_json::{Value, json};

pub fn period(name: &str, at_ms: i64) -> Option<Value> {
    let zone = jiff::tz::db().get(name).ok().filter(|zone| !zone.is_unknown())?;
    let (min, max) = (jiff::Timestamp::MIN.as_second(), jiff::Timestamp::MAX.as_second() - 1);
    let second = at_ms.div_euclid(1_000).clamp(min, max);
    let (at, next) = (jiff::Timestamp::from_second(second).ok()?, jiff::Timestamp::from_second(second + 1).ok()?);
    let from = zone.preceding(next).next().map(|transition| transition.timestamp().as_millisecond());
    let until = zone.following(at).next().map(|transition| transition.timestamp().as_millisecond());
    let now = zone.to_offset_info(at);
    Some(json!([zone.iana_name(), now.offset().seconds(), now.abbreviation(), now.dst().is_dst(), from, until]))
}
