//! Debezium's changes, and the types of Kafka Connect in them.
//!
//! Connect's JSON has a decimal as base64, and its scale only in the schema beside the change. The application does not
//! get that schema, so decimals become strings such as `12.30`, as in Avro.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;

use super::calendar::DAY_SECONDS;
use super::decimal::format_decimal;
use super::form::Form;
use super::json::{Json, shortened, within};
use super::limits::{Steps, check_length};
use super::time::from_unit;
use super::typed::{Cell, Digits, INFINITE_DAYS, Kind, check_pair, convert_scalar, parse_text};

/// The name of bytes whose schema has their scale.
pub const DECIMAL: &str = "org.apache.kafka.connect.data.Decimal";

/// The name of a struct with the fields `scale` and `value`.
pub const VARIABLE_SCALE_DECIMAL: &str = "io.debezium.data.VariableScaleDecimal";

const ISO_DATE: &str = "io.debezium.time.IsoDate";
const ISO_TIME: &str = "io.debezium.time.IsoTime";

/// What Debezium sends for PostgreSQL's `-infinity` and `infinity`, in any unit.
const INFINITE: [i64; 2] = [-9_223_372_036_832_400_000, 9_223_372_036_825_200_000];

/// Returns the type of a number that Kafka Connect or Debezium has named. Their timestamps are in UTC.
pub fn named_time(name: &str) -> Option<Kind> {
    Some(
        match name.strip_prefix("io.debezium.time.").or_else(|| name.strip_prefix("org.apache.kafka.connect.data."))? {
            "Date" => Kind::Date,
            "Time" => Kind::Time(3),
            "MicroTime" => Kind::Time(6),
            "NanoTime" => Kind::Time(9),
            "Timestamp" => Kind::TimestampLtz(3),
            "MicroTimestamp" => Kind::TimestampLtz(6),
            "NanoTimestamp" => Kind::TimestampLtz(9),
            _ => return None,
        },
    )
}

/// As [`time_of`]. In nanoseconds, Debezium sends the least and the greatest number for infinity.
pub fn debezium_time(number: i64, kind: &Kind) -> Result<Cell<'static>, String> {
    match (kind, number) {
        (Kind::TimestampLtz(9), i64::MIN | i64::MAX) => {
            time_of(INFINITE[usize::from(number > 0)], &Kind::TimestampLtz(6))
        }
        _ => time_of(number, kind),
    }
}

/// Returns the date or time that a number of its units stands for.
pub fn time_of(number: i64, kind: &Kind) -> Result<Cell<'static>, String> {
    let infinite = INFINITE.into_iter().zip(INFINITE_DAYS).find(|(known, _)| *known == number);
    match *kind {
        Kind::Timestamp(..=6) | Kind::TimestampLtz(..=6) if let Some((_, days)) = infinite => {
            Ok(Cell::Instant(days * DAY_SECONDS, 0))
        }
        Kind::Time(digits) | Kind::Timestamp(digits) | Kind::TimestampLtz(digits) => match from_unit(number, digits) {
            (seconds, _) if matches!(kind, Kind::Time(_)) && !(0..DAY_SECONDS).contains(&seconds) => {
                Err(format!("{seconds} seconds are not a time of day"))
            }
            (seconds, nanos) => Ok(Cell::Instant(seconds, nanos)),
        },
        _ => i32::try_from(number)
            .map(|_| Cell::Integer(number))
            .map_err(|_| format!("{number} is too large for a date")),
    }
}

/// The fields that distinguish a change from other JSON objects.
#[derive(Deserialize)]
struct Envelope<'a> {
    op: Option<IgnoredAny>,
    /// The change and its schema, if `schemas.enable` is set.
    #[serde(borrow)]
    payload: Option<&'a RawValue>,
    #[serde(borrow)]
    schema: Option<&'a RawValue>,
}

impl<'a> Envelope<'a> {
    fn parse(text: &'a [u8]) -> Result<Self, String> {
        serde_json::from_slice(text).map_err(|error| error.to_string())
    }
}

pub fn check_change(text: &[u8]) -> Result<(), String> {
    Envelope::parse(text)?.op.map(drop).ok_or_else(no_change)
}

fn no_change() -> String {
    "it is not a Debezium change event: it has no \"op\"".to_owned()
}

