//! Streams of records that the cluster stores: a Millrace extension.

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

/// A stream.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct StreamInfo {
    /// Its name.
    pub name: String,
    /// The number of its oldest record.
    pub first: u64,
    /// The number that its next record gets. Numbers begin at 0.
    pub next: u64,
    /// What it counts against the quota `stream-bytes`.
    pub bytes: u64,
    /// How long it keeps records.
    pub retention_ms: u64,
    /// What it accepts from clients.
    #[serde(default)]
    pub format: StreamFormat,
    /// The headers that it stores with each request's body, if it stores whole requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub headers: Option<Vec<String>>,
    /// The header from which it takes a request's idempotency key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_header: Option<String>,
    /// When it was first used, in milliseconds since 1970.
    pub created_at: u64,
    /// Why it cannot be opened, if so. `next` and `bytes` are not known then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// What a stream accepts from clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum StreamFormat {
    /// Any text.
    #[default]
    Text,
    /// One JSON value, or one on each line.
    Json,
}

/// `GET /streams`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct StreamList {
    /// The streams, sorted by name.
    pub streams: Vec<StreamInfo>,
}

/// `POST /streams/:stream`: the records are durable.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct Appended {
    /// The number of the first record.
    pub first: u64,
    /// The number after that of the last record.
    pub next: u64,
    /// Whether an earlier request with the same `Idempotency-Key` had appended them.
    pub repeated: bool,
}

/// `POST /streams/:stream?answer=…`: the event is durable, but its answer has not appeared yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct PendingAnswer {
    /// Where the event is.
    #[serde(flatten)]
    pub appended: Appended,
    /// What to `GET` to wait for the answer, below the API's base URL. The header `Location` leads there too.
    pub url: String,
    /// Why there is no answer yet.
    pub message: String,
}

/// Body of `PATCH /streams/:stream`. A setting that is left out stays as it is.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct StreamSettings {
    /// How long the stream keeps records.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retention_ms: Option<u64>,
    /// With `json`, a request whose body is not JSON is rejected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub format: Option<StreamFormat>,
    /// Stores each request as one record, `{"headers": {…}, "body": "…"}`, with these headers. `null` ends that.
    #[serde(deserialize_with = "stated", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<String>>")]
    pub headers: Option<Option<Vec<String>>>,
    /// Takes the idempotency key from this header. `null` ends that.
    #[serde(deserialize_with = "stated", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub key_header: Option<Option<String>>,
}

/// Tells a field that is `null` from one that is left out.
fn stated<'de, T: Deserialize<'de>, D: Deserializer<'de>>(from: D) -> Result<Option<T>, D::Error> {
    T::deserialize(from).map(Some)
}
