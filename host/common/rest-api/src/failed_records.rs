//! Records on which user code has failed: a Millrace extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `GET /jobs/:jobid/failed-records`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub struct FailedRecords {
    /// The oldest first.
    pub records: Vec<FailedRecord>,
    /// The number of all, including those that this response leaves out.
    pub total: u64,
}

/// A record on which an operator's code has failed. A stream or topic for failed records gets the same JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FailedRecord {
    pub id: String,
    pub job: String,
    /// In milliseconds since 1970.
    pub failed_at: u64,
    /// Whether the job went on without it. Otherwise it has failed its task.
    pub skipped: bool,
    /// Whether the job has failed before a checkpoint covered the skip. A job that continues it gets the record again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub read_again: bool,
    /// The operator's name.
    pub operator: String,
    pub uid: String,
    pub subtask: u32,
    #[serde(flatten)]
    pub content: RecordContent,
    /// Its key as JSON, if it has one.
    pub key: Option<String>,
    /// In milliseconds since 1970.
    pub timestamp: Option<i64>,
    /// The record from which earlier operators of the same instance have made it.
    pub input: Option<RecordContent>,
    /// Where the task's source has read the record, or its `input`.
    pub origin: Option<String>,
    /// Such as `MR-TRAP`.
    pub code: String,
    /// With the traceback, in languages that have one.
    pub error: String,
    /// The functions of the component, the innermost first.
    pub stack: Vec<String>,
    /// Whether long texts were cut. A capture has the whole record.
    pub truncated: bool,
}

/// A record as text.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RecordContent {
    pub record: String,
    /// `text`, `json`, `fields` (a list of strings, as JSON) or `bytes` (hexadecimal digits).
    pub format: String,
    /// For `bytes`: the printable characters, with `.` in place of the others.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub printable: Option<String>,
}

impl RecordContent {
    /// Returns the form that tells people most.
    pub fn readable(&self) -> String {
        self.printable.as_ref().map_or_else(|| self.record.clone(), |text| format!("{text} (bytes {})", self.record))
    }
}
