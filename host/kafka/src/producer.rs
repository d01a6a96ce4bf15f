//! Sends records to the leaders of their partitions, in batches, while the writer continues.
//!
//! One task sends batches, and waits until all leaders have stored them before it sends more. Records written meanwhile
//! form the next batches, so batches grow with the load. A small batch also waits for `LINGER`. Invariants:
//! - A partition stores its records once and in the order in which they were written, however often they are sent.
//! - Buffered records exceed [`ProducerSettings::buffer_bytes`] by at most the bytes written between two calls of
//!   [`Producer::ready`].

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ProduceRequest;
use kafka_protocol::messages::TransactionalId;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::protocol::StrBytes;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

use crate::client::{Client, TopicPartition};
use crate::error::KafkaError;
use crate::offsets::{by_topic, topic_name};
use crate::records::{BatchWriter, Compression, Stamp};
use crate::transactions::Transaction;

/// Size at which the producer starts a new batch, in bytes. Brokers accept 1 MiB by default.
const BATCH_BYTES: usize = 512 * 1024;

/// Number of full batches that may wait for one partition. A partition gets one batch per round, so more would not be
/// sent sooner. They would only take memory, and delay the next checkpoint.
const WAITING_BATCHES_MAX: usize = 2;

/// Extra room for the overhead of a batch's last record, in bytes.
const BATCH_SLACK_BYTES: usize = 4 * 1024;

/// Maximum number of spare batch buffers that an idle producer keeps. A busy producer keeps enough for `buffer_bytes`,
/// because the kernel would have to zero new memory.
const IDLE_SPARES_MAX: usize = 1;

/// Idle time after which a producer frees memory.
const IDLE_AFTER: Duration = Duration::from_secs(10);

/// How long the producer waits for more records before it sends a small batch; Kafka's `linger.ms`.
const LINGER: Duration = Duration::from_millis(5);

/// Pause before batches that a leader did not store are sent again.
const PAUSE: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProducerSettings {
    pub compression: Compression,
    /// Maximum size of records that wait to be stored, in bytes; Kafka's `buffer.memory`.
    pub buffer_bytes: usize,
    /// Time limit for sending a batch, with all retries; Kafka's `delivery.timeout.ms`.
    pub delivery_timeout: Duration,
}

impl Default for ProducerSettings {
    fn default() -> Self {
        Self {
            compression: Compression::None,
            buffer_bytes: 32 * 1024 * 1024,
            delivery_timeout: Duration::from_secs(120),
        }
    }
}

/// Sends records in the background. Stops when dropped.
pub struct Producer {
    shared: Arc<Shared>,
    task: JoinHandle<()>,
}

struct Shared {
    client: Client,
    settings: ProducerSettings,
    outgoing: Mutex<Outgoing>,
    /// Signals that there is something to send.
    written: Notify,
    /// Signals that records were stored, or that sending failed.
    stored: Notify,
}

/// The producer id, epoch and transaction under which records are sent.
#[derive(Debug, Clone)]
struct Identity {
    producer: i64,
    epoch: i16,
    transactional_id: Option<String>,
}

#[derive(Default)]
struct Outgoing {
    identity: Option<Identity>,
    partitions: Vec<Partition>,
    /// Size of the records that are written but not stored, in bytes.
    bytes: usize,
    /// Buffers of stored batches, for reuse.
    spares: Vec<Vec<u8>>,
    /// Whether a caller waits until all records are stored.
    is_flushing: bool,
    failed: Option<KafkaError>,
}

struct Partition {
    of: TopicPartition,
    open: BatchWriter,
    full: VecDeque<BatchWriter>,
    sequence: i32,
    /// Whether the transaction's coordinator knows that the transaction writes to this partition.
    is_added: bool,
}

/// A batch that is being sent.
struct Sent {
    of: TopicPartition,
    bytes: Bytes,
}

/// Writes records. Locks the producer until dropped.
pub struct Writer<'a> {
    outgoing: MutexGuard<'a, Outgoing>,
    shared: &'a Shared,
}

impl Producer {
    /// Creates a producer. Before it can write, call [`write_in`](Self::write_in) or
    /// [`without_transactions`](Self::without_transactions).
    pub fn new(client: Client, settings: ProducerSettings) -> Self {
        let shared = Arc::new(Shared {
            client,
            settings,
            outgoing: Mutex::default(),
            written: Notify::new(),
            stored: Notify::new(),
        });
        let task = tokio::spawn(Arc::clone(&shared).run());
        Self { shared, task }
    }

