//! Records on which user code fails (`docs/decisions/078-failed-records.md`).

use bytes::Bytes;
use millrace_types::{AttemptId, CheckpointId, Failure, FailureKind, RemedyCode, Timestamp};
use serde::{Deserialize, Serialize};

/// The options that limit skipping. Errors cite them.
pub const FAILED_COUNT_OPTION: &str = "execution.failed-records.max-count";
pub const FAILED_PERCENT_OPTION: &str = "execution.failed-records.max-percent";

/// What the tasks of a job do about such records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedRecordSettings {
    /// Whether they are left out. Otherwise the task fails, and names the record.
    pub skips: bool,
    /// Maximum number that the job skips.
    pub count_max: u32,
    /// Maximum share of a task's latest records that it skips.
    pub percent_max: u32,
    /// How long a task stays careful after a failure, in milliseconds; `None`: it is always careful.
    pub careful_ms: Option<u64>,
    /// Whether an earlier attempt of the task's vertex has failed in user code, so that this one begins carefully.
    pub is_suspected: bool,
    /// Whether a stream or topic has to get each skipped record.
    #[serde(default)]
    pub has_sink: bool,
}

impl Default for FailedRecordSettings {
    fn default() -> Self {
        Self {
            skips: false,
            count_max: 10_000,
            percent_max: 10,
            careful_ms: Some(5 * 60_000),
            is_suspected: false,
            has_sink: false,
        }
    }
}

impl FailedRecordSettings {
    pub fn begins_carefully(&self) -> bool {
        self.is_suspected || self.careful_ms.is_none()
    }
}

/// A failed record on its way to the leader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedRecordReport {
    pub id: u64,
    pub at: Timestamp,
    pub attempt: AttemptId,
    /// The last barrier before the record. A task that goes back to it, or further, meets the record again.
    pub after: CheckpointId,
    pub is_skipped: bool,
    /// [`FailedRecordSettings::count_max`].
    pub count_max: u32,
    /// The record as the REST API shows it.
    pub json: Bytes,
    /// The first line of a file of `millrace capture`; `None` if it is too large.
    pub capture: Option<Bytes>,
}

/// Returns the failure of a job that has reached a limit on failed records.
pub fn too_many_failed(reason: &str) -> Failure {
    Failure::new(FailureKind::FailedRecords, reason).with_remedy(
        "inspect the records with `millrace failed JOB`. The job has kept its checkpoints: fix the code or raise the \
         limit. Then deploy again, or resume a job that is no deployment with `millrace upgrade --from-checkpoint`",
    ).recommending(RemedyCode::InspectRecord)
}
