//! Questions about one topic, for a writer that continues with its other topics if this one is unusable.

use kafka_protocol::messages::DescribeConfigsRequest;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::protocol::StrBytes;

use crate::client::{Client, TopicPartition};
use crate::error::{KafkaError, check};
use crate::offsets::{Isolation, Place};

/// Kafka's number for topics among the things that have a configuration.
const TOPIC_RESOURCE: i8 = 2;

const CLEANUP_POLICY: &str = "cleanup.policy";

impl Client {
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

    /// Returns whether a topic's `cleanup.policy` includes `compact`.
    ///
    /// # Errors
    /// If the client may not read the topic's configuration, or no broker answers.
    pub async fn is_compacted(&self, name: &str) -> Result<bool, KafkaError> {
        let resource = DescribeConfigsResource::default()
            .with_resource_type(TOPIC_RESOURCE)
            .with_resource_name(StrBytes::from_string(name.to_owned()))
            .with_configuration_keys(Some(vec![StrBytes::from_static_str(CLEANUP_POLICY)]));
        let request = DescribeConfigsRequest::default().with_resources(vec![resource]);

        let action = format!("describe the configuration of \"{name}\"");
        let mut patience = self.patience(&action);
        loop {
            let compacts = self.call_any(&request).await.and_then(|answer| {
                answer.results.iter().try_for_each(|result| check(|| action.clone(), result.error_code))?;
                let mut settings = answer.results.iter().flat_map(|result| &result.configs);
                let policy = settings.find(|setting| &*setting.name == CLEANUP_POLICY);
                Ok(policy.and_then(|policy| policy.value.as_deref()).is_some_and(|value| value.contains("compact")))
            });
            match compacts {
                Ok(compacts) => return Ok(compacts),
                Err(error) => patience.after(error).await?,
            }
        }
    }
}
