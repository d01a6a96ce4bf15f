//! Finds a partition's leader, leader epoch and ids in a metadata response.

use std::sync::Arc;

use kafka_protocol::ResponseError;
use kafka_protocol::messages::MetadataResponse;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;

use crate::error::KafkaError;
use crate::position::{LogId, known_epoch};

/// Where a partition is read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Route {
    /// The leader's `HOST:PORT`.
    pub address: Arc<str>,
    /// The leader's epoch.
    pub epoch: Option<i32>,
    pub log: LogId,
}

/// What a broker knows of a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Located {
    Led(Route),
    /// There is no such partition in this cluster, or in this topic.
    Absent(LogId),
}

pub(crate) fn address(host: &str, port: i32) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

pub(crate) fn log_id(answer: &MetadataResponse, topic: &MetadataResponseTopic) -> LogId {
    let cluster = answer.cluster_id.as_deref().filter(|id| !id.is_empty()).map(Arc::from);
    LogId { cluster, topic: (!topic.topic_id.is_nil()).then(|| topic.topic_id.into_bytes()) }
}

/// Looks up a partition that is known as part of the log `known`.
///
/// # Errors
/// If the broker refuses to describe the topic, or the partition has no leader at the moment.
pub(crate) fn locate(
    answer: &MetadataResponse,
    name: &str,
    partition: i32,
    known: &LogId,
) -> Result<Located, KafkaError> {
    let refused = |code| KafkaError::refused(format!("find the leader of partition {partition} of \"{name}\""), code);
    let leaderless = || refused(ResponseError::LeaderNotAvailable);
    let topic = answer.topics.iter().find(|topic| topic.name.as_ref().is_some_and(|other| other.as_str() == name));
    let topic = topic.ok_or_else(leaderless)?;
    let log = log_id(answer, topic);
    match ResponseError::try_from_code(topic.error_code) {
        Some(ResponseError::UnknownTopicOrPartition) => return Ok(Located::Absent(log)),
        Some(code) => return Err(refused(code)),
        None => {}
    }
    let Some(found) = topic.partitions.iter().find(|other| other.partition_index == partition) else {
        // A topic never loses partitions, so this broker has not heard of a new one.
        let is_same_topic = log.topic.is_some() && log.topic == known.topic;
        return if is_same_topic { Err(leaderless()) } else { Ok(Located::Absent(log)) };
    };
    let leader = answer.brokers.iter().find(|broker| broker.node_id == found.leader_id).ok_or_else(leaderless)?;
    let address = address(&leader.host, leader.port).into();
    Ok(Located::Led(Route { address, epoch: known_epoch(found.leader_epoch), log }))
}
