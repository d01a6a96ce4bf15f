//! Records resource usage.

use std::sync::Arc;

use millrace_types::{JobId, TenantId, Timestamp, Usage};

use crate::command::Applied;
use crate::limits::USAGE_MONTHS_MAX;
use crate::state::MetadataState;

impl MetadataState {
    /// Adds usage. Usage of a removed job still counts towards the monthly total.
    pub(super) fn record_usage(&mut self, at: Timestamp, used: Vec<(TenantId, JobId, Usage)>) -> Applied {
        for (tenant, job, used) in used {
            if !self.knows_tenant(&tenant) {
                continue;
            }
            let is_remembered = self.job(&tenant, job).is_some();
            let usage = Arc::make_mut(self.usage.entry(tenant).or_default());
            usage.add(job, at, used);
            if !is_remembered {
                usage.jobs.remove(&job);
            }
            while usage.months.len() > USAGE_MONTHS_MAX {
                usage.months.pop_first();
            }
        }
        Applied::done()
    }

    /// Removes the usage of removed jobs.
    pub(super) fn forget_usage(&mut self, expired: &[(TenantId, JobId)]) {
        for (tenant, job) in expired {
            if let Some(usage) = self.usage.get_mut(tenant).filter(|usage| usage.jobs.contains_key(job)) {
                Arc::make_mut(usage).jobs.remove(job);
            }
        }
    }
}
