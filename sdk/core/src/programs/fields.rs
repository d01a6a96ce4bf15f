//! Checks JSON records, and takes keys and timestamps from their fields.

use std::collections::BTreeMap;
use std::fmt::{Display, Formatter};

use jiff::civil::DateTime;
use jiff::tz::Offset;
use millrace::{Error, Result};
use millrace_inspect::tags::canonical;
use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, Visitor};

use super::process::quoted;
use super::scan;
use crate::json::{self, Json, Raw};

/// The years 0 to 9999. A time beyond them almost certainly has another unit than `--time-unit` says.
const TIMES_MS: std::ops::Range<i128> = -62_167_219_200_000..253_402_300_800_000;

const NS_PER_MS: u32 = 1_000_000;

/// 2^53. From here on, neighbouring integers round to the same float, which would merge their keys.
const FLOAT_KEY_LIMIT: f64 = 9_007_199_254_740_992.0;

/// Bounds the recursion into a key.
const KEY_DEPTH_MAX: usize = 128;

fn not_json(record: &str, reason: impl Display) -> Error {
    Error::msg(format_args!(
        "cannot read the record as JSON: {reason}\nThe record is {}\nFor plain text, add --text. For CSV, add \
         --from-option format=csv --from-option 'schema=NAME TYPE, …'.",
        quoted(record.as_bytes())
    ))
}

/// Returns a JSON value without the white space around it, or fails if the text is not JSON.
pub(super) fn checked(record: &str) -> Result<&str> {
    serde_json::from_str::<Raw<'_>>(record).map(|value| value.get()).map_err(|error| not_json(record, error))
}

/// Returns the key of a record. This also checks that the whole record is JSON.
pub(super) fn key_of(record: &str, paths: &[String]) -> Result<Json> {
    if let [path] = paths {
        return Ok(canonical(key_field(record, path)?)?);
    }

    let parts: Vec<&str> = paths.iter().map(|path| key_field(record, path)).collect::<Result<_>>()?;
    Ok(canonical(&json::array(parts))?)
}

fn key_field<'a>(record: &'a str, path: &str) -> Result<&'a str> {
    let key = field(record, path, "--key")?;
    reject_large_floats(key, path, 0)?;
    Ok(key)
}

fn reject_large_floats(value: &str, path: &str, depth: usize) -> Result<()> {
    if value.starts_with('"') || !value.contains(['.', 'e', 'E']) {
        return Ok(());
    }
    if depth > KEY_DEPTH_MAX {
        return Err(Error::msg(format_args!("the key '{path}' is nested more than {KEY_DEPTH_MAX} levels deep")));
    }
    if value.parse::<f64>().is_ok_and(|number| number.abs() >= FLOAT_KEY_LIMIT) {
        return Err(Error::msg(format_args!(
            "the key '{path}' has a floating-point number that is too large to compare exactly\nIt is {}. Write it as \
             a string, or as an integer without a fraction or exponent.",
            quoted(value.as_bytes())
        )));
    }

    let parts: Vec<Raw<'_>> = match value.as_bytes().first() {
        Some(b'[') => serde_json::from_str(value)?,
        Some(b'{') => serde_json::from_str::<BTreeMap<String, Raw<'_>>>(value)?.into_values().collect(),
        _ => Vec::new(),
    };
    parts.iter().try_for_each(|part| reject_large_floats(part.get(), path, depth + 1))
}

/// Returns the timestamp of a record, in milliseconds since 1970.
pub(super) fn time_of(record: &str, path: &str, unit_ns: u32) -> Result<i64> {
    let written = field(record, path, "--time")?;
    let value = json::text_of(written)?;

    // A string such as "20260131" is a date, although it also reads as a number.
    let iso_ms = if written.starts_with('"') { parse_iso_ms(&value) } else { None };
    let time_ms = iso_ms.map(i128::from).or_else(|| parse_number_ms(&value, unit_ns));

    if let Some(ms) = time_ms
        && !TIMES_MS.contains(&ms)
        && let Some((name, unit)) = likely_unit(&value)
    {
        return Err(Error::msg(format_args!(
            "the field '{path}' is not a time\nIt is {value}, which looks like {name} since 1970. Use --time-unit {unit}."
        )));
    }

    time_ms.filter(|ms| TIMES_MS.contains(ms)).and_then(|ms| i64::try_from(ms).ok()).ok_or_else(|| {
        Error::msg(format_args!(
            "the field '{path}' is not a time\nIt is {}. Use ISO 8601, such as 2026-01-31T08:00:00Z, or a number in the \
             unit of --time-unit.",
            quoted(value.as_bytes())
        ))
    })
}

