//! Measures the resource usage of a TaskManager's jobs, and reports it to the leader.

use std::collections::BTreeMap;
use std::time::Duration;

use millrace_protocol::ToJobManager;
use millrace_types::{JobId, Usage};
use tokio::time::Instant;

/// Interval between usage reports. Unreported usage is lost with the process.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// Usage since the last report.
#[derive(Debug)]
pub(crate) struct UsageMeter {
    used: BTreeMap<JobId, Usage>,
    reported_at: Instant,
    slots_charged_at: Instant,
}

impl UsageMeter {
    pub(crate) fn new() -> Self {
        Self { used: BTreeMap::new(), reported_at: Instant::now(), slots_charged_at: Instant::now() }
    }

    pub(crate) fn add(&mut self, job: JobId, used: Usage) {
        *self.used.entry(job).or_default() += used;
    }

    /// Charges the job of each granted slot for the time since the last call. Call this before the grants change.
    pub(crate) fn charge_slots(&mut self, holders: impl Iterator<Item = JobId>) {
        let slot_ms = u64::try_from(self.slots_charged_at.elapsed().as_millis()).unwrap_or(0);
        self.slots_charged_at += Duration::from_millis(slot_ms);
        holders.for_each(|job| self.add(job, Usage { slot_ms, ..Usage::default() }));
    }

    /// Returns whether a report is due.
    pub(crate) fn is_due(&self) -> bool {
        self.reported_at.elapsed() >= REPORT_INTERVAL
    }

    /// Returns a report of one job ahead of time, if it has used anything.
    pub(crate) fn report_job(&mut self, job: JobId) -> Option<ToJobManager> {
        let used = self.used.remove(&job).filter(|used| *used != Usage::default())?;
        Some(ToJobManager::Used(vec![(job, used)]))
    }

    /// Returns the next report, if anything was used.
    pub(crate) fn report(&mut self) -> Option<ToJobManager> {
        self.reported_at = Instant::now();
        let used = std::mem::take(&mut self.used);
        let used: Vec<_> = used.into_iter().filter(|(_, used)| *used != Usage::default()).collect();
        (!used.is_empty()).then_some(ToJobManager::Used(used))
    }
}
