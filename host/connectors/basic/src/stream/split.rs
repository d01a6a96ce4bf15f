//! The only split of a `stream` source, and the offset in it.

use millrace_connector_api::ConnectorError;
use millrace_types::StreamId;
use serde::{Deserialize, Serialize};

const UNREADABLE: ConnectorError = ConnectorError::BadSplit { connector: "stream" };

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Split {
    pub stream: StreamId,
    /// The first record to read; `None`: the oldest one when reading begins.
    pub start: Option<u64>,
    /// The record before which the source ends.
    pub end: Option<u64>,
}

/// Checkpoints store this, so add new forms only at the end.
#[derive(Serialize, Deserialize)]
enum Stored {
    V1(Split),
}

impl Split {
    pub fn encode(self) -> Result<Vec<u8>, ConnectorError> {
        postcard::to_stdvec(&Stored::V1(self)).map_err(|_| UNREADABLE)
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, ConnectorError> {
        match postcard::take_from_bytes(bytes) {
            Ok((Stored::V1(split), [])) => Ok(split),
            _ => Err(UNREADABLE),
        }
    }

    /// Returns the next record to read. An offset is that number, in eight bytes.
    pub fn position(&self, offset: &[u8]) -> Result<Option<u64>, ConnectorError> {
        if offset.is_empty() {
            return Ok(self.start);
        }
        offset.try_into().map(|bytes| Some(u64::from_le_bytes(bytes))).map_err(|_| UNREADABLE)
    }
}
