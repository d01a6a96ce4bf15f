//! Errors between a client and a cluster of brokers.

use std::time::Duration;

use kafka_protocol::ResponseError;

use crate::position::Lost;

/// Why a request to Kafka failed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum KafkaError {
    /// The connection failed or broke.
    #[error("the Kafka broker {address} cannot be reached: {reason}")]
    Unreachable {
        /// `HOST:PORT`.
        address: String,
        /// The system's message.
        reason: String,
    },
    /// The broker refuses the credentials.
    #[error("the Kafka broker {address} refuses the credentials: {reason}")]
    Authentication {
        /// `HOST:PORT`.
        address: String,
        /// The broker's message.
        reason: String,
    },
    /// The TLS handshake failed.
    #[error("no TLS connection to the Kafka broker {address}: {reason}")]
    Tls {
        /// `HOST:PORT`.
        address: String,
        /// What is wrong.
        reason: String,
    },
    /// The settings are wrong.
    #[error("{0}")]
    Settings(String),
    /// A broker responded with an error.
    #[error("Kafka refuses to {action}: {code}")]
    Refused {
        /// The requested action.
        action: String,
        /// Kafka's name of the error.
        code: ResponseError,
    },
    /// The topic does not exist.
    #[error("there is no topic \"{topic}\" in the Kafka cluster")]
    NoTopic { topic: String },
    /// An action did not succeed in time.
    #[error("Kafka did not {action} within {} s{}", after.as_secs(), because(last))]
    Timeout {
        /// The requested action.
        action: String,
        /// The time limit.
        after: Duration,
        /// The last error.
        last: Option<Box<KafkaError>>,
    },
    /// The response violates the protocol.
    #[error("Kafka's response cannot be read: {0}")]
    Malformed(String),
    /// The broker's version is too old or too new.
    #[error("the Kafka broker {address} does not support {what}")]
    Unsupported {
        /// `HOST:PORT`.
        address: String,
        /// The missing feature.
        what: String,
    },
    /// A partition cannot be read from a reader's position.
    #[error("{0}")]
    Lost(Box<Lost>),
}

fn because(last: &Option<Box<KafkaError>>) -> String {
    last.as_ref().map_or_else(String::new, |last| format!(": {last}"))
}

impl KafkaError {
    pub(crate) fn refused(action: impl Into<String>, code: ResponseError) -> Self {
        Self::Refused { action: action.into(), code }
    }

    /// Returns whether the same request may succeed later.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Unreachable { .. } => true,
            Self::Refused { code, .. } => code.is_retriable() || *code == ResponseError::ConcurrentTransactions,
            _ => false,
        }
    }

    /// Returns whether another producer has taken over the transactional id.
    pub fn is_fenced(&self) -> bool {
        let Self::Refused { code, .. } = self else { return false };
        matches!(
            code,
            ResponseError::ProducerFenced
                | ResponseError::InvalidProducerEpoch
                | ResponseError::InvalidProducerIdMapping
                | ResponseError::TransactionalIdNotFound
        )
    }
}

/// Fails if a response's error code is not 0.
pub(crate) fn check(action: impl FnOnce() -> String, code: i16) -> Result<(), KafkaError> {
    match ResponseError::try_from_code(code) {
        None => Ok(()),
        Some(code) => Err(KafkaError::refused(action(), code)),
    }
}
