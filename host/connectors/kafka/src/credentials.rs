//! Reads the certificates, passwords and tokens for each new connection to a broker.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use millrace_connector_api::secret_text::SecretText;
use millrace_connector_api::{AccessPolicy, ConnectorError, SecretName};
use millrace_connector_net::oauth::{ClientCredentials, Tokens};
use millrace_connector_net::tls_options::{TlsOptions, unusable};
use millrace_kafka::{Credentials, KafkaError, Login, Sasl, ScramHash, Secret};
use rustls::ClientConfig;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::jaas;
use crate::sasl_names::{CLIENT_ID, CLIENT_SECRET, ENDPOINT, EXTENSIONS, PASSWORD, SCOPE, TOKEN, USERNAME};

/// Authentication method.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
pub enum Mechanism {
    /// user name and password; the password is sent to the broker
    #[serde(rename = "PLAIN")]
    Plain,
    /// user name and password; the password is never sent
    #[serde(rename = "SCRAM-SHA-256")]
    ScramSha256,
    /// like `SCRAM-SHA-256`, with a longer hash
    #[serde(rename = "SCRAM-SHA-512")]
    ScramSha512,
    /// an OAuth token from an identity provider
    #[serde(rename = "OAUTHBEARER")]
    OauthBearer,
}

/// The credentials that a job's properties name.
pub struct JobCredentials {
    pub policy: AccessPolicy,
    pub tls: Option<TlsOptions>,
    pub mechanism: Option<Mechanism>,
    /// A secret with a whole `sasl.jaas.config`.
    pub jaas: Option<SecretName>,
    /// The properties for SASL that are set. They take precedence over `jaas`.
    pub sasl: Vec<(&'static str, SecretText)>,
    pub tokens: Tokens,
}

#[async_trait]
impl Credentials for JobCredentials {
    async fn current(&self) -> Result<Login, KafkaError> {
        let tls = self.tls().await.map_err(unreadable)?;
        let sasl = match self.mechanism {
            Some(mechanism) => Some(self.sasl(mechanism).await?),
            None => None,
        };
        Ok(Login { tls, sasl })
    }

    async fn refused(&self) {
        self.tokens.discard().await;
    }
}

impl JobCredentials {
    async fn tls(&self) -> Result<Option<Arc<ClientConfig>>, ConnectorError> {
        let Some(options) = &self.tls else { return Ok(None) };
        let tls = options.read(&self.policy).await?.decode().await?;
        Ok(Some(Arc::new(tls.config().map_err(|error| unusable(&error))?)))
    }

    async fn sasl(&self, mechanism: Mechanism) -> Result<Sasl, KafkaError> {
        let values = self.values().await?;
        let required = |name: &str| {
            values
                .get(name)
                .cloned()
                .ok_or_else(|| wrong(format!("neither sasl.jaas.config nor a property sets {name}")))
        };
        let scram = |hash| -> Result<Sasl, KafkaError> {
            Ok(Sasl::Scram { hash, username: required(USERNAME)?, password: Secret(required(PASSWORD)?) })
        };
        let token = match mechanism {
            Mechanism::Plain => {
                return Ok(Sasl::Plain { username: required(USERNAME)?, password: Secret(required(PASSWORD)?) });
            }
            Mechanism::ScramSha256 => return scram(ScramHash::Sha256),
            Mechanism::ScramSha512 => return scram(ScramHash::Sha512),
            Mechanism::OauthBearer if values.contains_key(TOKEN) => required(TOKEN)?,
            Mechanism::OauthBearer => {
                let credentials = ClientCredentials {
                    url: required(ENDPOINT)?,
                    id: required(CLIENT_ID)?,
                    secret: required(CLIENT_SECRET)?,
                    scope: values.get(SCOPE).cloned(),
                };
                self.token(&credentials).await?
            }
        };
        let extensions = extensions(values.get(EXTENSIONS).map_or("", String::as_str)).map_err(wrong)?;
        Ok(Sasl::OauthBearer { token: Secret(token.trim().to_owned()), extensions })
    }

    /// Returns the current values of the properties for SASL.
    async fn values(&self) -> Result<BTreeMap<&'static str, String>, KafkaError> {
        let secrets = &self.policy.secrets;
        let mut values = BTreeMap::new();
        if let Some(text) = secrets.get_optional(self.jaas.as_ref()).await.map_err(unreadable)? {
            let jaas =
                jaas::parse(&text).map_err(|reason| wrong(format!("the secret of sasl.jaas.config: {reason}")))?;
            let confidential = jaas.properties.iter().filter(|(name, _)| [PASSWORD, CLIENT_SECRET].contains(name));
            confidential.for_each(|(_, value)| secrets.used.note(value.as_bytes()));
            values.extend(jaas.properties);
        }
        for (name, text) in &self.sasl {
            values.insert(*name, text.read(secrets).await.map_err(unreadable)?);
        }
        Ok(values)
    }

    async fn token(&self, credentials: &ClientCredentials) -> Result<String, KafkaError> {
        self.tokens.get(credentials).await.map_err(|failure| {
            let remedy = "check properties.sasl.oauthbearer.*, the client's secret, and that the provider responds";
            let error = KafkaError::Credentials { reason: failure.message, remedy };
            if failure.is_transient { KafkaError::ForNow(Box::new(error)) } else { error }
        })
    }
}

/// Parses `NAME=VALUE,NAME=VALUE`, in which `\,` is a comma within a value.
pub fn extensions(text: &str) -> Result<Vec<(String, String)>, String> {
    // RFC 7628 allows only letters in names, and no control characters in values.
    let is_name =
        |name: &str| !name.is_empty() && name != "auth" && name.bytes().all(|byte| byte.is_ascii_alphabetic());
    let extension = |pair: &str| {
        let (name, value) = pair.trim().split_once('=').filter(|(name, _)| is_name(name))?;
        Some((name.to_owned(), value.replace('\0', ",")))
    };
    let marked = text.replace("\\,", "\0");
    let pairs = marked.split(',').filter(|pair| !pair.trim().is_empty());
    let parsed = pairs.map(extension).collect::<Option<_>>().filter(|_| !text.contains(char::is_control));
    parsed.ok_or_else(|| {
        format!("option \"properties.{EXTENSIONS}\": expected NAME=VALUE,NAME=VALUE, where names contain only letters")
    })
}

fn wrong(reason: String) -> KafkaError {
    KafkaError::Credentials { reason, remedy: "correct properties.sasl.* or the secret" }
}

fn unreadable(error: ConnectorError) -> KafkaError {
    match error {
        ConnectorError::Service { message, remedy } => KafkaError::Credentials { reason: message, remedy },
        other => wrong(other.to_string()),
    }
}
