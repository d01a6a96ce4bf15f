//! The state of the ResourceManager, and the dispatch of its inputs.
//!
//! Invariants, which hold between steps and which property tests check:
//! - A slot is under at most one grant, and a grant's id is never used twice.
//! - A slot is given to another job only after its TaskManager has freed it, or is known not to have granted it.

use std::collections::BTreeMap;

use millrace_types::{AllocationId, JobId, LeaderEpoch, SlotId, TaskManagerId, TenantId, Timestamp};

use crate::dropped::{DropReason, Dropped};
use crate::event::{Command, Input};
use crate::options::ResourceOptions;
use crate::precedence::Precedence;
use crate::registry::{Registry, TaskManagerView};
use crate::slot::{Grant, SlotState};
use crate::solve::SharedQuota;
use crate::warming::Warming;
use crate::workers::Workers;

/// The slots that a job requests.
#[derive(Debug, Clone)]
pub(crate) struct Request {
    pub tenant: TenantId,
    pub count: u32,
    /// Whether the job can use fewer slots than it needs.
    pub partly: bool,
    /// The request's position in the order of arrival. Later updates of the request keep the position.
    pub sequence: u64,
    /// The (needed, free, total) slots that the job was last notified of.
    pub notified_shortage: Option<(u32, u32, u32)>,
}

/// The slots of all TaskManagers, and the jobs that hold them.
#[derive(Debug)]
pub struct ResourceCore {
    pub(crate) options: ResourceOptions,
    pub(crate) epoch: LeaderEpoch,
    pub(crate) registry: Registry,
    /// One request per job; the Dispatcher bounds the number of jobs.
    pub(crate) requests: BTreeMap<JobId, Request>,
    /// The slot quota of each tenant that has a quota.
    pub(crate) quotas: BTreeMap<TenantId, u32>,
    /// The jobs for which a higher quota holds.
    pub(crate) spared: BTreeMap<JobId, u32>,
    pub(crate) precedence: Precedence,
    pub(crate) warming: Warming,
    /// Present in native mode only.
    pub(crate) workers: Option<Workers>,
    pub(crate) dropped: Dropped,
    pub(crate) now: Timestamp,
    pub(crate) sequence: u64,
    /// Whether anything changed that affects placement. Most heartbeats change nothing.
    pub(crate) unplaced_changes: bool,
    allocation_seed: u64,
    allocations: u64,
}

impl ResourceCore {
    /// Creates a ResourceManager without TaskManagers. The ids of its grants are the seed followed by a counter, so
    /// each start of the process needs a new seed.
    pub fn new(options: ResourceOptions, epoch: LeaderEpoch, allocation_seed: u64) -> Self {
        Self {
            options,
            epoch,
            registry: Registry::default(),
            requests: BTreeMap::new(),
            quotas: BTreeMap::new(),
            spared: BTreeMap::new(),
            precedence: Precedence::default(),
            warming: Warming::default(),
            workers: options.workers.map(|workers| Workers::new(workers, epoch)),
            dropped: Dropped::default(),
            now: Timestamp::default(),
            sequence: 0,
            unplaced_changes: false,
            allocation_seed,
            allocations: 0,
        }
    }

    /// Processes one input and appends the resulting commands. A clock that runs backwards is treated as standing
    /// still.
    pub fn step(&mut self, now: Timestamp, input: Input, out: &mut Vec<Command>) {
        self.now = self.now.max(now);
        match input {
            Input::Registered(registration) => self.registered(registration, out),
            Input::Heartbeat(heartbeat) => self.heartbeat(&heartbeat, out),
            Input::Draining { task_manager, draining } => self.set_draining(&task_manager, draining, out),
            Input::TaskManagerLost { task_manager, reason } => self.task_manager_lost(&task_manager, &reason, out),
            Input::JobAnnounced { job, profile } => self.precedence.announce(job, profile),
            Input::CodeAnnounced { job, code } => self.warming.announce(job, code),
            Input::StorageAnnounced { job, storage } => drop(self.registry.storages.insert(job, storage)),
            Input::StorageProbed { storage, outcomes } => self.storage_probed(&storage, outcomes, out),
            Input::StorageUnused(storage) => self.forget_storage(&storage),
            Input::LinksProbed { task_manager, outcomes, clock_skew_ms } => {
                self.links_probed(&task_manager, outcomes, clock_skew_ms, out);
            }
            Input::JobRuns { job, code } => {
                self.warming.job_runs(job, code);
                self.unplaced_changes = true;
            }
            Input::SlotsReserved { job, tenant, count } => self.precedence.reserve(self.now, job, tenant, count),
            Input::ChangeBegan { change, slots } => {
                let storage = slots.jobs.iter().find_map(|job| self.registry.storages.get(job)).cloned();
                self.precedence.replacements.begin(self.now, change, slots, storage);
            }
            Input::SlotsWanted { change, count } => {
                self.precedence.replacements.want(change, count);
                self.unplaced_changes = true;
            }
            Input::ChangeEnded { change, running } => {
                self.precedence.replacements.end(self.now, change, running);
                self.unplaced_changes = true;
            }
            Input::SlotsRequested { job, tenant, count, partly } => {
                self.slots_requested(job, tenant, count, partly, out);
            }
            Input::SlotQuotas(quotas) => {
                self.quotas = quotas;
                self.unplaced_changes = true;
            }
            Input::SlotQuotaChanged { tenant, slots } => {
                let previous = match slots {
                    Some(slots) => self.quotas.insert(tenant, slots),
                    None => self.quotas.remove(&tenant),
                };
                // Placement looks at every job, which a change to one of the tenant's other quotas must not cause.
                self.unplaced_changes |= previous != slots;
            }
            Input::SparedJobs(spared) => {
                self.unplaced_changes |= !spared.is_empty();
                self.spared.extend(spared);
            }
            Input::ReplaceSlots { job, task_manager } => self.replace_slots(job, &task_manager, out),
            Input::JobGone { job } => {
                self.spared.remove(&job);
                self.job_gone(job, out);
            }
            Input::SlotAccepted { job, slot, allocation } => self.slot_accepted(job, &slot, allocation, out),
            Input::SlotsReleased { slots } => self.slots_released(&slots, out),
            Input::SlotFreed { slot, allocation } => self.slot_freed(&slot, allocation, out),
            Input::SlotRequestFailed { slot, allocation } => self.slot_request_failed(&slot, allocation, out),
            Input::WorkersListed { workers } => self.apply_driver_report(|known, now| known.listed(&workers, now)),
            Input::WorkersOutdated { workers } => self.apply_driver_report(|known, _| known.outdated = workers),
            Input::WorkerStarted { worker } => self.apply_driver_report(|known, _| known.is_started(&worker)),
            Input::WorkerNotStarted { worker } => {
                self.apply_driver_report(|known, now| known.is_not_started(&worker, now))
            }
            Input::DeadlineReached => self.deadline_reached(out),
        }
        if std::mem::take(&mut self.unplaced_changes) {
            self.place(out);
            self.provision(out);
            self.warming.warm_up(&self.registry, out);
        }
    }

