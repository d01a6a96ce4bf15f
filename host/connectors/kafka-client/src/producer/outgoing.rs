//! The records of a producer that are written but not stored, by partition.
//!
//! Invariants:
//! - A partition has at most one batch on its way. So a refused batch can return to the front of its queue, in other
//!   batches, with the same sequence numbers.
//! - A partition without waiting records holds no buffer, so a topic may have thousands of partitions.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use kafka_protocol::ResponseError;

use super::settings::ProducerSettings;
use crate::client::TopicPartition;
use crate::error::KafkaError;
use crate::records::{BatchWriter, Stamp, record_bytes_max};
use crate::transactions::Span;

/// Number of full batches that may wait for one partition. A partition gets one batch per round, so more would not be
/// sent sooner. They would only take memory, and delay the next checkpoint.
const WAITING_BATCHES_MAX: usize = 2;

/// Extra room for the overhead of a batch's last record, in bytes.
const BATCH_SLACK_BYTES: usize = 4 * 1024;

/// Maximum number of spare batch buffers that an idle producer keeps. A busy producer keeps enough for `buffer_bytes`,
/// because the kernel would have to zero new memory.
const IDLE_SPARES_MAX: usize = 1;

/// The producer id, epoch and transaction under which records are sent.
#[derive(Debug, Clone)]
pub(super) struct Identity {
    pub producer: i64,
    pub epoch: i16,
    pub transactional_id: Option<String>,
}

pub(super) struct Outgoing {
    settings: ProducerSettings,
    identity: Option<Identity>,
    partitions: Vec<Partition>,
    /// Positions in `partitions`.
    numbers: BTreeMap<TopicPartition, usize>,
    /// Buffers of stored batches, for reuse.
    spares: Vec<Vec<u8>>,
    /// Size of the records that are written but not stored, in bytes.
    pub bytes: usize,
    /// Whether a caller waits until all records are stored.
    pub is_flushing: bool,
    pub replaced_timestamps: u64,
    pub failed: Option<KafkaError>,
    pub isolates_topics: bool,
    /// The topics whose records are discarded, each with its first error.
    pub refused: BTreeMap<Arc<str>, KafkaError>,
}

struct Partition {
    of: TopicPartition,
    /// Size at which a new batch starts, in bytes.
    batch_bytes: usize,
    open: BatchWriter,
    full: VecDeque<BatchWriter>,
    sequence: i32,
    /// The records that are stored under the current identity.
    stored: Option<Span>,
}

/// The next batch of each partition that has one.
pub(super) struct Round {
    pub identity: Identity,
    /// The partitions that have stored nothing under this identity.
    pub new: BTreeSet<TopicPartition>,
    /// The share of these batches in [`Outgoing::bytes`].
    pub bytes: usize,
    batches: Vec<(TopicPartition, usize, BatchWriter, Stamp)>,
}

/// A batch that is being sent.
pub(super) struct Sent {
    /// The partition's number.
    pub number: usize,
    pub bytes: Bytes,
    pub uncompressed_bytes: usize,
    pub count: i32,
    pub sequence: i32,
    /// Positions of the records whose timestamps must not be replaced, in ascending order.
    pub pinned: Vec<i32>,
}

impl Round {
    /// Compresses the batches and computes their checksums, which should happen without the lock.
    pub(super) fn finish(&mut self) -> io::Result<BTreeMap<TopicPartition, Sent>> {
        let mut finished = BTreeMap::new();
        for (of, number, writer, stamp) in std::mem::take(&mut self.batches) {
            let (uncompressed_bytes, count, pinned) = (writer.len(), writer.count(), writer.pinned().to_vec());
            let bytes = writer.finish(&stamp)?;
            finished.insert(of, Sent { number, bytes, uncompressed_bytes, count, sequence: stamp.sequence, pinned });
        }
        Ok(finished)
    }
}

