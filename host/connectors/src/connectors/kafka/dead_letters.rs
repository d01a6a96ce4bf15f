//! Writes unreadable records to a dead-letter topic, with their origin.

use std::sync::Arc;

use millrace_kafka::{Client, Producer, ProducerSettings, Record, TopicPartition};

use crate::ConnectorError;

/// Writes unreadable records to a topic.
pub struct DeadLetters {
    producer: Producer,
    /// The partitions of the topic, by their numbers in the producer.
    numbers: Vec<usize>,
}

impl DeadLetters {
    pub async fn open(client: &Client, topic: &str) -> Result<Self, ConnectorError> {
        let found = client.topics(&[topic.to_owned()], true).await?;
        let producer = Producer::new(client.clone(), ProducerSettings::default());
        producer.without_transactions().await?;
        let topic: Arc<str> = Arc::from(topic);
        let numbers = {
            let mut writer = producer.writer();
            let partitions = found.into_iter().flat_map(|topic| topic.partitions);
            partitions
                .map(|partition| writer.number(&TopicPartition { topic: Arc::clone(&topic), partition }))
                .collect()
        };
        Ok(Self { producer, numbers })
    }

    /// Adds an unchanged record, with headers for its origin and the reason why it cannot be read.
    pub fn add(&self, of: &TopicPartition, record: &Record<'_>, reason: &str) {
        let partition = of.partition.to_string();
        let offset = record.offset.to_string();
        let origin = [
            ("millrace.reason", reason),
            ("millrace.topic", &*of.topic),
            ("millrace.partition", &partition),
            ("millrace.offset", &offset),
        ];
        let mut headers: Vec<(&[u8], Option<&[u8]>)> = record.headers.clone().collect();
        headers.extend(origin.iter().map(|(name, value)| (name.as_bytes(), Some(value.as_bytes()))));
        let turn = usize::try_from(of.partition).unwrap_or_default() % self.numbers.len().max(1);
        if let Some(number) = self.numbers.get(turn) {
            let mut writer = self.producer.writer();
            writer.append(*number, record.timestamp, record.key, record.value, headers.into_iter());
        }
    }

    /// Waits until Kafka has stored all dead letters. Until then, the source must not advance past these records.
    pub async fn flush(&self) -> Result<(), ConnectorError> {
        self.producer.flush().await.map_err(ConnectorError::from)
    }
}
