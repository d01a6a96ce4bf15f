//! Records in transit between tasks: a Millrace extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `GET /jobs/:jobid/vertices/:vertexid/peek`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PeekedRecords {
    /// The next records that the vertex sent. Subtasks are in no particular order.
    pub records: Vec<PeekedRecord>,
    /// Whether records, or parts of them, were left out to stay within the requested limits.
    pub truncated: bool,
}

/// A record in transit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PeekedRecord {
    /// The subtask that sent it.
    pub subtask: u32,
    /// Its timestamp, in milliseconds since 1970, if it has one.
    pub timestamp: Option<i64>,
    /// `text`, `json`, `fields` (a list of strings, as JSON) or `bytes` (hexadecimal digits).
    pub format: String,
    /// The record, cut off if it is long.
    pub value: String,
    /// For `bytes`: the printable characters, with `.` in place of the others.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub printable: Option<String>,
    /// The record's partitioning key, if any, in hexadecimal. A long key is truncated. If the whole record is the key,
    /// `value` is empty.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub key: Option<String>,
    /// The printable characters of the key, with `.` in place of the others.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub printable_key: Option<String>,
}