/// Returns the name and the symbol of the unit in which a large number is a date of this century.
fn likely_unit(number: &str) -> Option<(&'static str, &'static str)> {
    match number.bytes().take_while(u8::is_ascii_digit).count() {
        13 => Some(("milliseconds", "ms")),
        16 => Some(("microseconds", "us")),
        19 => Some(("nanoseconds", "ns")),
        _ => None,
    }
}

fn parse_number_ms(text: &str, unit_ns: u32) -> Option<i128> {
    if let Ok(count) = text.parse::<i64>() {
        return Some((i128::from(count) * i128::from(unit_ns)).div_euclid(NS_PER_MS.into()));
    }

    // Rounding to microseconds first keeps 1.001 seconds from becoming 1,000 milliseconds.
    let count = text.parse::<f64>().ok().filter(|count| count.is_finite())?;
    let microseconds = (count * (f64::from(unit_ns) / 1e3)).round() as i128;
    Some(microseconds.div_euclid(1000))
}

fn parse_iso_ms(text: &str) -> Option<i64> {
    let instant = match text.parse::<jiff::Timestamp>() {
        Ok(instant) => instant,
        // A time zone's name without an offset would be ignored.
        Err(_) if text.contains('[') => return None,
        Err(_) => Offset::UTC.to_timestamp(text.parse::<DateTime>().ok()?).ok()?,
    };
    i64::try_from(instant.as_nanosecond().div_euclid(NS_PER_MS.into())).ok()
}

fn field<'a>(record: &'a str, path: &str, option: &str) -> Result<&'a str> {
    if path == "." {
        return checked(record);
    }
    if !path.bytes().any(|byte| byte == b'.')
        && let Some(value) = scan::field(record, path)
    {
        return Ok(value);
    }

    let found = find(record, path).map_err(|error| not_json(record, error))?;
    found.ok_or_else(|| {
        Error::msg(format_args!(
            "the record has no field '{path}', which {option} names\nThe record is {}",
            quoted(record.as_bytes())
        ))
    })
}

fn find<'a>(object: &'a str, path: &str) -> serde_json::Result<Option<&'a str>> {
    let mut reader = serde_json::Deserializer::from_str(object);
    let found = reader.deserialize_map(Search(path))?;
    reader.end()?;
    Ok(found)
}

/// Searches an object for a dotted path. A name may itself contain dots. Of two equal names, the last one counts.
struct Search<'p>(&'p str);

impl<'a> Visitor<'a> for Search<'_> {
    type Value = Option<&'a str>;

    fn expecting(&self, formatter: &mut Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<M: MapAccess<'a>>(self, mut fields: M) -> Result<Self::Value, M::Error> {
        // Each value that the path can mean, with the length of the path that follows the name of its field.
        let mut found: Vec<(usize, &str)> = Vec::new();

        while let Some(rest) = fields.next_key_seed(AfterName(self.0))? {
            let Some(rest) = rest else {
                fields.next_value::<IgnoredAny>()?;
                continue;
            };

            let value = fields.next_value::<Raw<'a>>()?.get();
            found.retain(|(rest_length, _)| *rest_length != rest.len());
            if rest.is_empty() {
                found.push((0, value));
            } else if let Some(nested) = rest.strip_prefix('.') {
                found.extend(find(value, nested).unwrap_or_default().map(|inner| (rest.len(), inner)));
            }
        }
        Ok(found.pop().map(|(_, value)| value))
    }
}