    /// Writes later records without a transaction: they are visible once their partition has stored them.
    ///
    /// # Errors
    /// If the cluster does not assign a producer id.
    pub async fn without_transactions(&self) -> Result<(), KafkaError> {
        let (producer, epoch) = self.shared.client.new_producer().await?;
        self.begin(Identity { producer, epoch, transactional_id: None });
        Ok(())
    }

    /// Writes later records in this transaction. All earlier records must already be stored.
    pub fn write_in(&self, transaction: &Transaction) {
        let Transaction { id, producer, epoch } = transaction;
        self.begin(Identity { producer: *producer, epoch: *epoch, transactional_id: Some(id.clone()) });
    }

    fn begin(&self, identity: Identity) {
        let mut outgoing = self.shared.outgoing();
        outgoing.identity = Some(identity);
        for partition in &mut outgoing.partitions {
            partition.sequence = 0;
            partition.is_added = false;
        }
    }

    /// Returns a writer of records. Do not await anything else while you hold it.
    pub fn writer(&self) -> Writer<'_> {
        Writer { outgoing: self.shared.outgoing(), shared: &self.shared }
    }

    /// Waits until there is room for more records.
    ///
    /// # Errors
    /// The error that kept earlier records from being stored. The producer is then unusable.
    pub async fn ready(&self) -> Result<(), KafkaError> {
        let limit = self.shared.settings.buffer_bytes;
        self.wait(|outgoing| outgoing.has_room(limit)).await
    }

    /// Waits until all written records are stored.
    ///
    /// # Errors
    /// As for [`ready`](Self::ready).
    pub async fn flush(&self) -> Result<(), KafkaError> {
        let is_pending = self.shared.outgoing().bytes > 0;
        if is_pending {
            self.shared.outgoing().is_flushing = true;
            // Wakes the sender only if records are pending. A needless wake-up would reset its idle timer.
            self.shared.written.notify_one();
        }
        let flushed = self.wait(|outgoing| outgoing.bytes == 0).await;
        self.shared.outgoing().is_flushing = false;
        flushed
    }

    async fn wait(&self, is_done: impl Fn(&Outgoing) -> bool) -> Result<(), KafkaError> {
        loop {
            let stored = self.shared.stored.notified();
            {
                let outgoing = self.shared.outgoing();
                if let Some(error) = &outgoing.failed {
                    return Err(error.clone());
                }
                if is_done(&outgoing) {
                    return Ok(());
                }
            }
            stored.await;
        }
    }
}

impl Outgoing {
    fn has_room(&self, buffer_bytes: usize) -> bool {
        self.bytes < buffer_bytes && self.partitions.iter().all(|partition| partition.full.len() < WAITING_BATCHES_MAX)
    }

    /// Keeps the buffers of stored batches for reuse.
    fn keep(&mut self, stored: Vec<Bytes>, buffer_bytes: usize) {
        for mut batch in stored {
            if self.spares.len() < buffer_bytes / BATCH_BYTES && batch.is_unique() {
                batch.clear();
                self.spares.push(Vec::from(batch));
            }
        }
    }
}

impl Drop for Producer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Writer<'_> {
    /// Returns the number that identifies a partition in [`append`](Self::append).
    pub fn number(&mut self, of: &TopicPartition) -> usize {
        let partitions = &mut self.outgoing.partitions;
        if let Some(at) = partitions.iter().position(|partition| partition.of == *of) {
            return at;
        }
        partitions.push(Partition {
            of: of.clone(),
            open: BatchWriter::new(self.shared.settings.compression, Vec::new()),
            full: VecDeque::new(),
            sequence: 0,
            is_added: false,
        });
        partitions.len() - 1
    }

    /// Adds a record.
    ///
    /// # Panics
    /// If the number is not from [`number`](Self::number).
    #[inline]
    pub fn append<'a>(
        &mut self,
        number: usize,
        timestamp: i64,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)> + Clone,
    ) {
        let Outgoing { partitions, bytes, spares, .. } = &mut *self.outgoing;
        let partition = &mut partitions[number];
        let size = key.map_or(0, <[u8]>::len) + value.map_or(0, <[u8]>::len);
        partition.make_room(size, spares, self.shared.settings.compression);
        let before = partition.open.len();
        partition.open.append(timestamp, key, value, headers);
        *bytes += partition.open.len() - before;
    }

    /// Adds records that have only a timestamp and a value to one partition.
    ///
    /// # Panics
    /// As for [`append`](Self::append).
    pub fn append_values<'a>(&mut self, number: usize, mut records: impl Iterator<Item = (i64, &'a [u8])>) {
        let mut next = records.next();
        while let Some((timestamp, value)) = next {
            // This starts a new batch if necessary, and handles any record that the fast loop refuses.
            self.append(number, timestamp, None, Some(value), std::iter::empty());
            let Outgoing { partitions, bytes, .. } = &mut *self.outgoing;
            let open = &mut partitions[number].open;
            let before = open.len();
            next = open.append_values(&mut records, BATCH_BYTES);
            *bytes += open.len() - before;
        }
    }
}

