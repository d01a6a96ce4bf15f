//! Says where in a connector's record each column is.

use crate::metadata::Metadata;
use crate::payload::Payload;

/// What is around a payload.
#[derive(Clone)]
pub enum Envelope {
    None,
    /// A JSON object that has the payload as a string in this member.
    Json(&'static str),
    /// The parts of a Kafka record. With `has_tombstones`, a record without a value deletes its key's row.
    Kafka {
        key: Option<Payload>,
        has_tombstones: bool,
    },
}

#[derive(Clone)]
pub struct Layout {
    pub payload: Payload,
    pub envelope: Envelope,
    pub metadata: Vec<Metadata>,
    /// Whether the records are JSON lines that the host passes on without a check.
    pub is_unchecked_json: bool,
}

impl Layout {
    pub fn plain(payload: Payload) -> Self {
        Self { payload, envelope: Envelope::None, metadata: Vec::new(), is_unchecked_json: false }
    }
}
