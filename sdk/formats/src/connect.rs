//! Debezium's changes, and the decimals of Kafka Connect in them.
//!
//! Connect's JSON has a decimal as base64, and its scale only in the schema beside the change. The application does not
//! get that schema, so decimals become strings such as `12.30`, as in Avro.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;

use super::decimal::format_decimal;
use super::form::Form;
use super::json::{Json, shortened, within};
use super::limits::{Steps, check_length};

/// The name of bytes whose schema has their scale.
pub const DECIMAL: &str = "org.apache.kafka.connect.data.Decimal";

/// The name of a struct with the fields `scale` and `value`.
pub const VARIABLE_SCALE_DECIMAL: &str = "io.debezium.data.VariableScaleDecimal";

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

/// Returns the change in a value of Connect's JSON converter. It is put into `buffer` if it has decimals.
pub fn change<'a>(text: &'a [u8], form: Form, buffer: &'a mut Vec<u8>) -> Result<&'a [u8], String> {
    let (schema, payload) = match Envelope::parse(text)? {
        Envelope { op: Some(_), .. } => return Ok(text),
        Envelope { payload: Some(payload), schema, .. } => (schema.map_or("", RawValue::get), payload.get().as_bytes()),
        _ => return Err(no_change()),
    };
    check_change(payload)?;
    // Searching the schema is much cheaper than parsing it.
    if !(schema.contains(DECIMAL) || form.decimal_strings && schema.contains(VARIABLE_SCALE_DECIMAL)) {
        return Ok(payload);
    }
    let mut change = Json::parse(payload)?;
    Converter { form, steps: Steps::for_bytes(text.len()) }.value(&Json::parse(schema.as_bytes())?, &mut change)?;
    change.write(buffer);
    check_length(buffer, "JSON")?;
    Ok(buffer)
}

/// Recurses as deep as the JSON is nested, which is limited.
struct Converter {
    form: Form,
    steps: Steps,
}

impl Converter {
    fn value(&mut self, schema: &Json<'_>, value: &mut Json<'_>) -> Result<(), String> {
        self.steps.take(schema.entries().map_or(1, <[_]>::len))?;
        if let Some(text) = self.decimal(schema, value)? {
            // A short value can have a long text.
            self.steps.take(text.len() * 4)?;
            *value = Json::String(Cow::Owned(text));
            return Ok(());
        }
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
                        self.value(field, value).map_err(|error| within(key, &error))?;
                    }
                }
            }
            (Some("array"), Json::List(items)) => {
                items.iter_mut().try_for_each(|item| self.value(part("items"), item))?
            }
            (Some("map"), Json::Object(entries)) => {
                entries.iter_mut().try_for_each(|(_, value)| self.value(part("values"), value))?;
            }
            // A map whose keys are not strings is a list of pairs.
            (Some("map"), Json::List(pairs)) => {
                for pair in pairs {
                    if let Json::List(pair) = pair
                        && let [key, value] = &mut pair[..]
                    {
                        self.value(part("keys"), key)?;
                        self.value(part("values"), value)?;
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
        change(value.as_bytes(), form, &mut Vec::new()).map(|change| String::from_utf8(change.to_vec()).unwrap())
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
