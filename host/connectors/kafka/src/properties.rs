//! Connection settings of a cluster, under the names of Kafka's own properties.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use millrace_connector_api::options::first_fault;
use millrace_connector_api::secret_text::SecretText;
use millrace_connector_api::{AccessPolicy, ConnectorError, SecretName, TaskLog};
use millrace_connector_net::oauth::Tokens;
use millrace_connector_net::tls_options::{Location, TlsOptions};
use millrace_kafka::{Client, Settings};
use millrace_types::host_and_port;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::broker_guard::BrokerGuard;
use crate::credentials::{JobCredentials, Mechanism, extensions};
use crate::remedies::explain;
use crate::sasl_names::{CLIENT_ID, CLIENT_SECRET, ENDPOINT, EXTENSIONS, MECHANISM, PASSWORD, SCOPE, TOKEN, USERNAME};

/// The time limits that a user can set, in milliseconds.
const TIMEOUTS_MS: RangeInclusive<u64> = 1_000..=3_600_000;

/// Time limit for connecting to a cluster while a user waits.
const PROBE_PATIENCE: Duration = Duration::from_secs(8);

/// Encryption and authentication of connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
pub enum Protocol {
    /// no encryption or authentication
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

/// Whether to verify a broker's host name against its certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Identification {
    /// verify the host name
    #[default]
    Https,
    /// skip the check if the certificate is signed by a CA in `ssl.truststore.certificates`
    None,
}

/// Kafka's own properties of clients. `pasted.rs` translates other names and values into these.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Properties {
    /// Brokers for the initial connection, as a comma-separated list of `HOST:PORT`.
    #[serde(rename = "bootstrap.servers")]
    pub bootstrap_servers: String,
    /// Client id that identifies the job in broker logs and quotas.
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
    pub sasl_username: Option<SecretText>,
    /// Password of the user.
    #[serde(rename = "sasl.password")]
    pub sasl_password: Option<SecretName>,
    /// JAAS login module and its options, as in the Java client. It can also be written inline, with `${secret:NAME}`
    /// as the password.
    #[serde(rename = "sasl.jaas.config")]
    pub sasl_jaas: Option<SecretName>,
    /// Token for `OAUTHBEARER`. Another program must keep it up to date.
    #[serde(rename = "sasl.oauthbearer.token")]
    pub sasl_token: Option<SecretName>,
    /// OAuth token endpoint, as an alternative to a fixed token. The cluster must allow access to it, as for
    /// `http-lookup`.
    #[serde(rename = "sasl.oauthbearer.token.endpoint.url")]
    pub oauth_endpoint: Option<String>,
    /// OAuth client id.
    #[serde(rename = "sasl.oauthbearer.client.id")]
    pub oauth_client_id: Option<SecretText>,
    /// OAuth client secret.
    #[serde(rename = "sasl.oauthbearer.client.secret")]
    pub oauth_client_secret: Option<SecretName>,
    /// OAuth scope to request.
    #[serde(rename = "sasl.oauthbearer.scope")]
    pub oauth_scope: Option<String>,
    /// SASL extensions to send to the broker with the token, such as `logicalCluster=lkc-1,identityPoolId=pool-1`.
    #[serde(rename = "sasl.oauthbearer.extensions")]
    pub oauth_extensions: Option<String>,
    /// CA certificates for the identity provider. Defaults to the system trust store.
    #[serde(rename = "https.ca.location")]
    pub oauth_authorities: Option<Location>,
    /// Trusted CA certificates, in PEM, PKCS #12 or JKS. Defaults to the system trust store. Aliases:
    /// `ssl.truststore.location` and `ssl.ca.location`.
    #[serde(rename = "ssl.truststore.certificates")]
    pub truststore: Option<Location>,
    /// Password of the truststore that holds the CA certificates.
    #[serde(rename = "ssl.truststore.password")]
    pub truststore_password: Option<SecretName>,
    /// Whether to verify a broker's host name against its certificate.
    #[serde(rename = "ssl.endpoint.identification.algorithm", default)]
    pub identification: Identification,
    /// Client certificate with its chain, in PEM, PKCS #12 or JKS. Also called `ssl.keystore.location` and
    /// `ssl.certificate.location`.
    #[serde(rename = "ssl.keystore.certificate.chain")]
    pub keystore: Option<Location>,
    /// Password of the keystore that holds the client certificate.
    #[serde(rename = "ssl.keystore.password")]
    pub keystore_password: Option<SecretName>,
    /// Private key of the client certificate, in PEM. Not needed if the certificate file includes the key.
    #[serde(rename = "ssl.keystore.key")]
    pub keystore_key: Option<SecretName>,
    /// File containing the private key, as an alternative to `ssl.keystore.key`.
    #[serde(rename = "ssl.key.location")]
    pub key_location: Option<Location>,
    /// Password of the key, if it differs from that of the keystore.
    #[serde(rename = "ssl.key.password")]
    pub key_password: Option<SecretName>,
    /// Request timeout, in milliseconds.
    #[serde(rename = "request.timeout.ms")]
    #[schemars(extend("default" = 30_000))]
    pub request_timeout_ms: Option<u64>,
    /// How long requests are retried while no broker answers, in milliseconds. After that the task fails.
    #[serde(rename = "default.api.timeout.ms")]
    #[schemars(extend("default" = 60_000))]
    pub api_timeout_ms: Option<u64>,
    /// What the job's log says about the given properties.
    #[serde(skip)]
    pub notes: Vec<String>,
}

