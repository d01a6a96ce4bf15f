//! What a sink with `pause-tables` remembers about each table across restarts, and its stored form in a checkpoint.

use bytes::Bytes;
use millrace_connector_api::ConnectorError;
use serde::{Deserialize, Serialize};

/// Tells the states from the committables of transactions, which begin with a small version number.
const MARKER: &[u8] = b"topics 1";

/// What has gone wrong since a table's last snapshot began.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problems {
    /// Why the table's changes are discarded, and what to do.
    pub pause: Option<String>,
    /// Whether the first snapshot went into a topic that was not empty.
    pub has_older_records: bool,
    /// Whether a record has a placeholder for a TOAST value.
    pub has_placeholders: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedTable {
    pub schema: String,
    pub table: String,
    pub problems: Problems,
    /// The number of partitions over which the keys are spread, from the table's first record on.
    pub partitions: Option<usize>,
}

fn bad_committable() -> ConnectorError {
    ConnectorError::BadCommittable { connector: "kafka" }
}

/// Returns no committable if there is nothing to remember.
pub fn encode(tables: &[&SavedTable]) -> Result<Option<Bytes>, ConnectorError> {
    if tables.is_empty() {
        return Ok(None);
    }
    let bytes = postcard::to_extend(tables, MARKER.to_vec()).map_err(|_| bad_committable())?;
    Ok(Some(bytes.into()))
}

/// Removes the states from restored committables, which leaves the transactions.
pub fn take(committables: &mut Vec<Bytes>) -> Result<Vec<SavedTable>, ConnectorError> {
    let mut tables = Vec::new();
    for bytes in committables.extract_if(.., |bytes| bytes.starts_with(MARKER)) {
        tables.extend(postcard::from_bytes::<Vec<SavedTable>>(&bytes[MARKER.len()..]).map_err(|_| bad_committable())?);
    }
    Ok(tables)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_version_keeps_its_bytes() {
        let problems = Problems { pause: Some("p".to_owned()), has_older_records: false, has_placeholders: true };
        let saved = SavedTable { schema: "s".to_owned(), table: "t".to_owned(), problems, partitions: Some(3) };
        let bytes = Bytes::from_static(b"topics 1\x01\x01s\x01t\x01\x01p\x00\x01\x01\x03");
        assert_eq!(encode(&[&saved]).unwrap(), Some(bytes.clone()));

        let transaction = Bytes::from_static(b"\x00\x01a\x0e\x06\x09");
        let mut committables = vec![transaction.clone(), bytes];
        assert_eq!(take(&mut committables).unwrap(), [saved]);
        assert_eq!(committables, [transaction]);
    }
}
