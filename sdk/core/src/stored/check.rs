//! Lets an application's code read what other code has stored.

use std::collections::{BTreeMap, BTreeSet};

use millrace::batch::{BatchReader, Row};
use millrace::{Data, Error, Result};
use millrace_inspect::tags::{MARKER, canonical};
use serde_json::Value;

use super::Operator;
use super::windows::Windows;
use crate::functions::check_count;
use crate::functions::connected::Keys;
use crate::functions::keep::{ALREADY_FOLDED, Kept};
use crate::functions::windows::COUNT_WINDOW;
use crate::json::{self, Json, Raw};
use crate::layer::Function;

/// Maximum length of a key in an error, in characters.
const SHOWN_CHARS_MAX: usize = 200;

/// Stored JSON, by the part of the state that it is.
#[derive(Default)]
struct Items(BTreeMap<&'static str, BTreeSet<Json>>);

impl Items {
    fn add(&mut self, part: &'static str, items: impl IntoIterator<Item = Json>) {
        self.0.entry(part).or_default().extend(items);
    }

    fn add_value(&mut self, (name, fingerprint): (&str, &str), value: &[u8]) -> Result<()> {
        let buffered = || Ok::<_, Error>(Vec::<(i64, Json)>::from_bytes(value)?.into_iter().map(|(_, record)| record));
        match name {
            "state" => self.add("state", [Json::from_bytes(value)?]),
            "left-buffer" => self.add("records", buffered()?),
            "right-buffer" => self.add("secondRecords", buffered()?),
            COUNT_WINDOW => self.add("records", <(u32, Vec<Json>)>::from_bytes(value)?.1),
            _ => {
                for window in Windows::<Kept>::read(fingerprint, value)?.into_iter().flat_map(|windows| windows.all) {
                    let (folded, records) = window.contents.unwrap_or_default();
                    self.add("state", folded);
                    self.add("records", json::split(&records)?);
                    self.add("triggerState", window.own);
                }
                let joined = Windows::<(Vec<Json>, Vec<Json>)>::read(fingerprint, value)?;
                for (first, second) in joined.into_iter().flat_map(|windows| windows.all).filter_map(|it| it.contents) {
                    self.add("records", first);
                    self.add("secondRecords", second);
                }
            }
        }
        Ok(())
    }

    fn check(self, function: &Function, name: &str) -> Result<()> {
        for (part, items) in self.0.into_iter().filter(|(_, items)| !items.is_empty()) {
            let name = if part.starts_with("entry") { Value::from(name) } else { Value::Null };
            let answer =
                function.call(&format!(r#"{{"part":"{part}","name":{name},"items":{}}}"#, json::array(&items)))?;
            if matches!(part, "keys" | "entryKeys") {
                let written: Vec<Raw<'_>> = json::read(&answer)?;
                check_count(written.len(), items.len())?;
                for (old, new) in items.iter().zip(written) {
                    let new = canonical(new.get())?;
                    if new != *old {
                        return Err(other_key(old, &new));
                    }
                }
            }
        }
        Ok(())
    }
}

fn other_key(old: &str, new: &str) -> Error {
    Error::msg(format_args!(
        "the key {old:.SHOWN_CHARS_MAX$} is now {new:.SHOWN_CHARS_MAX$}, and would no longer find its state"
    ))
}

pub(super) fn entries(
    operator: &Operator,
    state: (&str, &str),
    entries: &BatchReader<'_>,
    will_be_folded: bool,
) -> Result<()> {
    let named = state.1.trim_start_matches("expiring-").strip_prefix("json-");
    let (is_map, is_list) = (
        named.is_some_and(|of| of.starts_with("map") || of.starts_with("broadcast")),
        named.is_some_and(|of| of.starts_with("list")),
    );
    // New code may do without a state of the old one.
    if named.is_some() && !operator.named_states.iter().any(|name| name == state.0) {
        return Ok(());
    }
    if named.is_none() && !entries.is_empty() && !operator.own_states.contains(&state.0) {
        return Err(Error::msg("the operator is now of another kind, which cannot restore this state"));
    }
    let mut items = Items::default();
    for row in entries.rows() {
        let parts = row
            .key
            .split_first_chunk()
            .and_then(|(length, rest)| rest.split_at_checked(u32::from_le_bytes(*length) as usize));
        let (key, sub_key) = parts.ok_or_else(|| Error::msg("a state key is malformed"))?;
        items.add("keys", (!key.is_empty()).then(|| Json::from_bytes(key)).transpose()?);
        if named.is_none() {
            items.add_value(state, row.payload)?;
        // A list stores its length under the empty sub-key.
        } else if !(is_list && sub_key.is_empty()) {
            items.add("entryKeys", is_map.then(|| Json::from_utf8(sub_key.to_vec())).transpose()?);
            items.add("entryValues", [Json::from_utf8(row.payload.to_vec())?]);
        }
    }
    if operator.keeps_records && items.0.get("state").is_some_and(|folded| !folded.is_empty()) {
        return Err(Error::msg(ALREADY_FOLDED));
    }
    if will_be_folded {
        items.0.remove("records");
    }
    operator.check.as_ref().map_or(Ok(()), |function| items.check(function, state.0))
}

pub(super) fn timers(function: &Function, timers: &BatchReader<'_>) -> Result<()> {
    let mut items = Items::default();
    items.add("keys", timers.rows().map(|row| Json::from_bytes(row.key)).collect::<Result<Vec<_>, _>>()?);
    items.check(function, "")
}

/// Returns the kind of a tag, and the name of its class if it has one.
fn type_of_tag(value: &Value) -> [&Value; 2] {
    let tag = &value[MARKER.to_string()];
    [
        &tag[0],
        if matches!(tag[0].as_str(), Some("class" | "dataclass" | "namedtuple" | "enum")) {
            &tag[2]
        } else {
            &Value::Null
        },
    ]
}

fn is_missing(value: &Value) -> bool {
    value.is_null() || value[MARKER.to_string()][0] == "undefined"
}

/// Returns whether two values are of different types. A missing value may be of any.
fn differ_in_type(one: &Value, other: &Value) -> bool {
    let is_number = |value: &Value| value.is_number() || value[MARKER.to_string()][0] == "number";
    match (one, other) {
        _ if is_missing(one) || is_missing(other) || (is_number(one) && is_number(other)) => false,
        _ if type_of_tag(one) != type_of_tag(other) => true,
        (Value::Array(one), Value::Array(other)) => {
            one.len() != other.len() || one.iter().zip(other).any(|(one, other)| differ_in_type(one, other))
        }
        (Value::Object(one), Value::Object(other)) => {
            one.len() != other.len()
                || one.iter().any(|(name, one)| other.get(name).is_none_or(|other| differ_in_type(one, other)))
        }
        _ => std::mem::discriminant(one) != std::mem::discriminant(other),
    }
}

/// Returns how the keys differ, if the stored ones have one type, and none of the batch has it.
pub(super) fn compare_keys(stored: &BatchReader<'_>, batch: &BatchReader<'_>) -> Option<String> {
    let read = |row: Row<'_>| {
        let key = Json::from_bytes(row.key).ok()?;
        Some((serde_json::from_str::<Value>(&key).ok().filter(|key| !is_missing(key))?, key))
    };
    let (mut stored, mut batch) = (stored.rows().filter_map(read), batch.rows().filter_map(read).peekable());
    let ((first, old), new) = (stored.next()?, batch.peek()?.1.clone());
    let differs =
        batch.all(|(key, _)| differ_in_type(&first, &key)) && stored.all(|(key, _)| !differ_in_type(&first, &key));
    differs.then(|| {
        format!(
            "the stored keys look like {old:.SHOWN_CHARS_MAX$}, but the records now have keys like \
             {new:.SHOWN_CHARS_MAX$}"
        )
    })
}

pub(super) fn input(select: &Keys, rows: &BatchReader<'_>) -> Result<()> {
    for row in rows.rows() {
        let (old, record) = (Json::from_bytes(row.key)?, Json::from_bytes(row.payload)?);
        // The new code may make other records than this one, so its selector need not work on it.
        for new in select(&[record]).unwrap_or_default() {
            if let (Ok(one), Ok(other)) = (serde_json::from_str(&old), serde_json::from_str(&new))
                && differ_in_type(&one, &other)
            {
                return Err(other_key(&old, &new));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use millrace::batch::{BatchWriter, NO_TIMESTAMP};

    use super::*;

    fn batch(keys: &str) -> Vec<u8> {
        let mut batch = BatchWriter::new(false, true);
        keys.split(' ').for_each(|key| batch.row(NO_TIMESTAMP, &key.to_owned().to_bytes(), &[]));
        batch.finish().to_vec()
    }

    #[test]
    fn keys_differ_only_if_the_stored_ones_have_one_type_and_no_new_one_has_it() -> Result<()> {
        for (stored, new, differs) in [
            ("1 2", r#""1" "2""#, true),
            ("null [1] [2]", "[1,2] null", true),
            (r#"{"a":1}"#, r#"{"b":1}"#, true),
            ("1 2", r#""1" 3"#, false),
            ("null", r#""ann""#, false),
            ("1", "null", false),
            ("1", "{\"\u{FDD0}\":[\"number\",\"9007199254740993\"]}", false),
            ("[1] [1,2]", "[1,2,3]", false),
            ("[1,null]", r#"[2,"a"]"#, false),
        ] {
            let difference = compare_keys(&BatchReader::new(&batch(stored))?, &BatchReader::new(&batch(new))?);
            assert_eq!(difference.is_some(), differs, "{stored} and {new}");
        }
        Ok(())
    }
}
