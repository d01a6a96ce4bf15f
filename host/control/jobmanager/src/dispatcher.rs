//! The Dispatcher, which submits jobs and manages their lifecycle: bundles, savepoints, rescaling and upgrades. It also
//! reports on jobs and TaskManagers. Its operations are in the submodules.

mod abandoning;
mod autoscaling;
pub(crate) mod bundles;
pub(crate) mod claims;
mod code;
mod draining;
pub(crate) mod dry_run;
mod environment;
mod explaining;
mod failed_records;
pub(crate) mod flame_requests;
pub(crate) mod flows;
mod inspecting;
pub(crate) mod jobs;
mod leftovers;
mod logs;
pub(crate) mod peeks;
pub(crate) mod previewing;
pub(crate) mod rescaling;
mod runtimes;
pub(crate) mod savepoints;
pub(crate) mod services;
pub(crate) mod sql_bundles;
pub(crate) mod stored_savepoints;
mod suspending;
pub(crate) mod triggers;
mod upgrades;
pub(crate) mod warnings;
mod watermarks;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use millrace_connector_api::AccessPolicy;
use millrace_graph::SlotSharing;
use millrace_job_core::JobView;
use millrace_resource_core::TaskManagerView;
use millrace_sandbox::process_use;
use millrace_types::{JobId, JobStatus, TaskManagerId, TenantId};

use crate::dispatcher::services::JobServices;
use crate::error::DispatcherError;
use crate::job::views::live_tasks;
use crate::mandates::Mandate;
use crate::scoped::Scoped;
use crate::tables::catalogs::TenantCatalog;
use crate::tenancy::quotas::TenantQuotas;

/// Counts of the cluster's TaskManagers, slots and jobs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Overview {
    pub task_managers: u32,
    pub slots_total: u32,
    pub slots_available: u32,
    /// Jobs that have not ended.
    pub jobs_running: u32,
    pub jobs_finished: u32,
    pub jobs_cancelled: u32,
    pub jobs_failed: u32,
}

/// Runs the jobs of all tenants; cheap to clone.
#[derive(Clone)]
pub struct Dispatcher {
    services: Arc<JobServices>,
}

/// The Dispatcher for one tenant. It lists, finds and changes only that tenant's resources.
#[derive(Clone)]
pub struct TenantDispatcher {
    services: Arc<JobServices>,
    tenant: TenantId,
    mandate: Mandate,
}

impl Dispatcher {
    pub(crate) fn new(services: Arc<JobServices>) -> Self {
        Self { services }
    }

    /// Returns the Dispatcher for one tenant. The handle writes only while the mandate holds.
    pub fn as_tenant(&self, tenant: TenantId, mandate: &Mandate) -> TenantDispatcher {
        TenantDispatcher { services: self.services.clone(), tenant, mandate: mandate.clone() }
    }

    /// Returns whether no other JobManager can lead at this moment.
    pub fn has_valid_lease(&self) -> bool {
        self.services.gateways.may_act()
    }

    /// Waits until at least `slots` slots are registered.
    pub async fn wait_for_slots(&self, slots: u32) {
        let enough = |task_managers: &Vec<TaskManagerView>| {
            task_managers.iter().map(|task_manager| task_manager.registration.slots).sum::<u32>() >= slots
        };
        self.services.resources.wait_for(enough).await;
    }

    /// Returns the TaskManagers that are alive.
    pub fn task_managers(&self) -> Vec<TaskManagerView> {
        self.services.resources.task_managers()
    }

    /// Returns where checkpoints are stored, unless a job names another location.
    pub fn cluster_storage(&self) -> String {
        self.services.options.checkpoint_dir.to_string()
    }

    pub fn task_manager(&self, id: &TaskManagerId) -> Result<TaskManagerView, DispatcherError> {
        let found = self.task_managers().into_iter().find(|task_manager| task_manager.registration.id == *id);
        found.ok_or_else(|| DispatcherError::NotFound(format!("No TaskManager registered under {id}.")))
    }

    /// Returns the newest lines of a TaskManager's own log, of about `bytes_max` bytes.
    pub async fn process_log(&self, id: &TaskManagerId, bytes_max: u64) -> Result<String, DispatcherError> {
        self.task_manager(id)?;
        let log = self.services.gateways.process_log(id, bytes_max).await;
        log.map_err(|error| DispatcherError::Unavailable(error.to_string()))
    }

    /// Returns how many tasks of all tenants run on each TaskManager that has any.
    pub fn task_counts(&self) -> BTreeMap<TaskManagerId, u32> {
        let mut counts = BTreeMap::<TaskManagerId, u32>::new();
        for (_, task_manager) in self.services.registry.views().iter().flat_map(live_tasks) {
            *counts.entry(task_manager).or_default() += 1;
        }
        counts
    }
}

