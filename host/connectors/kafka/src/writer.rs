//! Writes rows to Kafka.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::{BadRecords, ConnectorError, Sink, SinkContext, TaskLog, now_ms};
use millrace_connector_net::Encoder;
use millrace_kafka::{Client, KafkaError, Producer, TopicPartition, Writer, partition_of_key};
use millrace_types::{CheckpointId, EventTime, SnapshotKind};
use millrace_wire::{BatchView, Row};
use tokio::time::Instant;

use crate::change_topics::ChangeTopics;
use crate::columns::{self, Parts};
use crate::losses::Loss;
use crate::outage_watch::OutageWatch;
use crate::remedies::explain;
use crate::rewriting::rewrite;
use crate::sink_options::{Guarantee, Partitioner, SinkOptions};
use crate::table::PARTITIONS_KNOWN_FOR;
use crate::table_states;
use crate::tables::Tables;
use crate::transactions::Transactions;

/// Maximum number of cached topics, since records may name any number of them.
const TOPICS_MAX: usize = 10_000;

/// Writes rows.
pub struct KafkaWriter {
    options: SinkOptions,
    client: Client,
    producer: Producer,
    /// `None` if records are visible at once.
    transactions: Option<Transactions>,
    checkpointed: bool,
    subtask: u32,
    /// The partitions of each topic, by their numbers in the producer.
    topics: BTreeMap<String, Vec<usize>>,
    /// When `topics` was last emptied.
    topics_since: Instant,
    /// Selects the partition of records without keys.
    turn: usize,
    /// For keys and values; `None` where the application's are written unchanged.
    encoders: [Option<Encoder>; 2],
    /// Buffers for the encoded key and value.
    encoded: [Vec<u8>; 2],
    change_topics: ChangeTopics,
    /// With `pause-tables`, this replaces `topics` and `change_topics`.
    tables: Option<Tables>,
    bad_records: BadRecords,
    log: Arc<dyn TaskLog>,
    _outage_watch: Option<OutageWatch>,
}

impl KafkaWriter {
    pub async fn open(options: SinkOptions, mut context: SinkContext) -> Result<Self, ConnectorError> {
        let saved_tables = match &mut context.restored {
            Some(restored) => table_states::take(&mut restored.committables)?,
            None => Vec::new(),
        };
        let context = &context;

        let encoders = options.encoders(&context.policy, true).await?;
        let client = options.properties.client(&context.policy)?;

        // The watch starts before the first request, since a restart during an outage waits for that request. Only one
        // subtask reports, because the gauges of all subtasks are added up.
        let reports_outages = options.topic_prefix.is_some() && context.subtask == 0;
        let outage_watch = reports_outages.then(|| OutageWatch::start(&client, &context.log));
        client.discover_brokers().await.map_err(explain)?;
        let producer = Producer::new(client.clone(), options.producer_settings());

        // Turning the option off must not resume a table that has missed changes.
        let pauses_tables = options.pause_tables || saved_tables.iter().any(|saved| saved.problems.pause.is_some());
        let tables = match options.topic_prefix.clone() {
            Some(prefix) if pauses_tables => Some(Tables::new(prefix, saved_tables, client.clone(), context)?),
            _ => None,
        };

        let (transactions, aborted) = match options.guarantee {
            Guarantee::ExactlyOnce => {
                let (transactions, aborted) = Transactions::open(client.clone(), options.clone(), context).await?;
                (Some(transactions), aborted)
            }
            Guarantee::AtLeastOnce => {
                producer.without_transactions().await.map_err(explain)?;
                // The snapshot may be from before the guarantee was changed.
                let had_transactions = context.lineage.is_some()
                    || context.restored.as_ref().is_some_and(|restored| !restored.committables.is_empty());
                if had_transactions {
                    (None, Transactions::open(client.clone(), options.clone(), context).await?.1)
                } else {
                    (None, Vec::new())
                }
            }
        };

        // Otherwise a job whose topic is missing would look healthy until its first record.
        if let Some(topic) = options.topic.as_deref().filter(|topic| !topic.is_empty()) {
            check_topic(&client, topic).await.map_err(explain)?;
        }

        let mut writer = Self {
            options,
            client,
            producer,
            transactions,
            checkpointed: context.checkpointed,
            subtask: context.subtask,
            topics: BTreeMap::new(),
            topics_since: Instant::now(),
            // Subtasks start with different partitions.
            turn: context.subtask as usize,
            encoders,
            encoded: Default::default(),
            change_topics: ChangeTopics::default(),
            tables,
            bad_records: BadRecords::default(),
            log: Arc::clone(&context.log),
            _outage_watch: outage_watch,
        };
        if let Err(error) = writer.write_again(&aborted).await {
            writer.abort().await;
            return Err(error);
        }
        Ok(writer)
    }

    /// Writes the records of aborted transactions again, before all others.
    async fn write_again(&mut self, aborted: &[Loss]) -> Result<(), ConnectorError> {
        for loss in aborted {
            loss.log(None, &*self.log);
            self.begin().await?;
            rewrite(&self.client, &self.producer, loss).await?;
            self.log.line(&format!("wrote these {} records again", loss.written.records));
        }

        // The tables of these records are not known yet, so a refusal of them still has to fail the job.
        if self.tables.is_some() {
            self.flush().await?;
            self.producer.isolate_topics();
        }
        Ok(())
    }

