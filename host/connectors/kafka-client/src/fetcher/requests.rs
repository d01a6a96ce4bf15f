//! The requests that a fetcher sends to a leader: one that confirms positions, and one that fetches records.
//!
//! Both name the leader epoch that the fetcher expects, so a leader of another epoch refuses them. A fetch names topics
//! by id if it can, so a topic that was created again is never read in place of the old one.

use std::collections::BTreeMap;
use std::time::Duration;

use kafka_protocol::ResponseError;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use kafka_protocol::messages::{BrokerId, FetchRequest, OffsetForLeaderEpochRequest};
use uuid::Uuid;

use crate::client::{Client, TopicPartition};
use crate::error::{KafkaError, check};
use crate::offsets::{Isolation, by_topic, topic_name};
use crate::position::{Cause, Position};
use crate::records::{Aborted, Fetched};
use crate::route::Route;

/// Maximum bytes of one fetch.
pub(super) const FETCH_BYTES: usize = 16 * 1024 * 1024;

/// A partition in a request.
#[derive(Debug, Clone)]
pub(super) struct Ask {
    pub of: TopicPartition,
    pub position: Position,
    pub route: Route,
    /// Maximum bytes to fetch.
    pub bytes: usize,
}

/// A leader's answer for one partition.
#[derive(Debug, Clone)]
pub(super) enum Answer {
    /// The position is valid.
    Confirmed,
    Records(Fetched),
    /// The position is valid, but the next batch is larger than the bytes asked for.
    TooLarge,
    Lost(Cause),
    Failed(KafkaError),
}

impl Ask {
    fn refused(&self, code: ResponseError) -> Answer {
        let action = format!("fetch partition {} of \"{}\"", self.of.partition, self.of.topic);
        Answer::Failed(KafkaError::refused(action, code))
    }
}

/// Asks a leader where the epoch of each position ends in its log (KIP-320). Returns an answer for each ask.
pub(super) async fn confirm(client: &Client, leader: &str, asks: &[Ask]) -> Result<Vec<Answer>, KafkaError> {
    let partition = |(partition, ask): (i32, &Ask)| {
        OffsetForLeaderPartition::default()
            .with_partition(partition)
            .with_current_leader_epoch(ask.route.epoch.unwrap_or(-1))
            .with_leader_epoch(ask.position.epoch.unwrap_or(-1))
    };
    let topics = by_topic(asks.iter().map(|ask| (ask.of.clone(), ask))).into_iter().map(|(topic, partitions)| {
        let partitions = partitions.into_iter().map(partition).collect();
        OffsetForLeaderTopic::default().with_topic(topic_name(&topic)).with_partitions(partitions)
    });
    let request = OffsetForLeaderEpochRequest::default().with_replica_id(BrokerId(-1)).with_topics(topics.collect());
    let response = match client.call(leader, &request, Duration::ZERO).await {
        // Some services speak Kafka's protocol without this request.
        Err(KafkaError::Unsupported { .. }) => return Ok(vec![Answer::Confirmed; asks.len()]),
        response => response?,
    };
    let mut ends = BTreeMap::new();
    for topic in &response.topics {
        ends.extend(topic.partitions.iter().map(|end| ((topic.topic.as_str(), end.partition), end)));
    }
    let answer = |ask: &Ask| {
        let Some(end) = ends.get(&(&*ask.of.topic, ask.of.partition)) else {
            return ask.refused(ResponseError::UnknownTopicOrPartition);
        };
        match ResponseError::try_from_code(end.error_code) {
            Some(code) => ask.refused(code),
            None if end.end_offset >= ask.position.offset => Answer::Confirmed,
            None => Answer::Lost(Cause::Truncated((end.end_offset >= 0).then_some(end.end_offset))),
        }
    };
    Ok(asks.iter().map(answer).collect())
}

/// Fetches records. Returns an answer for each ask.
///
/// The order of the asks matters. The broker fills the response in this order, and exceeds the limits on bytes only for
/// the first partition that has records.
pub(super) async fn fetch(
    client: &Client,
    leader: &str,
    asks: &[Ask],
    isolation: Isolation,
    wait: Duration,
) -> Result<Vec<Answer>, KafkaError> {
    let response = client.call(leader, &fetch_request(asks, isolation, wait), wait).await?;
    check(|| "fetch records".to_owned(), response.error_code)?;
    // A response names its topics either by name or by id.
    let mut found = BTreeMap::new();
    for topic in &response.responses {
        let id = (!topic.topic_id.is_nil()).then(|| topic.topic_id.into_bytes());
        found.extend(topic.partitions.iter().map(|data| ((topic.topic.as_str(), id, data.partition_index), data)));
    }
    let bytes: usize = found.values().filter_map(|data| data.records.as_ref()).map(|records| records.len()).sum();
    let answer = |ask: &Ask| {
        let by_id = found.get(&("", ask.route.log.topic, ask.of.partition));
        match by_id.or_else(|| found.get(&(&*ask.of.topic, None, ask.of.partition))) {
            Some(data) => answer_of(ask, data, isolation, bytes + ask.bytes <= FETCH_BYTES),
            // A broker that throttles a client leaves out all partitions.
            None => Answer::Confirmed,
        }
    };
    Ok(asks.iter().map(answer).collect())
}

fn fetch_request(asks: &[Ask], isolation: Isolation, wait: Duration) -> FetchRequest {
    let partition = |ask: &Ask| {
        FetchPartition::default()
            .with_partition(ask.of.partition)
            .with_current_leader_epoch(ask.route.epoch.unwrap_or(-1))
            .with_fetch_offset(ask.position.offset)
            .with_partition_max_bytes(ask.bytes as i32)
    };
    let topics = asks.chunk_by(|one, next| one.of.topic == next.of.topic && one.route.log == next.route.log);
    let topics = topics.map(|asks| {
        FetchTopic::default()
            .with_topic(topic_name(&asks[0].of.topic))
            .with_topic_id(Uuid::from_bytes(asks[0].route.log.topic.unwrap_or_default()))
            .with_partitions(asks.iter().map(partition).collect())
    });
    FetchRequest::default()
        .with_replica_id(BrokerId(-1))
        .with_max_wait_ms(wait.as_millis() as i32)
        .with_min_bytes(1)
        .with_max_bytes(FETCH_BYTES as i32)
        .with_isolation_level(isolation.level())
        .with_session_epoch(-1)
        .with_topics(topics.collect())
}

/// `had_room` tells whether the response could have held all the bytes that the partition asked for.
fn answer_of(ask: &Ask, data: &PartitionData, isolation: Isolation, had_room: bool) -> Answer {
    match ResponseError::try_from_code(data.error_code) {
        Some(ResponseError::OffsetOutOfRange) => return Answer::Lost(Cause::OutOfRange),
        Some(code) => return ask.refused(code),
        None => {}
    }
    let aborted = data.aborted_transactions.iter().flatten();
    let aborted = aborted.map(|one| Aborted { first_offset: one.first_offset, producer: *one.producer_id }).collect();
    let visible_end = match isolation {
        Isolation::ReadCommitted => data.last_stable_offset,
        Isolation::ReadUncommitted => data.high_watermark,
    };
    let name = format!("partition {} of topic \"{}\"", ask.of.partition, ask.of.topic);
    match Fetched::new(name, data.records.clone().unwrap_or_default(), ask.position.offset, aborted) {
        Ok(Some(fetched)) => Answer::Records(fetched),
        Ok(None) if had_room && ask.position.offset < visible_end => Answer::TooLarge,
        Ok(None) => Answer::Confirmed,
        Err(error) => Answer::Failed(error),
    }
}
