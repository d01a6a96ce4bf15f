//! Turns change events into the records of Debezium's topics: one topic for each table, and a key for each row.

use std::collections::{BTreeMap, HashMap};

use millrace_connector_api::change_events::{Change, Description, Event};
use millrace_kafka::{Writer, partition_of_key};
use serde_json::value::RawValue;

use crate::topic_name::check_topic_name;

/// Maximum number of tables whose keys are known.
pub const TABLES_MAX: usize = 10_000;

pub const NOT_DESCRIBED: &str = "the source has not sent the table's schema; set describe = true in the source";

/// A compacted topic refuses records without a key.
const NO_KEY: &[u8] = b"{}";

pub enum Route {
    /// To the partition of its key. A tombstone follows for a key that was deleted or changed, so that compaction
    /// removes it.
    Keyed { key: Vec<u8>, removed_key: Option<Vec<u8>> },
    /// A table without a key has its changes in the first partition, in their order.
    First,
    /// A truncate concerns the keys of every partition.
    All,
}

impl Route {
    /// Returns `None` if the event has no row with these key columns, and is no truncate.
    pub fn of(change: &Change<'_>, names: &[String]) -> Option<Self> {
        let (row, old_row) = match *change {
            Change::Insert(row) | Change::Delete(row) => (row, None),
            Change::Update { before, after } => (after, before),
            Change::Truncate => return Some(Self::All),
            Change::Describe(_) | Change::SnapshotEnd => return None,
        };
        if names.is_empty() {
            return Some(Self::First);
        }

        let key = key_of(row, names)?;
        let removed_key = if matches!(change, Change::Delete(_)) {
            Some(key.clone())
        } else {
            // A key change arrives as one update if the new row omits a large (TOAST) value.
            old_row.and_then(|row| key_of(row, names)).filter(|old_key| *old_key != key)
        };
        Some(Self::Keyed { key, removed_key })
    }

    /// Adds the records of an event. `all` has the producer's numbers of the topic's partitions, and is not empty.
    pub fn append(&self, writer: &mut Writer<'_>, all: &[usize], now: i64, event: &[u8]) {
        let (numbers, key) = match self {
            Self::Keyed { key, .. } => (&all[partition_of_key(key, all.len())..][..1], &key[..]),
            Self::First => (&all[..1], NO_KEY),
            Self::All => (all, NO_KEY),
        };

        for number in numbers {
            writer.append(*number, now, Some(key), Some(event), [].into_iter());
        }
        if let Self::Keyed { removed_key: Some(key), .. } = self {
            writer.append(all[partition_of_key(key, all.len())], now, Some(&key[..]), None, [].into_iter());
        }
    }
}

/// The tables of a sink without `pause-tables`.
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
        match change {
            Change::SnapshotEnd => Ok(None),
            Change::Truncate => Ok(Some((topic, Route::All))),
            Change::Describe(description) => {
                check_description(&description)?;
                if self.keys.len() >= TABLES_MAX {
                    return Err(format!("there are over {TABLES_MAX} tables"));
                }
                check_topic_name("topic-prefix", &topic)?;
                self.keys.insert(topic, description.key);
                Ok(None)
            }
            Change::Insert(_) | Change::Update { .. } | Change::Delete(_) => {
                let names = self.keys.get(&topic).ok_or(NOT_DESCRIBED)?;
                let route = Route::of(&change, names).ok_or("the change event has no key")?;
                Ok(Some((topic, route)))
            }
        }
    }
}

pub fn check_description(description: &Description) -> Result<(), &'static str> {
    if !description.snapshot.is_none() || description.columns.iter().any(|column| column.fill.is_some()) {
        return Err(
            "a topic cannot replace earlier rows; unset \"mark-snapshots\" and \"fill-defaults\" in the source",
        );
    }
    Ok(())
}

fn key_of(row: &str, names: &[String]) -> Option<Vec<u8>> {
    let mut members: BTreeMap<String, &RawValue> = serde_json::from_str(row).ok()?;
    members.retain(|name, _| names.contains(name));
    if members.len() < names.len() {
        return None;
    }
    serde_json::to_vec(&members).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_update_gets_a_tombstone_only_if_it_changes_the_key() {
        let mut topics = ChangeTopics::default();
        let mut route = |fields: &str| {
            let event = format!(r#"{{"source":{{"schema":"s","table":"t"}},{fields}}}"#);
            topics.route("db", event.as_bytes()).unwrap()
        };
        route(r#""op":"s","columns":[],"key":["k"]"#);

        for (before, expected) in [(r#"{"k":1}"#, Some(r#"{"k":1}"#)), (r#"{"k":2,"v":""}"#, None), ("null", None)] {
            let update = format!(r#""op":"u","before":{before},"after":{{"k":2,"v":"__debezium_unavailable_value"}}"#);
            let Some((_, Route::Keyed { removed_key, .. })) = route(&update) else { panic!("it has no key") };
            assert_eq!(removed_key.as_deref(), expected.map(str::as_bytes));
        }
    }
}