    /// Returns when [`Input::DeadlineReached`] is due if no other input comes before.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        let silent = self.registry.known.values().map(crate::registry::TaskManager::silent_since);
        let silent = silent.map(|since| since.plus_ms(self.options.heartbeat_timeout_ms));
        let slots = self.registry.known.values().flat_map(|known| &known.slots).filter_map(SlotState::deadline);
        let workers = self.workers.as_ref().and_then(|workers| workers.wake_at);
        silent
            .chain(slots)
            .chain(workers)
            .chain(self.precedence.next_deadline())
            .chain(self.warming.next_deadline())
            .min()
    }

    pub fn task_managers(&self) -> impl Iterator<Item = TaskManagerView> {
        self.registry.known.values().map(crate::registry::TaskManager::view)
    }

    pub fn task_manager(&self, id: &TaskManagerId) -> Option<TaskManagerView> {
        self.registry.known.get(id).map(crate::registry::TaskManager::view)
    }

    pub fn slots_total(&self) -> u32 {
        self.registry.total()
    }

    /// Returns the number of slots that no job holds.
    pub fn slots_free(&self) -> u32 {
        self.registry.free()
    }

    /// Returns counts of dropped messages.
    pub fn dropped(&self) -> &Dropped {
        &self.dropped
    }

    fn deadline_reached(&mut self, out: &mut Vec<Command>) {
        self.drop_silent_task_managers(out);
        let now = self.now;
        self.unplaced_changes |= self.precedence.expire(now);
        self.unplaced_changes |= self.warming.resume(now);
        self.unplaced_changes |=
            self.workers.as_ref().and_then(|workers| workers.wake_at).is_some_and(|wake_at| wake_at <= now);
        let due = |state: &SlotState| state.deadline().is_some_and(|deadline| deadline <= self.now);
        let due: Vec<SlotId> = self.registry.slots().filter(|(_, state)| due(state)).map(|(slot, _)| slot).collect();
        for slot in due {
            self.retry(&slot, out);
        }
    }

    pub(crate) fn fresh_allocation(&mut self) -> AllocationId {
        self.allocations += 1;
        let id = (u128::from(self.allocation_seed) << 64) | u128::from(self.allocations);
        AllocationId::from_bytes(id.to_be_bytes())
    }

    /// Returns the slot quotas of the tenants that have jobs, each with the jobs that share it.
    pub(crate) fn shared_quotas(&self) -> Vec<SharedQuota> {
        let mut by_tenant = BTreeMap::<&TenantId, SharedQuota>::new();
        let requesting = self.requests.iter().map(|(job, request)| (*job, &request.tenant));
        for (job, tenant) in requesting.chain(self.precedence.reserving_jobs()) {
            if let Some(slots) = self.quotas.get(tenant) {
                let quota = by_tenant.entry(tenant).or_default();
                quota.slots = *slots;
                quota.jobs.insert(job);
            }
        }
        by_tenant.into_values().collect()
    }

    /// Changes the state of an existing slot.
    pub(crate) fn set(&mut self, slot: &SlotId, state: SlotState) {
        if let Some(present) = self.registry.slot_mut(slot) {
            *present = state;
            self.unplaced_changes = true;
        }
    }

    /// Notifies a job that it lost a grant, unless it has said that it needs no more slots.
    pub(crate) fn notify_lost(&self, grant: Grant, out: &mut Vec<Command>) {
        if self.requests.contains_key(&grant.job) {
            out.push(Command::NotifySlotsLost { job: grant.job, allocations: vec![grant.allocation] });
        }
    }

    pub(crate) fn drop_message(&mut self, reason: DropReason) {
        self.dropped.count(reason);
    }
}
