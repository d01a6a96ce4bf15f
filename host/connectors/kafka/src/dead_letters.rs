//! Writes unreadable records to a dead-letter topic, with their origin.

use std::sync::Arc;

use millrace_connector_api::now_ms;
use millrace_kafka::{Client, Compression, KafkaError, Producer, ProducerSettings, Record, TopicPartition};

/// Writes unreadable records to a topic.
pub struct DeadLetters {
    producer: Producer,
    /// The partitions of the topic, by their numbers in the producer; at least one.
    numbers: Vec<usize>,
}

impl DeadLetters {
    pub async fn open(client: &Client, topic: &str) -> Result<Self, KafkaError> {
        let found = client.await_topic(topic, true).await?;
        // Brokers limit the size of a batch after compression. A large record may only have fitted its own topic
        // compressed, and here it grows by the headers.
        let settings = ProducerSettings { compression: Compression::Gzip, ..ProducerSettings::default() };
        let producer = Producer::new(client.clone(), settings);
        producer.without_transactions().await?;
        let name: Arc<str> = Arc::from(topic);
        let numbers: Vec<usize> = {
            let mut writer = producer.writer();
            let partitions = found.partitions.into_iter();
            partitions.map(|partition| writer.number(&TopicPartition { topic: Arc::clone(&name), partition })).collect()
        };
        Ok(Self { producer, numbers })
    }

    /// Adds a record with its key, value and headers, and with further headers for its origin and the reason why it
    /// cannot be read.
    ///
    /// The dead letter gets the current time. With the timestamp of an old record, retention would delete it at once.
    pub async fn add(&self, of: &TopicPartition, record: &Record<'_>, reason: &str) -> Result<(), KafkaError> {
        self.producer.ready().await?;
        let partition = of.partition.to_string();
        let offset = record.offset.to_string();
        let timestamp = record.timestamp.to_string();
        let origin = [
            ("millrace.reason", reason),
            ("millrace.topic", &*of.topic),
            ("millrace.partition", &partition),
            ("millrace.offset", &offset),
            ("millrace.timestamp", &timestamp),
        ];
        let mut headers: Vec<(&[u8], Option<&[u8]>)> = record.headers.clone().collect();
        headers.extend(origin.iter().map(|(name, value)| (name.as_bytes(), Some(value.as_bytes()))));
        let number = self.numbers[usize::try_from(of.partition).unwrap_or_default() % self.numbers.len()];
        self.producer.writer().append(number, now_ms(), record.key, record.value, headers.into_iter());
        Ok(())
    }

    /// Waits until Kafka has stored all dead letters. Until then, the source must not advance past these records.
    pub async fn flush(&self) -> Result<(), KafkaError> {
        self.producer.flush().await
    }
}
