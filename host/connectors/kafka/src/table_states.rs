//! What a sink with `pause-tables` remembers about each table across restarts, and its stored form in a checkpoint.
//!
//! The tables' topics follow the list of tables.

use bytes::Bytes;
use millrace_connector_api::ConnectorError;
use serde::{Deserialize, Serialize};

use crate::written_topic::WrittenTopic;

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
    /// The topic that has the table's records, from the first record of its last snapshot on.
    #[serde(skip)]
    pub topic: Option<WrittenTopic>,
}

fn bad_committable() -> ConnectorError {
    ConnectorError::BadCommittable { connector: "kafka" }
}

/// Returns no committable if there is nothing to remember.
pub fn encode(tables: &[&SavedTable]) -> Result<Option<Bytes>, ConnectorError> {
    if tables.is_empty() {
        return Ok(None);
    }
    let topics: Vec<_> = tables.iter().map(|table| &table.topic).collect();
    let bytes = postcard::to_extend(&(tables, topics), MARKER.to_vec()).map_err(|_| bad_committable())?;
    Ok(Some(bytes.into()))
}

/// Removes the states from restored committables, which leaves the transactions.
pub fn take(committables: &mut Vec<Bytes>) -> Result<Vec<SavedTable>, ConnectorError> {
    let mut tables = Vec::new();
    for bytes in committables.extract_if(.., |bytes| bytes.starts_with(MARKER)) {
        tables.extend(decode(&bytes[MARKER.len()..]).ok_or_else(bad_committable)?);
    }
    Ok(tables)
}

fn decode(bytes: &[u8]) -> Option<Vec<SavedTable>> {
    let (mut tables, rest): (Vec<SavedTable>, _) = postcard::take_from_bytes(bytes).ok()?;
    let topics: Vec<Option<WrittenTopic>> = if rest.is_empty() {
        tables.iter().map(|table| table.partitions.is_some().then(WrittenTopic::unidentified)).collect()
    } else {
        postcard::from_bytes(rest).ok()?
    };
    if topics.len() != tables.len() {
        return None;
    }

    for (table, topic) in tables.iter_mut().zip(topics) {
        table.topic = topic;
    }
    Some(tables)
}

#[cfg(test)]
mod tests {
    use millrace_kafka::LogId;

    use super::*;
    use crate::written_topic::FoundTopic;

    fn saved_with(topic: WrittenTopic) -> SavedTable {
        let problems = Problems { pause: Some("p".to_owned()), has_older_records: false, has_placeholders: true };
        SavedTable { schema: "s".to_owned(), table: "t".to_owned(), problems, partitions: Some(3), topic: Some(topic) }
    }

    fn assert_restores(bytes: Bytes, saved: SavedTable) {
        let transaction = Bytes::from_static(b"\x00\x01a\x0e\x06\x09");
        let mut committables = vec![transaction.clone(), bytes];
        assert_eq!(take(&mut committables).unwrap(), [saved]);
        assert_eq!(committables, [transaction]);
    }

    #[test]
    fn states_without_topics_are_still_read() {
        let bytes = Bytes::from_static(b"topics 1\x01\x01s\x01t\x01\x01p\x00\x01\x01\x03");
        assert_restores(bytes, saved_with(WrittenTopic::unidentified()));
    }

    #[test]
    fn topics_follow_the_bytes_that_release_0_5_reads() {
        let log = LogId { cluster: Some("c".into()), topic: Some(*b"0123456789abcdef") };
        let saved = saved_with(WrittenTopic::new(&FoundTopic { log, end_sum: Some(4) }));
        let bytes = b"topics 1\x01\x01s\x01t\x01\x01p\x00\x01\x01\x03\x01\x01\x01\x01c\x010123456789abcdef\x08";

        assert_eq!(encode(&[&saved]).unwrap().unwrap(), &bytes[..]);
        assert_restores(Bytes::from_static(bytes), saved.clone());

        let as_released: Vec<SavedTable> = postcard::from_bytes(&bytes[MARKER.len()..]).unwrap();
        assert_eq!(as_released, [SavedTable { topic: None, ..saved }]);
    }
}
