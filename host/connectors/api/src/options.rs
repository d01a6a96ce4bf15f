//! Parses the options of connectors.
//!
//! Each connector has one type for its options. That type's fields, defaults and doc comments drive the parser, the
//! suggestions in errors, and the text of `docs/connect/connectors.md` (`manual.rs`).

use std::time::Duration;

use millrace_types::{format_bytes, parse_bytes, parse_duration_ms};
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema};
use serde::de::{self, DeserializeOwned, Deserializer};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::ConnectorError;

/// Maximum length of the options text, in bytes. The text comes from an untrusted guest.
const OPTIONS_BYTES_MAX: usize = 1024 * 1024;

/// Maximum length of an unknown name in an error, in characters.
const NAME_CHARS_MAX: usize = 80;

/// Minimum similarity, from 0 to 1, at which an error suggests a known name.
const ALIKE: f64 = 0.7;

/// Says how the manual names a type of options that has a parser of its own.
#[macro_export]
macro_rules! describe_option {
    ($type:ty, $title:literal) => {
        impl schemars::JsonSchema for $type {
            fn schema_name() -> std::borrow::Cow<'static, str> {
                stringify!($type).into()
            }

            fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
                schemars::json_schema!({ "title": $title })
            }
        }
    };
}

/// Returns the JSON schema of an options type.
pub fn schema_of<T: JsonSchema>() -> Schema {
    let settings = SchemaSettings::default().with(|settings| settings.inline_subschemas = true);
    settings.into_generator().into_root_schema_for::<T>()
}

/// Parses options. Errors name the path of a wrong option in the JSON object. Empty text means no options.
pub fn parse_options<T: DeserializeOwned + JsonSchema>(
    kind: &'static str,
    connector: &'static str,
    options: &str,
) -> Result<T, ConnectorError> {
    let refuse = |reason| ConnectorError::Options { kind, connector, reason };
    if options.len() > OPTIONS_BYTES_MAX {
        return Err(refuse(format!(
            "the options are {} bytes long, but the limit is {OPTIONS_BYTES_MAX}",
            options.len()
        )));
    }
    let text = if options.trim().is_empty() { "{}" } else { options };
    if !text.trim_start().starts_with('{') {
        return Err(refuse("the options are not a JSON object".to_owned()));
    }
    let mut json = serde_json::Deserializer::from_str(text);
    let options = serde_path_to_error::deserialize(&mut json).map_err(|error| {
        if let Some(unknown) = unknown_option::<T>(text) {
            return refuse(unknown);
        }
        let path = error.path().to_string();
        let cause = error.into_inner();
        refuse(if path == "." { cause.to_string() } else { format!("option \"{path}\": {cause}") })
    })?;
    json.end().map_err(|error| refuse(error.to_string()))?;
    Ok(options)
}

/// Parses options, and makes of them what `check` does, or refuses them for its reason.
pub fn parse_checked<T: DeserializeOwned + JsonSchema, U>(
    kind: &'static str,
    connector: &'static str,
    options: &str,
    check: impl FnOnce(T) -> Result<U, String>,
) -> Result<U, ConnectorError> {
    check(parse_options(kind, connector, options)?).map_err(|reason| ConnectorError::Options {
        kind,
        connector,
        reason,
    })
}

/// Fails for the first rule that is broken. Each says whether it is, names its option, and gives the reason.
pub fn first_fault<const N: usize>(rules: [(bool, &str, &str); N]) -> Result<(), String> {
    let broken = rules.into_iter().find(|(is_broken, ..)| *is_broken);
    broken.map_or(Ok(()), |(_, option, reason)| Err(format!("option \"{option}\": {reason}")))
}

/// Returns an error text for the first unknown option, with the most similar known one.
fn unknown_option<T: JsonSchema>(text: &str) -> Option<String> {
    let given: Map<String, Value> = serde_json::from_str(text).ok()?;
    unknown_in(&given, schema_of::<T>().as_value())
}

