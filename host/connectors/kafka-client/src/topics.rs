//! What a writer asks about a topic before it uses it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
use kafka_protocol::protocol::StrBytes;

use crate::client::{Client, Topic, TopicPartition};
use crate::error::{KafkaError, check};
use crate::offsets::{Isolation, Place};

/// Kafka's numbers for topics and brokers among the things that have a configuration.
const TOPIC_RESOURCE: i8 = 2;
const BROKER_RESOURCE: i8 = 4;

const CLEANUP_POLICY: &str = "cleanup.policy";
const AUTO_CREATE: &str = "auto.create.topics.enable";

impl Client {
    /// Returns whether the brokers create a topic for its first record, or `None` if they do not tell this client.
    pub async fn creates_topics(&self) -> Option<bool> {
        let (id, address) = self.first_broker()?;
        let request = setting_request(BROKER_RESOURCE, id.to_string(), AUTO_CREATE);
        let answer = self.call(&address, &request, Duration::ZERO).await.ok()?;
        setting(&answer, AUTO_CREATE)?.parse().ok()
    }

    /// Returns whether a topic exists and is not empty. The records of aborted transactions count too.
    ///
    /// # Errors
    /// If the client may not describe the topic, or a leader does not answer.
    pub async fn has_records(&self, name: &str) -> Result<bool, KafkaError> {
        let found = self.existing_topics(Some(&[name.to_owned()])).await?;
        let numbers = found.into_iter().flat_map(|topic| topic.partitions);
        let partitions: Vec<_> = numbers.map(|partition| TopicPartition { topic: name.into(), partition }).collect();

        let starts = self.offsets(&partitions, Place::Earliest, Isolation::ReadUncommitted).await?;
        let ends = self.offsets(&partitions, Place::Latest, Isolation::ReadUncommitted).await?;
        Ok(starts != ends)
    }

    /// Returns the sum of the end offsets of each topic's partitions, in the order of `topics`.
    ///
    /// # Errors
    /// If a leader does not answer.
    pub async fn end_sums(&self, topics: &[Topic]) -> Result<Vec<i64>, KafkaError> {
        let mut partitions = Vec::new();
        for topic in topics {
            let name: Arc<str> = Arc::from(topic.name.as_str());
            for &partition in &topic.partitions {
                partitions.push(TopicPartition { topic: Arc::clone(&name), partition });
            }
        }

        let mut sums: BTreeMap<Arc<str>, i64> = BTreeMap::new();
        for (partition, end) in self.offsets(&partitions, Place::Latest, Isolation::ReadUncommitted).await? {
            let sum = sums.entry(partition.topic).or_default();
            *sum = sum.saturating_add(end);
        }
        Ok(topics.iter().map(|topic| sums.get(topic.name.as_str()).copied().unwrap_or(0)).collect())
    }

    /// Returns whether a topic's `cleanup.policy` includes `compact`.
    ///
    /// # Errors
    /// If the client may not read the topic's configuration, or no broker answers.
    pub async fn is_compacted(&self, name: &str) -> Result<bool, KafkaError> {
        let request = setting_request(TOPIC_RESOURCE, name.to_owned(), CLEANUP_POLICY);

        let action = format!("describe the configuration of \"{name}\"");
        let mut patience = self.patience(&action);
        loop {
            let compacts = self.call_any(&request).await.and_then(|answer| {
                answer.results.iter().try_for_each(|result| check(|| action.clone(), result.error_code))?;
                Ok(setting(&answer, CLEANUP_POLICY).is_some_and(|value| value.contains("compact")))
            });
            match compacts {
                Ok(compacts) => return Ok(compacts),
                Err(error) => patience.after(error).await?,
            }
        }
    }
}

fn setting_request(resource_type: i8, resource_name: String, key: &'static str) -> DescribeConfigsRequest {
    let resource = DescribeConfigsResource::default()
        .with_resource_type(resource_type)
        .with_resource_name(StrBytes::from_string(resource_name))
        .with_configuration_keys(Some(vec![StrBytes::from_static_str(key)]));
    DescribeConfigsRequest::default().with_resources(vec![resource])
}

fn setting<'a>(answer: &'a DescribeConfigsResponse, key: &str) -> Option<&'a str> {
    let mut settings = answer.results.iter().flat_map(|result| &result.configs);
    settings.find(|setting| &*setting.name == key)?.value.as_deref()
}
