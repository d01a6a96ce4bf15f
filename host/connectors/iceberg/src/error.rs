//! The sink's errors, by what can be done about them.

use millrace_connector_api::{ConnectorError, TaskLog};

/// Why an operation on a table has failed.
#[derive(Debug)]
pub enum TryError {
    /// Another try may succeed. A change may or may not have happened.
    Retryable(String),
    /// The file with this path does not exist. Its snapshot may have expired just now, or the store may be unavailable.
    MissingFile(String),
    /// The table is unfit if further tries end in the same way. A refusal is credible if there is evidence that it
    /// concerns this table, such as the catalog's own error body. Any other may come from a gateway during an outage.
    Refused { error: ConnectorError, is_credible: bool },
    /// This table cannot take its rows until somebody intervenes. Other tables are not affected.
    Unfit(ConnectorError),
    /// The task has to fail. A restart may help.
    Final(ConnectorError),
}

impl From<ConnectorError> for TryError {
    fn from(error: ConnectorError) -> Self {
        Self::Final(error)
    }
}

impl From<TryError> for ConnectorError {
    fn from(error: TryError) -> Self {
        match error {
            TryError::Refused { error, .. } | TryError::Unfit(error) | TryError::Final(error) => error,
            TryError::MissingFile(path) => Self::from(TryError::Retryable(format!("\"{path}\" does not exist"))),
            TryError::Retryable(reason) => {
                Self::Service { message: format!("cannot read an Iceberg table: {reason}"), remedy: "try again" }
            }
        }
    }
}

pub fn unfit(message: String, remedy: &'static str) -> TryError {
    TryError::Unfit(ConnectorError::Service { message, remedy })
}

/// Returns the error for a table that the sink cannot use.
pub fn unusable(table: &str, reason: impl std::fmt::Display) -> TryError {
    unfit(
        format!("cannot write to the Iceberg table \"{table}\": {reason}"),
        "check the table and the catalog options. To discard the checkpoint's uncommitted files, give the sink a new \
         uid and run the job with --allow-non-restored-state (SQL: start a new job; `millrace mirror resync`)",
    )
}

pub fn missing_file(table: &str, path: &str) -> ConnectorError {
    unusable(table, format!("\"{path}\" does not exist")).into()
}

/// The reason for a table that is gone.
pub const DROPPED: &str = "it was dropped or replaced after its files had been written";

/// Logs that an error pauses its table. Returns the text for the table's status.
pub fn pause_reason(error: &ConnectorError, log: &dyn TaskLog) -> String {
    let reason = with_remedy(error);
    log.warn(&format!("a table is paused until its next snapshot: {reason}"));
    reason
}

pub fn with_remedy(error: &ConnectorError) -> String {
    error.remedy().map_or_else(|| error.to_string(), |remedy| format!("{error}; {remedy}"))
}
