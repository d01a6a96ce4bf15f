//! What the comparison with Python's `jsonschema` does not cover: references, messages and limits.
#![allow(clippy::unwrap_used, reason = "tests")]

use super::*;

fn write(documents: &[(&str, &str)], json: &str) -> Result<(), String> {
    let mut schema = Schema::parse(documents.iter().copied())?;
    schema.validate_values()?;
    let mut out = Vec::new();
    schema.write(json.as_bytes(), &mut out).map(|()| assert_eq!(out, json.as_bytes()))
}

#[test]
fn an_invalid_value_is_refused_with_its_path() {
    let item = r##"{"$id": "https://example.com/item.json", "definitions": {"a b": {"multipleOf": 0.01}},
        "required": ["price"], "properties": {"price": {"$ref": "#/definitions/a%20b"}}}"##;
    let order = r#"{"properties": {"items": {"items": {"$ref": "item.json"}}, "first": {"$ref": "the-item"},
        "code": {"type": "string", "pattern": "^\\d+\\b"}}, "additionalProperties": false}"#;
    let documents = [("the-item", item), ("order", order)];
    write(&documents, r#"{"items": [{"price": 19.99}], "first": {"price": 1e30}, "code": "12"}"#).unwrap();
    for (json, error) in [
        (r#"{"items": [{"price": 1}, {"price": 0.001}]}"#, r#""items": item 1: "price": 0.001 violates "multipleOf""#),
        (r#"{"first": {}}"#, r#""first": it lacks "price""#),
        (r#"{"code": 1}"#, r#""code": 1 is not of the type string"#),
        (r#"{"code": "٣"}"#, r#""code": "٣" violates "pattern""#),
        (r#"{"colour": 1}"#, r#""colour": its schema does not allow it"#),
    ] {
        assert_eq!(write(&documents, json).unwrap_err(), error);
    }
}

#[test]
fn a_schema_that_cannot_be_checked_is_refused_only_by_a_sink_that_checks() {
    for (schema, wrong) in [
        (r#"{"unevaluatedProperties": false}"#, "\"unevaluatedProperties\" is not supported"),
        (r#"{"pattern": "(?=a)"}"#, "the pattern"),
        (r#"{"$ref": "other.json"}"#, "\"other.json\""),
    ] {
        let error = write(&[("", schema)], "1").unwrap_err();
        assert!(error.contains(wrong), "{error}");
        let unchecked = Schema::parse([("", schema)]).unwrap();
        unchecked.write(b"1", &mut Vec::new()).unwrap();
        assert!(unchecked.write(b"1 2", &mut Vec::new()).unwrap_err().contains("not JSON"));
    }
}

#[test]
fn hostile_schemas_meet_a_limit() {
    assert!(write(&[("", r##"{"not": {"$ref": "#"}}"##)], "1").unwrap_err().contains("nested more than 200"));
    assert!(write(&[("", r##"{"anyOf": [{"$ref": "#"}]}"##)], "1").unwrap_err().contains("nested more than 200"));
    let doubling = r##"{"items": {"allOf": [{"$ref": "#"}, {"$ref": "#"}]}}"##;
    let error = write(&[("", doubling)], &("[".repeat(50) + &"]".repeat(50))).unwrap_err();
    assert!(error.contains("steps"), "{error}");
}
