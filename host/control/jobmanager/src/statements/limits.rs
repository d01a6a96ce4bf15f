//! The time limit of a query, and the error of one that exceeds a limit.

use std::time::Duration;

use crate::error::DispatcherError;

pub(super) const RUNNING_MAX: Duration = Duration::from_secs(60);

pub(super) fn too_much(limit: &str) -> DispatcherError {
    DispatcherError::Invalid(format!(
        "the query needs more than {limit}: narrow it with WHERE, or keep its result in a materialized table"
    ))
}
