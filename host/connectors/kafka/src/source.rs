//! Finds the partitions of the `kafka` source, and the first and last offset to read of each.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use millrace_connector_api::{
    AccessPolicy, ConnectorError, InputSchema, Listing, Replay, Revision, Saved, SourceConnector, SourceContext,
    SourceHistory, SourceReader, SplitOrder,
};
use millrace_connector_net::ValueFormat;
use millrace_graph::Format;
use millrace_kafka::{Client, Isolation, KafkaError, Place, Position, Topic, TopicPartition};
use xxhash_rust::xxh3::xxh3_128;

use crate::plan::{Begin, Existing, Plan};
use crate::reader::KafkaReader;
use crate::remedies::explain;
use crate::source_options::{Offsets, SourceOptions, Start, Stop, partition_of};
use crate::split::{Seen, Split, decode_ends, decode_position, encode_ends, encode_position};

/// A `kafka` source with parsed options.
pub struct KafkaSource {
    pub options: SourceOptions,
}

impl KafkaSource {
    /// Returns the topics that exist and that the options name.
    async fn topics(&self, client: &Client) -> Result<Vec<Topic>, ConnectorError> {
        let Some(matcher) = self.options.matcher()? else {
            return client.existing_topics(Some(&self.options.topics)).await.map_err(explain);
        };
        let mut topics = client.existing_topics(None).await.map_err(explain)?;
        topics.retain(|topic| !topic.is_internal && matcher.is_match(&topic.name));
        Ok(topics)
    }

    /// Like [`Self::topics`], but fails if a named topic does not exist, or none matches the pattern.
    async fn required_topics(&self, client: &Client) -> Result<Vec<Topic>, ConnectorError> {
        let Some(pattern) = &self.options.topic_pattern else {
            return client.topics(&self.options.topics, false).await.map_err(explain);
        };
        let topics = self.topics(client).await?;
        if topics.is_empty() { Err(explain(KafkaError::NoTopic { topic: pattern.clone() })) } else { Ok(topics) }
    }

    /// Returns the offset of each partition at a place.
    async fn offsets_at(
        &self,
        place: Place,
        policy: &AccessPolicy,
    ) -> Result<BTreeMap<TopicPartition, i64>, ConnectorError> {
        let client = self.options.properties.connect(policy).await?;
        let partitions: Vec<_> = partitions_of(self.required_topics(&client).await?).into_keys().collect();
        client.offsets(&partitions, place, self.options.isolation.into()).await.map_err(explain)
    }

    /// Returns the partitions in which a new job may start later than an earlier job did, each with its first offset.
    async fn late_starts(&self, policy: &AccessPolicy) -> Result<BTreeMap<TopicPartition, i64>, ConnectorError> {
        let firsts = self.offsets_at(Place::Earliest, policy).await?;
        let client = self.options.properties.connect(policy).await?;
        let partitions = firsts.keys().map(|of| (of.clone(), Begin::Start)).collect();

        let mut late = BTreeMap::new();
        for (of, (start, is_from_first)) in self.starts(&client, &partitions).await.map_err(explain)? {
            let first = firsts.get(&of).copied().unwrap_or_default();
            let is_late = match self.options.start {
                Start::Offsets(_) if !is_from_first => start.offset < first,
                // Only a record before the timestamp proves that none after it has expired.
                Start::Timestamp(_) => first > 0 && start.offset <= first,
                _ => first > 0 || start.offset > 0,
            };
            if is_late {
                late.insert(of, first.max(start.offset));
            }
        }
        Ok(late)
    }

    /// Refuses stated offsets that would have no effect. Several sources may share a table, each with its own topics.
    fn check_offsets(&self, existing: &Existing) -> Result<(), ConnectorError> {
        let topics: BTreeSet<_> = existing.keys().map(|of| &of.topic).collect();
        for (option, offsets) in self.options.stated_offsets() {
            let is_used = stated(offsets).any(|(of, _)| existing.contains_key(&of));
            let is_wrong = |of: &TopicPartition| !existing.contains_key(of) && (!is_used || topics.contains(&of.topic));
            if let Some((TopicPartition { topic, partition }, _)) = stated(offsets).find(|(of, _)| is_wrong(of)) {
                let reason =
                    format!("option \"{option}\": the source does not read partition {partition} of \"{topic}\"");
                return Err(ConnectorError::Options { kind: "source", connector: "kafka", reason });
            }
        }
        Ok(())
    }

