//! A tenant's quotas, and the capabilities that a bundle asks for.

use std::collections::BTreeMap;

use millrace_job_core::JobView;
use millrace_protocol::TaskGauge;
use millrace_storage::Capabilities;
use millrace_types::{Grants, JobId, JobStatus, Quota};

use crate::dispatcher::TenantDispatcher;
use crate::error::DispatcherError;
use crate::job::views::live_tasks;
use crate::monitoring::figures::ClusterFigures;
use crate::monitoring::metering::Stored;
use crate::tenancy::savepoint_list;

/// A capability that a bundle's code asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AskedCapability {
    /// Such as `http: api.example.com`.
    pub name: String,
    pub is_granted: bool,
}

/// Returns the capabilities that a bundle asks for, and whether each is granted. Sockets are never granted.
fn asked_capabilities(asked: &Capabilities, grants: &Grants) -> Vec<AskedCapability> {
    let one = std::slice::from_ref::<String>;
    let env = asked.env.iter().map(|name| ("env", name, !grants.asked_for(&[], one(name)).env.is_empty()));
    let http = asked.http.iter().map(|host| ("http", host, !grants.asked_for(one(host), &[]).endpoints.is_empty()));
    let sockets = asked.sockets.iter().map(|address| ("sockets", address, false));
    let all = env.chain(http).chain(sockets);
    all.map(|(kind, what, is_granted)| AskedCapability { name: format!("{kind}: {what}"), is_granted }).collect()
}

fn no_savepoint_room(limit: u64) -> DispatcherError {
    DispatcherError::over_quota(Quota::SavepointBytes, limit, "delete some with `millrace savepoints remove`")
}

impl TenantDispatcher {
    /// Returns the capabilities that a manifest asks for, and whether this tenant has them.
    pub fn asked_capabilities(&self, asked: &Capabilities) -> Vec<AskedCapability> {
        asked_capabilities(asked, &self.grants())
    }

    /// Returns a quota of the tenant; `None` if it has no limit of its own.
    pub fn quota(&self, quota: Quota) -> Option<u64> {
        self.services.records.state().quota(&self.tenant, quota)
    }

    /// Returns why a job waits, if the quota `slots` is the reason.
    pub fn waits_for_quota(&self, view: &JobView) -> Option<String> {
        let waiting =
            view.waiting.as_ref().filter(|_| matches!(view.status, JobStatus::Created | JobStatus::Restarting))?;
        let needed = Some(waiting.slots_needed).filter(|needed| *needed > waiting.slots_have)?;
        let limit = self.services.records.state().quota_for(&self.tenant, Some(view.job), Quota::Slots);
        // The job may have got slots that its view does not show yet.
        let limit = limit.filter(|limit| self.slots_held_by(|job| job != view.job) + u64::from(needed) > *limit)?;
        Some(format!(
            "{}: stop or scale down a job, or ask an admin of the cluster to raise the quota",
            Quota::Slots.reached(limit)
        ))
    }

    fn slots_held(&self) -> u64 {
        self.slots_held_by(|_| true)
    }

    /// Counts the slots of some of the tenant's jobs.
    pub(crate) fn slots_held_by(&self, counts: impl Fn(JobId) -> bool) -> u64 {
        let (state, task_managers) = (self.services.records.state(), self.services.resources.task_managers());
        let holders = task_managers.iter().flat_map(|task_manager| task_manager.slots.iter().flatten());
        holders.filter(|job| counts(**job) && state.job(&self.tenant, **job).is_some()).count() as u64
    }

    /// Measures how much of each quota the tenant uses. Leaves out rates and shares.
    pub async fn quota_use(&self) -> BTreeMap<Quota, u64> {
        self.measure_storage().await;
        self.services.calls.streams.open_all(&self.tenant).await;
        self.quota_use_of(&*self.services.monitoring.figures.latest().await)
    }

    /// Measures the tenant's files and savepoints. It is billed for them until the next measurement.
    pub(crate) async fn measure_storage(&self) {
        let meters = &self.services.monitoring.meters;
        let measured = tokio::try_join!(self.services.calls.files.measure(&self.tenant), self.savepoint_bytes());
        match measured {
            Ok((file_bytes, savepoint_bytes)) => {
                meters.set_stored(&self.tenant, Some(Stored { file_bytes, savepoint_bytes }))
            }
            Err(error) => tracing::warn!(tenant = %self.tenant, %error, "a tenant's storage could not be measured"),
        }
    }