impl Properties {
    /// Checks the properties. Returns what is wrong with them as an error.
    pub fn check(&self) -> Result<(), String> {
        let has_servers = self.servers().count() > 0 && self.servers().all(|server| host_and_port(&server).is_some());
        let is_wrong = |timeout: u64| !TIMEOUTS_MS.contains(&timeout);
        let range = format!("it must be between {} and {}", TIMEOUTS_MS.start(), TIMEOUTS_MS.end());
        first_fault([
            (!has_servers, "properties.bootstrap.servers", "specify brokers as HOST:PORT, separated by commas"),
            (self.request_timeout_ms.is_some_and(is_wrong), "properties.request.timeout.ms", &range),
            (self.api_timeout_ms.is_some_and(is_wrong), "properties.default.api.timeout.ms", &range),
        ])?;
        let has_key = self.keystore_key.is_some() || self.key_location.is_some();
        match &self.keystore {
            None => require(!has_key, "ssl.keystore.certificate.chain")?,
            Some(Location::Inline(_)) => require(has_key, "ssl.keystore.key")?,
            Some(Location::File(_) | Location::Secret(_)) => {}
        }
        self.check_sasl()
    }

    fn check_sasl(&self) -> Result<(), String> {
        extensions(self.oauth_extensions.as_deref().unwrap_or_default())?;
        let needs_sasl = matches!(self.security_protocol, Protocol::SaslPlaintext | Protocol::SaslSsl);
        let required: &[&str] = match self.sasl_mechanism {
            None => return require(!needs_sasl && self.sasl_jaas.is_none(), MECHANISM),
            Some(_) if !needs_sasl => {
                return Err(
                    "option \"properties.sasl.mechanism\": it needs \"properties.security.protocol\" SASL_SSL or \
                     SASL_PLAINTEXT"
                        .to_owned(),
                );
            }
            // What the secret holds is checked when the job connects.
            Some(_) if self.sasl_jaas.is_some() => &[],
            Some(Mechanism::OauthBearer) if self.sasl_token.is_some() => &[],
            Some(Mechanism::OauthBearer) if self.oauth_endpoint.is_none() && self.oauth_client_id.is_none() => &[TOKEN],
            Some(Mechanism::OauthBearer) => &[ENDPOINT, CLIENT_ID, CLIENT_SECRET],
            Some(_) => &[USERNAME, PASSWORD],
        };
        let given = self.sasl();
        required.iter().try_for_each(|name| require(given.iter().any(|(other, _)| other == name), name))
    }

    /// Tells the job's log which properties are ignored.
    pub fn log_notes(&self, log: &dyn TaskLog) {
        self.notes.iter().for_each(|note| log.line(note));
    }

