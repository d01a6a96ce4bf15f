//! Avro as written by other libraries, and invalid bytes.
#![allow(clippy::unwrap_used, reason = "tests")]

use serde_json::{Value, json};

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
    schema.read(value, Form::default(), &mut out)?;
    Ok(serde_json::from_slice(&out).unwrap())
}

fn write(schema: &Schema, json: &str) -> Result<Vec<u8>, String> {
    let mut out = Vec::new();
    schema.write(json.as_bytes(), None, &mut out).map(|()| out)
}

fn parse(schema: &Value) -> Schema {
    Schema::parse([schema.to_string().as_str()]).unwrap()
}

fn record(name: &str, fields: &[(&str, Value)]) -> Value {
    let fields: Vec<_> = fields.iter().map(|(name, of)| json!({"name": name, "type": of})).collect();
    json!({"type": "record", "name": name, "fields": fields})
}

/// Checks that a value has this JSON, and that the JSON gives the value back.
#[track_caller]
fn check(schema: &Schema, form: Form, value: &[u8], json: &str) {
    let mut out = Vec::new();
    schema.read(value, form, &mut out).unwrap();
    assert_eq!(String::from_utf8(out).unwrap(), json);
    assert_eq!(write(schema, json).unwrap(), value, "{json}");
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
    assert_eq!(read(&schema, &written[..written.len() - 1]).unwrap_err(), "\"note\": it is truncated");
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
        (r#"{"type": "bytes", "logicalType": "decimal", "scale": 700000}"#, "scale"),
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
        schema.write(value.to_string().as_bytes(), None, &mut out).map(|()| out)
    };
    assert_eq!(write(&order).unwrap(), written);
    // A field that may be null may be left out.
    order.as_object_mut().unwrap().remove("before");
    assert_eq!(read(&schema, &write(&order).unwrap()).unwrap()["before"], Value::Null);
    for (field, value, wrong) in [
        ("id", json!("x"), "\"id\": \"x\" is not a 64-bit integer"),
        ("price", json!("1.234"), "at most 2 digits"),
        ("price", json!("123456789"), "precision of 10"),
        ("ratio", json!(1e39), "too large for 32 bits"),
        ("weight", json!("1.5"), "is not a number"),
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
        schema.write(json!({ "u": value }).to_string().as_bytes(), None, &mut out).unwrap();
        assert_eq!(out[..2], [14, 2 * branch]);
        assert_eq!(read(&schema, &out).unwrap(), json!({"n": 7, "u": value}));
    }
    let endless = r#"{"type": "record", "name": "R", "fields": [{"name": "r", "type": "R", "default": {}}]}"#;
    assert!(Schema::parse([endless]).unwrap().write(b"{}", None, &mut Vec::new()).unwrap_err().contains("nested"));
}

