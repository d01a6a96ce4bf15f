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

/// Reads a stream of NATS JetStream, and emits the payloads as text or JSON. With checkpoints, each message is read
/// exactly once. See [messaging.md](messaging.md#nats-jetstream).
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct SourceOptions {
    /// The broker: `nats://HOST:PORT`, or `tls://HOST:PORT` for TLS.
    url: String,
    /// The user to log in as.
    user: Option<String>,
    /// The user's password. Without `user`, it is a token.
    password: Option<SecretName>,
    /// Certificates for TLS.
    tls: Option<TlsOptions>,
    /// The stream.
    stream: String,
    /// Reads only the messages of this subject, which may have `*` and `>`.
    subject: Option<String>,
    /// Where a job without a savepoint begins.
    #[serde(default)]
    start: Start,
    /// Whether the source ends with the message that was the last one when the job was submitted.
    #[serde(default)]
    bounded: bool,
    /// What to do if the stream has dropped messages before the job has read them.
    #[serde(default)]
    lost_messages: Reaction,
    /// What to do with a message that is not JSON in a stream of JSON, or that the application cannot decode.
    #[serde(default)]
    undecodable: Reaction,
    /// Whether to emit `{"subject": …, "payload": …, "headers": …, "sequence": …, "timestamp": …}` instead of the payload.
    #[serde(default)]
    envelope: bool,
}

#[derive(Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
enum Start {
    /// With the first message that the stream has.
    #[default]
    Earliest,
    /// With the messages that arrive after the job was submitted.
    Latest,
}

/// Publishes text or JSON to a stream of NATS JetStream, at least once. See [messaging.md](messaging.md#nats-jetstream).
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct SinkOptions {
    /// The broker: `nats://HOST:PORT`, or `tls://HOST:PORT` for TLS.
    url: String,
    /// The user to log in as.
    user: Option<String>,
    /// The user's password. Without `user`, it is a token.
    password: Option<SecretName>,
    /// Certificates for TLS.
    tls: Option<TlsOptions>,
    /// The subject of all records. Unless it is set, each record is an envelope: `{"subject": …, "payload": …}`.
    subject: Option<String>,
    /// The field of JSON records that becomes the header `Nats-Msg-Id`, by which the stream drops repeated messages.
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
