//! What subtasks tell their committer, and what that stores in checkpoints.

use millrace_connector_file::format::ColumnStatistics;
use serde::{Deserialize, Serialize};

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

/// The files that a committer has got between two barriers.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Batch {
    pub id: BatchId,
    pub files: Vec<(Target, Vec<DataFile>)>,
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
