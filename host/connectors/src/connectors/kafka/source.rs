//! Finds the partitions of the `kafka` source, and the first and last offset to read of each.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use globset::Glob;
use millrace_graph::Format;
use millrace_kafka::{Client, Isolation, KafkaError, Place, TopicPartition};

use super::reader::KafkaReader;
use super::source_options::{Offsets, SourceOptions, Start, Stop, partition_of};
use super::split::{Seen, Split};
use crate::connector::{Listing, SourceConnector, SplitOrder};
use crate::formats::ValueFormat;
use crate::{ConnectorError, Reach, SourceContext, SourceReader};

/// A `kafka` source with parsed options.
pub struct KafkaSource {
    options: SourceOptions,
}

impl KafkaSource {
    pub fn parse(options: &str) -> Result<Self, ConnectorError> {
        Ok(Self { options: SourceOptions::parse(options)? })
    }

    async fn partitions(&self, client: &Client) -> Result<Vec<TopicPartition>, ConnectorError> {
        let topics = match &self.options.topic_pattern {
            None => client.topics(&self.options.topics, false).await?,
            Some(pattern) => {
                let matcher = Glob::new(pattern).map_err(|error| ConnectorError::Options {
                    kind: "source",
                    connector: "kafka",
                    reason: format!("option \"topic-pattern\": {error}"),
                })?;
                let matcher = matcher.compile_matcher();
                let all = client.all_topics().await?.into_iter();
                let found: Vec<_> = all.filter(|topic| !topic.is_internal && matcher.is_match(&topic.name)).collect();
                if found.is_empty() {
                    return Err(ConnectorError::from(KafkaError::NoTopic { topic: pattern.clone() }));
                }
                found
            }
        };
        let partitions = topics.into_iter().flat_map(|topic| {
            let name: Arc<str> = Arc::from(topic.name);
            topic.partitions.into_iter().map(move |partition| TopicPartition { topic: Arc::clone(&name), partition })
        });
        Ok(partitions.collect())
    }

    async fn starts(
        &self,
        client: &Client,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, i64>, KafkaError> {
        let isolation = Isolation::from(self.options.isolation);
        let place = match &self.options.start {
            Start::Latest => Place::Latest,
            Start::Timestamp(timestamp) => Place::Timestamp(*timestamp),
            Start::Earliest | Start::Committed | Start::Offsets(_) => Place::Earliest,
        };
        let mut starts = client.offsets(partitions, place, isolation).await?;
        match (&self.options.start, &self.options.properties.group_id) {
            (Start::Committed, Some(group)) => starts.extend(client.committed_offsets(group, partitions).await?),
            (Start::Offsets(offsets), _) => starts.extend(stated(offsets)),
            _ => {}
        }
        Ok(starts)
    }

    /// Returns the offsets at which partitions end, or `None` if no partition has an end.
    async fn ends(
        &self,
        client: &Client,
        partitions: &[TopicPartition],
    ) -> Result<Option<BTreeMap<TopicPartition, i64>>, KafkaError> {
        let place = match &self.options.stop {
            None => return Ok(None),
            Some(Stop::Offsets(offsets)) => return Ok(Some(stated(offsets).collect())),
            Some(Stop::Latest) => Place::Latest,
            Some(Stop::Timestamp(timestamp)) => Place::Timestamp(*timestamp),
        };
        client.offsets(partitions, place, self.options.isolation.into()).await.map(Some)
    }
}

fn stated(offsets: &Offsets) -> impl Iterator<Item = (TopicPartition, i64)> {
    offsets.iter().filter_map(|(key, offset)| {
        let (topic, partition) = partition_of(key)?;
        Some((TopicPartition { topic: Arc::from(topic), partition }, *offset))
    })
}

#[async_trait]
impl SourceConnector for KafkaSource {
    fn format(&self) -> Format {
        match self.options.format {
            _ if !self.options.fields.is_empty() => Format::Fields,
            ValueFormat::Raw => Format::Raw,
            ValueFormat::Csv => Format::Fields,
            _ => Format::Json,
        }
    }

    fn is_endless(&self) -> bool {
        self.options.stop.is_none()
    }

    fn order(&self) -> SplitOrder {
        SplitOrder::Together
    }

    async fn check(&self, reach: &Reach) -> Result<(), ConnectorError> {
        if let Some(registry) = &self.options.schema_registry {
            reach.http.check_url(&registry.url)?;
        }
        self.options.properties.check_reach(reach)
    }

    async fn probe(&self, reach: &Reach) -> Result<(), ConnectorError> {
        let client = self.options.properties.probe(reach).await?;
        self.partitions(&client).await.map(drop)
    }

    fn discovery_interval(&self) -> Option<Duration> {
        Some(self.options.discovery_interval.0).filter(|interval| !interval.is_zero() && self.options.stop.is_none())
    }

    async fn splits(&self, seen: Option<&[u8]>, _readers: u32, reach: &Reach) -> Result<Listing, ConnectorError> {
        let client = self.options.properties.connect(reach).await?;
        let mut partitions = self.partitions(&client).await?;
        let is_first = seen.is_none();
        let mut seen = seen.map_or_else(|| Ok(Seen::default()), Seen::decode)?;
        partitions.retain(|of| seen.add(of));
        // Partitions that are found later did not exist when the job began: none of their records may be missed.
        let starts = match is_first {
            true => self.starts(&client, &partitions).await?,
            false => client.offsets(&partitions, Place::Earliest, self.options.isolation.into()).await?,
        };
        let ends = self.ends(&client, &partitions).await?;
        let mut splits = Vec::new();
        for of in partitions {
            let start = starts.get(&of).copied().unwrap_or_default();
            let end = ends.as_ref().map(|ends| ends.get(&of).copied().unwrap_or_default());
            if end.is_none_or(|end| start < end) {
                splits.push(Split { of, start, end }.encode()?);
            }
        }
        let seen = self.discovery_interval().map(|_| seen.encode()).transpose()?;
        Ok(Listing { splits, seen })
    }

    fn reader(self: Box<Self>, context: SourceContext) -> Result<Box<dyn SourceReader>, ConnectorError> {
        Ok(Box::new(KafkaReader::new(self.options, context)))
    }
}
