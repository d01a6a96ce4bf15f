//! Certificates, passwords and tokens. They may change while a client runs, so it asks for them for each connection.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use rustls::ClientConfig;

use crate::error::KafkaError;

/// Provides the credentials of new connections.
#[async_trait]
pub trait Credentials: Send + Sync {
    /// Returns the credentials as they are now. Must return within a time limit of its own.
    ///
    /// # Errors
    /// [`KafkaError::Credentials`] if they cannot be read.
    async fn current(&self) -> Result<Login, KafkaError>;

    /// Reports that a broker has refused the credentials, so that a cached token is not used again.
    async fn refused(&self);
}

impl fmt::Debug for dyn Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Credentials(…)")
    }
}

/// The credentials of one connection.
#[derive(Debug, Default)]
pub struct Login {
    /// `None` for an unencrypted connection.
    pub tls: Option<Arc<ClientConfig>>,
    /// `None` for a listener without SASL.
    pub sasl: Option<Sasl>,
}

/// A secret that does not appear in logs, errors or debug output.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Secret(pub String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

/// What the client proves with SASL, by Kafka's `sasl.mechanism`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Sasl {
    /// `PLAIN`: sends the password itself. Use it only with TLS.
    Plain { username: String, password: Secret },
    /// `SCRAM-SHA-256` or `SCRAM-SHA-512`: both sides prove that they know the password.
    Scram { hash: ScramHash, username: String, password: Secret },
    /// `OAUTHBEARER`: a token of an identity provider.
    OauthBearer {
        token: Secret,
        /// Names and values for the broker, such as Confluent Cloud's `logicalCluster` (KIP-342).
        extensions: Vec<(String, String)>,
    },
}

/// The hash function of SCRAM.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScramHash {
    Sha256,
    Sha512,
}
