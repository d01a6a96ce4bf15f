//! A tenant's quotas, and the capabilities that a bundle asks for.
//!
//! [`Quota`] lists all quotas. This file enforces those that need the leader's view of slots or storage. Counts of stored
//! objects are enforced in `metadata-core`, and the resources of tasks in `taskmanager/src/allowance.rs` and the sandbox.
//! `accounting.rs` reports how much of each quota is in use.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_job_core::JobView;
use millrace_storage::Capabilities;
use millrace_types::{ALL_GRANTED_HOSTS, Grants, JobId, JobStatus, Quota};

use crate::error::DispatcherError;
use crate::job::registry::JobRegistry;
use crate::job::run_settings::RunSettings;
use crate::options::JobManagerOptions;
use crate::planning::instance_quotas::check_parallelism;
use crate::records::Records;
use crate::resources::resource_manager::ResourceManager;
use crate::scoped::Scoped;
use crate::tenancy::file_meter::FileMeter;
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
    let is_granted =
        |host: &String| host == ALL_GRANTED_HOSTS || !grants.asked_for(one(host), &[]).endpoints.is_empty();
    let http = asked.http.iter().map(|host| ("http", host, is_granted(host)));
    let sockets = asked.sockets.iter().map(|address| ("sockets", address, false));
    let all = env.chain(http).chain(sockets);
    all.map(|(kind, what, is_granted)| AskedCapability { name: format!("{kind}: {what}"), is_granted }).collect()
}

fn no_savepoint_room(limit: u64) -> DispatcherError {
    DispatcherError::over_quota(Quota::SavepointBytes, limit, "delete some with `millrace savepoints remove`")
}

/// Decides whether a tenant has room for more jobs, slots or stored state.
pub struct Quotas {
    options: Arc<JobManagerOptions>,
    records: Records,
    registry: JobRegistry,
    resources: ResourceManager,
    files: FileMeter,
}

/// One tenant's quotas and grants.
pub type TenantQuotas = Scoped<Quotas>;

impl Quotas {
    pub(crate) fn new(
        options: Arc<JobManagerOptions>,
        records: Records,
        registry: JobRegistry,
        resources: ResourceManager,
        files: FileMeter,
    ) -> Self {
        Self { options, records, registry, resources, files }
    }
}

impl TenantQuotas {
    /// Returns the endpoints and variables that the tenant's code may access.
    pub fn grants(&self) -> Grants {
        self.service.records.state().grants(&self.tenant)
    }

    /// Returns the capabilities that a manifest asks for, and whether this tenant has them.
    pub fn asked_capabilities(&self, asked: &Capabilities) -> Vec<AskedCapability> {
        asked_capabilities(asked, &self.grants())
    }

    /// Returns a quota of the tenant; `None` if it has no limit of its own.
    pub fn quota(&self, quota: Quota) -> Option<u64> {
        self.service.records.state().quota(&self.tenant, quota)
    }

    /// Returns why a job waits, if the quota `slots` is the reason.
    pub fn waits_for_quota(&self, view: &JobView) -> Option<String> {
        let waiting =
            view.waiting.as_ref().filter(|_| matches!(view.status, JobStatus::Created | JobStatus::Restarting))?;
        let needed = Some(waiting.slots_needed).filter(|needed| *needed > waiting.slots_have)?;
        let limit = self.service.records.state().quota_for(&self.tenant, Some(view.job), Quota::Slots);
        // The job may have got slots that its view does not show yet.
        let limit = limit.filter(|limit| self.slots_held_by(|job| job != view.job) + u64::from(needed) > *limit)?;
        Some(format!(
            "{}: stop or scale down a job, or ask an admin of the cluster to raise the quota",
            Quota::Slots.reached(limit)
        ))
    }

    pub(super) fn slots_held(&self) -> u64 {
        self.slots_held_by(|_| true)
    }

    /// Counts the slots of some of the tenant's jobs.
    pub(crate) fn slots_held_by(&self, counts: impl Fn(JobId) -> bool) -> u64 {
        let state = self.service.records.state();
        let jobs = state.jobs(&self.tenant).map(|record| record.submission.id).filter(|job| counts(*job)).collect();
        self.service.resources.slots_held_by(&jobs)
    }

