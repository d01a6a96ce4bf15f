//! Turns a mirror's definition into the options of a source and a sink, and into a bundle.

use std::borrow::Cow;
use std::collections::BTreeMap;

use millrace_connector_api::change_events::MIRROR_SLOT_PREFIX;
use millrace_graph::NativeConnector;
use millrace_rest_api::MirrorDefinition;
use millrace_storage::{Manifest, write_bundle};
use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::error::DispatcherError;
use crate::job::slot_claim::place;

pub(super) const APPLICATION: &str = "mirror";
pub(super) const GRAPH_NAME_PREFIX: &str = "mirror of ";
pub(super) const SOURCE_NODE: &str = "changes";
pub(super) const SINK_NODE: &str = "copy";
pub(super) const CHECKPOINT_INTERVAL: &str = "execution.checkpointing.interval";

/// With its prefix, a slot's name has to fit PostgreSQL's 63 bytes.
const NAME_BYTES_MAX: usize = 40;

/// Maximum number of parts in an option's key. Nested values are serialized and dropped recursively.
const OPTION_DEPTH_MAX: usize = 8;

/// The default `commit-interval` of the Iceberg sink.
const ICEBERG_COMMIT_INTERVAL_MS: u64 = 60_000;

/// What a mirror does only once, at one start.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshots {
    /// Whether to replace the rows that the target already has.
    pub overwrite: bool,
    /// Patterns of the tables to copy again.
    pub resync: Vec<String>,
}

/// The job that a mirror runs.
#[derive(Debug, Clone)]
pub struct MirrorPlan {
    pub name: String,
    /// Both sides, without their users and parameters.
    pub title: String,
    pub source: Value,
    pub sink: Value,
    /// The job's options.
    pub options: BTreeMap<String, String>,
    /// How long a change usually takes to show in the copy.
    pub delay_ms: u64,
    /// The database in the path of the source's URL, which gives the job and the target their default names.
    database: String,
    connector: &'static str,
}

/// Checks a mirror's name, and returns the spelling that the cluster stores.
pub fn mirror_name(name: &str) -> Result<String, DispatcherError> {
    let is_plain = name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-'));
    if !is_plain || !(1..=NAME_BYTES_MAX).contains(&name.len()) {
        return Err(invalid(format!(
            "a mirror's name must have 1 to {NAME_BYTES_MAX} lower-case letters, digits, hyphens and underscores"
        )));
    }

    // A slot's name cannot have hyphens, and two mirrors must not share a slot.
    Ok(name.replace('-', "_"))
}

impl MirrorPlan {
    /// Builds the options of both connectors, without checking them.
    pub fn new(name: &str, definition: &MirrorDefinition, snapshots: &Snapshots) -> Result<Self, DispatcherError> {
        let MirrorDefinition { from, to, .. } = definition;
        let database = database_of(from)?;
        let include = if definition.tables.is_empty() { json!(["*"]) } else { json!(definition.tables) };
        let mut source = json!({
            "url": from, "include": include, "exclude": definition.exclude, "describe": true, "gaps": "copy",
            "slot": format!("{MIRROR_SLOT_PREFIX}{name}"), "truncate-first": snapshots.overwrite,
            "table-states": true, "exclude-columns": definition.exclude_columns,
        });
        if !snapshots.resync.is_empty() {
            source["resync"] = json!(snapshots.resync);
            source["resync-id"] = json!(millrace_connector_api::now_ms().to_string());
        }

        let (connector, mut sink) = sink_for(definition, &database, &mut source)?;
        set_all(&mut sink, &definition.sink, "--sink")?;
        if manages_tables(&sink) {
            source["mark-snapshots"] = json!(true);
            source["fill-defaults"] = json!(true);
            sink["pause-tables"] = json!(true);
            sink["owner"] = json!(name);
        }
        set_all(&mut source, &definition.source, "--source")?;
        if connector == "postgres" && sink["table"].is_null() {
            sink["source"] = source_database(&source);
        }

        let commit_ms = commit_interval_ms(connector, &sink)?;
        let checkpoint_interval = if commit_ms >= 30_000 { "5 s" } else { "1 s" };
        let mut options = definition.options.clone();
        options.entry(CHECKPOINT_INTERVAL.to_owned()).or_insert_with(|| checkpoint_interval.to_owned());

        Ok(Self {
            name: name.to_owned(),
            title: format!("{} to {}", place(from), place(to)),
            source,
            sink,
            options,
            delay_ms: commit_ms.saturating_mul(2).saturating_add(5_000),
            database,
            connector,
        })
    }

