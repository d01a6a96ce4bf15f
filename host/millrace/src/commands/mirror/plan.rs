//! Turns the arguments into the options of a source and a sink.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail, ensure};
use millrace_connector_postgres::selects_table;
use millrace_graph::NativeConnector;
use millrace_storage::{Manifest, write_bundle};
use percent_encoding::percent_decode_str;
use serde::Deserialize;
use serde_json::{Value, json};

use super::settings::Settings;
use super::{identity, patterns};
use crate::cli::Mirror;

#[derive(Clone)]
pub(super) struct Plan {
    /// Both sides, without their users and parameters.
    pub title: String,
    pub name: String,
    pub settings: Settings,
    job_name: String,
    pub source: Value,
    pub sink: Value,
    connector: &'static str,
    pub checkpoint_interval: &'static str,
    /// How long a change usually takes to show in the copy.
    pub delay_ms: u64,
}

impl Plan {
    pub fn new(options: &Mirror, name: String) -> Result<Self> {
        let Mirror { from, to, .. } = options;
        ensure!(from.contains("://"), "--from must be a URL, such as postgres://USER@HOST:PORT/DATABASE");
        let database = from.split('?').next().and_then(|url| url.splitn(4, '/').nth(3)).filter(|name| !name.is_empty());
        let database =
            decoded(database.context("--from has no database name: expected postgres://USER@HOST:PORT/DATABASE")?)?;
        let include = if options.table.is_empty() { json!(["*"]) } else { json!(options.table) };
        let mut source = json!({
            "url": from, "include": include, "exclude": options.exclude, "describe": true, "gaps": "copy",
            "slot": identity::default_slot(&name), "truncate-first": options.overwrite,
            "table-states": true, "exclude-columns": options.exclude_column,
        });
        if !options.resync.is_empty() {
            source["resync"] = json!(options.resync);
            source["resync-id"] = json!(millrace_connector_api::now_ms().to_string());
        }

        let (connector, mut sink) = match to.split_once("://") {
            Some(("postgres" | "postgresql", _)) => {
                if place(from) == place(to) {
                    bail!("--from and --to name the same database");
                }
                ("postgres", json!({ "url": to, "format": "debezium-json", "evolve": true }))
            }
            Some(("iceberg+http" | "iceberg+https", _)) => {
                source["typed"] = json!(true);
                ("iceberg", iceberg(to, &database)?)
            }
            Some(("kafka", rest)) => {
                source["keep-deletes"] = json!(true);
                let (brokers, prefix) = rest.split_once('/').unwrap_or((rest, ""));
                let prefix = if prefix.is_empty() { &database } else { prefix };
                let properties = json!({ "bootstrap.servers": brokers });
                ("kafka", json!({ "topic-prefix": prefix, "properties": properties, "pause-tables": true }))
            }
            _ => bail!("unsupported destination in --to: expected postgres://…, iceberg+https://… or kafka://…"),
        };

        options.sink.iter().try_for_each(|option| set(&mut sink, option)).context("--sink")?;
        if manages_tables(&sink) {
            source["mark-snapshots"] = json!(true);
            source["fill-defaults"] = json!(true);
            sink["pause-tables"] = json!(true);
            sink["owner"] = json!(name);
        }
        options.source.iter().try_for_each(|option| set(&mut source, option)).context("--source")?;
        if connector == "postgres" && sink["table"].is_null() {
            sink["source"] = source_database(&source);
        }

        let commit_ms = match &sink["commit-interval"] {
            Value::String(text) => millrace_types::parse_duration_ms(text).context("--sink commit-interval")?,
            other => other.as_u64().unwrap_or(if connector == "iceberg" { 60_000 } else { 0 }),
        };
        let title = format!("{} to {}", place(from), place(to));
        let plan = Self {
            job_name: identity::job_name(&name, &database),
            name,
            settings: Settings::new(options, &source, &sink),
            checkpoint_interval: if commit_ms >= 30_000 { "5 s" } else { "1 s" },
            delay_ms: 2 * commit_ms + 5_000,
            title,
            source,
            sink,
            connector,
        };
        // This also keeps a password out of the bundle.
        millrace_connector_registry::source(&plan.source())?;
        millrace_connector_registry::sink(&plan.sink())?;
        Ok(plan)
    }

    /// Removes the options that a cluster of release 0.4 does not know.
    pub fn omit_table_states(&mut self) -> Result<()> {
        ensure!(
            self.source["exclude-columns"] == json!([]) && self.source["resync"].is_null(),
            "the cluster runs Millrace 0.4, which supports neither --exclude-column nor --resync\nUpgrade the cluster first."
        );
        remove(
            &mut self.source,
            &["table-states", "exclude-columns", "mark-snapshots", "fill-defaults", "keep-deletes"],
        );
        remove(&mut self.sink, &["pause-tables", "owner", "source"]);
        Ok(())
    }

