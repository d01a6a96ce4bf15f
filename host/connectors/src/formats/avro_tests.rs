//! Avro as written by other libraries, and invalid bytes.
#![allow(clippy::unwrap_used, reason = "tests")]

use proptest::prelude::*;
use serde_json::json;

use super::*;

/// A record written by fastavro 1.14, and its schema.
const ORDER: &str = r#"{"type": "record", "name": "Order", "namespace": "shop", "fields": [
    {"name": "id", "type": "long"},
    {"name": "paid", "type": "boolean"},
    {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2}},
    {"name": "weight", "type": ["null", "double"]},
    {"name": "ratio", "type": "float"},
    {"name": "state", "type": {"type": "enum", "name": "State", "symbols": ["OPEN", "SENT"]}},
    {"name": "tags", "type": {"type": "array", "items": "string"}},
    {"name": "counts", "type": {"type": "map", "values": "int"}},
    {"name": "key", "type": {"type": "fixed", "name": "Key", "size": 3}},
    {"name": "before", "type": ["null", "Order"]},
    {"name": "last", "type": ["null", "shop.State"]},
    {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
    {"name": "note", "type": "bytes"}]}"#;
const WRITTEN: &str = "dfc5080104fb320200000000000002400000003f020402610822c3a90a0002027806006162630202000205000000003f\
                       0000006162630000000002008080afded2680400ff";

