//! Converts between the rows of Kafka's option `fields` and JSON objects with one member for each field.
//!
//! `host/connectors/kafka/src/columns.rs` specifies the rows. Their field `null` is not a member: it turns into `null` values.

use std::collections::BTreeMap;

use millrace::{Error, Result};
use serde::Deserialize;

use super::encoding::Encoding;
use crate::json::{self, Json, Raw};

const NULL: &str = "null";

/// A sink ignores those that its `fields` leave out, so that a program can pass on the object that it has read.
const MEMBERS: [&str; 7] = ["key", "value", "headers", "topic", "partition", "offset", "timestamp"];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Header<'a> {
    key: String,
    #[serde(borrow)]
    value: Option<Raw<'a>>,
}

/// Returns the object for a source's row.
pub(super) fn to_object(names: &[String], encoding: Encoding, row: &[u8]) -> Result<Json> {
    let fields = split_row(row)?;
    let named = || names.iter().map(String::as_str).zip(fields.iter().copied());
    let nulls = named().find(|(name, _)| *name == NULL).map(|(_, list)| list).unwrap_or_default();

    let mut members = Vec::new();
    for (name, bytes) in named().filter(|(name, _)| *name != NULL) {
        let value = match name {
            _ if is_listed(nulls, name) => NULL.to_owned(),
            "value" => value_to_json(encoding, bytes)?,
            "key" => encoding.of_metadata().to_json(name, bytes)?,
            "headers" => headers_to_json(encoding.of_metadata(), bytes)?,
            "topic" => Encoding::Text.to_json(name, bytes)?,
            _ => Encoding::Json.to_json(name, bytes)?,
        };
        members.push(format!("\"{name}\":{value}"));
    }
    Ok(format!("{{{}}}", members.join(",")))
}

fn is_listed(list: &[u8], item: &str) -> bool {
    list.split(|byte| *byte == b',').any(|listed| listed == item.as_bytes())
}

fn value_to_json(encoding: Encoding, bytes: &[u8]) -> Result<Json> {
    let value = encoding.to_json("value", bytes)?;
    if value == NULL {
        return Err(Error::msg("the value is the JSON text `null`, which would look like a tombstone\nAdd --text."));
    }
    Ok(value)
}

fn headers_to_json(encoding: Encoding, field: &[u8]) -> Result<Json> {
    let fields = split_row(field)?;
    let (pairs, rest) = fields.as_chunks::<2>();
    let nulls = rest.first().copied().unwrap_or_default();

    let mut headers = Vec::new();
    for (position, [key, value]) in pairs.iter().enumerate() {
        let key = Encoding::Text.to_json("name of a header", key)?;
        let is_null = is_listed(nulls, &position.to_string());
        let value = if is_null { NULL.to_owned() } else { encoding.to_json("value of a header", value)? };
        headers.push(format!("{{\"key\":{key},\"value\":{value}}}"));
    }
    Ok(json::array(headers))
}

/// Returns the sink's row for an object that a program has emitted.
pub(super) fn to_row(names: &[String], encoding: Encoding, object: &str) -> Result<Vec<u8>> {
    let members: BTreeMap<String, Raw<'_>> =
        serde_json::from_str(object).map_err(|_| unfit("it is not a JSON object"))?;
    if let Some(unknown) = members.keys().find(|name| !MEMBERS.contains(&name.as_str())) {
        return Err(unfit(&format!("it has the unknown member \"{unknown}\"")));
    }

    let member = |name: &str| members.get(name).map(|value| value.get());
    let is_null = |name: &str| member(name).is_none_or(|value| value == NULL);
    let has_null_field = names.iter().any(|name| name == NULL);

    let mut fields = Vec::new();
    for name in names.iter().map(String::as_str) {
        fields.push(match (name, member(name)) {
            (NULL, _) => ["key", "value"].into_iter().filter(|name| is_null(name)).collect::<Vec<_>>().join(",").into(),
            ("headers", headers) => headers_to_field(encoding, headers.unwrap_or(NULL))?,
            // A forgotten value must not delete its key, so a tombstone needs an explicit `null`.
            ("key", None | Some(NULL)) | ("value", Some(NULL)) if has_null_field => Vec::new(),
            (_, None | Some(NULL)) => return Err(unfit(&format!("it has no \"{name}\""))),
            ("key" | "value", Some(value)) => encoding.to_bytes(value)?,
            (_, Some(value)) => Encoding::Text.to_bytes(value)?,
        });
    }
    Ok(join_row(&fields))
}

