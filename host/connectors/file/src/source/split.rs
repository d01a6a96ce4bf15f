//! The splits of the source, as checkpoints store them.

use millrace_connector_api::ConnectorError;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::file_system::Found;
use crate::stored;

/// A range of a file. The format decides which rows belong to it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Split {
    pub file: Found,
    pub start: u64,
    pub end: u64,
}

/// Decodes a split, an offset, or what a listing has seen.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, ConnectorError> {
    stored::decode(bytes).ok_or(ConnectorError::BadSplit { connector: "file" })
}
