//! What the options of a connector say about the guest code that runs it.

use std::time::Duration;

use millrace_connector_api::options::parse_checked;
use millrace_connector_api::secret_text::SecretText;
use millrace_connector_api::{AccessPolicy, ConnectorError, SecretName};
use millrace_connector_net::http_headers::Headers;
use millrace_connector_net::tls_options::TlsOptions;
use millrace_types::TCP_SCHEME;
use reqwest::Url;
use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

/// The options of a connector that runs as guest code.
pub(crate) trait Options: DeserializeOwned + JsonSchema {
    const NAME: &'static str;

    /// Converts the options, or says why they are wrong.
    fn spec(self) -> Result<Spec, String>;
}

/// The component that has a connector.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Place {
    /// The program's own.
    #[default]
    Included,
    /// The one whose builder has returned the graph.
    Builder,
    Named(String),
}

/// A connector's code and settings.
#[derive(Clone, Default)]
pub(crate) struct Spec {
    pub place: Place,
    /// Its name in the component.
    pub name: String,
    /// The scheme of the grants that its TCP connections need.
    pub scheme: &'static str,
    /// The options that the guest gets, without the next two kinds.
    pub options: Map<String, Value>,
    /// Options whose secrets the host fills in.
    pub secret_options: Vec<(&'static str, SecretText)>,
    pub headers: Option<Headers>,
    /// The secrets that the guest may ask for.
    pub secrets: Vec<SecretName>,
    pub is_bounded: bool,
    pub skips_undecodable: bool,
    pub discovery_interval: Option<Duration>,
    /// Maximum number of rows in one `write`, for a sink that waits for each.
    pub rows_per_write: Option<usize>,
    /// Whether a sink derives keys from the names of its transactions, so that a replay should get the same barrier in them.
    pub derives_keys: bool,
}

impl Spec {
    pub fn new(place: Place, name: impl Into<String>, options: Value) -> Self {
        let options = if let Value::Object(options) = options { options } else { Map::new() };
        Self { place, name: name.into(), scheme: TCP_SCHEME, options, ..Self::default() }
    }

    pub fn parse<O: Options>(kind: &'static str, text: &str) -> Result<Self, ConnectorError> {
        let mut spec = parse_checked(kind, O::NAME, text, O::spec)?;
        // The guest hands these back when it starts TLS, with the names of secrets in place of keys.
        let given = serde_json::from_str::<Map<String, Value>>(text).ok().and_then(|mut all| all.remove("tls"));
        let tls = given.as_ref().and_then(|tls| TlsOptions::deserialize(tls).ok());
        spec.secrets.extend(tls.iter().flat_map(TlsOptions::secrets).cloned());
        spec.options.extend(given.map(|tls| ("tls".to_owned(), tls)));
        Ok(spec)
    }

    /// Describes the session that an included source keeps on its broker.
    pub fn session(&self) -> Option<String> {
        if self.place != Place::Included {
            return None;
        }
        Some(format!("the session of the client {}", self.options.get("client-id")?))
    }

    /// Checks the grant of an included connector's broker.
    pub fn check(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        let port = self.options.get("port").and_then(Value::as_u64).and_then(|port| u16::try_from(port).ok());
        match (&self.place, self.options.get("host").and_then(Value::as_str).zip(port)) {
            (Place::Included, Some((host, port))) => policy.endpoints.check(self.scheme, host, port).map(drop),
            _ => Ok(()),
        }
    }

    /// Checks that all secrets exist, and the grant of a URL, which may be one of them.
    pub async fn probe(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        for name in &self.secrets {
            policy.secrets.get_bytes(name).await?;
        }
        self.options_for_guest(policy).await.map(drop)
    }

    /// Returns the guest's options, with the current values of their secrets.
    pub async fn options_for_guest(&self, policy: &AccessPolicy) -> Result<String, ConnectorError> {
        let mut options = self.options.clone();
        for (name, text) in &self.secret_options {
            let value =
                if *name == "url" { granted_url(text, policy).await? } else { text.read(&policy.secrets).await? };
            options.insert((*name).to_owned(), value.into());
        }
        if let Some(headers) = &self.headers {
            let headers = headers.read(&policy.secrets).await?;
            let pairs = headers
                .iter()
                .map(|(name, value)| (name.to_string(), String::from_utf8_lossy(value.as_bytes()).into()));
            options.insert("headers".to_owned(), Value::Object(pairs.collect()));
        }
        Ok(Value::Object(options).to_string())
    }
}

/// Returns an HTTP URL in its normal form. No error shows more than its origin, since its path may be secret.
async fn granted_url(text: &SecretText, policy: &AccessPolicy) -> Result<String, ConnectorError> {
    // A job could put a secret into the origin, in order to see it in an error.
    for name in text.secrets() {
        policy.secrets.reveal(name).await?;
    }
    let url =
        Url::parse(&text.read(&policy.secrets).await?).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    let url = url.filter(|url| url.username().is_empty() && url.password().is_none());
    let url = url.ok_or_else(|| ConnectorError::Service {
        message: "the option \"url\" is not an HTTP URL, or has a user or password".to_owned(),
        remedy: "write https://HOST/PATH, and put credentials into the option \"headers\"",
    })?;
    policy.endpoints.check(
        url.scheme(),
        url.host_str().unwrap_or_default(),
        url.port_or_known_default().unwrap_or(0),
    )?;
    Ok(url.into())
}
