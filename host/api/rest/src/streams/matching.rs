//! Selects the JSON objects in which a top-level field has a given value.

use std::collections::HashMap;

use memchr::memmem::Finder;
use serde_json::value::RawValue;

/// Compares values as text, so the string `"17"` matches the number `17`.
pub(super) struct FieldFilter {
    pub(super) field: String,
    pub(super) value: String,
    finder: Finder<'static>,
}

impl FieldFilter {
    pub(super) fn new(field: String, value: String) -> Self {
        let finder = Finder::new(&value).into_owned();
        Self { field, value, finder }
    }

    pub(super) fn matches(&self, record: &[u8]) -> bool {
        // Most records can be ruled out without parsing. Only an escape sequence can hide the value's bytes.
        if self.finder.find(record).is_none() && memchr::memchr(b'\\', record).is_none() {
            return false;
        }
        field_text(record, &self.field).is_ok_and(|text| text.as_ref() == Some(&self.value))
    }
}

/// Returns a top-level field as text, if it is a string or an integer.
///
/// # Errors
/// If the record is not a JSON object.
pub(super) fn field_text(record: &[u8], field: &str) -> serde_json::Result<Option<String>> {
    let object: HashMap<String, &RawValue> = serde_json::from_slice(record)?;
    let Some(json) = object.get(field).map(|value| value.get()) else { return Ok(None) };

    let is_integer = json.trim_start_matches('-').bytes().all(|byte| byte.is_ascii_digit());
    Ok(if is_integer { Some(json.to_owned()) } else { serde_json::from_str(json).ok() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matches(value: &str, record: &str) -> bool {
        FieldFilter::new("id".to_owned(), value.to_owned()).matches(record.as_bytes())
    }

    #[test]
    fn a_value_matches_however_it_is_escaped() {
        for record in [r#"{"id":"é/<"}"#, r#"{ "a": 1, "id" : "\u00e9\/\u003c" }"#, r#"{"\u0069d":"é/<"}"#] {
            assert!(matches("é/<", record), "{record}");
        }
        assert!(matches("17", r#"{"id":17}"#) && matches("17", r#"{"id":"17"}"#));
        assert!(matches("-123456789012345678901234567890", r#"{"id":-123456789012345678901234567890}"#));
    }

    #[test]
    fn only_the_whole_value_of_the_top_level_field_matches() {
        for record in
            [r#"{"id":170}"#, r#"{"id":17.5}"#, r#"{"a":{"id":17}}"#, r#"{"id":[17]}"#, r#"{"b":17}"#, "17", "id 17"]
        {
            assert!(!matches("17", record), "{record}");
        }
    }
}
