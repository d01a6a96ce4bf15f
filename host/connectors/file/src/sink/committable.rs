//! What a subtask stores in a checkpoint.

use bytes::Bytes;
use millrace_connector_api::ConnectorError;
use serde::{Deserialize, Serialize};

use super::field_ids::FieldIds;
use super::journal::Segments;
use crate::file_system::Staged;
use crate::stored;

/// Checkpoints store the variant's number: add new ones at the end.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Committable {
    /// A file to publish.
    File(Staged),
    /// Rows that are in no staged file yet. A restored subtask writes them again.
    Journal(Segments, FieldIds),
    /// A journal to delete.
    Spent(Segments),
}

impl Committable {
    pub fn decode(bytes: &Bytes) -> Result<Self, ConnectorError> {
        stored::decode(bytes).ok_or(ConnectorError::BadCommittable { connector: "file" })
    }
}
