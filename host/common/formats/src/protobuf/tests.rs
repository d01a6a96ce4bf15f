//! Values as written by Confluent's serializers.
#![allow(clippy::unwrap_used, reason = "tests")]

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;
use serde_json::{Value, json};

use super::*;

const ORDER: &str = r#"
syntax = "proto3";
package shop;
import "google/protobuf/timestamp.proto";
import "confluent/meta.proto";
message Note { string text = 1; }
message Order {
    map<string, int32> counts = 1;
    message Item { string name = 1; double price = 2 [(confluent.field_meta).doc = "in euros"]; }
    enum State { OPEN = 0; SENT = 1; }
    int64 order_id = 2;
    repeated Item items = 3;
    State state = 4;
    google.protobuf.Timestamp at = 5;
    bytes key = 6;
    optional string remark = 7;
}"#;

fn read(value: &[u8]) -> Result<Value, String> {
    let mut out = Vec::new();
    Schema::parse([("order", ORDER)]).unwrap().read(value, Form::default(), &mut out)?;
    Ok(serde_json::from_slice(&out).unwrap())
}

#[test]
fn a_value_names_its_message() {
    assert_eq!(read(b"\0\x0a\x02hi").unwrap(), json!({"text": "hi"}));
    // The second message: {"counts": {"a": 1}, "order_id": 2^53 + 1, "items": [{"name": "x"}], "state": SENT, "at": 1 s, "key": "ab"}
    let order = b"\x02\x02\x0a\x05\x0a\x01a\x10\x01\x10\x81\x80\x80\x80\x80\x80\x80\x10\x1a\x03\x0a\x01x\x20\x01\x2a\x02\x08\x01\x32\x02ab";
    let expected = json!({
        "counts": {"a": 1}, "order_id": 9_007_199_254_740_993_i64, "items": [{"name": "x", "price": 0.0}], "state": "SENT",
        "at": "1970-01-01T00:00:01Z", "key": "YWI=",
    });
    assert_eq!(read(order).unwrap(), expected);
    // The message Item inside the second one; map entries do not count.
    assert_eq!(read(b"\x04\x02\0\x0a\x01x").unwrap(), json!({"name": "x", "price": 0.0}));
    for wrong in [&b""[..], b"\x02\x08", b"\x02\x01", b"\x04\x02\x02", b"\x7e", b"\x01", b"\0\x0a\x09hi"] {
        assert!(read(wrong).is_err(), "{wrong:?}");
    }
}

#[test]
fn json_is_no_longer_than_a_record_may_be() {
    let schema = r#"syntax = "proto3"; message A { repeated B b = 1; } message B { string NAME = 1; }"#;
    let schema = &*schema.replace("NAME", &"n".repeat(900));
    let value = [&[0][..], &[0x0a, 0].repeat(20_000)].concat();
    let mut out = Vec::new();
    let error = Schema::parse([("long", schema)]).unwrap().read(&value, Form::default(), &mut out).unwrap_err();
    assert!(error.contains("its JSON form has more than"), "{error}");
}

