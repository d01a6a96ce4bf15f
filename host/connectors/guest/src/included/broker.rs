//! The options that connect to a broker of messages.

use millrace_connector_api::SecretName;
use millrace_connector_net::tls_options::TlsOptions;
use reqwest::Url;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::spec::{Place, Spec};

/// What a connector does about messages that it cannot deliver.
#[derive(Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Reaction {
    /// fail the job
    #[default]
    Fail,
    /// log a warning and continue
    Skip,
}

/// A protocol's schemes, each with its default port.
pub(super) struct Schemes {
    /// Also the name of the connector.
    pub plain: (&'static str, u16),
    pub tls: (&'static str, u16),
}

/// A broker, and how to log in.
pub(super) struct Broker {
    pub url: String,
    pub user: Option<String>,
    pub password: Option<SecretName>,
    pub tls: Option<TlsOptions>,
}

impl Broker {
    /// Returns the spec of a connector that gets these further options.
    pub fn spec(self, schemes: &Schemes, options: Value) -> Result<Spec, String> {
        let (name, secure) = (schemes.plain.0, schemes.tls.0);
        // The URL is not repeated, since it may have a password.
        let wrong = || {
            format!(
                "option \"url\": write {name}://HOST:PORT or {secure}://HOST:PORT, with one host, and without a user or path"
            )
        };
        let url = Url::parse(&self.url).map_err(|_| wrong())?;
        let (_, port) =
            [schemes.plain, schemes.tls].into_iter().find(|(it, _)| *it == url.scheme()).ok_or_else(wrong)?;
        let is_plain = url.username().is_empty() && url.password().is_none() && matches!(url.path(), "" | "/");
        let host =
            url.host_str().filter(|host| is_plain && url.query().is_none() && !host.contains(',')).ok_or_else(wrong)?;
        if self.tls.is_some() && url.scheme() != secure {
            return Err(format!("the option \"tls\" needs a URL that begins with {secure}://"));
        }
        let mut spec = Spec { scheme: name, ..Spec::new(Place::Included, name, options) };
        let broker: [(&str, Value); 4] = [
            ("host", host.into()),
            ("port", url.port().unwrap_or(port).into()),
            ("uses-tls", (url.scheme() == secure).into()),
            ("user", self.user.into()),
        ];
        spec.options.extend(broker.map(|(name, value)| (name.to_owned(), value)));
        spec.secret_options.extend(self.password.map(|name| ("password", name.into())));
        Ok(spec)
    }
}
