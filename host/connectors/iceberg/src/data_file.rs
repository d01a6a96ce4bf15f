//! What subtasks tell their committer, and what that stores in checkpoints.

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_connector_file::format::ColumnStatistics;
use millrace_connector_file::sink::Closed;
use millrace_connector_file::stored;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::schema::{Field, Schema};

/// What begins a stored value. The value follows in postcard, and then its details in JSON.
const OF_APPENDS: &[u8] = b"";
const OF_CHANGES: &[u8] = b"changes 2";
/// Only read. The value is the same as after [`OF_CHANGES`].
const OF_FORMER_CHANGES: &[u8] = b"changes 1";
const OF_STATES: &[u8] = b"tables 1";

fn encode(prefix: &[u8], value: &impl Serialize, details: &impl Serialize) -> Bytes {
    // Only maps whose keys are not texts fail, and none is stored.
    [prefix, &stored::encode(value), &serde_json::to_vec(details).unwrap_or_default()].concat().into()
}

fn decode<T: DeserializeOwned, D: DeserializeOwned + Default>(prefix: &[u8], bytes: &[u8]) -> Option<(T, D)> {
    match stored::take(bytes.strip_prefix(prefix)?)? {
        (value, []) => Some((value, D::default())),
        (value, details) => Some((value, serde_json::from_slice(details).ok()?)),
    }
}

pub fn encode_changes(value: &impl Serialize, details: &Details) -> Bytes {
    encode(OF_CHANGES, value, details)
}

pub fn decode_changes<T: DeserializeOwned, D: DeserializeOwned + Default>(bytes: &[u8]) -> Option<(T, D)> {
    decode(OF_CHANGES, bytes).or_else(|| decode(OF_FORMER_CHANGES, bytes))
}

pub fn encode_appended(target: &Target, file: &DataFile, details: &Details) -> Bytes {
    encode(OF_APPENDS, &(target, file), details)
}

pub fn decode_appended(bytes: &[u8]) -> Option<((Target, DataFile), Details)> {
    decode(OF_APPENDS, bytes)
}

/// Encodes what a subtask or the committer remembers about its tables.
pub fn encode_states(states: &impl Serialize) -> Bytes {
    encode(OF_STATES, &(), states)
}

pub fn decode_states<S: DeserializeOwned + Default>(bytes: &[u8]) -> Option<S> {
    decode(OF_STATES, bytes).map(|((), states)| states)
}

/// The table as it was when a subtask began to write to it.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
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

    pub fn may_have_nulls(&self, field_id: i64) -> bool {
        !self.columns.iter().any(|column| i64::from(column.id) == field_id && column.nulls == 0)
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
    /// Stored separately, because postcard has no optional fields.
    #[serde(skip)]
    pub details: Details,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Details {
    /// The schema in which the files were written.
    pub schema: Option<Schema>,
    pub replica: Option<Replica>,
    pub partial_rows: Option<PartialRowsFile>,
    /// A change set with a signal has no changes.
    pub signal: Option<Signal>,
}

impl Details {
    pub fn has_staged_columns(&self) -> bool {
        !self.staged_columns().is_empty()
    }

    pub fn staged_columns(&self) -> &[StagedColumn] {
        self.replica.as_ref().map_or(&[], |replica| &replica.staged)
    }
}

/// How a table relates to the source table that was described for it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Replica {
    /// The field id of each source column.
    pub columns: BTreeMap<String, i64>,
    pub key: Vec<String>,
    pub staged: Vec<StagedColumn>,
}

/// A column that becomes visible with the first commit of its values, in place of any column with its name.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct StagedColumn {
    pub field: Field,
    /// The JSON of its value in all earlier rows.
    pub fill: Option<String>,
}

/// The rows that the committer has to complete (`partial_rows.rs`).
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct PartialRowsFile {
    pub path: String,
    /// The JSON of the table as the subtask saw it.
    pub table: String,
}

/// What a subtask tells the committer about a table (`table_states.rs`).
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Signal {
    /// The name under which to report the table's state.
    HasSource(String),
    /// The subtask now writes to the table and the columns that this change set names.
    Opens,
    /// A warning to show while the table is streaming, until its next snapshot.
    Warns(String),
    /// A snapshot begins.
    Begins,
    Ends,
    Pauses(String),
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
        Self { target, truncates: false, removed: None, files, is_replayed: false, details: Details::default() }
    }

    pub fn of_signal(name: &str, signal: Signal) -> Self {
        let mut set = Self::of_append(Target { name: name.to_owned(), ..Target::default() }, Vec::new());
        set.details.signal = Some(signal);
        set
    }

    pub fn encode(&self) -> Bytes {
        encode_changes(self, &self.details)
    }

    /// Returns the files that only its commit reads.
    pub fn work_files(&self) -> impl Iterator<Item = &String> {
        self.removed.iter().map(|keys| &keys.path).chain(self.details.partial_rows.iter().map(|rows| &rows.path))
    }
}

/// What a committer has got between two barriers, in the order in which it applies.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Batch {
    pub id: BatchId,
    pub sets: Vec<ChangeSet>,
}

impl Batch {
    pub fn encode(&self) -> Bytes {
        let details: Vec<&Details> = self.sets.iter().map(|set| &set.details).collect();
        encode(OF_CHANGES, self, &details)
    }

    /// Also reads the form that a batch of appends has in checkpoints of earlier releases.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (mut batch, details): (Self, Vec<Details>) = decode_changes(bytes).or_else(|| {
            let ((id, files), details): ((_, Vec<_>), _) = decode(OF_APPENDS, bytes)?;
            let sets = files.into_iter().map(|(target, files)| ChangeSet::of_append(target, files)).collect();
            Some((Self { id, sets }, details))
        })?;
        for (set, details) in batch.sets.iter_mut().zip(details) {
            set.details = details;
        }
        Some(batch)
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
