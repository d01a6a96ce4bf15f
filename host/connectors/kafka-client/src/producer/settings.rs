//! The sizes and time limits of a producer.

use std::time::Duration;

use crate::records::Compression;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProducerSettings {
    /// Kafka's `compression.type`.
    pub compression: Compression,
    /// Maximum size of records that wait to be stored, in bytes; Kafka's `buffer.memory`.
    pub buffer_bytes: usize,
    /// Uncompressed size at which the producer starts a new batch, in bytes; Kafka's `batch.size`. A longer record gets
    /// a batch of its own. The producer lowers the size for a topic that refuses it.
    pub batch_bytes: usize,
    /// Maximum size of the batches in one request, in bytes; Kafka's `max.request.size`. A longer batch gets a request
    /// of its own.
    pub request_bytes: usize,
    /// How long the producer waits for more records before it sends a small batch; Kafka's `linger.ms`.
    pub linger: Duration,
    /// Time limit for sending a batch, with all retries; Kafka's `delivery.timeout.ms`.
    pub delivery_timeout: Duration,
}

impl Default for ProducerSettings {
    fn default() -> Self {
        Self {
            compression: Compression::None,
            buffer_bytes: 32 * 1024 * 1024,
            // Brokers accept batches of 1 MiB by default, and requests of 100 MiB.
            batch_bytes: 512 * 1024,
            request_bytes: 8 * 1024 * 1024,
            linger: Duration::from_millis(5),
            delivery_timeout: Duration::from_secs(120),
        }
    }
}
