//! Fuzz targets for the schemas of a registry and for the values of topics.
//!
//! The input of a target with a schema is the schema's text, a zero byte, and a value.

use std::sync::Arc;

use millrace_connector_api::AccessPolicy;
use millrace_connector_net::{Decoder, ReadOptions, ValueFormat};
use millrace_formats::form::Form;
use millrace_formats::schema::{Language, Schema, WriteOptions};

/// Converts Avro.
pub fn avro(bytes: &[u8]) {
    convert(&Language::Avro, bytes);
}

/// Converts Protobuf.
pub fn protobuf(bytes: &[u8]) {
    convert(&Language::Protobuf, bytes);
}

/// Checks JSON against a JSON Schema.
pub fn json_schema(bytes: &[u8]) {
    convert(&Language::Json, bytes);
}

/// Reads a change in Debezium's JSON.
pub fn debezium_json(bytes: &[u8]) {
    let Ok(runtime) = tokio::runtime::Builder::new_current_thread().build() else { return };
    let options = ReadOptions { form: Form { decimal_strings: true, ..Form::default() }, ..ReadOptions::default() };
    let decoder =
        runtime.block_on(Decoder::open(ValueFormat::DebeziumJson, options, b',', None, &AccessPolicy::none()));
    let Ok(mut decoder) = decoder else { panic!("a decoder without a registry cannot be opened") };
    let _any_answer = decoder.decode(&Arc::from("changes"), bytes);
}

/// Takes the value both as encoded and as JSON. What was written must be readable, and must survive a further copy.
fn convert(language: &Language, bytes: &[u8]) {
    let mut parts = bytes.splitn(2, |byte| *byte == 0);
    let Some(Ok(text)) = parts.next().map(std::str::from_utf8) else { return };
    let value = parts.next().unwrap_or_default();
    let parsed = Schema::parse(language, [("fuzz", text)]);
    let Ok(schema) = parsed.and_then(|schema| schema.write_with(WriteOptions { message: None, validate: true })) else {
        return;
    };
    let _any_answer = schema.clone().add_fields_of(&schema);
    let read = |value: &[u8]| {
        let mut out = Vec::new();
        schema.read(value, &mut out).map(|()| out)
    };
    let write = |json: &[u8]| {
        let mut out = Vec::new();
        schema.write(json, &mut out).map(|()| out)
    };
    for written in [read(value).and_then(|json| write(&json)), write(value)].into_iter().flatten() {
        match read(&written) {
            Ok(json) => {
                let again = write(&json).and_then(|copy| read(&copy));
                assert!(again.as_ref() == Ok(&json), "{} became {again:?}", String::from_utf8_lossy(&json));
            }
            // JSON can be much longer than its value.
            Err(reason) => assert!(reason.contains("more than"), "a written value cannot be read: {reason}"),
        }
    }
}
