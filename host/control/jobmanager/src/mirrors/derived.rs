//! Derives a mirror's name and definition from its graph, for the mirrors that have no stored definition.

use std::collections::BTreeMap;

use millrace_graph::{NativeConnector, StreamNode};
use millrace_metadata_core::BundleRecord;
use millrace_rest_api::MirrorDefinition;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde_json::Value;

use crate::job::declared_name::DeclaredName;
use crate::job::run_settings::RETENTION;
use crate::mirrors::plan::{
    APPLICATION, CHECKPOINT_INTERVAL, GRAPH_NAME_PREFIX, MirrorPlan, SINK_NODE, SOURCE_NODE, Snapshots,
};

/// The prefix of the job options that say where one job has started.
const RECOVERY_OPTIONS: &str = "execution.state-recovery.";
const LOCAL_RECOVERY: &str = "execution.state-recovery.from-local";

/// Connector options that applied to one start, or that every plan derives again.
const TRANSIENT_SOURCE_OPTIONS: [&str; 3] = ["resync", "resync-id", "truncate-first"];
const TRANSIENT_SINK_OPTIONS: [&str; 2] = ["source", "take-over"];

pub(super) fn is_mirror_bundle(bundle: &BundleRecord) -> bool {
    bundle.name == APPLICATION && bundle.components.is_empty()
}

/// Returns `NAME` for `mirror of DATABASE (NAME)`.
pub(super) fn name_in(graph_name: &str) -> Option<DeclaredName> {
    let (_, name) = graph_name.strip_prefix(GRAPH_NAME_PREFIX)?.strip_suffix(')')?.rsplit_once(" (")?;
    DeclaredName::of_mirror(name).ok()
}

/// Returns `None` if the nodes are not those of a mirror.
pub(super) fn definition_of<'a>(
    name: &str,
    nodes: impl Iterator<Item = &'a StreamNode>,
    settings: &BTreeMap<String, String>,
) -> Option<MirrorDefinition> {
    let nodes: Vec<&StreamNode> = nodes.collect();
    let connector = |uid: &str| nodes.iter().find(|node| node.uid == uid)?.kind.native_connector();
    from_connectors(name, connector(SOURCE_NODE)?, connector(SINK_NODE)?, settings)
}

fn from_connectors(
    name: &str,
    source: &NativeConnector,
    sink: &NativeConnector,
    settings: &BTreeMap<String, String>,
) -> Option<MirrorDefinition> {
    let source_options = without(&source.options, &TRANSIENT_SOURCE_OPTIONS)?;
    let sink_options = without(&sink.options, &TRANSIENT_SINK_OPTIONS)?;
    let patterns = |option: &str| Vec::<String>::deserialize(&source_options[option]).unwrap_or_default();
    let mut definition = MirrorDefinition {
        from: source_options["url"].as_str()?.to_owned(),
        to: target_url(&sink.connector, &sink_options)?,
        tables: patterns("include"),
        exclude: patterns("exclude"),
        exclude_columns: patterns("exclude-columns"),
        ..MirrorDefinition::default()
    };

    // The sink's options decide some defaults of both connectors.
    let plan = |definition: &MirrorDefinition| MirrorPlan::new(name, definition, &Snapshots::default()).ok();
    let defaults = plan(&definition)?;
    add_differences(&mut definition.sink, "", &sink_options, &defaults.sink);
    let defaults = plan(&definition)?;
    add_differences(&mut definition.source, "", &source_options, &defaults.source);

    for (key, value) in settings {
        let is_about_start = key.starts_with(RECOVERY_OPTIONS) && key != LOCAL_RECOVERY;
        let is_default = key == CHECKPOINT_INTERVAL && defaults.options.get(key) == Some(value);
        if !is_about_start && !is_default && key != RETENTION {
            definition.options.insert(key.clone(), value.clone());
        }
    }
    Some(definition)
}

fn without(options: &str, keys: &[&str]) -> Option<Value> {
    let mut options: serde_json::Map<String, Value> = serde_json::from_str(options).ok()?;
    options.retain(|key, _| !keys.contains(&key.as_str()));
    Some(Value::Object(options))
}

fn target_url(connector: &str, sink: &Value) -> Option<String> {
    match connector {
        "postgres" => Some(sink["url"].as_str()?.to_owned()),
        "kafka" => {
            let brokers = sink["properties"]["bootstrap.servers"].as_str()?;
            Some(format!("kafka://{brokers}/{}", sink["topic-prefix"].as_str()?))
        }
        "iceberg" => {
            let mut parameters = Vec::new();
            for (key, value) in [("warehouse", &sink["catalog"]["warehouse"]), ("namespace", &sink["namespace"])] {
                if let Some(value) = value.as_str() {
                    parameters.push(format!("{key}={}", utf8_percent_encode(value, NON_ALPHANUMERIC)));
                }
            }
            Some(format!("iceberg+{}?{}", sink["catalog"]["url"].as_str()?, parameters.join("&")))
        }
        _ => None,
    }
}

/// Adds the options whose values differ from the defaults, with dots between the parts of their keys.
fn add_differences(found: &mut BTreeMap<String, Value>, prefix: &str, options: &Value, defaults: &Value) {
    let Some(options) = options.as_object() else { return };
    let has_dotted_names = prefix == "properties.";

    for (name, value) in options {
        let key = format!("{prefix}{name}");
        if *value == defaults[name] {
            continue;
        }

        // A key with dots in it cannot be part of a path, unless it is one of Kafka's properties.
        let is_group = value.as_object().is_some_and(|members| {
            !members.is_empty() && (key == "properties" || members.keys().all(|member| !member.contains('.')))
        });
        if is_group && !has_dotted_names {
            add_differences(found, &format!("{key}."), value, &defaults[name]);
        } else {
            found.insert(key, value.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use serde_json::json;

    use super::*;
    use crate::job::run_settings::RECOVERY_PATH;

    #[test]
    fn a_derived_definition_gives_the_same_job_without_its_one_time_options() {
        let targets = [
            ("postgres://app@replica/copy?sslmode=require", json!({ "password": "${secret:copy}", "evolve": false })),
            ("kafka://a:9092,b:9092", json!({ "properties.sasl.mechanism": "PLAIN", "topic-prefix": "other" })),
            (
                "iceberg+https://catalog/api?warehouse=s3://lake%20one",
                json!({ "s3.region": "eu", "catalog.token": { "secret": "t" }, "commit-interval": "2s" }),
            ),
        ];
        for (to, sink) in targets {
            let given: MirrorDefinition = serde_json::from_value(json!({
                "from": "postgres://cdc@db/shop", "to": to, "sink": sink, "exclude": ["*_tmp"],
                "excludeColumns": ["a.b"], "source": { "slot": "own", "tls.verify": false },
                "options": { "pipeline.name": "nightly" },
            }))
            .unwrap();
            let once = Snapshots { overwrite: true, resync: vec!["a".to_owned()] };
            let started = MirrorPlan::new("shop", &given, &once).unwrap();
            let mut settings = started.options.clone();
            settings.extend([RECOVERY_PATH, RETENTION].map(|key| (key.to_owned(), "x".to_owned())));

            let derived = from_connectors("shop", &started.source(), &started.sink(), &settings).unwrap();
            let resumed = MirrorPlan::new("shop", &derived, &Snapshots::default()).unwrap();
            let expected = MirrorPlan::new("shop", &given, &Snapshots::default()).unwrap();
            assert_eq!((resumed.source, resumed.sink), (expected.source, expected.sink), "{to}");
            assert_eq!(derived.options, given.options);
        }
    }
}
