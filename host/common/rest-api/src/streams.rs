//! Streams of records that the cluster stores: a Millrace extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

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
    /// When it was first used, in milliseconds since 1970.
    pub created_at: u64,
    /// Why it cannot be opened, if so. `next` and `bytes` are not known then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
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

/// Body of `PATCH /streams/:stream`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct StreamSettings {
    /// How long the stream keeps records.
    pub retention_ms: u64,
}
