//! A tenant's catalog, and the tables that the cluster stores: a Millrace extension.

use millrace_types::JobStatus;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::metrics::DataWarning;
use crate::sql::SqlColumn;

/// `GET /catalog`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CatalogList {
    /// Sorted by name.
    pub objects: Vec<CatalogObject>,
}

/// What a statement has declared.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CatalogObject {
    /// That of a function ends in `()`.
    pub name: String,
    pub kind: ObjectKind,
    pub statement: String,
    /// The objects and stored tables that the statement names.
    pub uses: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ObjectKind {
    Table,
    MaterializedTable,
    View,
    Function,
}

/// `GET /tables`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TableList {
    /// Sorted by name.
    pub tables: Vec<TableInfo>,
}

/// A table whose rows the cluster has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct TableInfo {
    pub name: String,
    pub columns: Vec<SqlColumn>,
    /// Empty if the table can have equal rows.
    pub key: Vec<String>,
    pub suspended: bool,
    pub status: TableStatus,
    /// How far the rows are behind the input. Null during a backfill, and once all input is read.
    pub lag_ms: Option<u64>,
    /// Describes the input that had expired by the time of its first checkpoint.
    pub missing_input: Option<String>,
    /// The number of failed records that it has skipped. Null if `data-warnings` is null.
    pub skipped_records: Option<u64>,
    /// Why its rows may be wrong or incomplete. Null if its checkpoint could not be read in time.
    pub data_warnings: Option<Vec<DataWarning>>,
    /// Reports a watermark or checkpoints that do not advance.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The code of each warning, in the same order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warning_codes: Vec<String>,
    pub job: TableJob,
    /// A changed query that is being built beside the one that answers.
    pub change: Option<TableChange>,
}

/// Whether a table's rows are up to date.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum TableStatus {
    /// Its job keeps up with the input.
    Current,
    /// Its job is reading the input that existed when it started.
    Backfilling,
    /// Its job has fallen behind, or was stopped.
    Stale,
    /// Its job has yet to start, perhaps for lack of slots.
    Waiting,
    /// Its job has failed since its last checkpoint, or cannot run.
    Failed,
    /// It is not updated until it is resumed.
    Suspended,
    /// Its input has ended, and its rows are final.
    Finished,
}

impl TableStatus {
    /// Returns the name that it has in JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Current => "current",
            Self::Backfilling => "backfilling",
            Self::Stale => "stale",
            Self::Waiting => "waiting",
            Self::Failed => "failed",
            Self::Suspended => "suspended",
            Self::Finished => "finished",
        }
    }
}

/// The job that fills a table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct TableJob {
    /// Null before it is submitted, and once the cluster has forgotten it.
    pub jobid: Option<String>,
    pub status: Option<JobStatus>,
    /// The checkpoint that readers get.
    pub checkpoint: Option<u64>,
    /// When that was complete, in milliseconds since 1970.
    pub completed_at: Option<u64>,
    /// Why the job waits, has failed since that checkpoint, or could not be started.
    pub error: Option<String>,
}

/// A changed query of a materialized table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TableChange {
    pub status: TableStatus,
    pub job: TableJob,
    /// Whether it waits for `ALTER MATERIALIZED TABLE … SWAP`.
    pub held: bool,
}
