//! The option `schema-registry`.

use std::time::Duration;

use millrace_connector_api::options::{Span, first_fault};
use millrace_connector_api::secret_text::SecretText;
use millrace_connector_api::{AccessPolicy, ConnectorError, SecretName};
use schemars::JsonSchema;
use serde::Deserialize;

use crate::http_headers::Headers;
use crate::tls_options::{Location, TlsOptions};

/// Time limit for retries while a user waits.
const PROBE_RETRY_TIMEOUT: Duration = Duration::from_secs(5);

/// Highest time limit for retries that a user can set. A task takes no checkpoint while it waits.
const RETRY_TIMEOUT_MAX: Duration = Duration::from_secs(3600);

/// The schema registry.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct RegistryOptions {
    /// Registry URL, `https://HOST` or `http://HOST:PORT`, or a comma-separated list of URLs. The cluster must allow
    /// access to them, as for `http-lookup`.
    pub url: String,
    /// User name, if the registry requires one.
    pub username: Option<SecretText>,
    /// Password of the user.
    pub password: Option<SecretName>,
    /// Credentials as `USER:PASSWORD`, instead of `username` and `password`.
    pub user_info: Option<SecretText>,
    /// Bearer token, as an alternative to a password.
    pub token: Option<SecretName>,
    /// OAuth identity provider that issues bearer tokens, as an alternative to a password.
    pub oauth: Option<OauthOptions>,
    /// Additional request headers.
    pub headers: Option<Headers>,
    /// TLS settings for `https://` URLs.
    pub tls: Option<TlsOptions>,
    /// How long a request is retried while the registry is unavailable, at most an hour. After that the task fails.
    #[serde(default = "Span::seconds::<60>")]
    pub retry_timeout: Span,
}

/// A client of an identity provider.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct OauthOptions {
    /// OAuth token endpoint. The cluster must allow access to it.
    pub url: String,
    /// OAuth client id.
    pub client_id: SecretText,
    /// OAuth client secret.
    pub client_secret: SecretName,
    /// OAuth scope to request.
    pub scope: Option<String>,
    /// CA certificates for the identity provider. Defaults to the system trust store.
    pub authorities: Option<Location>,
}

impl RegistryOptions {
    /// Returns the addresses, without a final slash.
    pub fn urls(&self) -> impl Iterator<Item = &str> {
        self.url.split(',').map(|url| url.trim().trim_end_matches('/'))
    }

    /// Checks the options. Returns what is wrong with them as an error.
    pub fn check(&self) -> Result<(), String> {
        let has_user = self.urls().any(|url| url.split('/').nth(2).is_some_and(|authority| authority.contains('@')));
        let shows_password = self.user_info.as_ref().is_some_and(|text| !text.hides_password());
        let inline = "a password must not be written inline: set user-info = \"USER:${secret:NAME}\"";
        let ways = [self.password.is_some(), self.user_info.is_some(), self.token.is_some(), self.oauth.is_some()];
        let only_one = "set only one of \"password\", \"user-info\", \"token\" and \"oauth\"";
        first_fault([
            (has_user, "schema-registry.url", inline),
            (shows_password, "schema-registry.user-info", inline),
            (ways.into_iter().filter(|is_set| *is_set).count() > 1, "schema-registry.password", only_one),
            (self.retry_timeout.0 > RETRY_TIMEOUT_MAX, "schema-registry.retry-timeout", "it must not exceed one hour"),
        ])
    }

    /// Checks that connectors may reach the registry and its identity provider.
    pub fn check_policy(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        let provider = self.oauth.as_ref().map(|oauth| oauth.url.as_str());
        self.urls().chain(provider).try_for_each(|url| policy.endpoints.check_url(url))
    }

    /// Returns the options for requests while a user waits.
    pub fn for_probe(&self) -> Self {
        Self { retry_timeout: Span(self.retry_timeout.0.min(PROBE_RETRY_TIMEOUT)), ..self.clone() }
    }
}
