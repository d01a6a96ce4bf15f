//! A partition as a split, the position of its reader, and what a source has listed, in their stored forms.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_connector_api::ConnectorError;
use millrace_kafka::{LogId, Position, TopicPartition};
use serde::{Deserialize, Serialize};

/// The stored form of a [`Position`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum StoredPosition {
    V2 { offset: i64, epoch: Option<i32>, cluster: Option<String>, topic: Option<[u8; 16]> },
}

impl From<&Position> for StoredPosition {
    fn from(Position { offset, epoch, log }: &Position) -> Self {
        let cluster = log.cluster.as_deref().map(str::to_owned);
        Self::V2 { offset: *offset, epoch: *epoch, cluster, topic: log.topic }
    }
}

impl From<StoredPosition> for Position {
    fn from(StoredPosition::V2 { offset, epoch, cluster, topic }: StoredPosition) -> Self {
        Self { offset, epoch, log: LogId { cluster: cluster.map(Arc::from), topic } }
    }
}

/// Version 1 of a position is a bare offset of this length. Later versions are as many zeros and a [`StoredPosition`].
const OFFSET_BYTES: usize = size_of::<i64>();

fn bad_split() -> ConnectorError {
    ConnectorError::BadSplit { connector: "kafka" }
}

pub fn encode_position(position: &Position) -> Result<Vec<u8>, ConnectorError> {
    postcard::to_extend(&StoredPosition::from(position), vec![0; OFFSET_BYTES]).map_err(|_| bad_split())
}

/// Returns `None` if nothing was read.
pub fn decode_position(bytes: &[u8]) -> Result<Option<Position>, ConnectorError> {
    match bytes.split_first_chunk::<OFFSET_BYTES>() {
        None if bytes.is_empty() => Ok(None),
        None => Err(bad_split()),
        Some((offset, [])) => Ok(Some(Position::at(i64::from_le_bytes(*offset)))),
        Some((_, rest)) => Ok(Some(postcard::from_bytes::<StoredPosition>(rest).map_err(|_| bad_split())?.into())),
    }
}

/// Encodes the ends of partitions. Nothing stores them.
pub fn encode_ends(ends: &BTreeMap<TopicPartition, i64>) -> Result<Vec<u8>, ConnectorError> {
    let ends: Vec<_> = ends.iter().map(|(of, end)| (&*of.topic, of.partition, end)).collect();
    postcard::to_stdvec(&ends).map_err(|_| bad_split())
}

pub fn decode_ends(bytes: &[u8]) -> Result<BTreeMap<TopicPartition, i64>, ConnectorError> {
    let ends: Vec<(&str, i32, i64)> = postcard::from_bytes(bytes).map_err(|_| bad_split())?;
    Ok(ends
        .into_iter()
        .map(|(topic, partition, end)| (TopicPartition { topic: topic.into(), partition }, end))
        .collect())
}

/// The stored form of a split.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum Stored {
    V1 { topic: String, partition: i32, start: i64, end: Option<i64> },
    V2 { topic: String, partition: i32, start: StoredPosition, is_from_first: bool, end: Option<i64> },
}

/// A partition, or a part of one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Split {
    pub of: TopicPartition,
    /// Where reading begins.
    pub start: Position,
    /// Whether `start` only stands for the first available record, which retention may move before reading begins.
    pub is_from_first: bool,
    /// The offset at which to stop reading; `None` for an endless split.
    pub end: Option<i64>,
}

impl Split {
    pub fn encode(&self) -> Result<Vec<u8>, ConnectorError> {
        let stored = Stored::V2 {
            topic: self.of.topic.to_string(),
            partition: self.of.partition,
            start: (&self.start).into(),
            is_from_first: self.is_from_first,
            end: self.end,
        };
        postcard::to_stdvec(&stored).map_err(|_| bad_split())
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, ConnectorError> {
        let (topic, partition, start, is_from_first, end) = match postcard::from_bytes(bytes) {
            Ok(Stored::V1 { topic, partition, start, end }) => (topic, partition, Position::at(start), false, end),
            Ok(Stored::V2 { topic, partition, start, is_from_first, end }) => {
                (topic, partition, start.into(), is_from_first, end)
            }
            Err(_) => return Err(bad_split()),
        };
        Ok(Self { of: TopicPartition { topic: Arc::from(topic), partition }, start, is_from_first, end })
    }
}

/// The stored form of [`Seen`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum StoredSeen {
    /// Only unbounded sources stored this version.
    V1(BTreeMap<String, BTreeSet<i32>>),
    V2 {
        subscription: String,
        stop: Option<String>,
        topics: BTreeMap<String, BTreeMap<i32, Option<StoredPosition>>>,
    },
}

