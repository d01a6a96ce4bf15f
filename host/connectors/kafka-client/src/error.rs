//! Errors between a client and a cluster of brokers.

use std::time::Duration;

use kafka_protocol::ResponseError;

use crate::position::Lost;

/// Maximum length of a broker's message in an error, in characters.
const MESSAGE_CHARS_MAX: usize = 1_000;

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
    #[error("the Kafka broker {address} rejected the credentials: {reason}")]
    Authentication {
        /// `HOST:PORT`.
        address: String,
        /// The broker's message.
        reason: String,
    },
    /// One side refuses the other's certificate, or the two have no version of TLS in common.
    #[error("cannot establish a TLS connection to the Kafka broker {address}: {reason}")]
    Tls {
        /// `HOST:PORT`.
        address: String,
        /// What is wrong.
        reason: String,
    },
    /// A certificate, password or token cannot be read or fetched.
    #[error("{reason}")]
    Credentials {
        reason: String,
        /// What the user can do.
        remedy: &'static str,
    },
    /// A connection failed for this reason, which usually is permanent but may pass here.
    #[error("{0}")]
    ForNow(Box<KafkaError>),
    /// The client may not connect to a broker.
    #[error("{0}")]
    Forbidden(String),
    /// The settings are wrong.
    #[error("{0}")]
    Settings(String),
    /// A broker responded with an error.
    #[error("Kafka refuses to {action}: {code}{}", quoted(said.as_deref()))]
    Refused {
        /// The requested action.
        action: String,
        /// Kafka's name of the error.
        code: ResponseError,
        /// The broker's message, if the response has one.
        said: Option<String>,
    },
    /// The topic does not exist.
    #[error("there is no topic \"{topic}\" in the Kafka cluster")]
    NoTopic { topic: String },
    /// The topic lacks the records that a writer has stored under its name.
    #[error("the topic \"{topic}\" was deleted and created again, or has lost records in another way")]
    TopicReplaced { topic: String },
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

fn quoted(said: Option<&str>) -> String {
    said.map_or_else(String::new, |said| format!(" (the broker says: {said})"))
}

/// Joins a broker's messages, without repetitions. Returns `None` if there is none.
pub(crate) fn broker_words<'a>(messages: impl IntoIterator<Item = &'a str>) -> Option<String> {
    let mut words = String::new();
    for message in messages.into_iter().map(str::trim) {
        if words.len() < MESSAGE_CHARS_MAX && !words.contains(message) {
            words.push_str(if words.is_empty() { "" } else { "; " });
            words.extend(message.chars().take(MESSAGE_CHARS_MAX));
        }
    }
    (!words.is_empty()).then_some(words)
}

impl KafkaError {
    pub(crate) fn refused(action: impl Into<String>, code: ResponseError) -> Self {
        Self::Refused { action: action.into(), code, said: None }
    }

    /// Adds the messages of a response to a refusal.
    pub(crate) fn saying<'a>(mut self, messages: impl IntoIterator<Item = &'a str>) -> Self {
        if let Self::Refused { said, .. } = &mut self {
            *said = broker_words(messages);
        }
        self
    }

    /// Adds a likely cause to a broken connection.
    pub(crate) fn with_hint(mut self, hint: &str) -> Self {
        if let Self::Unreachable { reason, .. } = &mut self {
            *reason = format!("{reason} ({hint})");
        }
        self
    }

    /// Makes a refusal of credentials transient. Credentials that have worked before are probably being replaced, or
    /// the broker has just started and does not know its users yet.
    pub(crate) fn after_success(self) -> Self {
        match self {
            Self::Authentication { .. } | Self::Tls { .. } | Self::Credentials { .. } => Self::ForNow(Box::new(self)),
            other => other,
        }
    }

    /// Returns whether the same request may succeed later.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Unreachable { .. } | Self::ForNow(_) => true,
            Self::Refused { code, .. } => code.is_retriable() || *code == ResponseError::ConcurrentTransactions,
            _ => false,
        }
    }

    /// Returns whether one topic is missing or refuses records, while others may work.
    pub fn is_about_topic(&self) -> bool {
        matches!(
            self,
            Self::NoTopic { .. }
                | Self::TopicReplaced { .. }
                | Self::Refused {
                    code: ResponseError::UnknownTopicOrPartition
                        | ResponseError::TopicAuthorizationFailed
                        | ResponseError::InvalidTopicException
                        | ResponseError::MessageTooLarge
                        | ResponseError::RecordListTooLarge
                        | ResponseError::InvalidRecord,
                    ..
                }
        )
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