/// Returns the change in a value of Connect's JSON converter. It is put into `buffer` if its schema converts it.
pub fn change<'a>(
    text: &'a [u8],
    form: Form,
    declared: Option<&Kind>,
    buffer: &'a mut Vec<u8>,
) -> Result<&'a [u8], String> {
    let (schema, payload) = match Envelope::parse(text)? {
        Envelope { op: Some(_), .. } => return Ok(text),
        Envelope { payload: Some(payload), schema, .. } => (schema.map_or("", RawValue::get), payload.get().as_bytes()),
        _ => return Err(no_change()),
    };
    check_change(payload)?;
    // Searching the schema is much cheaper than parsing it.
    if !(declared.is_some() && schema.starts_with('{')
        || schema.contains(DECIMAL)
        || form.decimal_strings && schema.contains(VARIABLE_SCALE_DECIMAL))
    {
        return Ok(payload);
    }
    let mut change = Json::parse(payload)?;
    let mut converter = Converter { form, steps: Steps::for_bytes(text.len()), is_lenient: false };
    converter.value(&Json::parse(schema.as_bytes())?, declared, &mut change)?;
    change.write(buffer);
    check_length(buffer, "JSON")?;
    Ok(buffer)
}

/// Converts the values of an event, whose types its schema says, to their declared types. Strings stay as they are, unless
/// bytes are declared. With `is_lenient`, a value that does not fit becomes null.
pub fn to_declared(schema: &Json<'_>, declared: &Kind, event: &str, is_lenient: bool) -> Result<Vec<u8>, String> {
    let (mut value, mut json) = (Json::parse(event.as_bytes())?, Vec::new());
    let form = Form { decimal_strings: true, ..Form::default() };
    Converter { form, steps: Steps::for_bytes(event.len()), is_lenient }.value(schema, Some(declared), &mut value)?;
    value.write(&mut json);
    Ok(json)
}

/// Returns a scalar in its declared type, unless it can stay as it is.
fn scalar(
    schema: &Json<'_>,
    declared: &Kind,
    value: &Json<'_>,
    is_decimal: bool,
) -> Result<Option<Json<'static>>, String> {
    let (Json::String(text) | Json::Number(text)) = value else { return Ok(None) };
    let time = schema.text_at("name").and_then(named_time).filter(|_| declared.is_temporal());
    let is_infinite = declared.is_temporal() && text.ends_with("infinity");
    let stored = match schema.text_at("type").unwrap_or_default() {
        _ if text.starts_with("__debezium_unavailable") || text.starts_with("X19kZWJleml1bV91bmF2YWlsYWJs") => {
            return Ok(None);
        }
        _ if is_decimal || schema.text_at("name") == Some(DECIMAL) => {
            check_pair(&Kind::ANY_DECIMAL, declared).map(|()| Kind::String)?
        }
        // These have a zone that their types lack.
        "string" if declared.is_temporal() && matches!(schema.text_at("name"), Some(ISO_DATE | ISO_TIME)) => {
            return Ok(Some(Json::String(text.trim_end_matches('Z').to_owned().into())));
        }
        "string" if *declared == Kind::Bytes || is_infinite => Kind::String,
        "int8" | "int16" | "int32" | "int64" => Kind::BigInt,
        "float" | "float32" => Kind::Float,
        "double" | "float64" => Kind::Double,
        "bytes" => Kind::Bytes,
        _ => return Ok(None),
    };
    let (mut parsed, mut converted) = (Vec::new(), Vec::new());
    let (cell, stored) = match (parse_text(&stored, text, &mut parsed)?, time) {
        (Cell::Integer(number), Some(time)) => (debezium_time(number, &time)?, time),
        (cell, _) => (cell, stored),
    };
    Ok(Some(convert_scalar(cell, (&stored, declared), Digits::Drop, &mut converted)?.to_json(declared)))
}

/// Recurses as deep as the JSON is nested, which is limited.
struct Converter {
    form: Form,
    steps: Steps,
    is_lenient: bool,
}

