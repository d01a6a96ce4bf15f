//! Records of a guest's source that are not JSON, or that the application cannot decode.

use std::sync::Arc;
use std::time::{Duration, Instant};

use millrace_connector_api::{ConnectorError, TaskLog};
use millrace_types::RemedyCode;
use serde::de::IgnoredAny;

/// The most of a record that the log or an error shows, in bytes.
const SHOWN_BYTES_MAX: usize = 200;

/// The log gets at most one skipped record in this time. The metric counts all.
const LOG_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) struct Undecodable {
    pub are_skipped: bool,
    pub must_be_json: bool,
    /// The skipped records that the task has not counted yet.
    pub uncounted: u64,
    log: Arc<dyn TaskLog>,
    logged_at: Option<Instant>,
}

impl Undecodable {
    pub fn new(are_skipped: bool, log: Arc<dyn TaskLog>) -> Self {
        Self { are_skipped, must_be_json: false, uncounted: 0, log, logged_at: None }
    }

    /// Returns whether a record is to be emitted. Sinks trust that the records of a JSON stream are JSON.
    pub fn admit(&mut self, record: &[u8]) -> Result<bool, ConnectorError> {
        let is_json = || str::from_utf8(record).is_ok_and(|text| serde_json::from_str::<IgnoredAny>(text).is_ok());
        if !self.must_be_json || is_json() {
            return Ok(true);
        }
        let shown = String::from_utf8_lossy(&record[..record.len().min(SHOWN_BYTES_MAX)]);
        let message = format!("the record {shown:?} is not JSON");
        if !self.are_skipped {
            let remedy = "read the records as text, or skip such records with -D execution.failed-records=skip";
            return Err(ConnectorError::recommending(RemedyCode::SkipFailedRecords, message, remedy));
        }
        self.skip(&message);
        Ok(false)
    }

    pub fn skip(&mut self, reason: &str) {
        self.uncounted += 1;
        if self.logged_at.is_none_or(|at| at.elapsed() >= LOG_INTERVAL) {
            self.logged_at = Some(Instant::now());
            self.log.warn(&format!("skipped a record: {}", &reason[..reason.floor_char_boundary(4 * SHOWN_BYTES_MAX)]));
        }
    }
}
