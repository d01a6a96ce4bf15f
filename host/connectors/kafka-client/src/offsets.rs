//! Offsets of partitions, and committed offsets of consumer groups.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use kafka_protocol::ResponseError;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use kafka_protocol::messages::{
    BrokerId, GroupId, ListOffsetsRequest, OffsetCommitRequest, OffsetFetchRequest, TopicName,
};
use kafka_protocol::protocol::StrBytes;

use crate::client::{Client, Coordinated, TopicPartition};
use crate::error::{KafkaError, check};
use crate::position::{Position, known_epoch};

/// Which records a reader sees.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Isolation {
    /// Records of committed transactions and records without one, up to the first open transaction.
    #[default]
    ReadCommitted,
    /// All records.
    ReadUncommitted,
}

impl Isolation {
    pub(crate) fn level(self) -> i8 {
        match self {
            Self::ReadUncommitted => 0,
            Self::ReadCommitted => 1,
        }
    }
}

/// A place in a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Place {
    /// The first record that still exists.
    Earliest,
    /// After the last record that the reader may see.
    Latest,
    /// The first record with this timestamp or a later one, in milliseconds since 1970; the end if there is none.
    Timestamp(i64),
}

/// Groups partitions by topic.
pub(crate) fn by_topic<T>(
    partitions: impl IntoIterator<Item = (TopicPartition, T)>,
) -> BTreeMap<Arc<str>, Vec<(i32, T)>> {
    let mut topics: BTreeMap<Arc<str>, Vec<_>> = BTreeMap::new();
    for (partition, value) in partitions {
        topics.entry(partition.topic).or_default().push((partition.partition, value));
    }
    topics
}

pub(crate) fn topic_name(name: &str) -> TopicName {
    TopicName(StrBytes::from_string(name.to_owned()))
}

impl Client {
    /// Returns the offset of `place` in each of these partitions.
    ///
    /// # Errors
    /// If a partition's leader does not answer.
    pub async fn offsets(
        &self,
        partitions: &[TopicPartition],
        place: Place,
        isolation: Isolation,
    ) -> Result<BTreeMap<TopicPartition, i64>, KafkaError> {
        let positions = self.positions(partitions, place, isolation).await?;
        Ok(positions.into_iter().map(|(partition, position)| (partition, position.offset)).collect())
    }

    /// Like [`Self::offsets`], with leader epochs. The positions have no ids: take these from metadata that is older
    /// than this call, so that a topic that is created again in between is noticed.
    ///
    /// # Errors
    /// If a partition's leader does not answer.
    pub async fn positions(
        &self,
        partitions: &[TopicPartition],
        place: Place,
        isolation: Isolation,
    ) -> Result<BTreeMap<TopicPartition, Position>, KafkaError> {
        let mut patience = self.patience("list the offsets of partitions");
        loop {
            match self.all_positions(partitions, place, isolation).await {
                Ok(found) => return Ok(found),
                Err(error) => {
                    partitions.iter().for_each(|partition| self.forget_leader(partition));
                    patience.after(error).await?;
                }
            }
        }
    }

    async fn all_positions(
        &self,
        partitions: &[TopicPartition],
        place: Place,
        isolation: Isolation,
    ) -> Result<BTreeMap<TopicPartition, Position>, KafkaError> {
        // The ends come first. Otherwise a reader would skip a record that arrives between the two requests.
        let mut found = match place {
            Place::Timestamp(_) => self.list_offsets(partitions, Place::Latest, isolation).await?,
            Place::Earliest | Place::Latest => BTreeMap::new(),
        };
        found.extend(self.list_offsets(partitions, place, isolation).await?);
        match partitions.iter().find(|partition| !found.contains_key(partition)) {
            Some(TopicPartition { topic, partition }) => {
                let action = format!("return an offset of partition {partition} of \"{topic}\"");
                Err(KafkaError::refused(action, ResponseError::OffsetNotAvailable))
            }
            None => Ok(found),
        }
    }