impl Outgoing {
    pub(super) fn new(settings: ProducerSettings) -> Self {
        Self {
            settings,
            identity: None,
            partitions: Vec::new(),
            numbers: BTreeMap::new(),
            spares: Vec::new(),
            bytes: 0,
            is_flushing: false,
            replaced_timestamps: 0,
            failed: None,
            isolates_topics: false,
            refused: BTreeMap::new(),
        }
    }

    pub(super) fn begin(&mut self, identity: Identity) {
        self.identity = Some(identity);
        for partition in &mut self.partitions {
            partition.sequence = 0;
            partition.stored = None;
        }
    }

    pub(super) fn number(&mut self, of: &TopicPartition) -> usize {
        *self.numbers.entry(of.clone()).or_insert_with(|| {
            self.partitions.push(Partition {
                of: of.clone(),
                batch_bytes: self.settings.batch_bytes.min(self.settings.request_bytes),
                open: BatchWriter::new(self.settings.compression, Vec::new()),
                full: VecDeque::new(),
                sequence: 0,
                stored: None,
            });
            self.partitions.len() - 1
        })
    }

    #[inline]
    pub(super) fn append<'a>(
        &mut self,
        number: usize,
        timestamp: i64,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)> + Clone,
    ) {
        let Partition { open, full, batch_bytes, .. } = &mut self.partitions[number];
        if open.count() == 0 {
            *open = BatchWriter::new(self.settings.compression, self.spares.pop().unwrap_or_default());
        } else if open.len() + record_bytes_max(key, value, headers.clone()) > *batch_bytes {
            let spare = self.spares.pop().unwrap_or_else(|| Vec::with_capacity(open.len() + BATCH_SLACK_BYTES));
            full.push_back(std::mem::replace(open, BatchWriter::new(self.settings.compression, spare)));
        }
        let before = open.len();
        open.append(timestamp, key, value, headers);
        self.bytes += open.len() - before;
    }

    pub(super) fn append_values<'a>(&mut self, number: usize, mut records: impl Iterator<Item = (i64, &'a [u8])>) {
        let mut next = records.next();
        while let Some((timestamp, value)) = next {
            // This starts a new batch if necessary, and handles any record that the fast loop refuses.
            self.append(number, timestamp, None, Some(value), std::iter::empty());
            let Partition { open, batch_bytes, .. } = &mut self.partitions[number];
            let before = open.len();
            next = open.append_values(&mut records, *batch_bytes);
            self.bytes += open.len() - before;
        }
    }

    pub(super) fn pin_timestamp(&mut self, number: usize) {
        self.partitions[number].open.pin_timestamp();
    }

    pub(super) fn has_room(&self) -> bool {
        self.bytes < self.settings.buffer_bytes.max(1)
            && self.partitions.iter().all(|partition| partition.full.len() < WAITING_BATCHES_MAX)
    }

    /// Returns whether so few records wait that the next round should wait for more.
    pub(super) fn should_linger(&self) -> bool {
        !self.is_flushing
            && (1..self.settings.batch_bytes.min(self.settings.buffer_bytes)).contains(&self.bytes)
            && self.partitions.iter().all(|partition| partition.full.is_empty())
    }

    /// Takes the next batch of each partition that has one. Returns `None` if there is nothing to send.
    pub(super) fn next_round(&mut self) -> Option<Round> {
        self.discard_refused();

        let mut round = Round { identity: self.identity.clone()?, new: BTreeSet::new(), bytes: 0, batches: Vec::new() };
        for (number, partition) in self.partitions.iter_mut().enumerate() {
            let writer = match partition.full.pop_front() {
                Some(full) => full,
                None if partition.open.count() == 0 => continue,
                None => std::mem::replace(&mut partition.open, BatchWriter::new(self.settings.compression, Vec::new())),
            };
            let stamp = Stamp {
                producer: round.identity.producer,
                epoch: round.identity.epoch,
                sequence: partition.sequence,
                is_transactional: round.identity.transactional_id.is_some(),
            };
            // Sequence numbers wrap around to 0.
            partition.sequence = partition.sequence.wrapping_add(writer.count()) & i32::MAX;
            if partition.stored.is_none() {
                round.new.insert(partition.of.clone());
            }
            round.bytes += writer.len();
            round.batches.push((partition.of.clone(), number, writer, stamp));
        }
        (!round.batches.is_empty()).then_some(round)
    }

    /// Notes that a batch is stored from this offset on, and keeps its buffer for reuse.
    ///
    /// # Errors
    /// If the offset shows that the partition has lost earlier records of the transaction. Its commit would succeed.
    /// If topics are isolated, only this topic is refused instead.
    pub(super) fn stored(&mut self, batch: Sent, first: i64) -> Result<(), KafkaError> {
        let is_transactional = self.identity.as_ref().is_some_and(|identity| identity.transactional_id.is_some());
        let Partition { of, stored, .. } = &mut self.partitions[batch.number];
        if is_transactional && stored.as_ref().is_some_and(|span| (0..=span.last).contains(&first)) {
            if !self.isolates_topics {
                let action = format!(
                    "continue the transaction in partition {} of \"{}\", which was recreated or truncated",
                    of.partition, of.topic
                );
                return Err(KafkaError::refused(action, ResponseError::OutOfOrderSequenceNumber));
            }

            let error = KafkaError::TopicReplaced { topic: of.topic.to_string() };
            self.refused.entry(Arc::clone(&of.topic)).or_insert(error);
            // The earlier offsets belong to the old topic.
            *stored = None;
        }
        let span = stored.get_or_insert_with(|| Span { of: of.clone(), first, last: first, records: 0 });
        span.last = first.saturating_add(i64::from(batch.count) - 1);
        span.records += batch.count as u64;

        let usual_bytes = self.settings.batch_bytes.saturating_add(BATCH_SLACK_BYTES);
        let mut bytes = batch.bytes;
        let is_wanted = self.spares.len() < self.settings.buffer_bytes / usual_bytes;
        if is_wanted && batch.uncompressed_bytes <= usual_bytes && bytes.is_unique() {
            bytes.clear();
            self.spares.push(Vec::from(bytes));
        }
        Ok(())
    }

    /// Lowers the size of a topic's batches to at most `bytes`. Returns the size for the partition with this number.
    pub(super) fn limit_batches(&mut self, number: usize, bytes: usize) -> usize {
        let topic = self.partitions[number].of.topic.clone();
        for partition in self.partitions.iter_mut().filter(|partition| partition.of.topic == topic) {
            partition.batch_bytes = partition.batch_bytes.min(bytes);
        }
        self.partitions[number].batch_bytes
    }

    /// Replaces a refused batch by others with its records, which are sent before all that wait.
    pub(super) fn put_back(&mut self, refused: &Sent, batches: Vec<BatchWriter>) {
        let partition = &mut self.partitions[refused.number];
        partition.sequence = refused.sequence;
        for batch in batches.into_iter().rev() {
            self.bytes += batch.len();
            partition.full.push_front(batch);
        }
    }

    pub(super) fn refuse(&mut self, topic: &str, error: KafkaError) {
        self.refused.entry(topic.into()).or_insert(error);
    }

    /// Drops the waiting records of refused topics, so that no partition continues after a missing record.
    pub(super) fn discard_refused(&mut self) {
        if self.refused.is_empty() {
            return;
        }
        for partition in self.partitions.iter_mut().filter(|partition| self.refused.contains_key(&partition.of.topic)) {
            let open = std::mem::replace(&mut partition.open, BatchWriter::new(self.settings.compression, Vec::new()));
            self.bytes -= open.len() + partition.full.drain(..).map(|batch| batch.len()).sum::<usize>();
        }
    }

    pub(super) fn spans(&self) -> Vec<Span> {
        self.numbers.values().filter_map(|number| self.partitions[*number].stored.clone()).collect()
    }

    pub(super) fn free_spares(&mut self) {
        self.spares.truncate(IDLE_SPARES_MAX);
    }
}
