//! One table of a sink with `pause-tables`: writes its records, and reports why it is paused or needs attention.

use std::sync::Arc;
use std::time::Duration;

use millrace_connector_api::change_events::{Change, UNAVAILABLE, has_unavailable};
use millrace_connector_api::{TableState, TableStatus, TaskLog};
use millrace_kafka::{Client, KafkaError, Producer, ResponseError, TopicPartition};
use tokio::time::Instant;

use crate::change_topics::Route;
use crate::remedies::explain;
use crate::table_states::{Problems, SavedTable};

/// How long the partitions of a topic are cached; Kafka's `metadata.max.age.ms`.
pub const PARTITIONS_KNOWN_FOR: Duration = Duration::from_secs(300);

pub struct Table {
    pub saved: SavedTable,
    /// The columns of the key, once the source has described the table to this attempt.
    pub key: Option<Vec<String>>,
    topic: String,
    known: Option<KnownTopic>,
    /// Whether partitions were added to the topic after the table's first record.
    has_unused_partitions: bool,
    client: Client,
    log: Arc<dyn TaskLog>,
    reported: Option<TableStatus>,
}

struct KnownTopic {
    /// By their numbers in the producer. Never empty.
    partitions: Vec<usize>,
    is_compacted: bool,
    since: Instant,
}

impl Table {
    pub fn new(saved: SavedTable, topic: String, client: Client, log: Arc<dyn TaskLog>) -> Self {
        Self { saved, key: None, topic, known: None, has_unused_partitions: false, client, log, reported: None }
    }

    pub fn is_paused(&self) -> bool {
        self.saved.problems.pause.is_some()
    }

    /// Forgets all problems, because the rows that follow replace the earlier ones.
    pub fn begin_snapshot(&mut self) {
        self.saved.problems = Problems::default();
        self.known = None;
        self.report();
    }

    /// Checks that the topic is empty, for a snapshot that no truncate precedes.
    pub async fn check_empty(&mut self) -> Result<(), KafkaError> {
        match self.client.has_records(&self.topic).await {
            Ok(has_records) => self.saved.problems.has_older_records = has_records,
            // The table pauses at its first row, if it ever gets one.
            Err(error) if error.is_about_topic() => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Writes the records of an event, unless compaction would lose data of it.
    pub async fn write(
        &mut self,
        producer: &Producer,
        change: &Change<'_>,
        event: &[u8],
        now: i64,
    ) -> Result<(), KafkaError> {
        let Some(route) = Route::of(change, self.key.as_deref().unwrap_or_default()) else {
            self.pause("a change event lacks a column of the key. Publish all columns of the key, and exclude none");
            return Ok(());
        };
        let known = match &self.known {
            Some(known) if known.since.elapsed() < PARTITIONS_KNOWN_FOR => known,
            _ => {
                let found = Box::pin(self.look_up(producer)).await?;
                self.known.insert(found)
            }
        };

        let has_placeholder = matches!(change, Change::Update { after, .. } if has_unavailable(after));
        if known.is_compacted && matches!(route, Route::First) {
            self.pause(&format!(
                "the table has no key, so the compacted topic \"{}\" would keep only its last change. Add a primary \
                 key, or set the topic's cleanup.policy to delete",
                self.topic
            ));
        } else if known.is_compacted && has_placeholder {
            self.pause(&format!(
                "an update omits a large (TOAST) value, which the compacted topic \"{}\" would lose. Set the table's \
                 REPLICA IDENTITY FULL",
                self.topic
            ));
        } else {
            route.append(&mut producer.writer(), &known.partitions, now, event);
            if has_placeholder && !self.saved.problems.has_placeholders {
                self.saved.problems.has_placeholders = true;
                self.report();
            }
        }
        Ok(())
    }

    async fn look_up(&mut self, producer: &Producer) -> Result<KnownTopic, KafkaError> {
        // Creating a topic again would hide that its records were deleted.
        let found = self.client.await_topic(&self.topic, self.known.is_none()).await?;
        let is_compacted = match self.client.is_compacted(&self.topic).await {
            // Writing needs no permission to read the configuration. Without it, the user gets only warnings.
            Err(KafkaError::Refused { .. } | KafkaError::Unsupported { .. }) => false,
            answer => answer?,
        };

        // With more partitions, a key's changes and tombstone would no longer follow its earlier records.
        let available = found.partitions.len();
        let used = self.saved.partitions.unwrap_or(available).min(available);
        self.saved.partitions = Some(used);
        self.has_unused_partitions = used < available;
        self.report();

        let topic: Arc<str> = Arc::from(self.topic.as_str());
        let mut writer = producer.writer();
        let number = |partition| writer.number(&TopicPartition { topic: Arc::clone(&topic), partition });
        let partitions = found.partitions.into_iter().take(used).map(number).collect();
        Ok(KnownTopic { partitions, is_compacted, since: Instant::now() })
    }

    /// Pauses the table for an error that [concerns only its topic](KafkaError::is_about_topic).
    pub fn pause_for(&mut self, error: &KafkaError) {
        let usual_remedy = explain(error.clone()).remedy().unwrap_or_default();
        let remedy = match error {
            KafkaError::NoTopic { .. } => {
                "create the topic. If Kafka refuses because another topic's name differs only in dots and underscores, \
                 rename or exclude the table"
            }
            KafkaError::Refused { code: ResponseError::TopicAuthorizationFailed, .. } => {
                "grant the Kafka user Write on the topic, and create the topic if it is missing"
            }
            _ => &usual_remedy,
        };
        self.pause(&format!("{error}. To fix this, {remedy}"));
    }

    pub fn pause(&mut self, reason: &str) {
        if !self.is_paused() {
            self.saved.problems.pause = Some(format!("{reason}. Then resync the table (mirror: --resync)"));
            self.report();
        }
    }

    /// Shows and logs the table's status, if it has changed.
    pub fn report(&mut self) {
        let name = format!("{}.{}", self.saved.schema, self.saved.table);
        let status = self.status(&name);
        if status == self.reported {
            return;
        }

        if let Some(TableStatus { detail, .. }) = &status {
            let state = if self.is_paused() { " is paused" } else { "" };
            self.log.warn(&format!("the table {name}{state}: {detail}"));
        }
        self.log.table_status(&name, status.clone());
        self.reported = status;
    }

    fn status(&self, name: &str) -> Option<TableStatus> {
        let Problems { pause, has_older_records, has_placeholders } = &self.saved.problems;
        if let Some(reason) = pause {
            return Some(TableStatus { state: TableState::Paused, detail: reason.clone() });
        }

        let mut notes = Vec::new();
        if !self.topic.ends_with(name) {
            notes.push(format!("its topic is \"{}\"", self.topic));
        }
        if *has_older_records {
            notes.push(
                "the topic was not empty before the first snapshot, so consumers may see rows that the table does not \
                 have (unless several sources share the topic, replace them with the mirror's --resync or --overwrite)"
                    .to_owned(),
            );
        }
        if *has_placeholders {
            notes.push(format!(
                "updates have {UNAVAILABLE} in place of large (TOAST) values, which compaction would lose (to get whole \
                 rows, set the table's REPLICA IDENTITY FULL and resync it)"
            ));
        }
        if self.has_unused_partitions {
            notes.push("the topic's added partitions stay empty, so that no key moves to another partition".to_owned());
        }
        if self.key.as_ref().is_some_and(Vec::is_empty) {
            notes.push("the table has no key, so its topic must not be compacted".to_owned());
        }
        (!notes.is_empty()).then(|| TableStatus { state: TableState::Streaming, detail: notes.join("; ") })
    }
}