    /// Leaves out the partitions that have no record at or after a timestamp.
    async fn list_offsets(
        &self,
        partitions: &[TopicPartition],
        place: Place,
        isolation: Isolation,
    ) -> Result<BTreeMap<TopicPartition, Position>, KafkaError> {
        let timestamp = match place {
            Place::Latest => -1,
            Place::Earliest => -2,
            Place::Timestamp(timestamp) => timestamp.max(0),
        };
        let mut found = BTreeMap::new();
        let leaders = self.by_leader(partitions.iter().map(|partition| (partition.clone(), ())).collect()).await?;
        for (address, partitions) in leaders {
            let topics = by_topic(partitions).into_iter().map(|(topic, partitions)| {
                let partition = |(partition, ())| {
                    ListOffsetsPartition::default().with_partition_index(partition).with_timestamp(timestamp)
                };
                let partitions = partitions.into_iter().map(partition).collect();
                ListOffsetsTopic::default().with_name(topic_name(&topic)).with_partitions(partitions)
            });
            let request = ListOffsetsRequest::default()
                .with_replica_id(BrokerId(-1))
                .with_isolation_level(isolation.level())
                .with_topics(topics.collect());
            let answer = self.call(&address, &request, Duration::ZERO).await?;
            for topic in answer.topics {
                let name: Arc<str> = Arc::from(&**topic.name);
                for partition in topic.partitions {
                    let action = || format!("return an offset of \"{name}\"");
                    check(action, partition.error_code)?;
                    let key = TopicPartition { topic: Arc::clone(&name), partition: partition.partition_index };
                    if partition.offset >= 0 {
                        let epoch = known_epoch(partition.leader_epoch);
                        found.insert(key, Position { epoch, ..Position::at(partition.offset) });
                    }
                }
            }
        }
        Ok(found)
    }

    /// Returns the committed offsets of a group. Partitions without one are left out.
    ///
    /// # Errors
    /// If the group's coordinator refuses, or does not answer.
    pub async fn committed_offsets(
        &self,
        group: &str,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, i64>, KafkaError> {
        let topics = by_topic(partitions.iter().map(|partition| (partition.clone(), ()))).into_iter();
        let topics = topics.map(|(topic, partitions)| {
            let partitions = partitions.into_iter().map(|(partition, ())| partition).collect();
            OffsetFetchRequestTopic::default().with_name(topic_name(&topic)).with_partition_indexes(partitions)
        });
        let request = OffsetFetchRequest::default()
            .with_group_id(GroupId(StrBytes::from_string(group.to_owned())))
            .with_topics(Some(topics.collect()))
            // Waits for offsets that a transaction has sent and not yet committed.
            .with_require_stable(true);
        let action = format!("return the offsets of group \"{group}\"");
        let of = Coordinated::Group(group.to_owned());
        let first_error = |answer: &kafka_protocol::messages::OffsetFetchResponse| {
            let of_partitions = answer.topics.iter().flat_map(|topic| &topic.partitions).map(|it| it.error_code);
            std::iter::once(answer.error_code).chain(of_partitions).find(|code| *code != 0).unwrap_or(0)
        };
        let answer = self.call_coordinator(&of, &action, &request, first_error).await?;
        let mut found = BTreeMap::new();
        for topic in answer.topics {
            let name: Arc<str> = Arc::from(&**topic.name);
            for partition in topic.partitions {
                if partition.committed_offset >= 0 {
                    let key = TopicPartition { topic: Arc::clone(&name), partition: partition.partition_index };
                    found.insert(key, partition.committed_offset);
                }
            }
        }
        Ok(found)
    }

    /// Commits the offsets of a group, so that tools can show the lag. A reader starts from these offsets only if it is
    /// configured to.
    ///
    /// # Errors
    /// If the group's coordinator refuses, or does not answer.
    pub async fn commit_offsets(&self, group: &str, offsets: &BTreeMap<TopicPartition, i64>) -> Result<(), KafkaError> {
        let topics = by_topic(offsets.iter().map(|(partition, offset)| (partition.clone(), *offset))).into_iter();
        let topics = topics.map(|(topic, partitions)| {
            let partition = |(partition, offset)| {
                OffsetCommitRequestPartition::default().with_partition_index(partition).with_committed_offset(offset)
            };
            let partitions = partitions.into_iter().map(partition).collect();
            OffsetCommitRequestTopic::default().with_name(topic_name(&topic)).with_partitions(partitions)
        });
        let request = OffsetCommitRequest::default()
            .with_group_id(GroupId(StrBytes::from_string(group.to_owned())))
            .with_generation_id_or_member_epoch(-1)
            .with_topics(topics.collect());
        let action = format!("commit the offsets of group \"{group}\"");
        let of = Coordinated::Group(group.to_owned());
        let first_error = |answer: &kafka_protocol::messages::OffsetCommitResponse| {
            let mut partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
            partitions.find(|partition| partition.error_code != 0).map_or(0, |partition| partition.error_code)
        };
        self.call_coordinator(&of, &action, &request, first_error).await?;
        Ok(())
    }
}