    /// As [`Self::quota_use`], without looking at the storage: files and savepoints count as they were last measured.
    pub fn quota_use_of(&self, metrics: &ClusterFigures) -> BTreeMap<Quota, u64> {
        let services = &self.services;
        let jobs = self.job_records().into_iter().filter(|record| !record.status.is_terminal());
        let views: Vec<JobView> = jobs.map(|record| self.job_of(&record).view).collect();
        // Instances, memory and state, on each TaskManager.
        let mut by_task_manager = BTreeMap::<_, [u64; 3]>::new();
        let mut largest_instance = 0;
        for (attempt, task_manager) in views.iter().flat_map(live_tasks) {
            let Some(task) = metrics.task(attempt) else { continue };
            let [instances, memory, state] = by_task_manager.entry(task_manager).or_default();
            for bytes in task.operators.iter().map(|operator| operator.memory_bytes).filter(|bytes| *bytes > 0) {
                (*instances, *memory, largest_instance) =
                    (*instances + 1, *memory + bytes, largest_instance.max(bytes));
            }
            *memory += task.gauge(TaskGauge::StateMemoryBytes);
            *state += task.gauge(TaskGauge::StateMemoryBytes) + task.gauge(TaskGauge::StateDiskBytes);
        }
        let highest = |place: usize| by_task_manager.values().map(|used| used[place]).max().unwrap_or(0);
        let widest = views.iter().flat_map(|view| &view.graph.vertices).map(|vertex| vertex.parallelism).max();
        let bundles = self.bundles();
        let stored = services.monitoring.meters.stored(&self.tenant);
        BTreeMap::from([
            (Quota::Jobs, views.len() as u64),
            (Quota::Parallelism, widest.map_or(0, u64::from)),
            (Quota::Slots, self.slots_held()),
            (Quota::Bundles, bundles.len() as u64),
            (Quota::BundleBytes, bundles.iter().map(|bundle| bundle.size_bytes).sum()),
            (Quota::Instances, highest(0)),
            (Quota::InstanceMemory, largest_instance),
            (Quota::Memory, highest(1)),
            (Quota::StateBytes, highest(2)),
            (Quota::CheckpointBytes, self.checkpoint_bytes()),
            (Quota::FileBytes, stored.file_bytes),
            (Quota::SavepointBytes, stored.savepoint_bytes),
            (Quota::Streams, services.calls.streams.ids(&self.tenant).len() as u64),
            (Quota::StreamBytes, services.calls.streams.bytes(&self.tenant)),
        ])
    }

    pub(crate) async fn savepoint_bytes(&self) -> Result<u64, DispatcherError> {
        Ok(savepoint_list::find(&self.services.options, &self.services.records.state(), &self.tenant).await?.bytes)
    }

    /// Fails unless the tenant's savepoints leave room for so many bytes.
    pub(crate) async fn check_savepoint_room(&self, bytes: u64) -> Result<(), DispatcherError> {
        match self.quota(Quota::SavepointBytes) {
            Some(limit) if self.savepoint_bytes().await?.saturating_add(bytes) > limit => Err(no_savepoint_room(limit)),
            _ => Ok(()),
        }
    }

    /// Counts the tenant's unfinished jobs, and its replacements that are between two jobs.
    pub(super) fn places_taken(&self) -> u64 {
        let state = self.services.records.state();
        let runs = |job: &JobId| state.job(&self.tenant, *job).is_some_and(|record| !record.status.is_terminal());
        let between = self.services.registry.places(&self.tenant).into_iter().filter(|jobs| !jobs.iter().any(runs));
        (state.jobs(&self.tenant).filter(|record| !record.status.is_terminal()).count() + between.count()) as u64
    }

    /// Keeps a new job from the place of one that is being replaced. The metadata log counts only unfinished jobs.
    pub(super) fn check_free_place(&self, job: Option<JobId>) -> Result<(), DispatcherError> {
        let is_repeated = job.is_some_and(|job| self.services.records.state().job(&self.tenant, job).is_some());
        let is_contested = !is_repeated && !self.services.registry.places(&self.tenant).is_empty();
        match self.quota(Quota::Jobs).filter(|limit| is_contested && self.places_taken() >= *limit) {
            Some(limit) => Err(DispatcherError::over_quota(Quota::Jobs, limit, "stop another job first")),
            None => Ok(()),
        }
    }

    /// Fails if the tenant's checkpoints or savepoints have reached their quota, or the files among which it may put them.
    pub(crate) async fn check_state(&self) -> Result<(), DispatcherError> {
        self.check_state_beside(None).await
    }

    /// As [`Self::check_state`], for a job that starts from a path or id. If that is a kept checkpoint it does not count,
    /// since its owner could make room only by deleting it.
    pub(crate) async fn check_state_beside(&self, start: Option<&str>) -> Result<(), DispatcherError> {
        if let Some(limit) = self.quota(Quota::SavepointBytes) {
            let found =
                savepoint_list::find(&self.services.options, &self.services.records.state(), &self.tenant).await?;
            if found.bytes.saturating_sub(start.map_or(0, |start| found.bytes_kept_with(start))) > limit {
                return Err(no_savepoint_room(limit));
            }
        }
        self.services.calls.files.check(&self.tenant).await?;
        let Some(limit) = self.services.records.state().quota(&self.tenant, Quota::CheckpointBytes) else {
            return Ok(());
        };
        let stored = self.checkpoint_bytes();
        if stored < limit {
            return Ok(());
        }
        Err(DispatcherError::OverQuota(format!(
            "the tenant's checkpoints hold {} of state, but its quota checkpoint-bytes is {}: stop a job with large \
             state, or ask an admin of the cluster to raise the quota",
            millrace_types::format_bytes(stored),
            millrace_types::format_bytes(limit)
        )))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn a_capability_is_granted_by_its_host_or_name() {
        let asked = Capabilities {
            env: vec!["REGION".to_owned(), "KEY".to_owned()],
            http: vec!["api.example.com".to_owned(), "db.example.com".to_owned()],
            sockets: vec!["REGION".to_owned()],
        };
        let http = BTreeSet::from(["https://api.example.com".parse().unwrap()]);
        let grants = Grants { endpoints: http, env: BTreeSet::from(["REGION".to_owned()]) };
        let found = asked_capabilities(&asked, &grants);
        let granted: Vec<_> = found.iter().filter(|asked| asked.is_granted).map(|asked| asked.name.as_str()).collect();
        assert_eq!((found.len(), granted), (5, vec!["env: REGION", "http: api.example.com"]));
    }
}
