//! A copy in memory that follows the events of a source with `table-states`, and rejects any that do not fit.
//! With `keep-deletes`, it is a compacted topic instead.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use millrace_connector_api::change_events::UNAVAILABLE;
use millrace_test_servers::{PostgresServer, Psql};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::drivers::{PATIENCE, Reading, on};

/// Rows by their column `k`, without members for nulls. Unless `k` is the key, an interrupted snapshot may have several
/// versions of a row until it has caught up.
type Rows = BTreeMap<i64, Vec<Value>>;

#[derive(Clone, Default)]
pub struct Table {
    pub visible: Rows,
    hidden: Option<Rows>,
    has_key: bool,
    /// Whether this attempt has described the table.
    is_described: bool,
    pub snapshots: usize,
}

pub struct Replica {
    pub reading: Reading,
    pub tables: BTreeMap<String, Table>,
    checkpoint: (Vec<u8>, BTreeMap<String, Table>),
}

pub fn options(server: &PostgresServer) -> Value {
    let options = json!({
        "include": ["*"], "describe": true, "gaps": "copy", "slot": "mirror", "retained-checkpoints": 1,
        "table-states": true, "mark-snapshots": true, "fill-defaults": true,
    });
    on(server, options)
}

/// Returns the options of a mirror into Kafka.
pub fn topic_options(server: &PostgresServer) -> Value {
    let mut options = options(server);
    options["mark-snapshots"] = json!(false);
    options["fill-defaults"] = json!(false);
    options["keep-deletes"] = json!(true);
    options
}

fn without_nulls(row: &Value) -> Value {
    let mut row = row.clone();
    if let Some(members) = row.as_object_mut() {
        members.retain(|_, value| !value.is_null());
    }
    row
}

impl Table {
    /// Keeps the last value of each key, and ignores truncates.
    fn compact(&mut self, event: &Value) -> Result<()> {
        self.is_described |= event["op"] == "s";
        ensure!(self.is_described, "the sink does not know the key");

        let Some(key) = event["before"]["k"].as_i64().or(event["after"]["k"].as_i64()) else { return Ok(()) };
        let old = self.visible.remove(&key).unwrap_or_default();
        if let Value::Object(mut new) = without_nulls(&event["after"]) {
            for (name, value) in new.iter_mut().filter(|(_, value)| **value == UNAVAILABLE) {
                *value = old.first().context("the row is missing")?[name].clone();
            }
            self.visible.insert(new["k"].as_i64().unwrap(), vec![new.into()]);
        }
        Ok(())
    }

    fn apply(&mut self, event: &Value) -> Result<()> {
        if event["snapshot"] == "begins" {
            self.hidden = Some(Rows::new());
            self.snapshots += 1;
        }

        let is_hidden = self.hidden.is_some();
        let rows = self.hidden.as_mut().unwrap_or(&mut self.visible);
        match event["op"].as_str().unwrap() {
            "e" => self.visible = self.hidden.take().context("no snapshot has begun")?,
            "t" => rows.clear(),
            "s" => {
                ensure!(event["snapshot"].is_string() == is_hidden);
                self.has_key = event["key"] != json!([]);
                for column in event["columns"].as_array().unwrap() {
                    let Some(fill) = column["fill"].as_str() else { continue };
                    for row in rows.values_mut().flatten() {
                        row[column["name"].as_str().unwrap()] = serde_json::from_str(fill)?;
                    }
                }
            }
            op => {
                let mut old = Value::Null;
                if matches!(op, "u" | "d") {
                    let key = event["before"]["k"].as_i64().or(event["after"]["k"].as_i64()).unwrap();
                    let mut versions = rows.remove(&key).unwrap_or_default();
                    let before = without_nulls(&event["before"]);
                    let position = versions.iter().position(|row| self.has_key || *row == before);
                    old = versions.remove(position.context("the row is missing")?);
                    if !versions.is_empty() {
                        rows.insert(key, versions);
                    }
                }
                if let Value::Object(mut new) = without_nulls(&event["after"]) {
                    for (name, value) in new.iter_mut().filter(|(_, value)| **value == UNAVAILABLE) {
                        *value = old[name].clone();
                    }
                    let versions = rows.entry(new["k"].as_i64().unwrap()).or_default();
                    ensure!(versions.is_empty() || !self.has_key, "the row exists");
                    versions.push(new.into());
                }
            }
        }
        Ok(())
    }
}

impl Replica {
    pub fn start(options: Value) -> Result<Self> {
        Ok(Self { reading: Reading::start(options)?, tables: BTreeMap::new(), checkpoint: Default::default() })
    }

    pub async fn step(&mut self, psql: &mut Psql) -> Result<()> {
        // The log has to move, or the source would have nothing to say.
        psql.run("SELECT pg_logical_emit_message(true, '', '')")?;
        let texts = self.reading.next_texts().await?;
        if texts.is_empty() {
            psql.run("SELECT pg_sleep(0.02)")?;
        }

        for text in texts {
            let event: Value = serde_json::from_str(&text)?;
            let table = self.tables.entry(event["source"]["table"].as_str().unwrap().to_owned()).or_default();
            let is_topic = self.reading.options["keep-deletes"] == true;
            let applied = if is_topic { table.compact(&event) } else { table.apply(&event) };
            applied.with_context(|| format!("{text:.500}\n{}", self.reading.log.text()))?;
        }
        Ok(())
    }

    pub fn checkpoint(&mut self) {
        self.checkpoint = (self.reading.checkpoint(), self.tables.clone());
    }

    pub fn restore(&mut self) -> Result<()> {
        if self.reading.context.has_at_least_once_sink {
            self.reading.context.attempt += 1;
        } else {
            self.tables = self.checkpoint.1.clone();
        }
        self.tables.values_mut().for_each(|table| table.is_described = false);
        self.reading.restore(&self.checkpoint.0)
    }

    pub fn resync(&mut self, pattern: &str, id: usize) -> Result<()> {
        self.reading.options["resync"] = json!([pattern]);
        self.reading.options["resync-id"] = json!(id.to_string());
        self.restore()
    }

    pub async fn until(
        &mut self,
        psql: &mut Psql,
        mut holds: impl FnMut(&Self, &mut Psql) -> Result<bool>,
    ) -> Result<()> {
        let deadline = Instant::now() + PATIENCE;
        while !holds(self, psql)? {
            ensure!(Instant::now() < deadline, "the condition never holds:\n{}", self.reading.log.text());
            self.step(psql).await?;
        }
        self.checkpoint();
        Ok(())
    }

    pub async fn until_logged(&mut self, psql: &mut Psql, text: &str) -> Result<()> {
        self.until(psql, |replica, _| Ok(replica.reading.log.text().contains(text))).await
    }

    pub async fn until_equal(&mut self, psql: &mut Psql, name: &str) -> Result<()> {
        let rows = psql.run(&format!("SELECT jsonb_strip_nulls(jsonb_object_agg(k, ARRAY[it])) FROM {name} it"))?;
        let rows: Rows = serde_json::from_str(&rows)?;
        self.until(psql, |replica, _| Ok(replica.tables.get(name).is_some_and(|table| table.visible == rows))).await
    }
}