impl Partition {
    /// Starts a new batch if the open one has no room for `size` more bytes.
    #[inline]
    fn make_room(&mut self, size: usize, spares: &mut Vec<Vec<u8>>, compression: Compression) {
        if self.open.count() > 0 && self.open.len() + size > BATCH_BYTES {
            let next = BatchWriter::new(compression, spare(spares));
            self.full.push_back(std::mem::replace(&mut self.open, next));
        }
    }
}

/// Returns a buffer for a batch, reused if possible.
fn spare(spares: &mut Vec<Vec<u8>>) -> Vec<u8> {
    spares.pop().unwrap_or_else(|| Vec::with_capacity(BATCH_BYTES + BATCH_SLACK_BYTES))
}

impl Drop for Writer<'_> {
    fn drop(&mut self) {
        self.shared.written.notify_one();
    }
}

impl Shared {
    fn outgoing(&self) -> MutexGuard<'_, Outgoing> {
        // Ignoring lock poisoning is safe: no panic can leave an update half done.
        self.outgoing.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn run(self: Arc<Self>) {
        loop {
            if timeout(IDLE_AFTER, self.written.notified()).await.is_err() {
                self.outgoing().spares.truncate(IDLE_SPARES_MAX);
                self.written.notified().await;
            }
            while let Some((identity, sizes, batches)) = self.next_round().await {
                let mut stored = Vec::new();
                let delivered = match batches {
                    Ok(batches) => {
                        stored.extend(batches.iter().map(|batch| batch.bytes.clone()));
                        self.deliver(&identity, batches).await
                    }
                    Err(error) => Err(KafkaError::Settings(format!("a batch cannot be compressed: {error}"))),
                };
                let mut outgoing = self.outgoing();
                outgoing.bytes -= sizes;
                outgoing.keep(stored, self.settings.buffer_bytes);
                let has_failed = delivered.is_err();
                outgoing.failed = delivered.err();
                drop(outgoing);
                self.stored.notify_waiters();
                if has_failed {
                    return;
                }
            }
        }
    }

    /// Returns the next batch of each partition that has one, and their total size, or `None` if there is nothing to
    /// send.
    async fn next_round(&self) -> Option<(Identity, usize, std::io::Result<Vec<Sent>>)> {
        let is_little = {
            let outgoing = self.outgoing();
            !outgoing.is_flushing && outgoing.bytes < BATCH_BYTES
        };
        if is_little {
            tokio::time::sleep(LINGER).await;
        }
        let mut outgoing = self.outgoing();
        let identity = outgoing.identity.clone()?;
        let mut sizes = 0;
        let mut writers = Vec::new();
        let Outgoing { partitions, spares, .. } = &mut *outgoing;
        for partition in partitions {
            let mut next = || BatchWriter::new(self.settings.compression, spares.pop().unwrap_or_default());
            let writer = match partition.full.pop_front() {
                Some(full) => full,
                None if partition.open.count() > 0 => std::mem::replace(&mut partition.open, next()),
                None => continue,
            };
            let stamp = Stamp {
                producer: identity.producer,
                epoch: identity.epoch,
                sequence: partition.sequence,
                is_transactional: identity.transactional_id.is_some(),
            };
            // Sequence numbers wrap around to 0.
            partition.sequence = partition.sequence.wrapping_add(writer.count()) & i32::MAX;
            sizes += writer.len();
            writers.push((partition.of.clone(), writer, stamp));
        }
        drop(outgoing);
        let finish = |(of, writer, stamp): (TopicPartition, BatchWriter, Stamp)| {
            writer.finish(&stamp).map(|bytes| Sent { of, bytes })
        };
        (!writers.is_empty()).then(|| (identity, sizes, writers.into_iter().map(finish).collect()))
    }

