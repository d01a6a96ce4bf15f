//! The formats with schemas: a job copies what Confluent's serializers wrote, and the parsers get damaged input.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use axum::http::{StatusCode, Uri};
use axum::{Json, Router};
use millrace_formats::schema::{Language, Schema};
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::kafka_broker::KafkaBroker;
use millrace_tests::native_bundle::write_bundle;
use millrace_tests::{fuzz_formats, repository};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::net::TcpListener;

fn seed() -> Result<u64> {
    let seed = std::env::var("MILLRACE_SEED").map_or_else(|_| Ok(rand::random::<u32>().into()), |seed| seed.parse())?;
    println!("MILLRACE_SEED={seed}");
    Ok(seed)
}

/// What `tests/oracles/formats/topics.py` has written.
#[derive(Deserialize)]
struct Written {
    /// The format of each topic.
    formats: BTreeMap<String, String>,
    /// The registry's answers, by their paths.
    answers: BTreeMap<String, Value>,
}

/// Starts a registry with these answers, and returns its address.
pub(crate) async fn serve(answers: BTreeMap<String, Value>) -> Result<String> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let url = format!("http://{}", listener.local_addr()?);
    let answer = move |uri: Uri| {
        std::future::ready(match answers.get(uri.path()) {
            Some(answer) => (StatusCode::OK, Json(answer.clone())),
            None => (StatusCode::NOT_FOUND, Json(json!({"error_code": 40401, "message": "Subject not found."}))),
        })
    };
    tokio::spawn(async move { axum::serve(listener, Router::new().fallback(answer)).await });
    Ok(url)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn records_of_confluents_serializers_are_copied_unchanged() -> Result<()> {
    let (seed, folder, broker) = (seed()?, tempfile::tempdir()?, KafkaBroker::shared().await?);
    let (prefix, oracles) = (broker.topic("formats"), repository::root().join("tests/oracles/formats"));
    let topics = format!("sys.path.append({oracles:?})\nimport topics\nmade = topics.Topics({seed}, {prefix:?})");
    let Written { formats, answers } = serde_json::from_value(broker.python(&format!(
        "{topics}
for name, topic in made.all.items():
    create(f'{prefix}-{{name}}'); create(f'{prefix}-{{name}}-copy'); send(f'{prefix}-{{name}}', topic.records)
create('{prefix}-versions'); create('{prefix}-versions-copy'); send('{prefix}-versions', made.versions)
answer({{'formats': {{name: topic.format for name, topic in made.all.items()}}, 'answers': made.answers()}})"
    ))?)?;
    let url = serve(answers).await?;
    let cluster = Cluster::start(folder.path(), &["--http-origin", &url])?;
    let read_as = |format: &str| format!("format = \"{format}\", schema-registry = {{ url = \"{url}\" }}");
    let copy = async |name: &str, source: &str, sink: &str| {
        let properties = format!("properties = {{ \"bootstrap.servers\" = \"{}\" }}", broker.address());
        let from = format!("topics = [\"{prefix}-{name}\"], stop = \"latest\", {source}, {properties}");
        let to = format!("topic = \"{prefix}-{name}-copy\", guarantee = \"at-least-once\", {sink}, {properties}");
        let graph = format!(
            "[graph.nodes.from]\nnative-source = {{ connector = \"kafka\", options = {{ {from} }} }}\n\n\
             [graph.nodes.to]\nnative-sink = {{ connector = \"kafka\", options = {{ {to} }} }}\n\n\
             [[graph.edges]]\nfrom = \"from\"\nto = \"to\"\npartitioning = \"forward\"\nformat = \"json\"\n"
        );
        let job = cluster.run(&write_bundle(folder.path(), &graph)?, Run::default()).await?;
        cluster.wait_finished(&job).await.map(drop)
    };
    for (name, format) in &formats {
        let sink = format!("{}, subject = \"{prefix}-{name}-value\"", read_as(format));
        // The comparison below counts the missing records, and shows the other formats too.
        if let Err(error) = copy(name, &read_as(format), &sink).await {
            println!("{name}: {error:#}");
        }
    }
    copy("versions", &read_as("avro-confluent"), "format = \"raw\"").await?;
    let found = broker.python(&format!(
        "{topics}
changed = {{name: made.changed(name, [copy.value() for copy in records(f'{prefix}-{{name}}-copy')]) for name in made.all}}
answer({{'changed': {{name: count for name, count in changed.items() if count}}, 'versions': values('{prefix}-versions-copy')}})"
    ))?;
    let expected = json!({"changed": {}, "versions": [r#"{"id":1,"name":"unknown"}"#, r#"{"id":2,"name":"b"}"#]});
    ensure!(found == expected, "with MILLRACE_SEED={seed}: {found}");
    Ok(())
}

const AVRO: &str = r#"{"type": "record", "name": "a.R", "fields": [
    {"name": "u", "type": ["null", "R", {"type": "map", "values": ["int", "long", "float", "double", "string"]}]},
    {"name": "d", "type": {"type": "array", "items": {"type": "bytes", "logicalType": "decimal", "scale": 2}}, "default": []},
    {"name": "e", "aliases": ["f"], "type": {"type": "enum", "name": "E", "symbols": ["A", "B"]}, "default": "B"}]}"#;
const AVRO_VALUE: &str =
    r#"{"u": {"@type": "R", "u": {"a": 1, "b": 0.1, "c": "NaN"}, "f": "A"}, "d": ["-12.30", 1e3]}"#;

const PROTOBUF: &str = r#"syntax = "proto3"; import "google/protobuf/any.proto"; import "google/protobuf/struct.proto";
    message M { map<int32, M> m = 1; repeated double d = 2; oneof o { E e = 3; google.protobuf.Value v = 4; }
    google.protobuf.Any a = 5; message N { option map_entry = true; bool key = 1; bytes value = 2; } repeated N n = 6; }
    enum E { A = 0; B = 1; }"#;
const PROTOBUF_VALUE: &str =
    r#"{"m": {"1": {"e": "B"}}, "d": [0.5], "v": {"k": [null, 1]}, "a": {"@type": "x/M", "n": {"true": "AA=="}}}"#;

/// A serialized descriptor from protoc, with a map, a packed list, a oneof, a group and an extension.
const DESCRIPTOR: &str = "\
    CgdtLnByb3RvIr4BCgFNEhcKAW0YASADKAsyCS5NLk1FbnRyeVIBbRIQCgFkGAIgAygRQgIQAVIBZBISCgFlGAMgASgOMgIuRUgA\
    UgFlEg4KAXMYBCABKAlIAFIBcxISCgFnGAUgASgKMgQuTS5HUgFnGjgKBk1FbnRyeRIQCgNrZXkYASABKAVSA2tleRIYCgV2YWx1\
    ZRgCIAEoCzICLk1SBXZhbHVlOgI4ARoRCgFHEgwKAWIYASACKAhSAWIqBAgJEApCAwoBbyoKCgFFEgUKAUEQADoUCgF4EgIuTRgJ\
    IAEoDjICLkVSAXg=";
const DESCRIPTOR_VALUE: &str = r#"{"m": {"1": {"e": "A"}}, "d": [-1], "s": "x", "g": {"b": true}, "[x]": "A"}"#;

const JSON_SCHEMA: &str = r##"{"properties": {"a": {"items": {"$ref": "#"}}}, "patternProperties": {"^\\d+": {"enum": [1]}},
    "oneOf": [{"required": ["a"]}, {"type": "number", "multipleOf": 0.5, "minimum": -1e3}], "uniqueItems": true}"##;