    pub fn servers(&self) -> impl Iterator<Item = String> {
        let servers = self.bootstrap_servers.split(',').map(str::trim).filter(|server| !server.is_empty());
        servers.map(str::to_owned)
    }

    /// Checks that connectors may reach the brokers and the identity provider.
    pub fn check_policy(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        BrokerGuard::for_servers(&policy.endpoints, self.servers())?;
        self.oauth_endpoint.iter().try_for_each(|url| policy.endpoints.check_url(url))
    }

    /// Connects to the cluster.
    pub async fn connect(&self, policy: &AccessPolicy) -> Result<Client, ConnectorError> {
        Client::connect(self.settings(policy)?).await.map_err(explain)
    }

    /// Returns a client that has not connected yet.
    pub fn client(&self, policy: &AccessPolicy) -> Result<Client, ConnectorError> {
        Ok(Client::new(self.settings(policy)?))
    }

    /// Connects to the cluster while a user waits.
    pub async fn probe(&self, policy: &AccessPolicy) -> Result<Client, ConnectorError> {
        let mut settings = self.settings(policy)?;
        settings.patience = settings.patience.min(PROBE_PATIENCE);
        settings.request_timeout = settings.request_timeout.min(PROBE_PATIENCE);
        Client::connect(settings).await.map_err(explain)
    }

    fn settings(&self, policy: &AccessPolicy) -> Result<Settings, ConnectorError> {
        self.check_policy(policy)?;
        let mut settings = Settings::new(self.servers().collect());
        settings.guard = BrokerGuard::for_servers(&policy.endpoints, self.servers())?;
        if let Some(client_id) = &self.client_id {
            settings.client_id.clone_from(client_id);
        }
        settings.request_timeout = self.request_timeout_ms.map_or(settings.request_timeout, Duration::from_millis);
        settings.patience = self.api_timeout_ms.map_or(settings.patience, Duration::from_millis);
        settings.credentials = Some(Arc::new(self.credentials(policy)));
        Ok(settings)
    }

    pub(super) fn credentials(&self, policy: &AccessPolicy) -> JobCredentials {
        let of_provider = TlsOptions { authorities: self.oauth_authorities.clone(), ..TlsOptions::default() };
        JobCredentials {
            policy: policy.clone(),
            tls: matches!(self.security_protocol, Protocol::Ssl | Protocol::SaslSsl).then(|| self.tls()),
            mechanism: self.sasl_mechanism,
            jaas: self.sasl_jaas.clone(),
            sasl: self.sasl(),
            tokens: Tokens::new(policy, of_provider),
        }
    }

    pub(super) fn tls(&self) -> TlsOptions {
        TlsOptions {
            authorities: self.truststore.clone(),
            authorities_password: self.truststore_password.clone(),
            accept_any_name: self.identification == Identification::None,
            certificate: self.keystore.clone(),
            password: self.keystore_password.clone(),
            key: self.keystore_key.clone().map(Location::Secret).or_else(|| self.key_location.clone()),
            key_password: self.key_password.clone(),
        }
    }

    /// Returns the properties that are set and that the mechanism uses.
    fn sasl(&self) -> Vec<(&'static str, SecretText)> {
        let all = match self.sasl_mechanism {
            Some(Mechanism::OauthBearer) => vec![
                (TOKEN, self.sasl_token.clone().map(SecretText::from)),
                (ENDPOINT, self.oauth_endpoint.clone().map(SecretText::from)),
                (CLIENT_ID, self.oauth_client_id.clone()),
                (CLIENT_SECRET, self.oauth_client_secret.clone().map(SecretText::from)),
                (SCOPE, self.oauth_scope.clone().map(SecretText::from)),
                (EXTENSIONS, self.oauth_extensions.clone().map(SecretText::from)),
            ],
            _ => vec![
                (USERNAME, self.sasl_username.clone()),
                (PASSWORD, self.sasl_password.clone().map(SecretText::from)),
            ],
        };
        all.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
    }
}

fn require(is_there: bool, property: &str) -> Result<(), String> {
    if is_there { Ok(()) } else { Err(format!("option \"properties.{property}\" is missing")) }
}