    /// Sends batches until all are stored.
    async fn deliver(&self, identity: &Identity, mut batches: Vec<Sent>) -> Result<(), KafkaError> {
        let began = Instant::now();
        self.add_partitions(identity, &batches).await?;
        loop {
            let last = match self.send(identity, &mut batches).await {
                Ok(None) if batches.is_empty() => return Ok(()),
                Ok(last) => last,
                Err(error) if error.is_transient() => Some(error),
                Err(error) => return Err(error),
            };
            let after = self.settings.delivery_timeout;
            if began.elapsed() > after {
                let action = "store records".to_owned();
                return Err(KafkaError::Timeout { action, after, last: last.map(Box::new) });
            }
            batches.iter().for_each(|batch| self.client.forget_leader(&batch.of));
            tokio::time::sleep(PAUSE).await;
        }
    }

    async fn add_partitions(&self, identity: &Identity, batches: &[Sent]) -> Result<(), KafkaError> {
        let Some(id) = &identity.transactional_id else { return Ok(()) };
        let new: BTreeSet<_> = {
            let outgoing = self.outgoing();
            let is_new =
                |batch: &&Sent| outgoing.partitions.iter().any(|known| known.of == batch.of && !known.is_added);
            batches.iter().filter(is_new).map(|batch| batch.of.clone()).collect()
        };
        if new.is_empty() {
            return Ok(());
        }
        let transaction = Transaction { id: id.clone(), producer: identity.producer, epoch: identity.epoch };
        self.client.add_partitions(&transaction, &new).await?;
        for partition in &mut self.outgoing().partitions {
            partition.is_added |= new.contains(&partition.of);
        }
        Ok(())
    }

    /// Sends the batches once, and removes the stored batches from the list. Returns the error for the remaining ones.
    async fn send(&self, identity: &Identity, batches: &mut Vec<Sent>) -> Result<Option<KafkaError>, KafkaError> {
        let leaders = self
            .client
            .by_leader(batches.iter().map(|batch| (batch.of.clone(), batch.bytes.clone())).collect())
            .await?;
        let mut requests = Vec::new();
        for (leader, batches) in leaders {
            let topics = by_topic(batches).into_iter().map(|(topic, partitions)| {
                let data = |(partition, bytes)| {
                    PartitionProduceData::default().with_index(partition).with_records(Some(bytes))
                };
                let data = partitions.into_iter().map(data).collect();
                TopicProduceData::default().with_name(topic_name(&topic)).with_partition_data(data)
            });
            let id = identity.transactional_id.clone();
            let request = ProduceRequest::default()
                .with_transactional_id(id.map(|id| TransactionalId(StrBytes::from_string(id))))
                .with_acks(-1)
                .with_timeout_ms(self.client.settings().request_timeout.as_millis() as i32)
                .with_topic_data(topics.collect());
            requests.push(async move { self.client.call(&leader, &request, Duration::ZERO).await });
        }
        let mut last = None;
        for answer in join_all(requests).await {
            let answer = match answer {
                Ok(answer) => answer,
                Err(error) if error.is_transient() => {
                    last = Some(error);
                    continue;
                }
                Err(error) => return Err(error),
            };
            for topic in answer.responses {
                for stored in topic.partition_responses {
                    let is_meant = |batch: &Sent| *batch.of.topic == **topic.name && batch.of.partition == stored.index;
                    match ResponseError::try_from_code(stored.error_code) {
                        // The broker stored an earlier attempt whose response was lost.
                        None | Some(ResponseError::DuplicateSequenceNumber) => batches.retain(|batch| !is_meant(batch)),
                        Some(code) => {
                            let action =
                                format!("store records in partition {} of \"{}\"", stored.index, &**topic.name);
                            let error = KafkaError::refused(action, code);
                            if !error.is_transient() {
                                return Err(error);
                            }
                            last = Some(error);
                        }
                    }
                }
            }
        }
        Ok(last)
    }
}
