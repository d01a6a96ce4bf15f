//! Whether a table's rows are up to date, and how readers are told if they are not.

use millrace_rest_api::TableStatus;

/// A table is stale once its lag exceeds twice its freshness by this much. A slow checkpoint alone raises no alarm.
const LAG_SLACK_MS: u64 = 10_000;
/// Maximum length of the error in a notice.
const ERROR_CHARS_MAX: usize = 1_000;

/// How up to date a table is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableHealth {
    pub status: TableStatus,
    /// How far the rows are behind the input, if that is known.
    pub lag_ms: Option<u64>,
    pub error: Option<String>,
}

/// Returns the status of a table whose job has finished its backfill.
pub(super) fn status_at_lag(lag_ms: u64, freshness_ms: u64) -> TableStatus {
    let lag_ms_max = freshness_ms.saturating_mul(2).saturating_add(LAG_SLACK_MS);
    if lag_ms > lag_ms_max { TableStatus::Stale } else { TableStatus::Current }
}

pub(super) fn lag_text(lag_ms: u64) -> String {
    match lag_ms / 1_000 {
        seconds @ ..120 => format!("{seconds}.{} s", lag_ms % 1_000 / 100),
        seconds @ 120..7_200 => format!("{} min", seconds / 60),
        seconds => format!("{} h", seconds / 3_600),
    }
}

/// Puts an error on one line, without its stack trace. It may quote a record, so control characters are removed.
pub(super) fn error_line(error: &str) -> String {
    let lines = error.lines().filter(|line| !line.starts_with('\t'));
    let sentences: Vec<_> = lines.map(|line| line.trim_end_matches('.').replace(char::is_control, " ")).collect();
    format!("{:.ERROR_CHARS_MAX$}", sentences.join(". "))
}

impl TableHealth {
    /// Returns what a reader has to know about the rows, or `None` if they are up to date.
    pub(super) fn notice(&self, table: &str) -> Option<String> {
        let state = match self.status {
            TableStatus::Current | TableStatus::Finished => return None,
            TableStatus::Backfilling => "is backfilling, so its rows may be incomplete",
            TableStatus::Stale => "is stale",
            TableStatus::Waiting => "is waiting for its job to start",
            TableStatus::Failed => "has failed to update",
            TableStatus::Suspended => "is suspended",
        };
        let lag = self.lag_ms.map(|lag_ms| format!(", and is {} behind", lag_text(lag_ms))).unwrap_or_default();
        let error = self.error.as_ref().map(|error| format!(": {}", error_line(error))).unwrap_or_default();
        Some(format!("the table \"{table}\" {state}{lag}{error}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_is_stale_relative_to_its_freshness() {
        assert_eq!(status_at_lag(60_000, 1_000), TableStatus::Stale);
        assert_eq!(status_at_lag(60_000, 60_000), TableStatus::Current);
    }

    #[test]
    fn a_notice_is_one_line_without_control_characters() {
        let error = Some("bad.\nThe record: a\0b\n\tat frame".to_owned());
        let health = TableHealth { status: TableStatus::Failed, lag_ms: Some(180_000), error };
        let expected = "the table \"t\" has failed to update, and is 3 min behind: bad. The record: a b";
        assert_eq!(health.notice("t").as_deref(), Some(expected));
    }
}
