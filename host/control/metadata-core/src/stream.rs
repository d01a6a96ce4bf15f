//! The record of a stream. Appends do not change it: the stream's objects in the storage say where it ends.

use std::sync::Arc;

use millrace_types::Timestamp;
use serde::{Deserialize, Serialize};

/// The place before one of a stream's objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct StreamPosition {
    /// The number of the object.
    pub object: u64,
    /// The number of its first record.
    pub record: u64,
    /// The stored size of all earlier objects, including expired ones.
    pub bytes: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamRecord {
    /// Random.
    pub id: u64,
    pub created_at: Timestamp,
    pub retention_ms: u64,
    /// The oldest object that has not expired. It is moved before the earlier ones are deleted.
    pub start: StreamPosition,
    /// The objects before this one are known to be deleted.
    pub deleted_until: u64,
    /// `None` until they are set.
    #[serde(default, with = "millrace_types::named::only")]
    pub append_rules: Option<Arc<AppendRules>>,
}

/// How a stream treats the requests that append to it. Header names are in lower case.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AppendRules {
    pub requires_json: bool,
    /// If set, each request becomes one record, with these headers and the exact body.
    pub headers: Option<Vec<String>>,
    /// The header that has a request's idempotency key.
    pub key_header: Option<String>,
}
