//! Connection settings of a cluster, under the names of Kafka's own properties.

use std::time::Duration;

use millrace_kafka::{Client, Sasl, ScramHash, Secret, Settings, Tls};
use millrace_types::BrokerAddress;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::secrets::SecretName;
use crate::{ConnectorError, Reach};

/// Time limit for connecting to a cluster while a user waits.
const PROBE_PATIENCE: Duration = Duration::from_secs(8);

/// Encryption and authentication of connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
pub enum Protocol {
    /// neither
    #[default]
    #[serde(rename = "PLAINTEXT")]
    Plaintext,
    /// TLS
    #[serde(rename = "SSL")]
    Ssl,
    /// authentication without encryption
    #[serde(rename = "SASL_PLAINTEXT")]
    SaslPlaintext,
    /// authentication over TLS
    #[serde(rename = "SASL_SSL")]
    SaslSsl,
}

/// Authentication method.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
pub enum Mechanism {
    /// user name and password, which the broker sees
    #[serde(rename = "PLAIN")]
    Plain,
    /// user name and password; the password is never sent
    #[serde(rename = "SCRAM-SHA-256")]
    ScramSha256,
    /// like `SCRAM-SHA-256`, with a longer hash
    #[serde(rename = "SCRAM-SHA-512")]
    ScramSha512,
    /// a token of an identity provider
    #[serde(rename = "OAUTHBEARER")]
    OauthBearer,
}

/// Kafka's own properties of clients.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Properties {
    /// Some of the cluster's brokers, `HOST:PORT`, separated by commas.
    #[serde(rename = "bootstrap.servers")]
    pub bootstrap_servers: String,
    /// Name of the job in the brokers' logs and quotas.
    #[serde(rename = "client.id")]
    #[schemars(extend("default" = "millrace"))]
    pub client_id: Option<String>,
    /// Consumer group of a source. The source commits its offsets to the group at each checkpoint, so that tools can
    /// show the lag.
    #[serde(rename = "group.id")]
    pub group_id: Option<String>,
    /// Encryption and authentication of connections.
    #[serde(rename = "security.protocol", default)]
    pub security_protocol: Protocol,
    /// Authentication method.
    #[serde(rename = "sasl.mechanism")]
    pub sasl_mechanism: Option<Mechanism>,
    /// User name.
    #[serde(rename = "sasl.username")]
    pub sasl_username: Option<String>,
    /// Password of the user.
    #[serde(rename = "sasl.password")]
    pub sasl_password: Option<SecretName>,
    /// Token for `OAUTHBEARER`.
    #[serde(rename = "sasl.oauthbearer.token")]
    pub sasl_token: Option<SecretName>,
    /// Certificates of trusted authorities, in PEM; those of the machine unless set.
    #[serde(rename = "ssl.truststore.certificates")]
    pub truststore: Option<String>,
    /// Client certificate with its chain, in PEM.
    #[serde(rename = "ssl.keystore.certificate.chain")]
    pub keystore_chain: Option<String>,
    /// Private key of the client certificate, in PEM.
    #[serde(rename = "ssl.keystore.key")]
    pub keystore_key: Option<SecretName>,
}

impl Properties {
    /// Checks the properties. Returns what is wrong with them as an error.
    pub fn check(&self) -> Result<(), String> {
        let servers: Vec<_> = self.servers().collect();
        if servers.is_empty() || !servers.iter().all(|server| server.parse::<BrokerAddress>().is_ok()) {
            return Err(
                "option \"properties.bootstrap.servers\": specify brokers as HOST:PORT, separated by commas".to_owned()
            );
        }
        let needs_sasl = matches!(self.security_protocol, Protocol::SaslPlaintext | Protocol::SaslSsl);
        let has = |is_there: bool, option: &str| {
            if is_there { Ok(()) } else { Err(format!("option \"properties.{option}\" is missing")) }
        };
        match self.sasl_mechanism {
            None => has(!needs_sasl, "sasl.mechanism"),
            Some(_) if !needs_sasl => {
                Err("option \"properties.sasl.mechanism\": it needs \"properties.security.protocol\" SASL_SSL or \
                     SASL_PLAINTEXT"
                    .to_owned())
            }
            Some(Mechanism::OauthBearer) => has(self.sasl_token.is_some(), "sasl.oauthbearer.token"),
            Some(_) => has(self.sasl_username.is_some(), "sasl.username")
                .and_then(|()| has(self.sasl_password.is_some(), "sasl.password")),
        }?;
        has(self.keystore_chain.is_some() == self.keystore_key.is_some(), "ssl.keystore.key")
    }

    pub fn servers(&self) -> impl Iterator<Item = String> {
        let servers = self.bootstrap_servers.split(',').map(str::trim).filter(|server| !server.is_empty());
        servers.map(str::to_owned)
    }

    /// Checks that connectors may reach the brokers.
    pub fn check_reach(&self, reach: &Reach) -> Result<(), ConnectorError> {
        self.servers().try_for_each(|server| reach.kafka.check(&server))
    }

    /// Connects to the cluster.
    pub async fn connect(&self, reach: &Reach) -> Result<Client, ConnectorError> {
        Client::connect(self.settings(reach).await?).await.map_err(ConnectorError::from)
    }

    /// Connects to the cluster while a user waits.
    pub async fn probe(&self, reach: &Reach) -> Result<Client, ConnectorError> {
        let settings = Settings { patience: PROBE_PATIENCE, ..self.settings(reach).await? };
        Client::connect(settings).await.map_err(ConnectorError::from)
    }

    async fn settings(&self, reach: &Reach) -> Result<Settings, ConnectorError> {
        self.check_reach(reach)?;
        let mut settings = Settings::new(self.servers().collect());
        if let Some(client_id) = &self.client_id {
            settings.client_id.clone_from(client_id);
        }
        if matches!(self.security_protocol, Protocol::Ssl | Protocol::SaslSsl) {
            let identity = match (&self.keystore_chain, &self.keystore_key) {
                (Some(chain), Some(key)) => Some((chain.clone(), Secret(reach.secrets.get(key).await?))),
                _ => None,
            };
            settings.tls = Some(Tls { authorities: self.truststore.clone(), identity });
        }
        settings.sasl = self.sasl(reach).await?;
        Ok(settings)
    }

    async fn sasl(&self, reach: &Reach) -> Result<Option<Sasl>, ConnectorError> {
        let Some(mechanism) = self.sasl_mechanism else { return Ok(None) };
        let secret = async |name: &Option<SecretName>| match name {
            Some(name) => reach.secrets.get(name).await.map(Secret),
            None => Ok(Secret::default()),
        };
        let username = self.sasl_username.clone().unwrap_or_default();
        Ok(Some(match mechanism {
            Mechanism::OauthBearer => Sasl::OauthBearer { token: secret(&self.sasl_token).await? },
            Mechanism::Plain => Sasl::Plain { username, password: secret(&self.sasl_password).await? },
            Mechanism::ScramSha256 | Mechanism::ScramSha512 => {
                let is_short = mechanism == Mechanism::ScramSha256;
                let hash = if is_short { ScramHash::Sha256 } else { ScramHash::Sha512 };
                Sasl::Scram { hash, username, password: secret(&self.sasl_password).await? }
            }
        }))
    }
}