    pub fn slot(&self) -> &str {
        self.source["slot"].as_str().unwrap_or_default()
    }

    /// Returns the statements that remove the mirror's objects from the source by hand.
    pub fn cleanup_sql(&self) -> String {
        let slot = self.slot();
        let drop_slot = format!("SELECT pg_drop_replication_slot('{slot}');");
        if self.source["publication"].is_null() {
            return format!("{drop_slot} DROP PUBLICATION IF EXISTS \"{slot}\";");
        }
        drop_slot
    }

    /// Returns whether both use one replication slot, as far as their URLs show.
    pub(super) fn shares_slot_with(&self, other: &Self) -> bool {
        let has_same_server = server_of(self.source_url()) == server_of(other.source_url());
        self.slot() == other.slot() && has_same_server && self.reads_same_database_as(other)
    }

    /// Compares only the names of the databases, since a server may get a new address.
    pub(super) fn reads_same_database_as(&self, other: &Self) -> bool {
        connected_database(self.source_url()) == connected_database(other.source_url())
    }

    fn source_url(&self) -> &str {
        self.source["url"].as_str().unwrap_or_default()
    }

    pub fn source(&self) -> NativeConnector {
        NativeConnector { connector: "postgres".to_owned(), options: self.source.to_string() }
    }

    pub fn sink(&self) -> NativeConnector {
        NativeConnector { connector: self.connector.to_owned(), options: self.sink.to_string() }
    }

    /// Returns where the sink writes within its server. A server may get a new address, and keep its data.
    pub(super) fn destination(&self) -> Value {
        let database = self.sink["url"].as_str().map(connected_database);
        let warehouse = self.sink["catalog"]["warehouse"].as_str().map(|name| name.trim_end_matches('/'));
        json!([self.connector, database, warehouse, self.sink["namespace"], self.sink["topic-prefix"]])
    }

    pub fn bundle(&self) -> Result<Vec<u8>, DispatcherError> {
        let mut manifest = json!({
            "application": { "name": APPLICATION, "version": "1" },
            "graph": {
                "name": format!("{GRAPH_NAME_PREFIX}{:.60} ({})", self.database, self.name),
                "nodes": {
                    SOURCE_NODE: { "native-source": { "connector": "postgres", "options": self.source } },
                    SINK_NODE: { "native-sink": { "connector": self.connector, "options": self.sink } },
                },
                "edges": [{ "from": SOURCE_NODE, "to": SINK_NODE, "partitioning": "forward", "format": "json" }],
            },
        });

        // Kafka's table states need a single subtask. Further ones would be idle, since one reads the whole database.
        if self.connector == "kafka" && self.sink["pause-tables"] == true {
            for node in [SOURCE_NODE, SINK_NODE] {
                manifest["graph"]["nodes"][node]["parallelism"] = json!(1);
                manifest["graph"]["nodes"][node]["max-parallelism"] = json!(1);
            }
        }

        let text = toml::to_string(&manifest).map_err(|error| invalid(format!("an option is invalid: {error}")))?;
        let manifest = Manifest::parse(text.as_bytes()).map_err(invalid)?;
        write_bundle(&manifest, &BTreeMap::new()).map_err(invalid)
    }
}

pub(super) fn invalid(why: impl std::fmt::Display) -> DispatcherError {
    DispatcherError::Invalid(why.to_string())
}

fn database_of(from: &str) -> Result<String, DispatcherError> {
    if !from.contains("://") {
        return Err(invalid("--from must be a URL, such as postgres://USER@HOST:PORT/DATABASE"));
    }

    let path = from.split('?').next().and_then(|url| url.splitn(4, '/').nth(3));
    match path {
        Some(name) if !name.is_empty() => decoded(name),
        _ => Err(invalid("--from has no database name: expected postgres://USER@HOST:PORT/DATABASE")),
    }
}

