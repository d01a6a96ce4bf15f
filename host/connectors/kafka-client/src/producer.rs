//! Sends records to the leaders of their partitions, in batches, while the writer continues.
//!
//! One task sends batches, and waits until all leaders have stored them before it sends more. Records written meanwhile
//! form the next batches, so batches grow with the load. Invariants:
//! - A partition stores its records once and in the order in which they were written, however often they are sent.
//! - Buffered records exceed [`ProducerSettings::buffer_bytes`] by at most the bytes written between two calls of
//!   [`Producer::ready`].

mod outgoing;
mod refusals;
mod sender;
mod settings;

use std::collections::BTreeMap;
use std::sync::{Arc, MutexGuard};

use tokio::task::JoinHandle;

use self::outgoing::{Identity, Outgoing};
use self::sender::Sender;
pub use self::settings::ProducerSettings;
use crate::client::{Client, TopicPartition};
use crate::error::KafkaError;
use crate::transactions::{Span, Transaction};

/// Sends records in the background. Stops when dropped.
pub struct Producer {
    sender: Arc<Sender>,
    task: JoinHandle<()>,
}

/// Writes records. Locks the producer until dropped.
pub struct Writer<'a> {
    outgoing: MutexGuard<'a, Outgoing>,
    sender: &'a Sender,
}

impl Producer {
    /// Creates a producer. Before it can write, call [`write_in`](Self::write_in) or
    /// [`without_transactions`](Self::without_transactions).
    pub fn new(client: Client, settings: ProducerSettings) -> Self {
        let sender = Arc::new(Sender::new(client, settings));
        let task = tokio::spawn(Arc::clone(&sender).run());
        Self { sender, task }
    }

    /// Writes later records without a transaction: they are visible once their partition has stored them.
    ///
    /// # Errors
    /// If the cluster does not assign a producer id.
    pub async fn without_transactions(&self) -> Result<(), KafkaError> {
        let (producer, epoch) = self.sender.client.new_producer().await?;
        self.sender.outgoing().begin(Identity { producer, epoch, transactional_id: None });
        Ok(())
    }

    /// Writes later records in this transaction. All earlier records must already be stored.
    pub fn write_in(&self, transaction: &Transaction) {
        let Transaction { id, producer, epoch } = transaction.clone();
        self.sender.outgoing().begin(Identity { producer, epoch, transactional_id: Some(id) });
    }

    /// Returns a writer of records. Do not await anything else while you hold it.
    pub fn writer(&self) -> Writer<'_> {
        Writer { outgoing: self.sender.outgoing(), sender: &self.sender }
    }

    /// Waits until there is room for more records.
    ///
    /// # Errors
    /// The error that kept earlier records from being stored. The producer is then unusable.
    pub async fn ready(&self) -> Result<(), KafkaError> {
        self.wait(Outgoing::has_room).await
    }

    /// Waits until all written records are stored.
    ///
    /// # Errors
    /// As for [`ready`](Self::ready).
    pub async fn flush(&self) -> Result<(), KafkaError> {
        let is_pending = self.sender.outgoing().bytes > 0;
        if is_pending {
            self.sender.outgoing().is_flushing = true;
            // Wakes the sender only if records are pending. A needless wake-up would reset its idle timer.
            self.sender.written.notify_one();
        }
        let flushed = self.wait(|outgoing| outgoing.bytes == 0).await;
        self.sender.outgoing().is_flushing = false;
        flushed
    }

    /// Returns where the records of the current transaction are stored. Call [`flush`](Self::flush) first.
    pub fn spans(&self) -> Vec<Span> {
        self.sender.outgoing().spans()
    }

    /// Returns how many records have got the current time since the last call, because their topic refused a timestamp
    /// in the future.
    pub fn take_replaced_timestamps(&self) -> u64 {
        std::mem::take(&mut self.sender.outgoing().replaced_timestamps)
    }

    /// From now on, an error [of one topic](KafkaError::is_about_topic) does not fail the producer. It discards that
    /// topic's unsent records instead, until [`take_refused_topics`](Self::take_refused_topics) has returned the topic.
    pub fn isolate_topics(&self) {
        self.sender.outgoing().isolates_topics = true;
    }

    /// Returns the topics whose records were discarded since the last call. The list is complete after a flush.
    pub fn take_refused_topics(&self) -> BTreeMap<Arc<str>, KafkaError> {
        let mut outgoing = self.sender.outgoing();
        outgoing.discard_refused();
        std::mem::take(&mut outgoing.refused)
    }

    async fn wait(&self, is_done: impl Fn(&Outgoing) -> bool) -> Result<(), KafkaError> {
        loop {
            let stored = self.sender.stored.notified();
            {
                let outgoing = self.sender.outgoing();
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

impl Drop for Producer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Writer<'_> {
    /// Returns the number that identifies a partition in [`append`](Self::append).
    pub fn number(&mut self, of: &TopicPartition) -> usize {
        self.outgoing.number(of)
    }

    /// Adds a record. If its topic refuses the timestamp because it lies in the future, the record gets the current
    /// time instead.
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
        self.outgoing.append(number, timestamp, key, value, headers);
    }

    /// Adds records that have only a timestamp and a value to one partition.
    ///
    /// # Panics
    /// As for [`append`](Self::append).
    pub fn append_values<'a>(&mut self, number: usize, records: impl Iterator<Item = (i64, &'a [u8])>) {
        self.outgoing.append_values(number, records);
    }

    /// Forbids replacing the timestamp of the record that was just added to this partition: if its topic refuses the
    /// timestamp, the producer fails.
    ///
    /// # Panics
    /// As for [`append`](Self::append).
    pub fn pin_timestamp(&mut self, number: usize) {
        self.outgoing.pin_timestamp(number);
    }
}

impl Drop for Writer<'_> {
    fn drop(&mut self) {
        self.sender.written.notify_one();
    }
}
