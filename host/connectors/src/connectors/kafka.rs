//! The `kafka` connector: reads partitions of topics, and writes records in transactions that follow the job's
//! checkpoints.
//!
//! Invariants:
//! - A job resumes from the offsets of its checkpoint, not from those that its consumer group has committed to Kafka.
//! - Records of a transaction become visible exactly once, when the checkpoint that covers them completes
//!   (`docs/decisions/051-kafka-transactions.md`).

mod bad_records;
mod broker_guard;
mod columns;
mod committable;
mod credentials;
mod dead_letters;
mod group_offsets;
mod jaas;
mod last_poll;
mod losses;
mod pasted;
mod plan;
#[cfg(test)]
mod plan_tests;
mod progress;
mod properties;
mod reader;
mod registry_option;
mod rewriting;
mod sasl_names;
mod sink;
mod sink_options;
mod sink_remedies;
mod skip_log;
mod source;
mod source_options;
mod split;
mod topic_name;
mod transactional_ids;
mod transactions;
mod writer;

pub use sink::KafkaSink;
pub use sink_options::SinkOptions;
pub use source::KafkaSource;
pub use source_options::SourceOptions;

use millrace_kafka::{Cause, KafkaError};

use crate::ConnectorError;

impl From<KafkaError> for ConnectorError {
    /// Converts the error and adds a remedy.
    fn from(error: KafkaError) -> Self {
        if let Some(remedy) = sink_remedies::remedy(root(&error)) {
            return Self::Service { message: error.to_string(), remedy };
        }
        let remedy = match root(&error) {
            KafkaError::Unreachable { .. } => {
                "check that the brokers are running and that their advertised.listeners are reachable from this \
                 machine"
            }
            KafkaError::Authentication { .. } => {
                "check properties.sasl.* and the secret, and the user's rights in Kafka"
            }
            KafkaError::Tls { .. } => {
                "put the brokers' CA certificate in properties.ssl.truststore.certificates and, if they require one, the \
                 client's in properties.ssl.keystore.*; or correct properties.security.protocol"
            }
            KafkaError::Credentials { remedy, .. } => *remedy,
            KafkaError::Unsupported { .. } => {
                "use Kafka 3.0 or later; sources, and sinks with guarantee = \"at-least-once\", work from 2.4 on"
            }
            KafkaError::Forbidden(_) => {
                "ask an admin to allow every broker with `millrace tenant allow TENANT kafka=HOST:PORT`; a host may \
                 begin with \"*.\""
            }
            KafkaError::NoTopic { .. } => "create the topic, or correct its name",
            KafkaError::Lost(lost) if matches!(lost.cause, Cause::OtherCluster { .. }) => {
                "correct properties.bootstrap.servers; or start from a savepoint or checkpoint, with \"mirrored\" if \
                 the topics are copies with the same offsets, or else with \"missing\" set to \"earliest\" or \"latest\""
            }
            KafkaError::Lost(_) => "set \"missing\" to \"earliest\" or \"latest\" to continue without the lost records",
            KafkaError::Refused { .. } => {
                "look up the error name in Kafka's documentation; the user may lack a permission"
            }
            _ => "see the log of the brokers",
        };
        Self::Service { message: error.to_string(), remedy }
    }
}

/// Returns the cause of a timeout or of a transient failure. Returns any other error unchanged.
fn root(error: &KafkaError) -> &KafkaError {
    match error {
        KafkaError::Timeout { last: Some(last), .. } | KafkaError::ForNow(last) => root(last),
        other => other,
    }
}
