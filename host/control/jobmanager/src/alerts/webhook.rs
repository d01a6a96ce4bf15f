//! Posts one alert, as the specification Standard Webhooks says.
//!
//! Invariant: as for guests, a request goes only to a granted origin, follows no redirect, and reaches a private
//! address only if the grant allows it. The receiver's answer is not read.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use millrace_connector_api::{AccessPolicy, ConnectorError, Permit, SecretName};
use millrace_http::{Proxies, PublicNames, Tls};
use millrace_metadata_core::{Alert, Webhook};
use millrace_types::{TenantId, Timestamp};
use reqwest::Url;
use ring::hmac;
use serde_json::json;

/// Time limit of a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);

/// Where and how alerts are sent.
pub(crate) struct Target {
    url: Url,
    may_be_private: bool,
    key: hmac::Key,
}

/// Checks a webhook against the tenant's grants and secrets as they are now.
pub(crate) async fn target(webhook: &Webhook, policy: &AccessPolicy) -> Result<Target, String> {
    let explain = |error: ConnectorError| match error.remedy().filter(|remedy| !remedy.is_empty()) {
        Some(remedy) => format!("{error}: {remedy}"),
        None => error.to_string(),
    };
    let url = Url::parse(&webhook.url).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    let url = url.filter(|url| url.username().is_empty() && url.password().is_none());
    let url = url.ok_or("the webhook's URL is not valid: write https://HOST/PATH, without a user name")?;
    let (host, port) = (url.host_str().unwrap_or_default(), url.port_or_known_default().unwrap_or(0));
    let permit = policy.endpoints.check(url.scheme(), host, port).map_err(explain)?;
    let secret = policy.secrets.get(&SecretName::new(&webhook.secret)?).await.map_err(explain)?;
    let key = match secret.strip_prefix("whsec_") {
        Some(encoded) => STANDARD_NO_PAD
            .decode(encoded.trim().trim_end_matches('='))
            .map_err(|_| "the part of the secret after whsec_ is not Base64: set the secret again")?,
        None => secret.into_bytes(),
    };
    Ok(Target {
        url,
        may_be_private: permit != Permit::Granted { is_private: false },
        key: hmac::Key::new(hmac::HMAC_SHA256, &key),
    })
}

fn signature(key: &hmac::Key, id: &str, seconds: u64, body: &str) -> String {
    format!("v1,{}", STANDARD.encode(hmac::sign(key, format!("{id}.{seconds}.{body}").as_bytes())))
}

impl Target {
    /// Returns why the alert was not accepted, if it was not.
    pub(crate) async fn post(self, tenant: &TenantId, alert: &Alert, now: Timestamp) -> Result<(), String> {
        let (jid, name) = alert.job.as_ref().map(|(job, name)| (job.to_string(), name)).unzip();
        let data = json!({ "tenant": tenant.as_str(), "jid": jid, "job-name": name, "message": alert.message });
        let body =
            json!({ "type": alert.kind.name(), "timestamp": alert.raised_at.rfc3339(), "data": data }).to_string();
        let (id, seconds) = (format!("{:032x}", alert.id), now.0 / 1_000);
        let client = millrace_http::client(Tls::default(), &Proxies::none()).map_err(|error| error.to_string())?;
        let client = if self.may_be_private { client } else { client.dns_resolver(Arc::new(PublicNames)) };
        let client =
            client.user_agent(concat!("millrace/", env!("CARGO_PKG_VERSION"))).timeout(REQUEST_TIMEOUT).build();
        let request =
            client.map_err(|error| error.to_string())?.post(self.url).header("content-type", "application/json");
        let request = request.header("webhook-signature", signature(&self.key, &id, seconds, &body));
        let answer = request.header("webhook-id", id).header("webhook-timestamp", seconds).body(body).send().await;
        match answer.map_err(|error| millrace_http::explain(&error))?.status() {
            status if status.is_success() => Ok(()),
            status => Err(format!("the webhook has answered {status}")),
        }
    }
}