    /// Returns where the new splits of a plan begin, and whether that is the first available record.
    async fn starts(
        &self,
        client: &Client,
        new: &BTreeMap<TopicPartition, Begin>,
    ) -> Result<BTreeMap<TopicPartition, (Position, bool)>, KafkaError> {
        let with = |wanted: Begin| -> Vec<_> {
            new.iter().filter(|(_, begin)| **begin == wanted).map(|(of, _)| of.clone()).collect()
        };
        let initial = with(Begin::Start);
        let initial_place = match &self.options.start {
            Start::Latest | Start::CommittedOrLatest => Place::Latest,
            Start::Timestamp(timestamp) => Place::Timestamp(*timestamp),
            Start::Earliest | Start::Committed | Start::CommittedOrFail | Start::Offsets(_) => Place::Earliest,
        };
        let places = [
            (initial.clone(), initial_place),
            (with(Begin::First), Place::Earliest),
            (with(Begin::Next), Place::Latest),
        ];
        let mut starts = BTreeMap::new();
        for (partitions, place) in places {
            let found = client.positions(&partitions, place, self.options.isolation.into()).await?;
            starts.extend(found.into_iter().map(|(of, position)| (of, (position, place == Place::Earliest))));
        }
        let offsets = match (&self.options.start, &self.options.properties.group_id) {
            (start, Some(group)) if start.is_committed() && !initial.is_empty() => {
                client.committed_offsets(group, &initial).await?
            }
            (Start::Offsets(offsets), _) => stated(offsets).collect(),
            _ => BTreeMap::new(),
        };
        for (of, begin) in new {
            let position = match (begin, offsets.get(of)) {
                (Begin::At(position), _) => position.clone(),
                (Begin::Start, Some(offset)) => Position::at(*offset),
                _ => continue,
            };
            starts.insert(of.clone(), (position, false));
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

    fn no_committed_offset(&self, TopicPartition { topic, partition }: &TopicPartition) -> ConnectorError {
        let group = self.options.properties.group_id.as_deref().unwrap_or_default();
        ConnectorError::Service {
            message: format!("the group \"{group}\" has no committed offset for partition {partition} of \"{topic}\""),
            remedy: "check properties.group.id; Kafka also expires the offsets of inactive groups. To start without \
                     an offset, set properties.auto.offset.reset to earliest or latest, and do not set \"start\" to \
                     \"committed-or-fail\"",
        }
    }

    /// Looks up the offsets that a plan needs, and returns its splits.
    async fn carry_out(&self, client: &Client, existing: &Existing, plan: Plan) -> Result<Revision, ConnectorError> {
        let Plan { new, kept, seen: mut partitions, notes } = plan;
        let mut starts = self.starts(client, &new).await.map_err(explain)?;
        if self.options.start == Start::CommittedOrFail {
            let initial = starts.iter().filter(|(of, _)| new.get(of) == Some(&Begin::Start));
            let mut without_offset = initial.filter(|(_, (_, is_from_first))| *is_from_first);
            if let Some((of, _)) = without_offset.next() {
                return Err(self.no_committed_offset(of));
            }
        }

        let new: Vec<_> = new.into_keys().collect();
        let ends = self.ends(client, &new).await.map_err(explain)?;
        if ends.is_some() {
            check_starts(client, &starts).await?;
        }
        let mut splits = Vec::new();
        for (split, position) in kept {
            splits.push((split.encode()?, position.as_ref().map(encode_position).transpose()?.unwrap_or_default()));
        }
        for of in new {
            let (Some((start, is_from_first)), Some(log)) = (starts.remove(&of), existing.get(&of)) else { continue };
            let start = Position { log: log.clone(), ..start };
            let end = ends.as_ref().map(|ends| ends.get(&of).copied().unwrap_or_default().max(start.offset));
            partitions.insert(of.clone(), end.map(|offset| Position { offset, epoch: None, log: log.clone() }));
            // The group needs an offset even so. Otherwise the next job would skip what is written until then.
            if end != Some(start.offset) || self.options.start == Start::CommittedOrLatest {
                splits.push((Split { of, start, is_from_first, end }.encode()?, Vec::new()));
            }
        }
        let seen = Seen { subscription: self.options.subscription(), stop: self.options.stop_text(), partitions };
        Ok(Revision { saved: Saved { splits, seen: Some(seen.encode()?) }, notes: notes.into_iter().collect() })
    }
}

/// Refuses a start beyond a partition's end. A bounded source would never ask a broker for it, and so never be told.
async fn check_starts(
    client: &Client,
    starts: &BTreeMap<TopicPartition, (Position, bool)>,
) -> Result<(), ConnectorError> {
    let partitions: Vec<_> = starts.keys().cloned().collect();
    let ends = client.offsets(&partitions, Place::Latest, Isolation::ReadUncommitted).await.map_err(explain)?;
    for (of, (Position { offset, .. }, _)) in starts {
        if let Some(end) = ends.get(of).filter(|end| *end < offset) {
            let TopicPartition { topic, partition } = of;
            return Err(ConnectorError::Service {
                message: format!(
                    "partition {partition} of \"{topic}\" ends at offset {end}, before the start at {offset}"
                ),
                remedy: "reset the group's offsets, or change \"start\" (SQL: 'scan.startup.mode'). The partition was \
                         truncated or recreated, or the offset comes from another cluster",
            });
        }
    }
    Ok(())
}

fn partitions_of(topics: Vec<Topic>) -> Existing {
    let partitions = topics.into_iter().flat_map(|Topic { name, partitions, log, .. }| {
        let topic: Arc<str> = Arc::from(name);
        partitions.into_iter().map(move |partition| (TopicPartition { topic: topic.clone(), partition }, log.clone()))
    });
    partitions.collect()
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

    async fn check(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        self.options.schema_registry.iter().try_for_each(|registry| registry.check_policy(policy))?;
        self.options.properties.check_policy(policy)
    }

    async fn probe(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        let client = self.options.properties.probe(policy).await?;
        self.check_offsets(&partitions_of(self.required_topics(&client).await?))
    }

    fn discovery_interval(&self) -> Option<Duration> {
        Some(self.options.discovery_interval.0).filter(|interval| !interval.is_zero() && self.options.stop.is_none())
    }

    fn lists_once(&self) -> bool {
        self.options.start != Start::Earliest || self.options.stop.is_some()
    }

    async fn splits(
        &self,
        seen: Option<&[u8]>,
        _readers: u32,
        policy: &AccessPolicy,
    ) -> Result<Listing, ConnectorError> {
        let client = self.options.properties.connect(policy).await?;
        // A reader reports a topic that was deleted since. The search for other partitions goes on.
        let topics = if seen.is_some() { self.topics(&client).await } else { self.required_topics(&client).await };
        let existing = partitions_of(topics?);
        let plan = match seen {
            Some(seen) => Plan::discovery(&existing, Seen::decode(seen)?),
            None => Plan::first(&existing),
        };
        let Saved { splits, seen } = self.carry_out(&client, &existing, plan).await?.saved;
        Ok(Listing { splits: splits.into_iter().map(|(split, _)| split).collect(), seen })
    }

    async fn revise(&self, saved: &Saved, policy: &AccessPolicy) -> Result<Option<Revision>, ConnectorError> {
        // Version 1 stores nothing of a source without discovery that has ended.
        if *saved == Saved::default() {
            return Ok(None);
        }
        let client = self.options.properties.connect(policy).await?;
        let existing = partitions_of(self.topics(&client).await?);
        let plan = Plan::revision(&existing, saved, &self.options)?;
        self.carry_out(&client, &existing, plan).await.map(Some)
    }

    async fn schema(&self, policy: &AccessPolicy) -> Result<InputSchema, ConnectorError> {
        let SourceOptions { subject, topics, format, schema_registry, .. } = &self.options;
        let subject = match (subject, topics.as_slice()) {
            (Some(subject), _) => subject.clone(),
            (None, [topic]) => format!("{topic}-value"),
            (None, _) => {
                return Err(ConnectorError::no_schema("they can be inferred only if it reads exactly one topic"));
            }
        };
        Ok(InputSchema {
            row_type: format.row_type(schema_registry.as_ref(), &subject, policy).await?,
            key: Vec::new(),
            text_numbers: Vec::new(),
        })
    }

    fn history(&self) -> &dyn SourceHistory {
        self
    }

    fn reader(self: Box<Self>, context: SourceContext) -> Result<Box<dyn SourceReader>, ConnectorError> {
        self.options.properties.log_notes(&*context.log);
        Ok(Box::new(KafkaReader::new(self.options, context)))
    }
}

#[async_trait]
impl SourceHistory for KafkaSource {
    async fn replay(&self, policy: &AccessPolicy) -> Result<Replay, ConnectorError> {
        if self.options.start == Start::Latest {
            return Ok(Replay::Unavailable { reason: "it starts at the latest offset".to_owned() });
        }

        let gaps = self.late_starts(policy).await?;
        let Some((TopicPartition { topic, partition }, offset)) = gaps.first_key_value() else {
            return Ok(match &self.options.start {
                start @ (Start::Offsets(_) | Start::Timestamp(1..)) => Replay::Partial { start: format!("{start:?}") },
                _ => Replay::Complete,
            });
        };
        let or_consumed =
            if self.options.start.is_committed() { ", or precede the consumer group's start" } else { "" };
        let reason = format!(
            "the records before offset {offset} of partition {partition} of \"{topic}\" have expired{or_consumed}"
        );
        Ok(Replay::Truncated { reason, start: format!("{:x}", xxh3_128(&encode_ends(&gaps)?)) })
    }

    async fn input_ids(&self, policy: &AccessPolicy) -> Result<Vec<(String, String)>, ConnectorError> {
        let client = self.options.properties.connect(policy).await?;
        let identified = |Topic { name, log, .. }| {
            let name = format!("the topic \"{name}\" of the cluster {}", log.cluster?);
            Some((name, u128::from_be_bytes(log.topic?).to_string()))
        };
        Ok(self.topics(&client).await?.into_iter().filter_map(identified).collect())
    }

    async fn current_end(&self, policy: &AccessPolicy) -> Result<Vec<u8>, ConnectorError> {
        encode_ends(&self.offsets_at(Place::Latest, policy).await?)
    }

    async fn has_reached(&self, saved: &Saved, end: &[u8], _: &AccessPolicy) -> Result<bool, ConnectorError> {
        let mut ends = decode_ends(end)?;
        for (split, offset) in &saved.splits {
            let Split { of, start, .. } = Split::decode(split)?;
            let next = decode_position(offset)?.unwrap_or(start).offset;
            if ends.get(&of).is_some_and(|end| *end <= next) {
                ends.remove(&of);
            }
        }
        Ok(ends.values().all(|end| *end == 0))
    }
}
