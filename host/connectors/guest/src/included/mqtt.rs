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
    /// for brokers that lack it; see its [limits](messaging.md#version-311)
    #[serde(rename = "3.1.1")]
    V3,
}

impl Version {
    fn check_login(&self, user: Option<&String>, password: Option<&SecretName>) -> Result<(), String> {
        match (self, user, password) {
            (Self::V3, None, Some(_)) => Err("option \"password\": in MQTT 3.1.1, it needs a \"user\"".to_owned()),
            _ => Ok(()),
        }
    }
}

/// Subscribes to topics of an MQTT broker, and emits the payloads as text or JSON. With checkpoints, each message
/// with QoS 1 or 2 arrives at least once. See [messaging.md](messaging.md#mqtt).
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
    /// The version of the protocol.
    #[serde(default)]
    version: Version,
    /// The topic filters, which may have `+` and `#`.
    topics: Vec<String>,
    /// Whether to emit the messages that no filter selects, as from a broker that renames topics or subscribes by itself.
    #[serde(default)]
    other_topics: bool,
    /// Names the session in which the broker keeps messages while the job is away. No other client may use it.
    client_id: String,
    /// How long the broker keeps the session of a job that is away.
    #[serde(default = "Span::seconds::<{ 7 * 24 * 60 * 60 }>")]
    session_expiry: Span,
    /// What to do if the broker has lost the session, and with it perhaps messages.
    #[serde(default)]
    lost_messages: Reaction,
    /// What to do with a message that is not JSON in a stream of JSON, or that the application cannot decode.
    #[serde(default)]
    undecodable: Reaction,
    /// Whether to emit `{"topic": …, "payload": …, "retain": …}` instead of the payload.
    #[serde(default)]
    envelope: bool,
}

/// Publishes text or JSON to an MQTT broker with QoS 1, at least once. See [messaging.md](messaging.md#mqtt).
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
    /// The version of the protocol.
    #[serde(default)]
    version: Version,
    /// The beginning of the subtasks' client ids, which end with `-0`, `-1` and so on. The broker chooses them unless set.
    client_id: Option<String>,
    /// The topic of all records. Unless it is set, each record is an envelope: `{"topic": …, "payload": …}`.
    topic: Option<String>,
    /// Whether the broker keeps the last message of each topic for new subscribers. An envelope may set its own.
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
    Err(format!("option \"topics\": in {filter:?}, + must be a whole level, and # the last one"))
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
            return Err("option \"topics\": name at least one".to_owned());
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
            return Err("option \"topic\": only a subscription may have + or #".to_owned());
        }
        Broker { url, user, password, tls }
            .spec(&SCHEMES, json!({ "version": version, "client-id": client_id, "topic": topic, "retain": retain }))
    }
}
