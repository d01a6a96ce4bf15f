//! Resource usage of tenants, by month and by job.

use std::collections::BTreeMap;

use millrace_types::{JobId, Timestamp, Usage};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TenantUsage {
    /// By month in UTC, written as year times 100 plus month.
    pub months: BTreeMap<u32, Usage>,
    /// By job, for jobs that are still recorded.
    pub jobs: BTreeMap<JobId, Usage>,
}

impl TenantUsage {
    /// Adds usage up to a point in time.
    pub fn add(&mut self, job: Option<JobId>, at: Timestamp, used: Usage) {
        let (year, month, _) = at.date();
        let month = u32::try_from(year * 100 + month).unwrap_or(u32::MAX);
        *self.months.entry(month).or_default() += used;
        if let Some(job) = job {
            *self.jobs.entry(job).or_default() += used;
        }
    }
}
