//! Fetches a partition's batches as they are, with the producers and markers that readers of records never see.

use std::time::Duration;

use bytes::Bytes;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::fetch_response::{AbortedTransaction, PartitionData};
use kafka_protocol::messages::{BrokerId, FetchRequest};
use millrace_formats::varint;

use super::model::Transaction;
use crate::client::{Client, TopicPartition};
use crate::error::{KafkaError, check};
use crate::offsets::{Isolation, topic_name};
use crate::records::{
    ATTRIBUTES_AT, CONTROL, HEADER_BYTES, LAST_OFFSET_AT, LENGTH_AT, PRODUCER_EPOCH_AT, PRODUCER_ID_AT, VERSION,
    VERSION_AT,
};

/// Size of a fetch, in bytes. A broker returns a longer first batch whole.
const FETCH_BYTES: i32 = 1024 * 1024;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Records,
    Commit,
    Abort,
    /// A marker of another type, or one that compaction has emptied.
    OtherMarker,
}

pub(super) struct Batch {
    /// The offset of the first record.
    pub first: i64,
    /// The offset after the last record, even if compaction has removed that record.
    pub end: i64,
    pub producer: i64,
    pub epoch: i16,
    pub kind: Kind,
    pub bytes: Bytes,
}

impl Batch {
    /// Returns whether the batch holds records of this transaction.
    pub(super) fn is_of(&self, transaction: &Transaction) -> bool {
        (self.kind, self.producer, self.epoch) == (Kind::Records, transaction.producer, transaction.epoch)
    }

    /// Takes a batch off the front. Returns `None` if no whole batch of the current format is there.
    fn take(bytes: &mut Bytes) -> Option<Self> {
        let length = u32::from_be_bytes(be(bytes, LENGTH_AT)?) as usize + LENGTH_AT + 4;
        if !(HEADER_BYTES..=bytes.len()).contains(&length) || bytes[VERSION_AT] != VERSION {
            return None;
        }
        let bytes = bytes.split_to(length);
        let first = i64::from_be_bytes(be(&bytes, 0)?);
        let is_marker = i16::from_be_bytes(be(&bytes, ATTRIBUTES_AT)?) & CONTROL != 0;
        Some(Self {
            first,
            end: first.checked_add(i64::from(u32::from_be_bytes(be(&bytes, LAST_OFFSET_AT)?)) + 1)?,
            producer: i64::from_be_bytes(be(&bytes, PRODUCER_ID_AT)?),
            epoch: i16::from_be_bytes(be(&bytes, PRODUCER_EPOCH_AT)?),
            kind: if is_marker { marker(&bytes[HEADER_BYTES..]).unwrap_or(Kind::OtherMarker) } else { Kind::Records },
            bytes,
        })
    }
}

fn be<const N: usize>(bytes: &[u8], at: usize) -> Option<[u8; N]> {
    bytes.get(at..)?.first_chunk().copied()
}

/// Reads the record of a marker. Its key holds a version and the type.
fn marker(mut record: &[u8]) -> Option<Kind> {
    // The length, the attributes, which are 0, the timestamp, the offset and the key's length.
    for _ in 0..5 {
        varint::take(&mut record)?;
    }
    match i16::from_be_bytes(be(record, 2)?) {
        0 => Some(Kind::Abort),
        1 => Some(Kind::Commit),
        _ => None,
    }
}

impl Client {
    /// Returns some batches from the one at `offset` on, or none at the end of what the isolation level shows. For
    /// readers of committed records, also returns the aborted transactions among them.
    pub(super) async fn batches(
        &self,
        of: &TopicPartition,
        offset: i64,
        isolation: Isolation,
    ) -> Result<(Vec<Batch>, Vec<AbortedTransaction>), KafkaError> {
        let action = format!("read partition {} of \"{}\" at offset {offset}", of.partition, of.topic);
        let mut patience = self.patience(action.clone());
        let data = loop {
            match self.fetch_batches(of, offset, isolation, &action).await {
                Ok(data) => break data,
                Err(error) => {
                    self.forget_leader(of);
                    patience.after(error).await?;
                }
            }
        };
        let mut bytes = data.records.unwrap_or_default();
        let batches = std::iter::from_fn(|| Batch::take(&mut bytes)).filter(|batch| batch.end > offset).collect();
        Ok((batches, data.aborted_transactions.unwrap_or_default()))
    }

    async fn fetch_batches(
        &self,
        of: &TopicPartition,
        offset: i64,
        isolation: Isolation,
        action: &str,
    ) -> Result<PartitionData, KafkaError> {
        let partition = FetchPartition::default()
            .with_partition(of.partition)
            .with_fetch_offset(offset)
            .with_partition_max_bytes(FETCH_BYTES);
        let topic = FetchTopic::default().with_topic(topic_name(&of.topic)).with_partitions(vec![partition]);
        let request = FetchRequest::default()
            .with_replica_id(BrokerId(-1))
            .with_max_bytes(FETCH_BYTES)
            .with_isolation_level(isolation.level())
            .with_session_epoch(-1)
            .with_topics(vec![topic]);
        let answer = self.call(&self.leader(of).await?, &request, Duration::ZERO).await?;
        check(|| action.to_owned(), answer.error_code)?;
        // A broker that throttles the client answers without the partition.
        let data = answer.responses.into_iter().flat_map(|topic| topic.partitions).next();
        let data = data.ok_or_else(|| KafkaError::refused(action, ResponseError::ThrottlingQuotaExceeded))?;
        check(|| action.to_owned(), data.error_code)?;
        Ok(data)
    }
}
