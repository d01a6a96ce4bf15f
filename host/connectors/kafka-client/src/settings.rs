//! Connection settings: addresses, security and time limits.

use std::sync::Arc;
use std::time::Duration;

use crate::credentials::Credentials;
use crate::error::KafkaError;

/// Default time limit of a request; Kafka's `request.timeout.ms`.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Default time limit of an action with all its retries; Kafka's `default.api.timeout.ms`.
const PATIENCE: Duration = Duration::from_secs(60);

/// Decides which brokers a client may connect to. A broker can advertise any address.
pub trait Guard: Send + Sync + std::fmt::Debug {
    /// Checks `HOST:PORT` before each connection.
    ///
    /// # Errors
    /// [`KafkaError::Forbidden`].
    fn check(&self, address: &str) -> Result<(), KafkaError>;
}

#[derive(Debug, Clone)]
pub struct Settings {
    /// Bootstrap brokers, each `HOST:PORT`. The client discovers the other brokers through them.
    pub bootstrap: Vec<String>,
    /// The name of this client in the brokers' logs and quotas.
    pub client_id: String,
    /// `None` for unencrypted, anonymous connections.
    pub credentials: Option<Arc<dyn Credentials>>,
    /// `None` allows all brokers.
    pub guard: Option<Arc<dyn Guard>>,
    /// Time limit of a request.
    pub request_timeout: Duration,
    /// Time limit of an action with all its retries.
    pub patience: Duration,
}

impl Settings {
    /// Returns settings for unencrypted connections without credentials.
    pub fn new(bootstrap: Vec<String>) -> Self {
        Self {
            bootstrap,
            client_id: "millrace".to_owned(),
            credentials: None,
            guard: None,
            request_timeout: REQUEST_TIMEOUT,
            patience: PATIENCE,
        }
    }
}
