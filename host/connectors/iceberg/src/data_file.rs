//! What subtasks tell their committer, and what that stores in checkpoints.

use bytes::Bytes;
use millrace_connector_file::format::ColumnStatistics;
use millrace_connector_file::sink::Closed;
use millrace_connector_file::stored;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// Begins what is stored of changes. The rest is encoded as for appends.
const OF_CHANGES: &[u8] = b"changes 1";

pub fn encode_changes(value: &impl Serialize) -> Bytes {
    [OF_CHANGES, &stored::encode(value)].concat().into()
}

pub fn decode_changes<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    stored::decode(bytes.strip_prefix(OF_CHANGES)?)
}

/// The table as it was when a subtask began to write to it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Target {
    pub name: String,
    pub uuid: String,
    pub schema_id: i64,
    pub spec_id: i64,
    /// The Avro schema of a partition.
    pub partition_schema: String,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct DataFile {
    pub path: String,
    pub bytes: u64,
    pub rows: u64,
    /// In Avro.
    pub partition: Vec<u8>,
    pub columns: Vec<ColumnStatistics>,
}

impl DataFile {
    /// Iceberg's maintenance compares paths as text, so `folder` must be spelled as the table's location is.
    pub fn new(folder: &str, Closed { staged, partition, rows, columns }: Closed) -> Self {
        let path = format!("{folder}/{}", staged.path.rsplit('/').next().unwrap_or_default());
        Self { path, bytes: staged.bytes, rows, partition, columns }
    }
}

/// Changes of a table, at most one for each key. They remove earlier rows, and then add their own.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ChangeSet {
    pub target: Target,
    /// Whether all earlier rows go.
    pub truncates: bool,
    pub removed: Option<Removed>,
    pub files: Vec<DataFile>,
    /// Whether they come from a journal, and so are older than what any subtask has got since the restore.
    pub is_replayed: bool,
}

/// The keys whose earlier rows go.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Removed {
    /// The file that lists them.
    pub path: String,
    pub key: Key,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Key {
    pub field_ids: Vec<i32>,
    /// Otherwise equal rows may repeat, and each entry of a list removes one of them.
    pub is_unique: bool,
}

impl ChangeSet {
    pub fn of_append(target: Target, files: Vec<DataFile>) -> Self {
        Self { target, truncates: false, removed: None, files, is_replayed: false }
    }

    fn only_appends(&self) -> bool {
        !self.truncates && self.removed.is_none()
    }
}

/// What a committer has got between two barriers, in the order in which it applies.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Batch {
    pub id: BatchId,
    pub sets: Vec<ChangeSet>,
}

impl Batch {
    /// Appends keep the form that earlier releases read.
    pub fn encode(&self) -> Bytes {
        if !self.sets.iter().all(ChangeSet::only_appends) {
            return encode_changes(self);
        }
        stored::encode(&(&self.id, self.sets.iter().map(|set| (&set.target, &set.files)).collect::<Vec<_>>()))
    }

    pub fn decode(bytes: &[u8]) -> Option<Self> {
        decode_changes(bytes).or_else(|| {
            let (id, files): (BatchId, Vec<(Target, Vec<DataFile>)>) = stored::decode(bytes)?;
            Some(Self {
                id,
                sets: files.into_iter().map(|(target, files)| ChangeSet::of_append(target, files)).collect(),
            })
        })
    }
}

/// An attempt of a committer commits its batches in the order of their checkpoints.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct BatchId {
    pub run: String,
    pub attempt: u32,
    /// [`BatchId::END`] for the last batch of a job without checkpoints.
    pub checkpoint: u64,
    pub made_at_ms: i64,
}

impl BatchId {
    pub const END: u64 = u64::MAX;
}
