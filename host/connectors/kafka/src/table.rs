//! One table of a sink with `pause-tables`: writes its records, and reports why it is paused or needs attention.

use std::sync::Arc;
use std::time::Duration;

use millrace_connector_api::change_events::{Change, UNAVAILABLE, has_unavailable};
use millrace_connector_api::{TableState, TableStatus, TaskLog};
use millrace_kafka::{Client, KafkaError, LogId, Producer, ResponseError, TOPIC_WAIT, Topic, TopicPartition};
use tokio::time::Instant;

use crate::change_topics::Route;
use crate::remedies::explain;
use crate::table_states::{Problems, SavedTable};
use crate::written_topic::{FoundTopic, WrittenTopic};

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
    /// Whether the topic may have records of the table that `saved` does not mention, as after release 0.4.
    may_have_unlisted_records: bool,
    /// Since when every answer of the brokers has said that the topic does not exist.
    missing_since: Option<Instant>,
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
        Self {
            saved,
            key: None,
            topic,
            known: None,
            has_unused_partitions: false,
            may_have_unlisted_records: true,
            missing_since: None,
            client,
            log,
            reported: None,
        }
    }

    pub fn is_paused(&self) -> bool {
        self.saved.problems.pause.is_some()
    }

    /// Forgets all problems and accepts any topic, because the rows that follow replace the earlier ones.
    pub fn begin_snapshot(&mut self) {
        self.saved.problems = Problems::default();
        self.saved.topic = None;
        self.known = None;
        self.may_have_unlisted_records = false;
        self.missing_since = None;
        self.report();
    }

    /// Returns whether the loss of the topic would matter. A table that the source has not described to this attempt
    /// was dropped or excluded, so its topic may be deleted.
    pub fn watches_topic(&self) -> bool {
        let may_have_records = self.saved.topic.is_some() || self.may_have_unlisted_records;
        may_have_records && self.key.is_some() && !self.is_paused()
    }

    /// Returns whether [`Self::note_found`] needs the offsets of the topic with these ids.
    pub fn needs_offsets(&self, log: &LogId) -> bool {
        self.saved.topic.as_ref().is_none_or(|written| written.needs_offsets(log))
    }

    /// Pauses the table if the topic that the brokers have found is not the one with its records.
    pub fn note_found(&mut self, found: &FoundTopic) {
        self.missing_since = None;
        let is_adoptable = std::mem::take(&mut self.may_have_unlisted_records) && found.end_sum > Some(0);

        match &mut self.saved.topic {
            Some(written) if written.is_replaced_by(found) => {
                self.pause_for(&KafkaError::TopicReplaced { topic: self.topic.clone() });
            }
            Some(written) => written.update(found),
            None if is_adoptable => self.saved.topic = Some(WrittenTopic::new(found)),
            None => {}
        }
    }

    /// Pauses the table once the brokers have denied its topic for longer than they do after their start.
    pub fn note_missing(&mut self, now: Instant) {
        self.may_have_unlisted_records = false;

        let missing_for = now - *self.missing_since.get_or_insert(now);
        if self.saved.topic.is_some() && missing_for >= TOPIC_WAIT {
            self.pause_for(&KafkaError::NoTopic { topic: self.topic.clone() });
        }
    }

    /// Restarts the wait for a missing topic, because the brokers may be restarting.
    pub fn note_no_answer(&mut self) {
        self.missing_since = None;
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
            if let Some(written) = &mut self.saved.topic {
                written.count_record();
            }
            if has_placeholder && !self.saved.problems.has_placeholders {
                self.saved.problems.has_placeholders = true;
                self.report();
            }
        }
        Ok(())
    }

    async fn look_up(&mut self, producer: &Producer) -> Result<KnownTopic, KafkaError> {
        // Only the first record may create the topic. Later, a missing topic means that records were deleted.
        let is_first_record = self.saved.topic.is_none();
        let found = self.client.await_topic(&self.topic, is_first_record).await?;
        self.identify(&found).await?;

        let is_compacted = match self.client.is_compacted(&self.topic).await {
            // Writing needs no permission to read the configuration. Without it, the user gets only warnings.
            Err(KafkaError::Refused { .. } | KafkaError::Unsupported { .. }) => false,
            answer => answer?,
        };

        // With more partitions, a key's changes and tombstone would no longer follow its earlier records.
        let available = found.partitions.len();
        let mut used = self.saved.partitions.unwrap_or(available).min(available);
        // A snapshot into an empty topic, such as a recreated one, has no earlier records to follow.
        if is_first_record && used < available && !self.client.has_records(&self.topic).await? {
            used = available;
        }
        self.saved.partitions = Some(used);
        self.has_unused_partitions = used < available;
        self.report();

        let topic: Arc<str> = Arc::from(self.topic.as_str());
        let mut writer = producer.writer();
        let number = |partition| writer.number(&TopicPartition { topic: Arc::clone(&topic), partition });
        let partitions = found.partitions.into_iter().take(used).map(number).collect();
        Ok(KnownTopic { partitions, is_compacted, since: Instant::now() })
    }

    /// Remembers the topic that gets the table's first record, and fails if a later record would go to another one.
    async fn identify(&mut self, topic: &Topic) -> Result<(), KafkaError> {
        let mut found = FoundTopic { log: topic.log.clone(), end_sum: None };

        // Once this attempt has written records, some of them may not have their offsets yet.
        let has_written = self.known.is_some();
        if !has_written && self.saved.topic.as_ref().is_some_and(|written| written.needs_offsets(&topic.log)) {
            found.end_sum = self.client.end_sums(std::slice::from_ref(topic)).await?.pop();
        }

        let written = self.saved.topic.get_or_insert_with(|| WrittenTopic::new(&found));
        if written.is_replaced_by(&found) {
            return Err(KafkaError::TopicReplaced { topic: self.topic.clone() });
        }
        written.update(&found);
        Ok(())
    }

    /// Pauses the table for an error that [concerns only its topic](KafkaError::is_about_topic).
    pub fn pause_for(&mut self, error: &KafkaError) {
        if matches!(error, KafkaError::TopicReplaced { .. }) {
            self.pause_with(format!("{error}. To fill it again, resync the table (`millrace mirror resync`)"));
            return;
        }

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
        self.pause_with(format!("{reason}. Then resync the table (`millrace mirror resync`)"));
    }

    fn pause_with(&mut self, detail: String) {
        if !self.is_paused() {
            self.saved.problems.pause = Some(detail);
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
                 have (unless several sources share the topic, replace them with `millrace mirror resync`)"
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
