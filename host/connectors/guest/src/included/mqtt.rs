//! The options of the source and the sink `mqtt`.

use millrace_connector_api::SecretName;
use millrace_connector_api::options::Span;
use millrace_connector_net::tls_options::TlsOptions;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::broker::{Broker, Reaction, Schemes};
use crate::spec::{Options, Spec};

pub(crate) const NAME: &str = "mqtt";
const SCHEMES: Schemes = Schemes { plain: (NAME, 1883), tls: ("mqtts", 8883) };

/// Maximum length of MQTT's texts, in bytes.
const TEXT_BYTES_MAX: usize = u16::MAX as usize;

#[derive(Default, Deserialize, Serialize, JsonSchema)]
enum Version {
    /// MQTT 5.0
    #[default]
    #[serde(rename = "5")]
    V5,
    /// MQTT 3.1.1, for brokers without MQTT 5; see its [limits](../reference/messaging.md#version-311)
    #[serde(rename = "3.1.1")]
    V3,
}

impl Version {
    fn check_login(&self, user: Option<&String>, password: Option<&SecretName>) -> Result<(), String> {
        match (self, user, password) {
            (Self::V3, None, Some(_)) => {
                Err("option \"password\": MQTT 3.1.1 requires a user name with a password".to_owned())
            }
            _ => Ok(()),
        }
    }
}

/// Subscribes to topics of an MQTT broker, and emits the payloads as text or JSON. With checkpoints, each message
/// with QoS 1 or 2 arrives at least once. See the [reference](../reference/messaging.md#mqtt).
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct SourceOptions {
    /// The broker: `mqtt://HOST:PORT`, or `mqtts://HOST:PORT` for TLS.
    url: String,
    /// The user to log in as.
    user: Option<String>,
    /// The user's password.
    password: Option<SecretName>,
    /// Certificates for TLS.
    tls: Option<TlsOptions>,
    /// MQTT protocol version.
    #[serde(default)]
    version: Version,
    /// Topic filters to subscribe to. They may contain the wildcards `+` and `#`.
    topics: Vec<String>,
    /// Whether to emit messages that match none of the filters, for brokers that rewrite topics or add subscriptions
    /// automatically.
    #[serde(default)]
    other_topics: bool,
    /// Client id of the persistent session in which the broker queues messages while the job is disconnected. No other
    /// client may use this id.
    client_id: String,
    /// How long the broker keeps the session while the job is disconnected.
    #[serde(default = "Span::seconds::<{ 7 * 24 * 60 * 60 }>")]
    session_expiry: Span,
    /// What to do if the broker has lost the session, which means that messages may be missing.
    #[serde(default)]
    lost_messages: Reaction,
    /// What to do with a message that the application cannot decode, or that is not valid JSON when JSON is expected.
    #[serde(default)]
    undecodable: Reaction,
    /// Whether to emit `{"topic": …, "payload": …, "retain": …}` instead of the payload.
    #[serde(default)]
    envelope: bool,
}

/// Publishes text or JSON to an MQTT broker with QoS 1, at least once. See the
/// [reference](../reference/messaging.md#mqtt).
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct SinkOptions {
    /// The broker: `mqtt://HOST:PORT`, or `mqtts://HOST:PORT` for TLS.
    url: String,
    /// The user to log in as.
    user: Option<String>,
    /// The user's password.
    password: Option<SecretName>,
    /// Certificates for TLS.
    tls: Option<TlsOptions>,
    /// MQTT protocol version.
    #[serde(default)]
    version: Version,
    /// Prefix of the client ids. Subtasks append `-0`, `-1` and so on. By default, the broker assigns the ids.
    client_id: Option<String>,
    /// Topic to publish to. If omitted, each record must be an envelope: `{"topic": …, "payload": …}`.
    topic: Option<String>,
    /// Whether the broker retains the last message of each topic for new subscribers. An envelope can override this.
    #[serde(default)]
    retain: bool,
}

fn check_text(option: &str, text: &str) -> Result<(), String> {
    let is_valid = (1..=TEXT_BYTES_MAX).contains(&text.len()) && !text.contains(char::is_control);
    if is_valid {
        Ok(())
    } else {
        Err(format!("option \"{option}\": it must have 1 to {TEXT_BYTES_MAX} bytes, and no control characters"))
    }
}

fn check_filter(filter: &str) -> Result<(), String> {
    check_text("topics", filter)?;
    let mut levels = filter.strip_suffix("/#").unwrap_or(filter).split('/');
    if filter == "#" || levels.all(|level| level == "+" || !level.contains(['+', '#'])) {
        return Ok(());
    }
    Err(format!("option \"topics\": in {filter:?}, + must occupy a whole topic level, and # must be the last level"))
}

impl Options for SourceOptions {
    const NAME: &'static str = NAME;

    fn spec(self) -> Result<Spec, String> {
        let Self {
            url,
            user,
            password,
            tls,
            version,
            topics,
            other_topics,
            client_id,
            session_expiry,
            lost_messages,
            undecodable,
            envelope,
        } = self;
        version.check_login(user.as_ref(), password.as_ref())?;
        if topics.is_empty() {
            return Err("option \"topics\": at least one topic is required".to_owned());
        }
        topics.iter().try_for_each(|filter| check_filter(filter))?;
        check_text("client-id", &client_id)?;
        let options = json!({
            "version": version,
            "topics": topics,
            "other-topics": other_topics,
            "client-id": client_id,
            "session-expiry-s": u32::try_from(session_expiry.0.as_secs()).unwrap_or(u32::MAX),
            "lost-messages": lost_messages,
            "envelope": envelope,
        });
        let spec = Broker { url, user, password, tls }.spec(&SCHEMES, options)?;
        Ok(Spec { skips_undecodable: undecodable == Reaction::Skip, ..spec })
    }
}

impl Options for SinkOptions {
    const NAME: &'static str = NAME;

    fn spec(self) -> Result<Spec, String> {
        let Self { url, user, password, tls, version, client_id, topic, retain } = self;
        version.check_login(user.as_ref(), password.as_ref())?;
        client_id.iter().try_for_each(|id| check_text("client-id", id))?;
        topic.iter().try_for_each(|topic| check_text("topic", topic))?;
        if topic.as_ref().is_some_and(|topic| topic.contains(['+', '#'])) {
            return Err("option \"topic\": the wildcards + and # are allowed only in subscriptions".to_owned());
        }
        Broker { url, user, password, tls }
            .spec(&SCHEMES, json!({ "version": version, "client-id": client_id, "topic": topic, "retain": retain }))
    }
}