/// Returns the sink's connector and its default options, and adapts the source to it.
fn sink_for(
    MirrorDefinition { from, to, .. }: &MirrorDefinition,
    database: &str,
    source: &mut Value,
) -> Result<(&'static str, Value), DispatcherError> {
    match to.split_once("://") {
        Some(("postgres" | "postgresql" | "jdbc:postgresql", _)) => {
            if place(from) == place(to) {
                return Err(invalid("--from and --to name the same database"));
            }
            Ok(("postgres", json!({ "url": to, "format": "debezium-json", "evolve": true })))
        }
        Some(("iceberg+http" | "iceberg+https", _)) => {
            source["typed"] = json!(true);
            Ok(("iceberg", iceberg(to, database)?))
        }
        Some(("kafka", rest)) => {
            source["keep-deletes"] = json!(true);
            let (brokers, prefix) = rest.split_once('/').unwrap_or((rest, ""));
            let prefix = if prefix.is_empty() { database } else { prefix };
            let properties = json!({ "bootstrap.servers": brokers });
            Ok(("kafka", json!({ "topic-prefix": prefix, "properties": properties, "pause-tables": true })))
        }
        _ => Err(invalid("unsupported destination in --to: expected postgres://…, iceberg+https://… or kafka://…")),
    }
}

fn iceberg(url: &str, database: &str) -> Result<Value, DispatcherError> {
    let (catalog, query) = url.split_once('?').unwrap_or((url, ""));
    let catalog = json!({ "url": catalog.trim_start_matches("iceberg+") });
    let mut sink = json!({ "catalog": catalog, "namespace": database, "format": "debezium-json", "evolve": true });

    for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
        match parameter.split_once('=') {
            Some(("warehouse", name)) => sink["catalog"]["warehouse"] = json!(decoded(name)?),
            Some(("namespace", name)) => sink["namespace"] = json!(decoded(name)?),
            _ => {
                return Err(invalid(
                    "the URL in --to supports only the parameters warehouse and namespace\n\
                     Set other options with --sink KEY=VALUE.",
                ));
            }
        }
    }
    Ok(sink)
}

fn commit_interval_ms(connector: &str, sink: &Value) -> Result<u64, DispatcherError> {
    let default = if connector == "iceberg" { ICEBERG_COMMIT_INTERVAL_MS } else { 0 };
    match &sink["commit-interval"] {
        Value::String(text) => {
            millrace_types::parse_duration_ms(text).map_err(|error| invalid(format!("--sink commit-interval: {error}")))
        }
        other => Ok(other.as_u64().unwrap_or(default)),
    }
}

/// Tells a PostgreSQL sink what the job reads, so that it can check the direction.
fn source_database(source: &Value) -> Value {
    let keys = ["url", "password", "tls", "include", "exclude", "truncate-first"];
    keys.into_iter().filter_map(|key| Some((key, source.get(key)?.clone()))).collect()
}

/// Returns whether the sink keeps an exact copy of each table, so that it may own the copy and replace its rows.
fn manages_tables(sink: &Value) -> bool {
    let is_disabled = |option: &str| sink[option] == false;
    let is_reshaped = !sink["table"].is_null() || !sink["key"].is_null();
    sink["evolve"] == true && !is_reshaped && !is_disabled("truncates") && !is_disabled("pause-tables")
}

fn decoded(text: &str) -> Result<String, DispatcherError> {
    match percent_decode_str(text).decode_utf8() {
        Ok(text) => Ok(text.into_owned()),
        Err(_) => Err(invalid("the URL in --from or --to is not valid UTF-8 after percent-decoding")),
    }
}

fn server_of(url: &str) -> &str {
    place(url).split('/').next().unwrap_or_default()
}

/// Returns the database that a PostgreSQL URL leads to. The parameter `dbname` overrides the path.
fn connected_database(url: &str) -> Cow<'_, str> {
    let (_, query) = url.split_once('?').unwrap_or_default();
    let (_, path) = place(url).split_once('/').unwrap_or_default();
    let parameter = query.rsplit('&').find_map(|parameter| parameter.strip_prefix("dbname="));
    percent_decode_str(parameter.unwrap_or(path)).decode_utf8_lossy()
}

fn set_all(options: &mut Value, given: &BTreeMap<String, Value>, flag: &str) -> Result<(), DispatcherError> {
    for (key, value) in given {
        // Kafka's properties have dots in their own names.
        let path = match key.strip_prefix("properties.") {
            Some(name) => vec!["properties", name],
            None => key.split('.').collect(),
        };
        if path.len() > OPTION_DEPTH_MAX {
            return Err(invalid(format!("{flag}: there is no option {key:.80}")));
        }

        let mut place = &mut *options;
        for name in path {
            if !place.is_object() && !place.is_null() {
                return Err(invalid(format!(
                    "{flag}: cannot set {key}: the parent of \"{name}\" is a single value, not a group of options"
                )));
            }
            place = &mut place[name];
        }
        *place = value.clone();
    }
    Ok(())
}
