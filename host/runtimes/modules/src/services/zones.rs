//! The rules of time zones.

use jiff::tz::TimeZone;
use serde_json::{Value, json};

/// Describes a zone of the database at a time.
pub fn period(name: &str, at_ms: i64) -> Option<Value> {
    describe(&named(name)?, at_ms)
}

/// Describes the zone that a value of the variable `TZ` means: a name, the path of a zone's file, or a POSIX rule.
pub fn local_period(variable: &str, at_ms: i64) -> Option<Value> {
    let text = variable.strip_prefix(':').unwrap_or(variable);
    // The sandbox has no zone of its own.
    if text.is_empty() || text == "/etc/localtime" {
        return describe(&TimeZone::UTC, at_ms);
    }

    let name = text.strip_prefix("/usr/share/zoneinfo/").unwrap_or(text);
    describe(&named(name).or_else(|| TimeZone::posix(text).ok())?, at_ms)
}

fn named(name: &str) -> Option<TimeZone> {
    jiff::tz::db().get(name).ok().filter(|zone| !zone.is_unknown())
}

fn describe(zone: &TimeZone, at_ms: i64) -> Option<Value> {
    let (min, max) = (jiff::Timestamp::MIN.as_second(), jiff::Timestamp::MAX.as_second() - 1);
    let second = at_ms.div_euclid(1_000).clamp(min, max);
    let (at, next) = (jiff::Timestamp::from_second(second).ok()?, jiff::Timestamp::from_second(second + 1).ok()?);
    let from = zone.preceding(next).next().map(|transition| transition.timestamp().as_millisecond());
    let until = zone.following(at).next().map(|transition| transition.timestamp().as_millisecond());
    let now = zone.to_offset_info(at);
    Some(json!([zone.iana_name(), now.offset().seconds(), now.abbreviation(), now.dst().is_dst(), from, until]))
}
