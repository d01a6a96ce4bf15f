//! Turns change events into the records of Debezium's topics: one topic for each table, and a key for each row.

use std::collections::{BTreeMap, HashMap};

use millrace_connector_api::change_events::{Change, Event};
use serde_json::value::RawValue;

use crate::topic_name::check_topic_name;

/// Maximum number of tables whose keys are known.
const TABLES_MAX: usize = 10_000;

/// A compacted topic refuses records without a key.
pub const NO_KEY: &[u8] = b"{}";

pub enum Route {
    /// To the partition of its key. A tombstone follows a delete, so that compaction removes the key.
    Keyed { key: Vec<u8>, is_delete: bool },
    /// A table without a key has its changes in the first partition, in their order.
    First,
    /// A truncate concerns the keys of every partition.
    All,
}

#[derive(Default)]
pub struct ChangeTopics {
    /// The columns of the key, by topic.
    keys: HashMap<String, Vec<String>>,
}

impl ChangeTopics {
    /// Returns the topic of an event, and its place there, unless it changes no row.
    pub fn route(&mut self, prefix: &str, record: &[u8]) -> Result<Option<(String, Route)>, String> {
        let Some(Event { source, change }) = Event::parse(record)? else { return Ok(None) };
        let topic = format!("{prefix}.{}.{}", source.schema, source.table);
        let (row, is_delete) = match change {
            Change::Insert(row) | Change::Update { after: row, .. } => (row, false),
            Change::Delete(row) => (row, true),
            Change::Truncate => return Ok(Some((topic, Route::All))),
            Change::Describe(_) if self.keys.len() >= TABLES_MAX => {
                return Err(format!("there are over {TABLES_MAX} tables"));
            }
            Change::Describe(description) => {
                check_topic_name("topic-prefix", &topic)?;
                self.keys.insert(topic, description.key);
                return Ok(None);
            }
        };
        let names = self
            .keys
            .get(&topic)
            .ok_or("the source has not sent the table's schema; set describe = true in the source")?;
        if names.is_empty() {
            return Ok(Some((topic, Route::First)));
        }
        let mut members: BTreeMap<String, &RawValue> = serde_json::from_str(row).map_err(|error| error.to_string())?;
        members.retain(|name, _| names.contains(name));
        let key = serde_json::to_vec(&members)
            .ok()
            .filter(|_| members.len() == names.len())
            .ok_or("the change event has no key")?;
        Ok(Some((topic, Route::Keyed { key, is_delete })))
    }
}