fn unknown_in(given: &Map<String, Value>, schema: &Value) -> Option<String> {
    let options = schema.get("properties").and_then(Value::as_object);
    let known: Vec<&str> = options.into_iter().flatten().map(|(name, _)| name.as_str()).collect();
    let Some(name) = given.keys().find(|name| !known.contains(&name.as_str())) else {
        // An option may be a table of options.
        return given.iter().find_map(|(name, value)| {
            let inner = options?.get(name).filter(|option| option.get("properties").is_some())?;
            unknown_in(value.as_object()?, inner)
        });
    };
    let name: String = name.chars().take(NAME_CHARS_MAX).collect();
    if known.is_empty() {
        return Some(format!("there is no option {name:?}; it has no options"));
    }
    let similarity = |known: &&str| strsim::jaro(known, &name.to_lowercase());
    let nearest = known.iter().copied().max_by(|a, b| similarity(a).total_cmp(&similarity(b)));
    let meant = nearest.filter(|known| similarity(known) > ALIKE);
    let hint = meant.map_or_else(String::new, |known| format!(" (did you mean \"{known}\"?)"));
    Some(format!("there is no option {name:?}{hint}; the options are \"{}\"", known.join("\", \"")))
}

/// Reads a number, or a text with a unit.
fn amount<'de, D: Deserializer<'de>, E: std::fmt::Display>(
    from: D,
    expected: &str,
    parse: fn(&str) -> Result<u64, E>,
) -> Result<u64, D::Error> {
    match Value::deserialize(from)? {
        Value::String(text) => parse(&text).map_err(de::Error::custom),
        other => other.as_u64().ok_or_else(|| de::Error::custom(format_args!("expected {expected}"))),
    }
}

/// An amount of bytes: a number, or a text such as `64 MiB`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ByteSize(pub u64);

impl ByteSize {
    /// For `#[serde(default)]`.
    pub const fn mebibytes<const N: u64>() -> Self {
        Self(N * 1024 * 1024)
    }
}

impl Serialize for ByteSize {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&format_bytes(self.0))
    }
}

describe_option!(ByteSize, "bytes, or a size such as `64 MiB`");

impl<'de> Deserialize<'de> for ByteSize {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let size = Self(amount(deserializer, "a number of bytes or a string such as \"64 MiB\"", parse_bytes)?);
        if size.0 == 0 { Err(de::Error::custom("it must not be 0")) } else { Ok(size) }
    }
}

/// A span of time: a number of milliseconds, or a text such as `10 s`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span(pub Duration);

impl Span {
    /// For `#[serde(default)]`.
    pub const fn seconds<const N: u64>() -> Self {
        Self(Duration::from_secs(N))
    }
}

impl Serialize for Span {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let ms = self.0.as_millis();
        let units = [("h", 3_600_000), ("min", 60_000), ("s", 1_000), ("ms", 1)];
        let unit = units.into_iter().find(|(_, scale)| ms >= *scale && ms.is_multiple_of(*scale));
        let (unit, scale) = unit.unwrap_or(("ms", 1));
        serializer.serialize_str(&format!("{} {unit}", ms / scale))
    }
}

describe_option!(Span, "milliseconds, or a duration such as `10 s`");

impl<'de> Deserialize<'de> for Span {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let ms = amount(deserializer, "a number of milliseconds or a string such as \"10 s\"", parse_duration_ms)?;
        Ok(Self(Duration::from_millis(ms)))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn spans_are_read_and_written() {
        for (given, ms, written) in [
            ("1500", 1_500, "1500 ms"),
            ("\"10 s\"", 10_000, "10 s"),
            ("\"5 min\"", 300_000, "5 min"),
            ("0", 0, "0 ms"),
        ] {
            let span: Span = serde_json::from_str(given).unwrap();
            assert_eq!(span, Span(Duration::from_millis(ms)));
            assert_eq!(serde_json::to_value(span).unwrap(), written);
        }
        assert!(serde_json::from_str::<Span>("\"soon\"").unwrap_err().to_string().contains("a duration"));
    }
}