    /// Begins a transaction, if the next record needs one.
    async fn begin(&mut self) -> Result<(), ConnectorError> {
        if let Some(transactions) = &mut self.transactions
            && let Some(transaction) = transactions.begin().await?
        {
            self.producer.write_in(transaction);
        }
        Ok(())
    }

    /// Waits until all records are stored.
    async fn flush(&mut self) -> Result<(), ConnectorError> {
        match &mut self.tables {
            Some(tables) => tables.flush(&self.producer).await?,
            None => self.producer.flush().await.map_err(explain)?,
        }

        let replaced = self.producer.take_replaced_timestamps();
        if replaced > 0 {
            self.log.line(&format!(
                "{replaced} records were written with the current time, because their timestamps lie further in the \
                 future than the topic's message.timestamp.after.max.ms allows"
            ));
        }
        Ok(())
    }

    /// Fetches the partitions of a topic, unless they are cached.
    async fn learn(&mut self, name: &str) -> Result<(), ConnectorError> {
        if self.topics.contains_key(name) {
            return Ok(());
        }
        if self.topics.len() >= TOPICS_MAX {
            self.topics.clear();
        }
        let found = self.client.await_topic(name, true).await.map_err(explain)?;
        let topic: Arc<str> = Arc::from(name);
        let mut writer = self.producer.writer();
        let number = |partition| writer.number(&TopicPartition { topic: Arc::clone(&topic), partition });
        let numbers = found.partitions.into_iter().map(number).collect();
        drop(writer);
        self.topics.insert(name.to_owned(), numbers);
        Ok(())
    }

    /// Returns the partition for a record without a key, or whose key is ignored.
    fn partition_without_key(&self, partitions: &[usize]) -> usize {
        let chosen = match self.options.partitioner {
            Partitioner::Fixed => self.subtask as usize,
            Partitioner::Key => self.turn,
        };
        chosen % partitions.len().max(1)
    }

    /// Returns the parts of a row's record, whose key and value may be in the buffers.
    fn parts<'a>(&self, row: &'a [u8], encoded: &'a mut [Vec<u8>; 2]) -> Result<Parts<'a>, ConnectorError> {
        let mut parts = if self.options.fields.is_empty() {
            Parts { value: Some(row), ..Parts::default() }
        } else {
            columns::read(&self.options.fields, row).map_err(|reason| bad_record(&reason))?
        };
        for ((part, encoder), buffer) in [&mut parts.key, &mut parts.value].into_iter().zip(&self.encoders).zip(encoded)
        {
            if let Some((encoder, json)) = encoder.as_ref().zip(*part) {
                buffer.clear();
                encoder.encode(json, buffer).map_err(|reason| bad_record(&reason))?;
                *part = Some(buffer);
            }
        }
        Ok(parts)
    }

    async fn write_changes(&mut self, prefix: &str, batch: &BatchView) -> Result<(), ConnectorError> {
        self.producer.ready().await.map_err(explain)?;
        let now = now_ms();
        for Row { payload, .. } in batch.rows() {
            let (topic, route) = match self.change_topics.route(prefix, payload) {
                Ok(Some(routed)) => routed,
                Ok(None) => continue,
                Err(reason) => {
                    self.bad_records.add(payload, None, bad_record(&reason))?;
                    continue;
                }
            };
            self.learn(&topic).await?;
            let all = self.topics.get(&topic).filter(|all| !all.is_empty());
            let all = all.ok_or_else(|| bad_record(&format!("topic \"{topic}\" has no partitions")))?;
            route.append(&mut self.producer.writer(), all, now, payload);
        }
        Ok(())
    }

    /// Writes rows up to the first one whose topic is not cached. Returns the number of rows written, and that topic.
    fn write_known<'a>(
        &self,
        rows: impl Iterator<Item = Row<'a>>,
        encoded: &mut [Vec<u8>; 2],
        writer: &mut Writer<'_>,
    ) -> Result<(usize, Option<String>), ConnectorError> {
        let now = now_ms();
        let mut written = 0;
        // Few applications name the topic in each record.
        let usual = self.options.topic.as_deref().and_then(|topic| self.topics.get(topic));
        if self.encoders.iter().all(Option::is_none)
            && self.options.fields.is_empty()
            && let Some(number) = usual.and_then(|topic| topic.get(self.partition_without_key(topic)))
        {
            // The most common case: each row is a value.
            let values = rows.map(|row| (time_of(&row).unwrap_or(now), row.payload)).inspect(|_| written += 1);
            writer.append_values(*number, values);
            return Ok((written, None));
        }
        for row in rows {
            let parts = match self.parts(row.payload, encoded) {
                Ok(parts) => parts,
                Err(error) => {
                    self.bad_records.add(row.payload, None, error)?;
                    written += 1;
                    continue;
                }
            };
            let topic = parts.topic.or(self.options.topic.as_deref()).unwrap_or_default();
            let known = parts.topic.map_or(usual, |topic| self.topics.get(topic));
            let Some(known) = known else { return Ok((written, Some(topic.to_owned()))) };
            let number = match (parts.partition, parts.key, self.options.partitioner) {
                (Some(partition), _, _) => usize::try_from(partition).unwrap_or(usize::MAX),
                (None, Some(key), Partitioner::Key) => partition_of_key(key, known.len()),
                (None, _, _) => self.partition_without_key(known),
            };
            let number = known.get(number).ok_or_else(|| {
                bad_record(&format!(
                    "topic \"{topic}\" has {} partitions, but the record specifies partition {number}",
                    known.len()
                ))
            })?;
            let timestamp = parts.timestamp.or_else(|| time_of(&row)).unwrap_or(now);
            writer.append(*number, timestamp, parts.key, parts.value, parts.headers.iter().copied());
            // A timestamp that the record itself states is data: it is stored or refused, never replaced.
            if parts.timestamp.is_some_and(|stated| stated > now) {
                writer.pin_timestamp(*number);
            }
            written += 1;
        }
        Ok((written, None))
    }
}

