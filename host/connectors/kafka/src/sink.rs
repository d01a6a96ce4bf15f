//! Checks the options of the `kafka` sink, and opens its writers.

use async_trait::async_trait;
use millrace_connector_api::{
    AccessPolicy, ConnectorError, Delivery, Sink, SinkConnector, SinkContext, SinkProperties,
};
use millrace_connector_net::{RegistryOptions, WrittenFormat};
use millrace_graph::Format;
use millrace_kafka::KafkaError;

use crate::remedies::explain;
use crate::sink_options::{Guarantee, SinkOptions};
use crate::writer::KafkaWriter;

/// A `kafka` sink with parsed options.
pub struct KafkaSink {
    pub options: SinkOptions,
}

impl KafkaSink {
    fn uses_transactions(&self) -> bool {
        self.options.guarantee == Guarantee::ExactlyOnce
    }
}

#[async_trait]
impl SinkConnector for KafkaSink {
    fn accepts(&self, format: Format) -> bool {
        match format {
            Format::Fields => !self.options.fields.is_empty(),
            Format::Json => self.options.fields.is_empty(),
            Format::Raw => self.options.fields.is_empty() && self.options.format == WrittenFormat::Raw,
            _ => false,
        }
    }

    fn properties(&self) -> SinkProperties {
        let delivery = if self.uses_transactions() { Delivery::ExactlyOnce } else { Delivery::AtLeastOnce };
        SinkProperties {
            delivery,
            transactions_expire: self.uses_transactions(),
            depends_on_order: self.options.topic_prefix.is_some(),
            ..SinkProperties::default()
        }
    }

    fn claims(&self) -> Vec<String> {
        let prefix = self.options.transactional_id_prefix.as_ref().filter(|_| self.uses_transactions());
        let Some(prefix) = prefix else { return Vec::new() };
        let brokers = self.options.properties.servers().map(|broker| broker.to_ascii_lowercase());
        brokers.map(|broker| format!("the transactional-id-prefix \"{prefix}\" on the Kafka broker {broker}")).collect()
    }

    async fn check(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        self.options.schema_registry.iter().try_for_each(|registry| registry.check_policy(policy))?;
        self.options.properties.check_policy(policy)
    }

    async fn probe(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        let schema_registry = self.options.schema_registry.as_ref().map(RegistryOptions::for_probe);
        SinkOptions { schema_registry, ..self.options.clone() }.encoders(policy, false).await?;
        let client = self.options.properties.probe(policy).await?;
        // An old broker is refused now. Any other error may have passed by the time that the job needs the list.
        if self.uses_transactions()
            && let Err(error @ KafkaError::Unsupported { .. }) = client.ongoing_transactions("").await
        {
            return Err(explain(error));
        }
        let topic: Vec<_> = self.options.topic.iter().cloned().collect();
        match client.topics(&topic, false).await {
            Ok(_) => Ok(()),
            Err(error @ KafkaError::NoTopic { .. }) => match client.creates_topics().await {
                Some(false) => Err(explain(error)),
                Some(true) | None => Ok(()),
            },
            Err(error) => Err(explain(error)),
        }
    }

    async fn open(self: Box<Self>, context: SinkContext) -> Result<Box<dyn Sink>, ConnectorError> {
        self.options.properties.log_notes(&*context.log);
        Ok(Box::new(Box::pin(KafkaWriter::open(self.options, context)).await?))
    }
}