#[test]
fn json_is_written_as_the_first_message() {
    let schema = Schema::parse([("order", ORDER)]).unwrap();
    let write = |json: &str| {
        let mut out = Vec::new();
        schema.write(json.as_bytes(), &mut out).map(|()| out)
    };
    assert_eq!(write(r#"{"text": "hi"}"#).unwrap(), b"\0\x0a\x02hi");
    for (json, wrong) in
        [(r#"{"colour": 1}"#, "colour"), (r#"{"text": 1}"#, "string"), ("{} {}", "trailing"), ("", "EOF")]
    {
        let error = write(json).unwrap_err();
        assert!(error.contains(wrong), "{json}: {error}");
    }
}

#[test]
fn a_schema_that_cannot_be_used_says_why() {
    let meta = r#"syntax = "proto3"; package confluent; message Meta { string other = 1; }"#;
    Schema::parse([("confluent/meta.proto", meta), ("order", "syntax = \"proto3\"; message A {}")]).unwrap();
    for (schema, wrong) in [
        ("syntax = \"proto3\"; message {}", "\"order\""),
        ("syntax = \"proto3\"; import \"other.proto\";", "other.proto"),
        ("syntax = \"proto3\"; message A { B b = 1; }", "'B'"),
    ] {
        let error = Schema::parse([("order", schema)]).unwrap_err();
        assert!(error.contains(wrong), "{schema}: {error}");
    }
}

#[test]
fn a_serialized_descriptor_with_an_unknown_syntax_is_rejected() {
    for syntax in ["editions", "proto4", ""] {
        let file = FileDescriptorProto { syntax: Some(syntax.to_owned()), ..FileDescriptorProto::default() };
        let serialized = STANDARD.encode(file.encode_to_vec());

        let error = Schema::parse([("order", serialized.as_str())]).unwrap_err();
        assert!(error.contains("use proto2 or proto3"), "{syntax}: {error}");
    }
}

fn parse(declarations: &str) -> Result<Schema, String> {
    Schema::parse([("test", format!("syntax = \"proto3\"; {declarations}").as_str())])
}

fn text(schema: &Schema, form: Form, value: &[u8]) -> Result<String, String> {
    let mut out = Vec::new();
    schema.read(value, form, &mut out).map(|()| String::from_utf8(out).unwrap())
}

fn write(schema: &Schema, json: &str) -> Result<Vec<u8>, String> {
    let mut out = Vec::new();
    schema.write(json.as_bytes(), &mut out).map(|()| out)
}

/// Checks that a value has this JSON, and that the JSON gives the value back.
#[track_caller]
fn check(schema: &Schema, value: &[u8], json: &str) {
    assert_eq!(text(schema, Form::default(), value).unwrap(), json);
    assert_eq!(write(schema, json).unwrap(), value, "{json}");
}

#[test]
fn the_schemas_of_kafka_connect_are_read() {
    let date = parse(r#"import "google/type/date.proto"; message M { google.type.Date d = 1; }"#).unwrap();
    check(&date, b"\0\x0a\x02\x08\x07", r#"{"d":{"year":7,"month":0,"day":0}}"#);
    let small = r#"message M { int32 n = 1 [(confluent.field_meta) = { params: [{ key: "connect.type", value: "int16" }] }]; }"#;
    check(&parse(small).unwrap(), b"\0\x08\x07", r#"{"n":7}"#);
    let entry = "message TagsEntry { option map_entry = true; string key = 1; string value = 2; }";
    let indexed = format!("message M {{ repeated TagsEntry tags = 1; {entry} message Paid {{ int32 paid = 1; }} }}");
    let indexed = parse(&indexed).unwrap();
    assert_eq!(text(&indexed, Form::default(), b"\x04\0\x02\x08\x07").unwrap(), r#"{"paid":7}"#);
    check(&indexed, b"\0\x0a\x06\x0a\x01a\x12\x01b", r#"{"tags":{"a":"b"}}"#);
    let decimal =
        parse(r#"import "confluent/type/decimal.proto"; message M { confluent.type.Decimal d = 1; }"#).unwrap();
    let value = b"\0\x0a\x08\x0a\x02\x04\xce\x10\x04\x18\x02";
    check(&decimal, value, r#"{"d":{"value":"BM4=","precision":4,"scale":2}}"#);
    assert_eq!(text(&decimal, Form { decimal_strings: true, ..Form::default() }, value).unwrap(), r#"{"d":"12.30"}"#);
    assert_eq!(write(&decimal, r#"{"d":"12.30"}"#).unwrap(), value);
}

#[test]
fn a_message_that_could_be_taken_for_another_names_its_type() {
    let events = "package shop; message Paid { int32 order = 1; } message Refunded { int32 order = 1; } message Note { bool x = 1; }";
    let mut events = parse(events).unwrap();
    check(&events, b"\0\x08\x01", r#"{"order":1}"#);
    check(&events, b"\x02\x02\x08\x01", r#"{"@type":"shop.Refunded","order":1}"#);
    assert_eq!(text(&events, Form::default(), b"\x02\x04").unwrap(), r#"{"x":false}"#);
    let named = Form { type_names: true, ..Form::default() };
    assert_eq!(text(&events, named, b"\x02\x04").unwrap(), r#"{"@type":"shop.Note","x":false}"#);
    assert!(write(&events, r#"{"@type":"Lost"}"#).unwrap_err().contains("no message \"Lost\""));
    events.write_as("Note").unwrap();
    check(&events, b"\x02\x04\x08\x01", r#"{"x":true}"#);
}

#[test]
fn numbers_are_exact_or_refused() {
    let schema = r#"import "google/protobuf/wrappers.proto";
        message M { double d = 1; google.protobuf.DoubleValue w = 2; optional float f = 3; optional int64 n = 4; }"#;
    let schema = parse(schema).unwrap();
    check(&schema, &[&b"\0\x09"[..], &(-0.0_f64).to_le_bytes()].concat(), r#"{"d":-0.0}"#);
    check(&schema, &[&b"\0\x12\x09\x09"[..], &f64::NAN.to_le_bytes()].concat(), r#"{"d":0.0,"w":"NaN"}"#);
    assert_eq!(write(&schema, r#"{"f":3.4028235e38}"#).unwrap(), [&b"\0\x1d"[..], &f32::MAX.to_le_bytes()].concat());
    assert_eq!(write(&schema, r#"{"n":9007199254740993.0}"#), write(&schema, r#"{"n":"9007199254740993"}"#));
    for (json, wrong) in
        [(r#"{"f":1e39}"#, "too large"), (r#"{"n":9223372036854775808}"#, "\"n\": 9223372036854775808 is not")]
    {
        assert!(write(&schema, json).unwrap_err().contains(wrong), "{json}");
    }
}

#[test]
fn a_sink_refuses_what_readers_would_refuse_or_drop() {
    let old =
        Schema::parse([("old", "message M { required int32 id = 1; oneof o { int32 a = 2; int32 b = 3; } }")]).unwrap();
    assert_eq!(write(&old, "{}").unwrap_err(), "it lacks \"id\"");
    assert!(write(&old, r#"{"id":0,"a":0,"b":0}"#).unwrap_err().contains("both \"a\" and \"b\""));
    check(&old, b"\0\x08\0\x18\0", r#"{"id":0,"b":0}"#);
}

#[test]
fn older_messages_get_the_fields_of_a_newer_schema() {
    let mut older = parse("message M { int32 id = 1; int32 renamed = 5; }").unwrap();
    let newer =
        "message M { int32 id = 1; string name = 2; repeated M all = 3; optional bool b = 4; int32 other = 5; }";
    older.add_fields_of(&parse(newer).unwrap());
    assert_eq!(text(&older, Form::default(), b"\0\x08\x01").unwrap(), r#"{"id":1,"renamed":0,"name":"","all":[]}"#);
}

#[test]
fn public_imports_pass_their_files_on() {
    let files = [
        ("a", "message A { optional int32 n = 1; }"),
        ("b", "import public 'a';"),
        ("c", "import public 'b';"),
        ("d", "import 'c'; message D { optional A a = 1; }"),
    ];
    check(&Schema::parse(files).unwrap(), b"\0\x0a\x02\x08\x01", r#"{"a":{"n":1}}"#);
    check(&Schema::parse(files[..3].iter().copied()).unwrap(), b"\0\x08\x01", r#"{"n":1}"#);
}

#[test]
fn hostile_schemas_and_values_meet_a_limit() {
    let entry =
        |fields: &str| format!("message M {{ repeated E e = 1; message E {{ option map_entry = true; {fields} }} }}");
    for (schema, wrong) in [
        ("message M {".repeat(10_000) + &"}".repeat(10_000), "recursion limit"),
        ("import public \"test\";".to_owned(), "not among its references"),
        (entry(""), "needs a key"),
        (entry("M key = 1; M value = 2;"), "as its key"),
        (format!("message {} {{}}", "N".repeat(2_000)), "a name has more than"),
    ] {
        let error = parse(&schema).unwrap_err();
        assert!(error.contains(wrong), "{error}");
    }
    let schema =
        parse(r#"import "google/protobuf/any.proto"; message M { google.protobuf.Any a = 1; M m = 2; }"#).unwrap();
    let field = |key: u8, content: &[u8]| {
        let mut out = vec![key];
        scalar::put_sized(&mut out, content);
        out
    };
    let nested = |depth| (0..depth).fold(Vec::new(), |inner, _| field(0x12, &inner));
    let packed = |inner: Vec<u8>, _| field(0x0a, &[field(0x0a, b"x/M"), field(0x12, &inner)].concat());
    // The second value is the deepest on the stack: its last `Any` is decoded just below the limit.
    for value in [nested(1_000), (0..49).fold(nested(1_000), packed), (0..1_000).fold(Vec::new(), packed)] {
        let error = text(&schema, Form::default(), &[&[0][..], &value].concat()).unwrap_err();
        assert!(error.contains("recursion limit") || error.contains("nested more than 100"), "{error}");
    }
    let deep = r#"{"m":"#.repeat(150) + "{}" + &"}".repeat(150);
    assert!(write(&schema, &deep).unwrap_err().contains("nested more than 100"));
}