    /// Keeps each earlier `--exclude-column` that a wider pattern replaces. The source needs the earlier pattern to keep
    /// excluding a column that was renamed since.
    pub fn keep_widened_exclusions(&mut self, earlier: &Settings, options: &Mirror) {
        let excluded = &mut self.settings.excluded_columns;
        for pattern in &earlier.excluded_columns - excluded {
            let is_covered = excluded.iter().any(|wide| patterns::covers_columns(wide, &pattern));
            if is_covered && !options.include_column.contains(&pattern) {
                excluded.insert(pattern);
                self.source["exclude-columns"] = json!(excluded);
            }
        }
    }

    pub fn without_resync(&self) -> Self {
        let mut plan = self.clone();
        remove(&mut plan.source, &["resync", "resync-id"]);
        plan
    }

    pub fn slot(&self) -> &str {
        self.source["slot"].as_str().unwrap_or_default()
    }

    /// Returns whether the mirror copies `SCHEMA.TABLE`.
    pub fn selects(&self, name: &str) -> bool {
        let patterns = |option: &str| Vec::<String>::deserialize(&self.source[option]).unwrap_or_default();
        let (schema, table) = name.split_once('.').unwrap_or_default();
        selects_table(&patterns("include"), &patterns("exclude"), schema, table)
    }

    /// Returns whether the sink commits at an interval of its own, rather than with each checkpoint.
    pub fn delays_commits(&self) -> bool {
        self.connector == "iceberg"
    }

    pub fn has_sink_states(&self) -> bool {
        self.sink["pause-tables"] == true
    }

    pub fn source(&self) -> NativeConnector {
        NativeConnector { connector: "postgres".to_owned(), options: self.source.to_string() }
    }

    pub fn sink(&self) -> NativeConnector {
        NativeConnector { connector: self.connector.to_owned(), options: self.sink.to_string() }
    }

    pub fn bundle(&self) -> Result<Vec<u8>> {
        let mut manifest = json!({
            "application": { "name": "mirror", "version": "1" },
            "graph": {
                "name": self.job_name,
                "nodes": {
                    "changes": { "native-source": { "connector": "postgres", "options": self.source } },
                    "copy": { "native-sink": { "connector": self.connector, "options": self.sink } },
                },
                "edges": [{ "from": "changes", "to": "copy", "partitioning": "forward", "format": "json" }],
            },
        });

        // Kafka's table states need a single subtask. Further ones would be idle, since one reads the whole database.
        if self.connector == "kafka" && self.has_sink_states() {
            for node in ["changes", "copy"] {
                manifest["graph"]["nodes"][node]["parallelism"] = json!(1);
                manifest["graph"]["nodes"][node]["max-parallelism"] = json!(1);
            }
        }
        Ok(write_bundle(&Manifest::parse(toml::to_string(&manifest)?.as_bytes())?, &BTreeMap::new())?)
    }
}

/// Tells a PostgreSQL sink what the job reads. The cluster can then check the direction even if this machine reaches
/// neither database.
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

fn remove(options: &mut Value, keys: &[&str]) {
    if let Some(options) = options.as_object_mut() {
        options.retain(|key, _| !keys.contains(&key.as_str()));
    }
}

fn decoded(text: &str) -> Result<String> {
    Ok(percent_decode_str(text)
        .decode_utf8()
        .context("the URL in --from or --to is not valid UTF-8 after percent-decoding")?
        .into_owned())
}

/// Returns the host and the path of a URL.
fn place(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    rest.split('?').next().and_then(|rest| rest.rsplit('@').next()).unwrap_or_default()
}

fn iceberg(url: &str, database: &str) -> Result<Value> {
    let (catalog, query) = url.split_once('?').unwrap_or((url, ""));
    let catalog = json!({ "url": catalog.trim_start_matches("iceberg+") });
    let mut sink = json!({ "catalog": catalog, "namespace": database, "format": "debezium-json", "evolve": true });
    for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
        match parameter.split_once('=') {
            Some(("warehouse", name)) => sink["catalog"]["warehouse"] = json!(decoded(name)?),
            Some(("namespace", name)) => sink["namespace"] = json!(decoded(name)?),
            _ => bail!(
                "the URL in --to supports only the parameters warehouse and namespace\n\
                 Set other options with --sink KEY=VALUE."
            ),
        }
    }
    Ok(sink)
}

/// Sets an option from `KEY=VALUE`. A value is text, unless it is a number, a truth value, a list or a quoted text in JSON.
fn set(options: &mut Value, option: &str) -> Result<()> {
    let (key, text) = option.split_once('=').context("expected KEY=VALUE")?;
    let value = serde_json::from_str(text).ok().filter(|value: &Value| !value.is_null()).unwrap_or_else(|| json!(text));
    // Kafka's properties have dots in their own names.
    let path =
        key.strip_prefix("properties.").map_or_else(|| key.split('.').collect(), |name| vec!["properties", name]);
    let mut place = options;
    for name in path {
        if !place.is_object() && !place.is_null() {
            bail!("cannot set {key}: the parent of \"{name}\" is a single value, not a group of options");
        }
        place = &mut place[name];
    }
    *place = value;
    Ok(())
}
