//! Finds change events that are valid one by one, and yet may leave wrong rows in a sink's tables.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::change_events::{Change, Event};
use crate::sink::TaskLog;

/// Maximum number of tables whose keys are remembered. Further ones get only the warning.
const TABLES_MAX: usize = 10_000;

/// Events do not say whether their key can change, or whether databases are shards of one. So these only warn, once each.
const UNKNOWN_KEY: &str = "an update has no old row. If \"key\" differs from the source table's key, an update of \
                           those columns leaves a stale row in the target. Set REPLICA IDENTITY FULL on the source \
                           table";
const SEVERAL_DATABASES: &str = "the events come from several databases. Source tables with the same name share one \
                                 target table, where rows with equal keys overwrite each other. Use a separate sink \
                                 for each database";

pub struct EventCheck {
    /// The key that the sink's options state.
    key: Vec<String>,
    log: Arc<dyn TaskLog>,
    /// The schemas and names of the tables whose described keys lack a column of that.
    keyed_otherwise: BTreeSet<[String; 2]>,
    database: Option<String>,
    warnings: BTreeSet<&'static str>,
}

impl EventCheck {
    pub fn new(key: Vec<String>, log: Arc<dyn TaskLog>) -> Self {
        Self { key, log, keyed_otherwise: BTreeSet::new(), database: None, warnings: BTreeSet::new() }
    }

    /// Fails with the reason why an event cannot be applied.
    pub fn check(&mut self, Event { source, change }: &Event<'_>) -> Result<(), String> {
        if let Some(database) = source.db
            && self.database.get_or_insert_with(|| database.get().to_owned()) != database.get()
        {
            self.warn(SEVERAL_DATABASES);
        }
        let table = || [source.schema.to_string(), source.table.to_string()];
        match change {
            Change::Describe(description) if self.key.iter().all(|name| description.key.contains(name)) => {
                self.keyed_otherwise.remove(&table());
            }
            Change::Describe(_) if self.keyed_otherwise.len() < TABLES_MAX => {
                self.keyed_otherwise.insert(table());
            }
            Change::Update { before: None, .. } if !self.key.is_empty() => {
                if !self.keyed_otherwise.is_empty() && self.keyed_otherwise.contains(&table()) {
                    return Err(format!(
                        "an update of {} has no old row, and \"key\" is not its key; set REPLICA IDENTITY FULL on the \
                         source table",
                        table().join(".")
                    ));
                }
                self.warn(UNKNOWN_KEY);
            }
            _ => {}
        }
        Ok(())
    }

    fn warn(&mut self, text: &'static str) {
        if self.warnings.insert(text) {
            self.log.warn(text);
        }
    }
}