/// The partitions that a source has listed so far, and the options under which it did.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Seen {
    /// The options `topics` and `topic-pattern`, in a form that serves only for comparison.
    pub subscription: String,
    /// The option `stop`, in such a form.
    pub stop: Option<String>,
    /// Each partition with the position at which its split ends, if it has one. A checkpoint keeps nothing else of a
    /// finished split.
    pub partitions: BTreeMap<TopicPartition, Option<Position>>,
}

impl Seen {
    pub fn encode(self) -> Result<Vec<u8>, ConnectorError> {
        let mut topics: BTreeMap<String, BTreeMap<_, _>> = BTreeMap::new();
        for (of, end) in &self.partitions {
            topics.entry(of.topic.to_string()).or_default().insert(of.partition, end.as_ref().map(Into::into));
        }
        let stored = StoredSeen::V2 { subscription: self.subscription, stop: self.stop, topics };
        postcard::to_stdvec(&stored).map_err(|_| bad_split())
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, ConnectorError> {
        let (subscription, stop, topics) = match postcard::from_bytes(bytes).map_err(|_| bad_split())? {
            StoredSeen::V1(topics) => {
                let endless = |partitions: BTreeSet<i32>| partitions.into_iter().map(|number| (number, None)).collect();
                (String::new(), None, topics.into_iter().map(|(topic, numbers)| (topic, endless(numbers))).collect())
            }
            StoredSeen::V2 { subscription, stop, topics } => (subscription, stop, topics),
        };
        let mut partitions = BTreeMap::new();
        for (topic, ends) in topics {
            let topic: Arc<str> = Arc::from(topic);
            for (partition, end) in ends {
                partitions.insert(TopicPartition { topic: Arc::clone(&topic), partition }, end.map(Position::from));
            }
        }
        Ok(Self { subscription, stop, partitions })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn partition() -> TopicPartition {
        TopicPartition { topic: Arc::from("a"), partition: 3 }
    }

    #[test]
    fn splits_and_positions_come_back() {
        let log = LogId { cluster: Some("c".into()), topic: Some([9; 16]) };
        for position in [Position { offset: 7, epoch: Some(2), log }, Position::at(0)] {
            let split = Split { of: partition(), start: position.clone(), is_from_first: true, end: Some(9) };
            assert_eq!(Split::decode(&split.encode().unwrap()).unwrap(), split);
            assert_eq!(decode_position(&encode_position(&position).unwrap()).unwrap().unwrap(), position);
            let partitions = BTreeMap::from([(partition(), Some(position))]);
            let seen = Seen { subscription: "a".to_owned(), stop: Some("latest".to_owned()), partitions };
            assert_eq!(Seen::decode(&seen.clone().encode().unwrap()).unwrap(), seen);
        }
        assert_eq!(decode_position(&[]).unwrap(), None);
        assert!(Split::decode(b"x").is_err() && decode_position(b"x").is_err());
    }

    #[test]
    fn the_bytes_of_version_1_are_read() {
        let split = Split { of: partition(), start: Position::at(7), is_from_first: false, end: Some(9) };
        assert_eq!(Split::decode(b"\x00\x01a\x06\x0e\x01\x12").unwrap(), split);
        assert_eq!(decode_position(b"\x2c\x01\0\0\0\0\0\0").unwrap(), Some(Position::at(300)));
        let seen = Seen { partitions: BTreeMap::from([(partition(), None)]), ..Seen::default() };
        assert_eq!(Seen::decode(b"\x00\x01\x01a\x01\x06").unwrap(), seen);
    }
}
