//! Records resource usage.

use std::sync::Arc;

use millrace_types::{JobId, ProtocolVersion, TenantId, Timestamp, Usage};

use crate::command::Applied;
use crate::state::MetadataState;

impl MetadataState {
    /// Adds usage. Usage of a removed job still counts towards the totals.
    pub(super) fn record_usage(&mut self, at: Timestamp, used: Vec<(TenantId, Option<JobId>, Usage)>) -> Applied {
        let has_older_members = self.version < ProtocolVersion::HOSTING;
        let knows_writes = self.version >= ProtocolVersion::STORAGE_WRITES;
        for (tenant, job, mut used) in used {
            let job = job.and_then(|job| self.job(&tenant, job)).cloned();
            let Ok(record) = self.record_mut(tenant) else { continue };
            let usage = Arc::make_mut(&mut record.usage);

            // All members must reach the same state, and older ones know neither days nor these amounts.
            if !knows_writes {
                used.storage_writes = 0;
            }
            if has_older_members {
                used.compile_processor_us = 0;
            } else {
                usage.add_to_day(job.as_ref().map_or("", |job| &job.submission.name), at, used);
            }
            usage.add(job.map(|job| job.submission.id), at, used);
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