fn bytes(hex: &str) -> Vec<u8> {
    (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect()
}

fn read(schema: &Schema, value: &[u8]) -> Result<Value, String> {
    let mut out = Vec::new();
    schema.read(value, &mut out)?;
    Ok(serde_json::from_slice(&out).unwrap())
}

#[test]
fn a_record_is_read_as_another_library_has_written_it() {
    let order = |more: Value| {
        let mut order = json!({
            "id": 1, "paid": false, "price": "0.05", "weight": null, "ratio": 0.5, "state": "OPEN", "tags": [],
            "counts": {}, "key": "YWJj", "before": null, "last": null, "at": 0, "note": "",
        });
        order.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        order
    };
    let expected = order(json!({
        "id": -70_000, "paid": true, "price": "-12.30", "weight": 2.25, "state": "SENT", "tags": ["a", "\"é\n"],
        "counts": {"x": 3}, "before": order(json!({})), "last": "OPEN", "at": 1_797_811_200_000_i64, "note": "AP8=",
    }));
    let schema = Schema::parse([ORDER]).unwrap();
    let written = bytes(WRITTEN);
    assert_eq!(read(&schema, &written).unwrap(), expected);
    assert_eq!(read(&schema, &written[..written.len() - 1]).unwrap_err(), "it is truncated");
    assert_eq!(read(&schema, &[&written[..], b"x"].concat()).unwrap_err(), "it has 1 trailing bytes");
}

#[test]
fn schemas_refer_to_earlier_ones_and_say_what_is_wrong_with_them() {
    let item = r#"{"type": "record", "name": "a.Item", "fields": [{"name": "n", "type": "int"}]}"#;
    let schema = Schema::parse([item, r#"{"type": "array", "items": "a.Item"}"#]).unwrap();
    assert_eq!(read(&schema, &[4, 2, 4, 0]).unwrap(), json!([{"n": 1}, {"n": 2}]));
    assert_eq!(read(&Schema::parse(["string"]).unwrap(), b"\x02x").unwrap(), "x");
    for (schema, wrong) in [
        ("{", "not JSON"),
        (r#""Item""#, "no type \"Item\""),
        (r#"{"type": "record", "name": "x"}"#, "\"fields\""),
        (r#"{"type": "fixed", "name": "x"}"#, "size"),
        ("3", "3 is not a type"),
        ("", "not JSON"),
        (r#"{"type": "bytes", "logicalType": "decimal", "scale": 70000}"#, "scale"),
    ] {
        let error = Schema::parse([schema]).unwrap_err();
        assert!(error.contains(wrong), "{schema}: {error}");
    }
}

#[test]
fn json_is_written_as_it_was_read() {
    let schema = Schema::parse([ORDER]).unwrap();
    let written = bytes(WRITTEN);
    let mut order = read(&schema, &written).unwrap();
    let write = |value: &Value| {
        let mut out = Vec::new();
        schema.write(value.to_string().as_bytes(), &mut out).map(|()| out)
    };
    assert_eq!(write(&order).unwrap(), written);
    // A field that may be null may be left out.
    order.as_object_mut().unwrap().remove("before");
    assert_eq!(read(&schema, &write(&order).unwrap()).unwrap()["before"], Value::Null);
    for (field, value, wrong) in [
        ("id", json!("x"), "\"id\": \"x\" is not a 64-bit integer"),
        ("price", json!("1.234"), "at most 2 digits"),
        ("state", json!("LOST"), "not one of \"OPEN\", \"SENT\""),
        ("weight", json!([]), "none of the types"),
        ("tags", json!(["a", 1]), "\"tags\": item 1: 1 is not text"),
        ("counts", json!({"x": 3_000_000_000_i64}), "32-bit"),
        ("key", json!("YWI="), "2 bytes instead of 3"),
        ("colour", json!(1), "no field \"colour\""),
    ] {
        let mut order = order.clone();
        order[field] = value;
        let error = write(&order).unwrap_err();
        assert!(error.contains(wrong), "{field}: {error}");
    }
    order.as_object_mut().unwrap().remove("id");
    assert_eq!(write(&order).unwrap_err(), "it lacks \"id\"");
}

#[test]
fn fields_have_defaults_and_unions_the_type_that_fits() {
    let schema = Schema::parse([r#"{"type": "record", "name": "R", "fields": [
        {"name": "n", "type": "int", "default": 7},
        {"name": "u", "type": ["bytes", "string", "int", "long", {"type": "map", "values": "int"}]}]}"#]);
    let schema = schema.unwrap();
    for (value, branch) in [(json!("YQ=="), 1), (json!(1), 2), (json!(1_i64 << 40), 3), (json!({"a": 1}), 4)] {
        let mut out = Vec::new();
        schema.write(json!({ "u": value }).to_string().as_bytes(), &mut out).unwrap();
        assert_eq!(out[..2], [14, 2 * branch]);
        assert_eq!(read(&schema, &out).unwrap(), json!({"n": 7, "u": value}));
    }
    let endless = r#"{"type": "record", "name": "R", "fields": [{"name": "r", "type": "R", "default": {}}]}"#;
    assert!(Schema::parse([endless]).unwrap().write(b"{}", &mut Vec::new()).unwrap_err().contains("nested"));
}

#[test]
fn decimals_are_exact() {
    for (bytes, scale, text) in [
        (&[0x00][..], 0, "0"),
        (&[], 2, "0.00"),
        (&[0x7f], 3, "0.127"),
        (&[0x80], 1, "-12.8"),
        (&[0x80, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0], 0, "-170141183460469231731687303715884105728"),
    ] {
        assert_eq!(decimal(bytes, scale).unwrap(), text);
        let schema = format!(r#"{{"type": "bytes", "logicalType": "decimal", "scale": {scale}}}"#);
        let schema = Schema::parse([schema.as_str()]).unwrap();
        let mut written = Vec::new();
        schema.write(json!(text).to_string().as_bytes(), &mut written).unwrap();
        assert_eq!(read(&schema, &written).unwrap(), text);
    }
    assert!(decimal(&[0; 17], 0).unwrap_err().contains("17 bytes"));
}

proptest! {
    #[test]
    fn no_bytes_can_do_harm(value in prop::collection::vec(any::<u8>(), 0..200)) {
        let schema = Schema::parse([ORDER]).unwrap();
        let _any_answer = read(&schema, &value);
        let list = Schema::parse([r#"{"type": "array", "items": "null"}"#]).unwrap();
        let _any_answer = list.read(&value, &mut Vec::new());
    }
}