#[test]
fn only_ambiguous_values_of_unions_name_their_type() {
    let event = |name| record(name, &[("order", json!("long"))]);
    let events =
        json!(["null", event("shop.Paid"), event("shop.Refunded"), record("Note", &[("order", json!("string"))])]);
    let state = json!({"type": "enum", "name": "State", "symbols": ["A"]});
    let map = json!({"type": "map", "values": "string"});
    let nan = [&[2][..], &f64::NAN.to_le_bytes()].concat();
    let tenth = [&[2][..], &0.1_f64.to_le_bytes()].concat();
    for (schema, value, json) in [
        (&events, &b"\0"[..], "null"),
        (&events, b"\x02\x02", r#"{"@type":"shop.Paid","order":1}"#),
        (&events, b"\x04\x02", r#"{"@type":"shop.Refunded","order":1}"#),
        (&events, b"\x06\x02x", r#"{"order":"x"}"#),
        (&json!([record("A", &[]), record("B", &[])]), b"\x02", r#"{"@type":"B"}"#),
        (&json!(["int", "long"]), b"\0\x02", "1"),
        (&json!(["int", "long"]), b"\x02\x02", r#"{"@type":"long","value":1}"#),
        (&json!(["int", "long"]), b"\x02\x80\x80\x80\x80\x10", "2147483648"),
        (&json!(["double", "long"]), b"\x02\x02", "1"),
        (&json!(["float", "double"]), &tenth, r#"{"@type":"double","value":0.1}"#),
        (&json!(["null", "double"]), &nan, r#""NaN""#),
        (&json!(["string", "double"]), &nan, r#"{"@type":"double","value":"NaN"}"#),
        (&json!(["bytes", "string"]), b"\0\x02a", r#"{"@type":"bytes","value":"YQ=="}"#),
        (&json!([state, "string"]), b"\x02\x02A", r#"{"@type":"string","value":"A"}"#),
        (&json!([state, "string"]), b"\x02\x02B", r#""B""#),
        (&json!(["null", map]), b"\x02\x02\x0a@type\x06map\0", r#"{"@type":"map"}"#),
        (&json!(["int", map]), b"\x02\x02\x0a@type\x06int\0", r#"{"@type":"map","value":{"@type":"int"}}"#),
    ] {
        check(&parse(schema), Form::default(), value, json);
    }
    let events = parse(&events);
    let named = Form { type_names: true, ..Form::default() };
    check(&events, named, b"\x06\x02x", r#"{"@type":"Note","order":"x"}"#);
    check(&parse(&json!(["null", "int"])), named, b"\x02\x02", "1");
    assert_eq!(write(&events, r#"{"order": 1, "@type": "Refunded"}"#).unwrap(), b"\x04\x02");
    assert!(write(&events, r#"{"order": 1}"#).unwrap_err().contains("fits both shop.Paid and shop.Refunded"));
    assert!(write(&events, r#"{"@type": "Lost", "order": 1}"#).unwrap_err().contains("\"Lost\" is not one of"));
    let error = write(&parse(&event("Paid")), r#"{"@type": "Refunded", "order": 1}"#).unwrap_err();
    assert!(error.contains("instead of \"Paid\""), "{error}");
}

#[test]
fn floats_and_doubles_keep_their_bits() {
    let (double, float) = (parse(&json!("double")), parse(&json!("float")));
    for (number, json) in [(f64::INFINITY, r#""Infinity""#), (f64::NEG_INFINITY, r#""-Infinity""#), (-0.0, "-0.0")] {
        check(&double, Form::default(), &number.to_le_bytes(), json);
        check(&float, Form::default(), &(number as f32).to_le_bytes(), json);
    }
    // As a double this number lies exactly between two floats, so rounding twice gives the wrong one.
    assert_eq!(write(&float, "7.038531e-26").unwrap(), 7.038_531e-26_f32.to_le_bytes());
    assert!(write(&double, "1e999").unwrap_err().contains("too large"));
}

#[test]
fn the_decimals_of_debezium_have_their_scale() {
    let negative = parse(&json!({"type": "bytes", "logicalType": "decimal", "precision": 5, "scale": -2}));
    check(&negative, Form::default(), b"\x02\x0c", r#""1200""#);
    let old = json!({"type": "bytes", "connect.name": "org.apache.kafka.connect.data.Decimal", "connect.parameters": {"scale": "2"}});
    check(&parse(&old), Form::default(), b"\x04\x04\xce", r#""12.30""#);
    assert_eq!(
        write(&parse(&old), "123456789012345678901234567890.1").unwrap(),
        write(&parse(&old), r#""123456789012345678901234567890.10""#).unwrap()
    );
    let variable =
        record("io.debezium.data.VariableScaleDecimal", &[("scale", json!("int")), ("value", json!("bytes"))]);
    let variable = parse(&json!(["null", variable]));
    check(&variable, Form::default(), b"\x02\x06\x04\x04\xce", r#"{"scale":3,"value":"BM4="}"#);
    check(&variable, Form { decimal_strings: true, ..Form::default() }, b"\x02\x06\x04\x04\xce", r#""1.230""#);
}

#[test]
fn a_value_of_the_schema_bytes_has_no_length() {
    check(&parse(&json!("bytes")), Form::default(), b"abc", r#""YWJj""#);
}

fn with_defaults() -> Value {
    let decimal = json!({"type": "bytes", "logicalType": "decimal", "precision": 4, "scale": 2});
    let inner =
        json!({"type": "record", "name": "Inner", "fields": [{"name": "b", "type": "bytes", "default": "AAAA"}]});
    json!({"type": "record", "name": "new.Row", "aliases": ["old.Line"], "fields": [
        {"name": "id", "type": "long", "aliases": ["number"], "default": 0},
        {"name": "raw", "type": "bytes", "default": "\u{ff}\u{0}"},
        {"name": "price", "type": decimal, "default": "\u{4}\u{ce}"},
        {"name": "either", "type": ["bytes", "string"], "default": "x"},
        {"name": "rate", "type": "double", "default": "NaN"},
        {"name": "inner", "type": inner, "default": {}},
    ]})
}

const DEFAULTS: &str =
    r#""raw":"/wA=","price":"12.30","either":{"@type":"bytes","value":"eA=="},"rate":"NaN","inner":{"b":"QUFBQQ=="}"#;

#[test]
fn defaults_have_the_form_that_avro_defines() {
    let schema = parse(&with_defaults());
    check(&schema, Form::default(), &write(&schema, "{}").unwrap(), &format!(r#"{{"id":0,{DEFAULTS}}}"#));
}

#[test]
fn older_records_get_the_added_and_renamed_fields_of_a_newer_schema() {
    let newer = parse(&with_defaults());
    let mut older = parse(&record("old.Line", &[("number", json!("long"))]));
    older.add_fields_of(&newer, Form::default()).unwrap();
    let json = format!(r#"{{"number":7,"id":7,{DEFAULTS}}}"#);
    check(&older, Form::default(), b"\x0e", &json);
    assert_eq!(write(&newer, &json).unwrap(), write(&newer, r#"{"id": 7}"#).unwrap());
    assert!(write(&newer, r#"{"id": 7, "number": 8}"#).unwrap_err().contains("their values differ"));
    let mut other = parse(&record("Other", &[("gone", json!("long"))]));
    other.add_fields_of(&newer, Form::default()).unwrap();
    check(&other, Form::default(), b"\x0e", r#"{"gone":7}"#);
}

#[test]
fn nested_unions_are_not_tried_again_on_each_level() {
    let b = record("B", &[("next", json!(["null", "A", "B"])), ("x", json!("string"))]);
    let schema = parse(&record("A", &[("next", json!(["null", "A", b])), ("x", json!("int"))]));
    let chain = (0..90).fold("null".to_owned(), |next, _| format!(r#"{{"next":{next},"x":""}}"#));
    let json = format!(r#"{{"next":{chain},"x":1}}"#);
    check(&schema, Form::default(), &write(&schema, &json).unwrap(), &json);
}

#[test]
fn hostile_schemas_and_values_meet_a_limit() {
    let nulls = parse(&json!({"type": "array", "items": "null"}));
    assert_eq!(read(&nulls, b"\x90\x4e\0").unwrap().as_array().unwrap().len(), 5_000);
    let empty = record("Empty", &[(&"x".repeat(1_000), json!("null"))]);
    let error = read(&parse(&json!({"type": "array", "items": empty})), b"\xfe\xff\xff\xff\xff\xff\xff\xff\x7f");
    assert!(error.unwrap_err().contains("its JSON form has more than"));
    assert!(read(&parse(&record("R", &[("r", json!("R"))])), b"").unwrap_err().contains("nested more than 200"));
    // Each level doubles the defaults, and none of them takes a byte.
    let doubling = (1..50).fold(record("R0", &[]), |inner, level| {
        json!({"type": "record", "name": format!("R{level}"), "fields": [
            {"name": "a", "type": inner, "default": {}}, {"name": "b", "type": format!("R{}", level - 1), "default": {}}]})
    });
    assert!(write(&parse(&doubling), "{}").unwrap_err().contains("steps"));
    let deep = |depth| r#"{"type": "array", "items": "#.repeat(depth) + "\"int\"" + &"}".repeat(depth);
    Schema::parse([deep(200).as_str()]).unwrap();
    assert!(Schema::parse([deep(10_000).as_str()]).unwrap_err().contains("nested"));
    let long = record(&"n".repeat(2_000), &[]).to_string();
    assert!(Schema::parse([long.as_str()]).unwrap_err().contains("a name has more than"));
}
