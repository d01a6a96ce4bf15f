//! Compares the codecs with other implementations, on seeded random schemas and values.
//!
//! `tests/oracles/formats` generates the cases, and judges what the codecs make of them. `MILLRACE_SEED=N` replays a run.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "tests")]

use std::hash::{BuildHasher, RandomState};
use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::{Value, json};

use super::schema::{Language, Schema, WriteOptions};

/// The number of schemas, and with `MILLRACE_ACCEPTANCE`.
const SCHEMAS: usize = 60;
const SCHEMAS_IN_ACCEPTANCE: usize = 3_000;

#[derive(Deserialize)]
struct Case {
    /// Names and texts.
    schemas: Vec<(String, String)>,
    /// A later version of the schema, whose fields the values get.
    newer: Option<String>,
    /// Each in base64, and as JSON.
    values: Vec<(String, String)>,
}

/// Reads each value, writes what was read, and writes the other implementation's JSON.
fn convert(language: &Language, case: &Case) -> Result<Vec<Value>, String> {
    let schemas = case.schemas.iter().map(|(name, text)| (name.as_str(), text.as_str()));
    let mut schema = Schema::parse(language, schemas)?.write_with(WriteOptions { message: None, validate: true })?;
    if let Some(newer) = &case.newer {
        schema.add_fields_of(&Schema::parse(language, [("newer", newer.as_str())])?)?;
    }
    let write = |json: &str| {
        let mut out = Vec::new();
        schema.write(json.as_bytes(), &mut out).map(|()| STANDARD.encode(out))
    };
    let results = |(value, json): &(String, String)| {
        let mut out = Vec::new();
        let read = schema.read(&STANDARD.decode(value).unwrap(), &mut out).map(|()| String::from_utf8(out).unwrap());
        json!({"copied": read.clone().and_then(|read| write(&read)), "read": read, "written": write(json)})
    };
    Ok(case.values.iter().map(results).collect())
}

fn compare(language: &Language, oracle: &str) {
    let random = || RandomState::new().hash_one(0) % 1_000_000_000;
    let seed = std::env::var("MILLRACE_SEED").map_or_else(|_| random(), |seed| seed.parse().unwrap());
    println!("MILLRACE_SEED={seed}");
    let count = if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { SCHEMAS_IN_ACCEPTANCE } else { SCHEMAS };
    let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../../..");
    let mut python = Command::new(format!("{root}/scripts/python"))
        .args([
            format!("{root}/tests/oracles/formats/compare.py"),
            oracle.to_owned(),
            seed.to_string(),
            count.to_string(),
        ])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut answers = python.stdin.take().unwrap();
    let mut answered = 0;
    for line in BufReader::new(python.stdout.take().unwrap()).lines() {
        let case = serde_json::from_str(&line.unwrap()).unwrap();
        answers.write_all(format!("{}\n", json!(convert(language, &case))).as_bytes()).unwrap();
        answered += 1;
    }
    assert!(python.wait().unwrap().success(), "{oracle} disagrees; replay with MILLRACE_SEED={seed}");
    assert_eq!(answered, count);
}

#[test]
fn avro_agrees_with_fastavro() {
    compare(&Language::Avro, "avro_values");
}

#[test]
fn older_avro_records_get_the_defaults_that_fastavro_resolves() {
    compare(&Language::Avro, "avro_versions");
}

#[test]
fn protobuf_agrees_with_googles_library() {
    compare(&Language::Protobuf, "protobuf_values");
}

#[test]
fn json_schema_agrees_with_pythons_validator() {
    compare(&Language::Json, "json_values");
}