const JSON_VALUE: &str = r#"{"a": [1.5, {"a": [], "12": 1.0}]}"#;

const CHANGE: &str = r#"{"payload": {"op": "c", "after": ["BM4="]}, "schema": {"type": "struct", "fields": [{"type": "array",
    "field": "after", "items": {"name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": "2"}}}]}}"#;

/// Changes a few bytes. Half of the new ones come from the sample, so that more texts stay valid.
fn damage(rng: &mut StdRng, sample: &[u8]) -> Vec<u8> {
    let mut bytes = sample.to_vec();
    for _ in 0..rng.random_range(1..3) {
        let at = rng.random_range(0..bytes.len());
        let byte = if rng.random() { rng.random() } else { sample[rng.random_range(0..sample.len())] };
        match rng.random_range(0..4) {
            0 => bytes.insert(at, byte),
            1 => drop(bytes.remove(at)),
            _ => bytes[at] = byte,
        }
    }
    bytes
}

#[test]
fn damaged_schemas_and_values_are_refused_or_survive_a_copy() -> Result<()> {
    let rng = &mut StdRng::seed_from_u64(seed()?);
    let rounds = if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { 20_000 } else { 100 };
    for (target, language, schema, json) in [
        (fuzz_formats::avro as fn(&[u8]), Language::Avro, AVRO, AVRO_VALUE),
        (fuzz_formats::protobuf, Language::Protobuf, PROTOBUF, PROTOBUF_VALUE),
        (fuzz_formats::protobuf, Language::Protobuf, DESCRIPTOR, DESCRIPTOR_VALUE),
        (fuzz_formats::json_schema, Language::Json, JSON_SCHEMA, JSON_VALUE),
    ] {
        let mut value = Vec::new();
        let written =
            Schema::parse(&language, [("", schema)]).and_then(|schema| schema.write(json.as_bytes(), &mut value));
        written.map_err(anyhow::Error::msg).with_context(|| format!("the sample of {language}"))?;
        for _ in 0..rounds {
            for value in [&value[..], json.as_bytes()] {
                target(&[&damage(rng, schema.as_bytes())[..], &[0], value].concat());
                target(&[schema.as_bytes(), &[0], &damage(rng, value)].concat());
            }
        }
    }
    (0..rounds).for_each(|_| fuzz_formats::debezium_json(&damage(rng, CHANGE.as_bytes())));
    Ok(())
}
