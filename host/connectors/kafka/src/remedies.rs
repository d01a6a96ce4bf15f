//! What users can do about an error of Kafka.

use millrace_connector_api::ConnectorError;
use millrace_kafka::{Cause, KafkaError};

use crate::sink_remedies;

/// Converts the error and adds a remedy.
#[allow(clippy::needless_pass_by_value, reason = "for `map_err`")]
pub fn explain(error: KafkaError) -> ConnectorError {
    let remedy = match root(&error) {
        cause if let Some(remedy) = sink_remedies::remedy(cause) => remedy,
        KafkaError::Unreachable { .. } => {
            "check that the brokers are running and that their advertised.listeners are reachable from this \
                 machine"
        }
        KafkaError::Authentication { .. } => "check properties.sasl.*, the secret, and the user's Kafka ACLs",
        KafkaError::Tls { .. } => {
            "put the brokers' CA certificate in properties.ssl.truststore.certificates and, if they require one, the \
                 client's in properties.ssl.keystore.*; or correct properties.security.protocol"
        }
        KafkaError::Credentials { remedy, .. } => *remedy,
        KafkaError::Unsupported { .. } => {
            "use Kafka 3.0 or later. Sources, and sinks with guarantee = \"at-least-once\", need only 2.4 (SQL: \
             'sink.delivery-guarantee'; mirror: --sink guarantee=at-least-once)"
        }
        KafkaError::Forbidden(_) => {
            "ask an admin to allow every broker with `millrace tenant allow TENANT kafka=HOST:PORT`; a host may \
                 begin with \"*.\""
        }
        KafkaError::NoTopic { .. } => "create the topic, or correct its name",
        KafkaError::Lost(lost) if matches!(lost.cause, Cause::OtherCluster { .. }) => {
            "correct properties.bootstrap.servers. To switch clusters, start from a savepoint or checkpoint with \
             \"mirrored\" (SQL: 'scan.mirrored') if the topics have identical offsets, or else with \"missing\" (SQL: \
             'scan.missing-offsets') set to \"earliest\" or \"latest\""
        }
        KafkaError::Lost(_) => {
            "set \"missing\" to \"earliest\" or \"latest\" (SQL: 'scan.missing-offsets') to continue without the lost \
             records"
        }
        KafkaError::Refused { .. } => "look up the error name in Kafka's documentation; the user may lack a permission",
        _ => "check the broker logs",
    };
    ConnectorError::Service { message: error.to_string(), remedy }
}

/// Returns the cause of a timeout or of a transient failure. Returns any other error unchanged.
fn root(error: &KafkaError) -> &KafkaError {
    match error {
        KafkaError::Timeout { last: Some(last), .. } | KafkaError::ForNow(last) => root(last),
        other => other,
    }
}