fn unfit(reason: &str) -> Error {
    Error::msg(format_args!(
        "an emitted record does not fit the sink's `fields`: {reason}\n\
         Emit objects such as {{\"key\": \"a\", \"value\": \"b\", \"headers\": [{{\"key\": \"c\", \"value\": \"d\"}}]}}."
    ))
}

fn headers_to_field(encoding: Encoding, headers: &str) -> Result<Vec<u8>> {
    // Go and Lua write an empty list in these ways.
    let headers = if matches!(headers, NULL | "{}") { "[]" } else { headers };
    let headers: Vec<Header<'_>> =
        serde_json::from_str(headers).map_err(|_| unfit("its headers are not a list of keys and values"))?;

    let mut fields = Vec::new();
    let mut nulls = Vec::new();
    for (position, Header { key, value }) in headers.into_iter().enumerate() {
        fields.push(key.into_bytes());
        fields.push(value.map(|value| encoding.to_bytes(value.get())).transpose()?.unwrap_or_default());
        if value.is_none() {
            nulls.push(position.to_string());
        }
    }

    if !nulls.is_empty() {
        fields.push(nulls.join(",").into_bytes());
    }
    Ok(join_row(&fields))
}

/// Reads the format `fields` of `sdk/wit/millrace.wit`. The SDK's own reader accepts only text.
fn split_row(row: &[u8]) -> Result<Vec<&[u8]>> {
    let damaged = || json::fault("a connector's row is damaged");
    let (count, rest) = row.split_first_chunk().ok_or_else(damaged)?;
    let table_bytes = (u32::from_le_bytes(*count) as usize).saturating_mul(size_of::<u32>());
    let (table, content) = rest.split_at_checked(table_bytes).ok_or_else(damaged)?;

    let mut fields = Vec::new();
    let mut start = 0;
    for end in table.as_chunks().0 {
        let end = u32::from_le_bytes(*end) as usize;
        fields.push(content.get(start..end).ok_or_else(damaged)?);
        start = end;
    }
    Ok(fields)
}

fn join_row(fields: &[Vec<u8>]) -> Vec<u8> {
    let mut row = (fields.len() as u32).to_le_bytes().to_vec();
    let mut end = 0;
    for field in fields {
        end += field.len() as u32;
        row.extend(end.to_le_bytes());
    }

    for field in fields {
        row.extend_from_slice(field);
    }
    row
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names() -> Vec<String> {
        ["key", "value", "headers", NULL].map(str::to_owned).into()
    }

    #[test]
    fn null_and_empty_parts_stay_distinct() -> Result<()> {
        for object in [
            r#"{"key":null,"value":"","headers":[]}"#,
            r#"{"key":"","value":null,"headers":[{"key":"a","value":""},{"key":"a","value":null}]}"#,
            r#"{"key":"/w==","value":"CgA=","headers":[{"key":"é","value":"gA=="}]}"#,
        ] {
            for encoding in [Encoding::Text, Encoding::Base64] {
                assert_eq!(to_object(&names(), encoding, &to_row(&names(), encoding, object)?)?, object);
            }
        }
        Ok(())
    }

    #[test]
    fn nothing_becomes_a_tombstone_by_accident() -> Result<()> {
        for object in [r#"{"key":"a"}"#, r#"{"key":"a","value":null,"vaule":1}"#, "null"] {
            assert!(to_row(&names(), Encoding::Text, object).is_err(), "{object}");
        }

        let row = to_row(&names(), Encoding::Text, r#"{"value":"null"}"#)?;
        assert!(to_object(&names(), Encoding::Json, &row).is_err());
        Ok(())
    }
}
