//! Records resource usage.

use std::sync::Arc;

use millrace_types::{JobId, TenantId, Timestamp, Usage};

use crate::command::Applied;
use crate::limits::USAGE_MONTHS_MAX;
use crate::state::MetadataState;

impl MetadataState {
    /// Adds usage. Usage of a removed job still counts towards the monthly total.
    pub(super) fn record_usage(&mut self, at: Timestamp, used: Vec<(TenantId, Option<JobId>, Usage)>) -> Applied {
        for (tenant, job, used) in used {
            let job = job.filter(|job| self.job(&tenant, *job).is_some());
            let Ok(record) = self.record_mut(tenant) else { continue };
            let usage = Arc::make_mut(&mut record.usage);
            usage.add(job, at, used);
            while usage.months.len() > USAGE_MONTHS_MAX {
                usage.months.pop_first();
            }
        }
        Applied::done()
    }

    /// Removes the usage of removed jobs.
    pub(super) fn forget_usage(&mut self, expired: &[(TenantId, JobId)]) {
        for (tenant, job) in expired {
            if let Some(record) = self.records.get_mut(tenant).filter(|record| record.usage.jobs.contains_key(job)) {
                Arc::make_mut(&mut Arc::make_mut(record).usage).jobs.remove(job);
            }
        }
    }
}
