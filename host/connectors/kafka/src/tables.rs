//! The tables of a sink with `pause-tables`: passes each event to its table, and resumes a table at its next snapshot.
//!
//! Invariant: a checkpoint that covers a discarded record also says that its table is paused, unless a new snapshot of
//! the table has begun since. The producer reports refusals late, so it is flushed before both.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use millrace_connector_api::change_events::{Change, Description, Event, Source};
use millrace_connector_api::{BadRecords, ConnectorError, SinkContext, TaskLog, now_ms};
use millrace_kafka::{Client, Producer};
use millrace_wire::{BatchView, Row};
use serde_json::Value;

use crate::change_topics::{NOT_DESCRIBED, TABLES_MAX, check_description};
use crate::remedies::explain;
use crate::table::Table;
use crate::table_states::{self, Problems, SavedTable};
use crate::topic_check::TopicCheck;
use crate::topic_name::topic_of_table;

pub struct Tables {
    prefix: String,
    by_topic: HashMap<String, Table>,
    topic_check: TopicCheck,
    client: Client,
    log: Arc<dyn TaskLog>,
}

impl Tables {
    pub fn new(
        prefix: String,
        restored: Vec<SavedTable>,
        client: Client,
        context: &SinkContext,
    ) -> Result<Self, ConnectorError> {
        // A table's events have to reach the subtask that has its state, whatever the partitioning of the input is.
        if context.parallelism > 1 {
            let reason = "option \"pause-tables\": it needs a sink with parallelism 1".to_owned();
            return Err(ConnectorError::Options { kind: "sink", connector: "kafka", reason });
        }

        let mut tables = Self {
            prefix,
            by_topic: HashMap::new(),
            topic_check: TopicCheck::default(),
            client,
            log: Arc::clone(&context.log),
        };
        for saved in restored {
            tables.find_or_add(saved).report();
        }
        Ok(tables)
    }

    fn find_or_add(&mut self, saved: SavedTable) -> &mut Table {
        let entry = self.by_topic.entry(topic_of_table(&self.prefix, &saved.schema, &saved.table));
        entry.or_insert_with_key(|topic| Table::new(saved, topic.clone(), self.client.clone(), Arc::clone(&self.log)))
    }

    pub async fn write(
        &mut self,
        producer: &Producer,
        batch: &BatchView,
        bad_records: &BadRecords,
    ) -> Result<(), ConnectorError> {
        producer.ready().await.map_err(explain)?;
        self.pause_refused(producer);

        let now = now_ms();
        for Row { payload, .. } in batch.rows() {
            match Event::parse(payload) {
                Ok(None | Some(Event { change: Change::SnapshotEnd, .. })) => {}
                Ok(Some(Event { source, change: Change::Describe(description) })) => {
                    self.describe(producer, &source, description).await?;
                }
                Ok(Some(event)) => self.write_event(producer, &event, payload, now).await?,
                Err(reason) => bad_records.add(payload, None, bad_event(&reason))?,
            }
        }
        Ok(())
    }

    async fn describe(
        &mut self,
        producer: &Producer,
        source: &Source<'_>,
        description: Description,
    ) -> Result<(), ConnectorError> {
        check_description(&description).map_err(bad_event)?;
        if self.by_topic.len() >= TABLES_MAX {
            return Err(ConnectorError::Limit {
                what: "the Kafka sink has seen too many tables".to_owned(),
                limit: TABLES_MAX as u64,
                remedy: "exclude short-lived tables. If the error persists, start a new job (mirror: --overwrite)",
            });
        }
        if description.first {
            self.flush(producer).await?;
        }

        let table = self.find_or_add(SavedTable {
            schema: source.schema.to_string(),
            table: source.table.to_string(),
            problems: Problems::default(),
            partitions: None,
            topic: None,
        });
        if !check_owner(table, source) {
            return Ok(());
        }

        table.key = Some(description.key);
        if description.first {
            table.begin_snapshot();
            table.check_empty().await.map_err(explain)?;
        }
        table.report();
        Ok(())
    }

    async fn write_event(
        &mut self,
        producer: &Producer,
        Event { source, change }: &Event<'_>,
        payload: &[u8],
        now: i64,
    ) -> Result<(), ConnectorError> {
        let begins_snapshot = matches!(change, Change::Truncate) && is_of_snapshot(payload);
        if begins_snapshot {
            self.flush(producer).await?;
        }

        let topic = topic_of_table(&self.prefix, &source.schema, &source.table);
        let table = self.by_topic.get_mut(&topic).ok_or_else(|| bad_event(NOT_DESCRIBED))?;
        if check_owner(table, source) && begins_snapshot {
            table.begin_snapshot();
        }
        if table.is_paused() {
            return Ok(());
        }
        if table.key.is_none() {
            return Err(bad_event(NOT_DESCRIBED));
        }

        match table.write(producer, change, payload, now).await {
            Err(error) if error.is_about_topic() => table.pause_for(&error),
            written => written.map_err(explain)?,
        }
        Ok(())
    }

    fn pause_refused(&mut self, producer: &Producer) {
        for (topic, error) in producer.take_refused_topics() {
            if let Some(table) = self.by_topic.get_mut(&*topic) {
                table.pause_for(&error);
            }
        }
    }

    /// Waits until each record is stored, or its table is paused.
    pub async fn flush(&mut self, producer: &Producer) -> Result<(), ConnectorError> {
        producer.flush().await.map_err(explain)?;
        self.pause_refused(producer);
        Ok(())
    }

    /// Pauses the tables whose topics were deleted or replaced, if a check is due. Call [`Self::flush`] first.
    pub async fn check_topics(&mut self) {
        self.topic_check.run_if_due(&self.client, &mut self.by_topic).await;
    }

    /// Returns the states for a checkpoint. Call [`Self::flush`] first.
    pub fn committable(&self) -> Result<Option<Bytes>, ConnectorError> {
        let all = self.by_topic.values().map(|table| &table.saved);
        let has_state = |saved: &&SavedTable| {
            saved.partitions.is_some() || saved.topic.is_some() || saved.problems != Problems::default()
        };
        table_states::encode(&all.filter(has_state).collect::<Vec<_>>())
    }
}

/// Returns whether an event is of this table, and otherwise pauses the topic. Tables share one only if their names
/// differ just in quoting, as `"a.b".c` and `a."b.c"` do. The source reports such tables under one name too.
fn check_owner(table: &mut Table, source: &Source<'_>) -> bool {
    let is_owner = table.saved.schema == source.schema && table.saved.table == source.table;
    if !is_owner {
        table.pause(&format!("the table {:?}.{:?} has the same topic. Rename it", source.schema, source.table));
    }
    is_owner
}

/// Tells the truncate that precedes a new snapshot from one that the application has run.
fn is_of_snapshot(event: &[u8]) -> bool {
    serde_json::from_slice::<Value>(event).is_ok_and(|event| event["source"]["snapshot"] == "true")
}

fn bad_event(reason: &str) -> ConnectorError {
    ConnectorError::Service {
        message: format!("a record cannot be written to Kafka: {reason}"),
        remedy: "connect the sink to the change events of a `postgres` source",
    }
}