impl TenantDispatcher {
    pub fn tenant(&self) -> &TenantId {
        &self.tenant
    }

    pub fn mandate(&self) -> &Mandate {
        &self.mandate
    }

    /// Returns the quotas and grants under which the tenant's jobs run.
    pub fn quotas(&self) -> TenantQuotas {
        Scoped::new(&self.services.quotas, &self.tenant, &self.mandate)
    }

    /// Returns what the tenant's connectors may access.
    pub(crate) fn access_policy(&self) -> AccessPolicy {
        self.services.calls.policy_of(&self.tenant)
    }

    fn catalog(&self) -> TenantCatalog {
        Scoped::new(&self.services.catalogs, &self.tenant, &self.mandate)
    }

    /// Returns the cluster's counts, with the jobs of this tenant alone.
    pub fn overview(&self) -> Overview {
        let mut overview = Overview::default();
        for task_manager in self.services.resources.task_managers() {
            overview.task_managers += 1;
            overview.slots_total += task_manager.general_slots;
            overview.slots_available += task_manager.slots_free;
        }
        for record in self.job_records() {
            // The record suffices for ended jobs; their details are large.
            let live = || self.services.registry.of_tenant(&self.tenant, record.submission.id);
            let status = if record.status.is_terminal() { None } else { live().map(|job| job.view.borrow().status) };
            match status.unwrap_or(record.status) {
                JobStatus::Finished => overview.jobs_finished += 1,
                JobStatus::Canceled => overview.jobs_cancelled += 1,
                JobStatus::Failed => overview.jobs_failed += 1,
                _ => overview.jobs_running += 1,
            }
        }
        overview
    }

    /// Returns the JobManager's metrics by their REST names. Metrics that Flink also has use Flink's names.
    pub fn metrics(&self) -> BTreeMap<String, u64> {
        let overview = self.overview();
        let monitoring = &self.services.monitoring;
        let control = monitoring.control_server.stats();
        let process = process_use();
        let named = [
            ("numRegisteredTaskManagers", u64::from(overview.task_managers)),
            ("taskSlotsTotal", u64::from(overview.slots_total)),
            ("taskSlotsAvailable", u64::from(overview.slots_available)),
            ("numRunningJobs", u64::from(overview.jobs_running)),
            ("Status.JVM.CPU.Load", monitoring.load.millionths(process.cpu_ns)),
            ("Status.JVM.CPU.Time", process.cpu_ns),
            ("Status.JVM.Memory.Heap.Used", process.resident_bytes),
            ("Status.JVM.Memory.Heap.Committed", process.resident_bytes),
            ("Status.JVM.Threads.Count", process.threads),
            ("Status.JVM.FileDescriptor.Open", process.open_files),
            ("Status.JVM.FileDescriptor.Max", process.open_files_max),
            ("Status.Millrace.Connections", control.connections as u64),
            ("Status.Millrace.RefusedMessages", control.refused.values().sum()),
        ];
        named.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
    }

    /// Returns, for each slot that the tenant's jobs hold on a TaskManager, the job and its number of tasks there.
    /// Omits the slots of other tenants, since tenants must not see each other's jobs.
    pub fn slots_in_use(&self, task_manager: &TaskManagerView) -> Vec<(JobId, u32)> {
        let mut tasks_by_job = BTreeMap::new();
        for job in task_manager.slots.iter().flatten() {
            if let Some(entry) = self.services.registry.of_tenant(&self.tenant, *job) {
                let view = entry.view.borrow().clone();
                tasks_by_job.entry(*job).or_insert_with(|| tasks_by_slot(&view, &task_manager.registration.id));
            }
        }
        let slot = |job: &JobId| Some((*job, tasks_by_job.get_mut(job)?.pop_front().unwrap_or(0)));
        task_manager.slots.iter().flatten().filter_map(slot).collect()
    }
}

/// Counts a job's tasks in each of its slots on a TaskManager.
fn tasks_by_slot(view: &JobView, id: &TaskManagerId) -> VecDeque<u32> {
    let sharing = SlotSharing::of(&view.graph);
    let mut tasks = BTreeMap::<u32, u32>::new();
    for (attempt, _) in live_tasks(view).iter().filter(|(_, task_manager)| task_manager == id) {
        if let Some(vertex) = view.graph.vertex_index(attempt.vertex) {
            *tasks.entry(sharing.slot_of(vertex, attempt.subtask)).or_default() += 1;
        }
    }
    tasks.into_values().collect()
}
