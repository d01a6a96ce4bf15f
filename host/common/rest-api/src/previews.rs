//! Tests of code on sample records, and previews of a deployment's next version: a Millrace extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `POST /deployments/:name/test`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TestResult {
    /// Whether there are no `errors`.
    pub passed: bool,
    /// The failures of the code, and any dependence of a WASI program's output on batches.
    pub errors: Vec<String>,
    /// What each sink would have received.
    pub output: Vec<SinkOutput>,
    /// The first lines of the code's log.
    pub log: Vec<String>,
    /// The CPU time that the code used, in milliseconds. It excludes compilation.
    pub cpu_ms: u64,
    /// How this run differed from a job, such as a source that got no records.
    pub notes: Vec<String>,
}

/// The records for one sink.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SinkOutput {
    /// The sink's name.
    pub sink: String,
    /// The number of records, including any that `records` omits.
    pub count: u64,
    /// The first records, as text.
    pub records: Vec<String>,
}

/// `POST /deployments/:name/preview`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct VersionPreview {
    pub verdict: PreviewVerdict,
    /// The sinks whose records differ. The order of records is ignored.
    pub differences: Vec<OutputDifference>,
    /// The recent records that both versions received.
    pub sample: Vec<SourceSample>,
    /// What the sample covers, and what it cannot show.
    pub notes: Vec<String>,
    /// The test of the running version.
    pub running: TestResult,
    /// The test of the new version.
    pub new: TestResult,
}

/// How the new version compares with the running one on the sample. `fails`: it fails where the running version does
/// not. `unchecked`: the sample shows nothing, for example because it is empty.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum PreviewVerdict {
    Same,
    Different,
    Fails,
    Unchecked,
}

/// How the records for one sink differ between two versions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OutputDifference {
    /// The sink's name.
    pub sink: String,
    /// The first records that only the running version emits.
    pub removed: Vec<String>,
    /// The first records that only the new version emits.
    pub added: Vec<String>,
    /// The number of records that both emit.
    pub unchanged: u64,
}

/// The recent records of one source.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SourceSample {
    /// The source's name.
    pub source: String,
    /// The number of records, including any that `records` omits.
    pub count: u64,
    /// The first records, as text.
    pub records: Vec<String>,
}
