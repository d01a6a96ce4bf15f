//! Connection settings: addresses, security and time limits.

use std::fmt;
use std::time::Duration;

/// Default time limit of a request; Kafka's `request.timeout.ms`.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Default time limit of an action with all its retries; Kafka's `default.api.timeout.ms`.
const PATIENCE: Duration = Duration::from_secs(60);

/// A secret that does not appear in logs, errors or debug output.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Secret(pub String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

/// The client's credentials, by Kafka's `sasl.mechanism`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Sasl {
    /// `PLAIN`: sends the password itself. Use it only with TLS.
    Plain { username: String, password: Secret },
    /// `SCRAM-SHA-256` or `SCRAM-SHA-512`: both sides prove that they know the password.
    Scram { hash: ScramHash, username: String, password: Secret },
    /// `OAUTHBEARER`: a token of an identity provider.
    OauthBearer { token: Secret },
}

/// The hash function of SCRAM.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScramHash {
    Sha256,
    Sha512,
}

/// TLS settings of connections.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Tls {
    /// Trusted certificate authorities, in PEM; by default those of the machine.
    pub authorities: Option<String>,
    /// The client's certificate chain and private key, in PEM.
    pub identity: Option<(String, Secret)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// Bootstrap brokers, each `HOST:PORT`. The client discovers the other brokers through them.
    pub bootstrap: Vec<String>,
    /// The name of this client in the brokers' logs and quotas.
    pub client_id: String,
    /// TLS settings; `None` for unencrypted connections.
    pub tls: Option<Tls>,
    /// Credentials; `None` for anonymous access.
    pub sasl: Option<Sasl>,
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
            tls: None,
            sasl: None,
            request_timeout: REQUEST_TIMEOUT,
            patience: PATIENCE,
        }
    }
}