    /// Counts the cluster's slots that a materialized table could get, also on TaskManagers that a driver may still start.
    pub(crate) fn slots_free_for_tables(&self) -> u64 {
        let task_managers = self.service.resources.task_managers();
        let staying = task_managers.iter().filter(|known| !known.is_draining);
        let registered: u64 = staying.clone().map(|known| u64::from(known.general_slots + known.named_job_slots)).sum();
        let startable = self.service.options.resources.workers.map_or(0, |workers| u64::from(workers.slots_max));
        registered.max(startable) - staying.flat_map(|known| &known.slots).flatten().count() as u64
    }

    /// Returns how many TaskManagers a new job could use. That is open while there are none, or if a driver starts them.
    pub(crate) fn task_managers_max(&self) -> u64 {
        let registered = self.service.resources.task_managers().len() as u64;
        if registered == 0 || self.service.options.resources.workers.is_some() { u64::MAX } else { registered }
    }

    /// Returns the default parallelism of a SQL job: the stated one, else that of its options, else the cluster's.
    pub(crate) fn parallelism_of(
        &self,
        stated: Option<u32>,
        options: &BTreeMap<String, String>,
    ) -> Result<u32, DispatcherError> {
        Ok(stated.or(RunSettings::parse(options)?.parallelism()).unwrap_or(self.service.options.default_parallelism))
    }

    /// Refuses a parallelism beyond the tenant's quotas.
    pub(crate) fn check_parallelism(&self, wanted: u32) -> Result<(), DispatcherError> {
        check_parallelism(&self.service.records.state(), &self.tenant, wanted)
    }

    /// Returns the size of the state in the newest checkpoints of the tenant's unfinished jobs, in bytes. What
    /// ended jobs have kept counts with the savepoints.
    pub(crate) fn checkpoint_bytes(&self) -> u64 {
        let state = self.service.records.state();
        let retaining =
            state.jobs(&self.tenant).filter(|record| !record.checkpoints.is_empty() && !record.status.is_terminal());
        let newest = retaining.filter_map(|record| {
            let entry = self.service.registry.of_tenant(&self.tenant, record.submission.id)?;
            entry.view.borrow().checkpoints.latest_completed.clone()
        });
        newest.map(|newest| newest.stats.state_bytes).sum()
    }

    pub(crate) async fn savepoint_bytes(&self) -> Result<u64, DispatcherError> {
        Ok(savepoint_list::find(&self.service.options, &self.service.records.state(), &self.tenant).await?.bytes)
    }

    /// Fails unless the tenant's savepoints leave room for so many bytes.
    pub(crate) async fn check_savepoint_room(&self, bytes: u64) -> Result<(), DispatcherError> {
        match self.quota(Quota::SavepointBytes) {
            Some(limit) if self.savepoint_bytes().await?.saturating_add(bytes) > limit => Err(no_savepoint_room(limit)),
            _ => Ok(()),
        }
    }

    /// Counts the tenant's unfinished jobs, and its replacements that are between two jobs.
    pub(crate) fn places_taken(&self) -> u64 {
        let state = self.service.records.state();
        let runs = |job: &JobId| state.job(&self.tenant, *job).is_some_and(|record| !record.status.is_terminal());
        let between = self.service.registry.places(&self.tenant).into_iter().filter(|jobs| !jobs.iter().any(runs));
        (state.jobs(&self.tenant).filter(|record| !record.status.is_terminal()).count() + between.count()) as u64
    }

    /// Keeps a new job from the place of one that is being replaced. The metadata log counts only unfinished jobs.
    pub(crate) fn check_free_place(&self, job: Option<JobId>) -> Result<(), DispatcherError> {
        let is_repeated = job.is_some_and(|job| self.service.records.state().job(&self.tenant, job).is_some());
        let is_contested = !is_repeated && !self.service.registry.places(&self.tenant).is_empty();
        if is_contested { self.check_room_for_job() } else { Ok(()) }
    }

    /// Fails if one more job would exceed the quota.
    pub(crate) fn check_room_for_job(&self) -> Result<(), DispatcherError> {
        match self.quota(Quota::Jobs).filter(|limit| self.places_taken() >= *limit) {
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
                savepoint_list::find(&self.service.options, &self.service.records.state(), &self.tenant).await?;
            if found.bytes.saturating_sub(start.map_or(0, |start| found.bytes_kept_with(start))) > limit {
                return Err(no_savepoint_room(limit));
            }
        }
        self.service.files.check(&self.tenant).await?;
        let Some(limit) = self.service.records.state().quota(&self.tenant, Quota::CheckpointBytes) else {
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