/// Fails unless the topic exists or the brokers create it.
async fn check_topic(client: &Client, topic: &str) -> Result<(), KafkaError> {
    let is_missing = client.existing_topics(Some(&[topic.to_owned()])).await?.is_empty();
    if is_missing && client.creates_topics().await != Some(true) {
        client.await_topic(topic, true).await?;
    }
    Ok(())
}

/// Returns the timestamp of a row. Rows emitted at the end of input have no real timestamp.
fn time_of(row: &Row<'_>) -> Option<i64> {
    row.timestamp.filter(|at| (0..EventTime::MAX).contains(at))
}

fn bad_record(reason: &str) -> ConnectorError {
    ConnectorError::Service {
        message: format!("a record cannot be written to Kafka: {reason}"),
        remedy: "fix the records upstream of the sink, or correct the topic's schema or the option \"fields\" (SQL: \
                 the table's columns)",
    }
}

#[async_trait]
impl Sink for KafkaWriter {
    fn skip_bad_records(&mut self, into: BadRecords) {
        self.bad_records = into;
    }

    async fn write(&mut self, batch: &BatchView) -> Result<(), ConnectorError> {
        if batch.is_empty() {
            return Ok(());
        }
        self.begin().await?;
        if let Some(tables) = &mut self.tables {
            return Box::pin(tables.write(&self.producer, batch, &self.bad_records)).await;
        }
        if self.topics_since.elapsed() >= PARTITIONS_KNOWN_FOR {
            self.topics.clear();
            self.topics_since = Instant::now();
        }
        if let Some(prefix) = self.options.topic_prefix.clone() {
            return self.write_changes(&prefix, batch).await;
        }
        if let Some(topic) = self.options.topic.clone() {
            self.learn(&topic).await?;
        }
        let mut written = 0;
        let mut encoded = std::mem::take(&mut self.encoded);
        loop {
            self.producer.ready().await.map_err(explain)?;
            let unknown = {
                let mut writer = self.producer.writer();
                let (more, unknown) = self.write_known(batch.rows().skip(written), &mut encoded, &mut writer)?;
                written += more;
                unknown
            };
            match unknown {
                Some(topic) => self.learn(&topic).await?,
                None => break,
            }
        }
        self.encoded = encoded;
        self.turn += 1;
        Ok(())
    }

    fn transactional(&self) -> bool {
        self.checkpointed && self.transactions.is_some()
    }

    fn lineage(&self) -> Option<String> {
        self.transactions.as_ref().map(Transactions::lineage)
    }

    async fn prepare(&mut self, _checkpoint: CheckpointId, _kind: SnapshotKind) -> Result<Vec<Bytes>, ConnectorError> {
        self.flush().await?;

        let mut committables = Vec::new();
        if let Some(transactions) = &mut self.transactions {
            transactions.sweep(false).await;
            committables = transactions.prepare(self.producer.spans()).await?;
        }
        if let Some(tables) = &mut self.tables {
            Box::pin(tables.check_topics()).await;
            committables.extend(tables.committable()?);
        }
        Ok(committables)
    }

    async fn commit(&mut self, committables: &[Bytes]) -> Result<(), ConnectorError> {
        match &mut self.transactions {
            Some(transactions) => transactions.commit(committables).await,
            None => Ok(()),
        }
    }

    async fn finish(&mut self) -> Result<(), ConnectorError> {
        self.flush().await?;
        if let Some(transactions) = &mut self.transactions {
            transactions.sweep(true).await;
        }
        match &mut self.transactions {
            Some(transactions) if !self.checkpointed => {
                let committables = transactions.prepare(self.producer.spans()).await?;
                transactions.commit(&committables).await
            }
            Some(transactions) if transactions.is_writing() => {
                Err(ConnectorError::Uncommitted { path: self.options.topic.clone().unwrap_or_default() })
            }
            _ => Ok(()),
        }
    }

    async fn abort(&mut self) {
        if let Some(transactions) = &mut self.transactions {
            transactions.abort().await;
        }
    }
}