impl Converter {
    fn value(&mut self, schema: &Json<'_>, declared: Option<&Kind>, value: &mut Json<'_>) -> Result<(), String> {
        self.steps.take(schema.entries().map_or(1, <[_]>::len))?;
        let decimal = self.decimal(schema, value)?;
        let is_decimal = decimal.is_some();
        if let Some(text) = decimal {
            // A short value can have a long text.
            self.steps.take(text.len() * 4)?;
            *value = Json::String(Cow::Owned(text));
        }
        match declared.map_or(Ok(None), |declared| scalar(schema, declared, value, is_decimal)) {
            Ok(None) => {}
            Ok(Some(converted)) => *value = converted,
            Err(_) if self.is_lenient => *value = Json::Null,
            Err(reason) => return Err(reason),
        }
        let item = match declared {
            Some(Kind::Array(item) | Kind::Map(_, item)) => Some(&item.kind),
            _ => None,
        };
        let part = |key| schema.get(key).unwrap_or(&Json::Null);
        match (schema.text_at("type"), value) {
            (Some("struct"), Json::Object(entries)) => {
                let fields = part("fields").items().unwrap_or_default();
                for (at, (key, value)) in entries.iter_mut().enumerate() {
                    let key: &str = key;
                    let is_its = |field: &&Json<'_>| field.text_at("field") == Some(key);
                    // Connect writes the fields in the order of the schema.
                    let in_order = fields.get(at).filter(is_its);
                    self.steps.take(if in_order.is_some() { 0 } else { fields.len() })?;
                    if let Some(field) = in_order.or_else(|| fields.iter().find(is_its)) {
                        let own = match declared {
                            Some(Kind::Row(row)) => row.kind_of(key),
                            _ => item,
                        };
                        self.value(field, own, value).map_err(|error| within(key, &error))?;
                    }
                }
            }
            (Some("array"), Json::List(items)) => {
                items.iter_mut().try_for_each(|value| self.value(part("items"), item, value))?
            }
            (Some("map"), Json::Object(entries)) => {
                entries.iter_mut().try_for_each(|(_, value)| self.value(part("values"), item, value))?;
            }
            // A map whose keys are not strings is a list of pairs.
            (Some("map"), Json::List(pairs)) => {
                for pair in pairs {
                    if let Json::List(pair) = pair
                        && let [key, value] = &mut pair[..]
                    {
                        self.value(part("keys"), None, key)?;
                        self.value(part("values"), None, value)?;
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns the text of a value that is a decimal in base64. With `decimal.format=NUMERIC` it is a number already.
    fn decimal(&self, schema: &Json<'_>, value: &Json<'_>) -> Result<Option<String>, String> {
        let (text, scale) = match (schema.text_at("name"), value.text(), value.text_at("value")) {
            (Some(DECIMAL), Some(text), _) => (text, schema.get("parameters").and_then(|all| all.integer_at("scale"))),
            (Some(VARIABLE_SCALE_DECIMAL), _, Some(text)) if self.form.decimal_strings => {
                (text, value.integer_at("scale"))
            }
            _ => return Ok(None),
        };
        let bytes = STANDARD.decode(text).map_err(|_| format!("{:?} is not a decimal in base64", shortened(text)))?;
        format_decimal(&bytes, scale.ok_or("a decimal lacks its scale")?).map(Some)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn read(value: &str, form: Form) -> Result<String, String> {
        change(value.as_bytes(), form, None, &mut Vec::new()).map(|change| String::from_utf8(change.to_vec()).unwrap())
    }

    #[test]
    fn a_change_is_taken_out_of_its_envelope() {
        let bare = r#"{"before": null, "after": {"id": 1}, "op": "c"}"#;
        assert_eq!(read(bare, Form::default()).unwrap(), bare);
        let wrapped = format!(r#"{{"schema": {{"type": "struct"}}, "payload": {bare}}}"#);
        assert_eq!(read(&wrapped, Form::default()).unwrap(), bare);
        for wrong in ["{}", r#"{"payload": {"id": 1}}"#, r#"{"payload": null}"#, "[1]"] {
            assert!(read(wrong, Form::default()).is_err(), "{wrong}");
        }
    }

    #[test]
    fn decimals_get_the_scale_of_their_schema() {
        let decimal = |field: &str, scale: &str| json!({"type": "bytes", "name": DECIMAL, "parameters": {"scale": scale}, "field": field});
        let fields = json!([
            decimal("price", "2"), decimal("hundreds", "-2"), decimal("numeric", "2"), decimal("none", "2"),
            {"type": "bytes", "field": "photo"},
            {"type": "array", "items": decimal("", "1"), "field": "list"},
            {"type": "map", "keys": {"type": "string"}, "values": decimal("", "1"), "field": "map"},
            {"type": "map", "keys": decimal("", "0"), "values": decimal("", "1"), "field": "pairs"},
            {"type": "struct", "name": VARIABLE_SCALE_DECIMAL, "field": "any"},
        ]);
        let schema = json!({"type": "struct", "fields": [{"type": "struct", "fields": fields, "field": "after"}]});
        let value = |after: &str| format!(r#"{{"schema": {schema}, "payload": {{"op": "c", "after": {after}}}}}"#);
        let row = value(
            r#"{"price": "+zI=", "hundreds": "DA==", "numeric": 0.10, "none": null, "photo": "BM4=", "list": ["BM4="],
            "map": {"a": "BM4="}, "pairs": [["AQ==", "AQ=="]], "any": {"scale": 3, "value": "BM4="}}"#,
        );
        let expected = concat!(
            r#"{"op":"c","after":{"price":"-12.30","hundreds":"1200","numeric":0.10,"none":null,"photo":"BM4=","#,
            r#""list":["123.0"],"map":{"a":"123.0"},"pairs":[["1","0.1"]],"any":{"scale":3,"value":"BM4="}}}"#
        );
        assert_eq!(read(&row, Form::default()).unwrap(), expected);
        let strings = read(&row, Form { decimal_strings: true, ..Form::default() }).unwrap();
        assert_eq!(serde_json::from_str::<Value>(&strings).unwrap()["after"]["any"], "1.230");
        let error = read(&value(r#"{"price": "?"}"#), Form::default()).unwrap_err();
        assert_eq!(error, r#""after": "price": "?" is not a decimal in base64"#);
    }
}
