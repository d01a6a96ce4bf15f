//! What a subtask stores in a checkpoint.

use bytes::Bytes;
use millrace_connector_api::ConnectorError;
use serde::{Deserialize, Serialize};

use super::field_ids::FieldIds;
use super::journal::Segments;
use super::names::pending;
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

/// A file of a plain sink, which is hidden beside its final name.
#[derive(Serialize, Deserialize)]
enum Plain {
    V1 { folder: String, name: String },
}

impl Committable {
    pub fn encode(&self) -> Bytes {
        if let Self::File(file) = self
            && let Some((folder, name)) =
                file.path.rsplit_once('/').filter(|(folder, name)| file.hidden == pending(folder, name))
        {
            let plain = Plain::V1 { folder: folder.to_owned(), name: name.to_owned() };
            return postcard::to_stdvec(&plain).unwrap_or_default().into();
        }
        stored::encode(self)
    }

    /// A user may have supplied the bytes.
    pub fn decode(bytes: &Bytes) -> Result<Self, ConnectorError> {
        let plain = || {
            let Plain::V1 { folder, name } = postcard::from_bytes(bytes).ok()?;
            let file = Staged {
                path: format!("{folder}/{name}"),
                bytes: 0,
                hidden: pending(&folder, &name),
                parts: Vec::new(),
            };
            (!name.is_empty() && !name.starts_with('.') && !name.contains(['/', '\0'])).then_some(Self::File(file))
        };
        stored::decode(bytes).or_else(plain).ok_or(ConnectorError::BadCommittable { connector: "file" })
    }
}
