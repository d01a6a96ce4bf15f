//! Samples the records that a task sends. The samples are only displayed; no decision depends on them.

use bytes::Bytes;
use millrace_types::{JobId, VertexId};
use serde::{Deserialize, Serialize};

/// Maximum number of records per request.
pub const PEEK_RECORDS_MAX: u32 = 200;

/// Maximum number of bytes kept of a record's payload, and of its key.
pub const PEEK_RECORD_BYTES_MAX: usize = 4 * 1024;

/// Longest time that a request waits for records, in milliseconds.
pub const PEEK_WAIT_MS_MAX: u64 = 5_000;

/// Requests the next records that the tasks of a vertex send along an edge.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeekRequest {
    pub job: JobId,
    pub vertex: VertexId,
    /// Uid of the consuming operator.
    pub target_uid: String,
    /// The consuming operator's port.
    pub target_port: u32,
    /// Maximum number of records, over all tasks; at most [`PEEK_RECORDS_MAX`].
    pub records_max: u32,
    /// Time to wait for the first record, in milliseconds; at most [`PEEK_WAIT_MS_MAX`].
    pub wait_ms: u64,
}

/// A record as it was sent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeekedRecord {
    /// Subtask that sent the record.
    pub subtask: u32,
    /// Timestamp in milliseconds since 1970, if the record has one.
    pub timestamp: Option<i64>,
    /// First [`PEEK_RECORD_BYTES_MAX`] bytes of the key, if the record has one. A record that is its own key is sent as
    /// the key alone.
    pub key: Option<Bytes>,
    /// First [`PEEK_RECORD_BYTES_MAX`] bytes of the payload.
    pub payload: Bytes,
    /// Whether the key or the payload was truncated.
    pub is_cut: bool,
}
