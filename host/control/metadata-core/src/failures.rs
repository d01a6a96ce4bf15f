//! A tenant's recent failures, which stay when their jobs leave the history.

use std::cmp::Reverse;
use std::sync::Arc;

use millrace_types::{FailureKind, JobId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::limits::{FAILURES_PER_NAME_MAX, FAILURES_PER_TENANT_MAX};

/// A failure that restarted or ended a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailureRecord {
    pub job: JobId,
    pub job_name: String,
    /// `OWNER/NAME` if the job is declared.
    pub declaration: Option<String>,
    pub kind: FailureKind,
    pub message: String,
    /// When it last happened.
    pub at: Timestamp,
}

/// Adds failures to a list that has the newest first. Adding one again changes nothing.
pub fn add_failures(kept: &mut Vec<Arc<FailureRecord>>, mut failures: Vec<Arc<FailureRecord>>) {
    failures.append(kept);
    failures.sort_by_key(|failure| Reverse((failure.at, failure.job)));

    for failure in failures {
        let is_repeated = kept.iter().any(|newer| newer.job == failure.job && newer.message == failure.message);
        // A job that keeps failing with different messages must not push out the failures of the others.
        let of_name = kept.iter().filter(|newer| newer.job_name == failure.job_name).count();
        if !is_repeated && of_name < FAILURES_PER_NAME_MAX && kept.len() < FAILURES_PER_TENANT_MAX {
            kept.push(failure);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(job: u8, message: &str, at: u64) -> Arc<FailureRecord> {
        Arc::new(FailureRecord {
            job: JobId::from_bytes([job; 16]),
            job_name: job.to_string(),
            declaration: None,
            kind: FailureKind::Trap,
            message: message.to_owned(),
            at: Timestamp(at),
        })
    }

    #[test]
    fn failures_are_merged_and_limited_by_name_and_by_tenant() {
        let mut kept = Vec::new();
        for at in [1, 3, 2] {
            add_failures(&mut kept, vec![failure(1, "same", at)]);
        }
        assert_eq!(kept, [failure(1, "same", 3)]);

        add_failures(&mut kept, (10..200).map(|at| failure(2, &at.to_string(), at)).collect());
        assert_eq!(kept[0].at, Timestamp(199));
        assert_eq!(kept[FAILURES_PER_NAME_MAX..], [failure(1, "same", 3)]);

        add_failures(&mut kept, (10..200).map(|job| failure(job, "other", 300)).collect());
        assert_eq!(kept.len(), FAILURES_PER_TENANT_MAX);
    }
}