/// Reads a field's name, and gives the rest of the path if the path begins with that name.
struct AfterName<'p>(&'p str);

impl<'a, 'p> DeserializeSeed<'a> for AfterName<'p> {
    type Value = Option<&'p str>;

    fn deserialize<D: Deserializer<'a>>(self, name: D) -> Result<Self::Value, D::Error> {
        name.deserialize_str(self)
    }
}

impl<'p> Visitor<'_> for AfterName<'p> {
    type Value = Option<&'p str>;

    fn expecting(&self, formatter: &mut Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("a name")
    }

    fn visit_str<E>(self, name: &str) -> Result<Self::Value, E> {
        Ok(self.0.strip_prefix(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_found_and_spelled_in_one_way() {
        for (record, paths, expected) in [
            (r#" {"us": 0, "user" : "\u0061da" } "#, "user", Some(r#""ada""#)),
            (r#"{"a": {"b": 1.0}, "c": null}"#, "a.b,c", Some("[1,null]")),
            (r#"{"a.b": 2, "a": 3}"#, "a.b", Some("2")),
            (r#"{"a": 1, "a": 2}"#, "a", Some("2")),
            (r#"{"b": 1, "a": 2}"#, ".", Some(r#"{"a":2,"b":1}"#)),
            (r#"{"inner": {"a": 1}}"#, "a", None),
            (r#"{"a": 1},{"a": 2}"#, "a", None),
            (r#"{"a": 1, "b": tru}"#, "a", None),
            (r#"{"a": {"b": 1}, "a": {"c": 2}}"#, "a.b", None),
            ("[1]", "a", None),
            ("9007199254740993", ".", Some("9007199254740993")),
            ("9007199254740993.0", ".", None),
            (r#"{"a": {"b": [-1e16]}, "c": 1}"#, "a,c", None),
            (r#"["1e16", true, 0.5]"#, ".", Some(r#"["1e16",true,0.5]"#)),
        ] {
            let paths: Vec<String> = paths.split(',').map(str::to_owned).collect();
            assert_eq!(key_of(record, &paths).ok().as_deref(), expected, "{record}");
        }
    }

    #[test]
    fn the_fast_path_agrees_with_the_general_search_on_every_small_change() {
        let record = r#"{"a long name":10,"k":"some text é", "n": [0,{"k":2}],"f":1.5e3,"e":"\"","t":true,"z":"ab"}"#;
        assert_eq!(scan::field(record, "k"), Some("\"some text é\""));

        for (at, old) in record.char_indices() {
            for new in "\"\\,:{}[] \t\u{1}0k1e.-é".split("") {
                for rest in [at, at + old.len_utf8()] {
                    let changed = [&record[..at], new, &record[rest..]].concat();
                    if let Some(value) = scan::field(&changed, "k") {
                        assert_eq!(find(&changed, "k").ok(), Some(Some(value)), "{changed}");
                    }
                }
            }
        }
    }

    #[test]
    fn times_are_numbers_or_iso_8601() {
        for (value, unit_ns, expected) in [
            ("1500", 1_000_000, Some(1500)),
            ("1.001", 1_000_000_000, Some(1001)),
            ("\"-1\"", 1, Some(-1)),
            ("\"1970-01-01T01:00:01.5+01:00\"", 1, Some(1500)),
            ("\"1970-01-01 00:00:02\"", 1, Some(2000)),
            ("\"1970-01-02\"", 1, Some(86_400_000)),
            ("\"1970-01-02T00:00[Asia/Tokyo]\"", 1, None),
            ("\"19700102\"", 1, Some(86_400_000)),
            ("\"1701010101\"", 1_000_000, Some(1_701_010_101)),
            ("1700000000000000", 1_000_000, None),
            ("\"NaN\"", 1, None),
            ("null", 1, None),
        ] {
            assert_eq!(time_of(value, ".", unit_ns).ok(), expected, "{value}");
        }

        let in_nanoseconds = time_of("1711843200000000000", ".", NS_PER_MS);
        assert!(in_nanoseconds.is_err_and(|error| error.to_string().contains("--time-unit ns")));
    }
}
