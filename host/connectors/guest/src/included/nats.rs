//! The options of the source and the sink `nats`.

use millrace_connector_api::SecretName;
use millrace_connector_net::tls_options::TlsOptions;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::broker::{Broker, Reaction, Schemes};
use crate::spec::{Options, Spec};

pub(crate) const NAME: &str = "nats";
const SCHEMES: Schemes = Schemes { plain: (NAME, 4222), tls: ("tls", 4222) };

/// Reads a NATS JetStream stream, and emits the payloads as text or JSON. With checkpoints, each message is read
/// exactly once. See the [reference](../reference/messaging.md#nats-jetstream).
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct SourceOptions {
    /// The broker: `nats://HOST:PORT`, or `tls://HOST:PORT` for TLS.
    url: String,
    /// The user to log in as.
    user: Option<String>,
    /// The user's password, or an authentication token if `user` is not set.
    password: Option<SecretName>,
    /// Certificates for TLS.
    tls: Option<TlsOptions>,
    /// Name of the JetStream stream.
    stream: String,
    /// Read only messages that match this subject. It may contain the wildcards `*` and `>`.
    subject: Option<String>,
    /// Where to start reading if the job has no saved position.
    #[serde(default)]
    start: Start,
    /// Whether to stop after the last message that exists when the job is submitted.
    #[serde(default)]
    bounded: bool,
    /// What to do if the stream has dropped messages before the job has read them.
    #[serde(default)]
    lost_messages: Reaction,
    /// What to do with a message that the application cannot decode, or that is not valid JSON when JSON is expected.
    #[serde(default)]
    undecodable: Reaction,
    /// Whether to emit `{"subject": …, "payload": …, "headers": …, "sequence": …, "timestamp": …}` instead of the payload.
    #[serde(default)]
    envelope: bool,
}

#[derive(Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
enum Start {
    /// at the oldest message in the stream
    #[default]
    Earliest,
    /// at the first message that arrives after the job is submitted
    Latest,
}

/// Publishes text or JSON to a NATS JetStream stream, at least once. See the
/// [reference](../reference/messaging.md#nats-jetstream).
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct SinkOptions {
    /// The broker: `nats://HOST:PORT`, or `tls://HOST:PORT` for TLS.
    url: String,
    /// The user to log in as.
    user: Option<String>,
    /// The user's password, or an authentication token if `user` is not set.
    password: Option<SecretName>,
    /// Certificates for TLS.
    tls: Option<TlsOptions>,
    /// Subject to publish to. If omitted, each record must be an envelope: `{"subject": …, "payload": …}`.
    subject: Option<String>,
    /// The JSON field to send as the `Nats-Msg-Id` header, which JetStream uses to drop duplicates.
    id_field: Option<String>,
}

/// The protocol separates its arguments by white space.
fn check_name(option: &str, name: &str, forbidden: &[char]) -> Result<(), String> {
    if name.split('.').any(str::is_empty)
        || name.contains(|c: char| c.is_whitespace() || c.is_control() || forbidden.contains(&c))
    {
        return Err(format!("option \"{option}\": {name:?} is not valid here"));
    }
    Ok(())
}

impl Options for SourceOptions {
    const NAME: &'static str = NAME;

    fn spec(self) -> Result<Spec, String> {
        let Self { url, user, password, tls, stream, subject, start, bounded, lost_messages, undecodable, envelope } =
            self;
        check_name("stream", &stream, &['.', '*', '>', '/', '\\'])?;
        subject.iter().try_for_each(|subject| check_name("subject", subject, &[]))?;
        let options = json!({
            "stream": stream,
            "subject": subject,
            "start": start,
            "bounded": bounded,
            "lost-messages": lost_messages,
            "envelope": envelope,
        });
        let spec = Broker { url, user, password, tls }.spec(&SCHEMES, options)?;
        Ok(Spec { is_bounded: bounded, skips_undecodable: undecodable == Reaction::Skip, ..spec })
    }
}

impl Options for SinkOptions {
    const NAME: &'static str = NAME;

    fn spec(self) -> Result<Spec, String> {
        let Self { url, user, password, tls, subject, id_field } = self;
        subject.iter().try_for_each(|subject| check_name("subject", subject, &['*', '>']))?;
        Broker { url, user, password, tls }.spec(&SCHEMES, json!({ "subject": subject, "id-field": id_field }))
    }
}
