//! The stored form of a prepared transaction in a checkpoint.

use std::sync::Arc;

use bytes::Bytes;
use millrace_connector_api::ConnectorError;
use millrace_kafka::{Prepared, Span, TopicPartition, Transaction};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
enum Committable {
    V1 { id: String, producer: i64, epoch: i16, records: u64 },
    V2 { id: String, producer: i64, epoch: i16, began_at: Option<i64>, topics: Vec<(String, Vec<StoredSpan>)> },
}

#[derive(Serialize, Deserialize)]
struct StoredSpan {
    partition: i32,
    first: i64,
    last: i64,
    records: u64,
}

/// A prepared transaction, and the number of records written in it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Written {
    pub prepared: Prepared,
    pub records: u64,
}

fn bad_committable() -> ConnectorError {
    ConnectorError::BadCommittable { connector: "kafka" }
}

impl Written {
    pub fn new(prepared: Prepared) -> Self {
        Self { records: prepared.spans.iter().map(|span| span.records).fold(0, u64::saturating_add), prepared }
    }

    pub fn encode(&self) -> Result<Bytes, ConnectorError> {
        let Transaction { id, producer, epoch } = self.prepared.transaction.clone();
        let mut topics: Vec<(String, Vec<StoredSpan>)> = Vec::new();
        for Span { of, first, last, records } in &self.prepared.spans {
            let span = StoredSpan { partition: of.partition, first: *first, last: *last, records: *records };
            match topics.last_mut() {
                Some((topic, spans)) if **topic == *of.topic => spans.push(span),
                _ => topics.push((of.topic.to_string(), vec![span])),
            }
        }
        let committable = Committable::V2 { id, producer, epoch, began_at: self.prepared.began_at, topics };
        postcard::to_stdvec(&committable).map(Bytes::from).map_err(|_| bad_committable())
    }

    pub fn decode(bytes: &Bytes) -> Result<Self, ConnectorError> {
        Ok(match postcard::from_bytes(bytes).map_err(|_| bad_committable())? {
            Committable::V1 { id, producer, epoch, records } => {
                let transaction = Transaction { id, producer, epoch };
                Self { prepared: Prepared { transaction, began_at: None, spans: Vec::new() }, records }
            }
            Committable::V2 { id, producer, epoch, began_at, topics } => {
                let mut spans = Vec::new();
                for (topic, stored) in topics {
                    let topic: Arc<str> = Arc::from(topic);
                    spans.extend(stored.into_iter().map(|StoredSpan { partition, first, last, records }| Span {
                        of: TopicPartition { topic: Arc::clone(&topic), partition },
                        first,
                        last,
                        records,
                    }));
                }
                Self::new(Prepared { transaction: Transaction { id, producer, epoch }, began_at, spans })
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn transaction() -> Transaction {
        Transaction { id: "a".to_owned(), producer: 7, epoch: 3 }
    }

    #[test]
    fn the_first_version_is_still_read() {
        let prepared = Prepared { transaction: transaction(), began_at: None, spans: Vec::new() };
        let bytes = Bytes::from_static(b"\x00\x01a\x0e\x06\x09");
        assert_eq!(Written::decode(&bytes).unwrap(), Written { prepared, records: 9 });
        assert!(Written::decode(&Bytes::from_static(b"\x07")).is_err());
    }

    #[test]
    fn the_second_version_keeps_its_bytes() {
        let span = |(topic, partition, first): (&str, i32, i64)| Span {
            of: TopicPartition { topic: Arc::from(topic), partition },
            first,
            last: first + 2,
            records: 2,
        };
        let spans = [("t", 0, 1), ("t", 1, 2), ("u", 0, 3)].map(span).to_vec();
        let written = Written::new(Prepared { transaction: transaction(), began_at: Some(50), spans });
        let bytes = b"\x01\x01a\x0e\x06\x01\x64\x02\x01t\x02\x00\x02\x06\x02\x02\x04\x08\x02\x01u\x01\x00\x06\x0a\x02";
        assert_eq!(written.encode().unwrap(), &bytes[..]);
        assert_eq!(Written::decode(&Bytes::from_static(bytes)).unwrap(), written);
        assert_eq!(written.records, 6);
    }
}
