//! The control loop of a TaskManager.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use millrace_network::{BufferBudget, Exchange};
use millrace_os::memory;
use millrace_protocol::{
    Draining, LogEntry, SlotRequest, TaskDeployment, TaskManagerHeartbeat, TaskManagerRegistration, TaskReport,
    TaskStats, ToJobManager, ToTaskManager,
};
use millrace_sandbox::{ProcessLoad, Sandbox};
use millrace_state::{DiskOptions, StateLimits};
use millrace_storage::StorageProbe;
use millrace_task_core::{EpochFence, SlotTable, StaleCounts, StaleReason, TimerLimits};
use millrace_types::{AllocationId, AttemptId, ExecutionState, Failure, FailureKind, LeaderEpoch};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, MissedTickBehavior};

use crate::allowance::Allowances;
use crate::components::{ComponentSource, Components};
use crate::error::TaskManagerError;
use crate::gauges::Gauges;
use crate::handle::{Inbound, Inner, TaskManagerHandle};
use crate::inquiry::LiveTasks;
use crate::log::TaskLogs;
use crate::open_instances::OpenInstances;
use crate::options::TaskManagerOptions;
use crate::prefetch::Prefetches;
use crate::run::{CacheSpace, TaskEnvironment, task_report};
use crate::task_table::{EndedTask, TaskTable};
use crate::threads::{DataLink, Threads};
use crate::usage::UsageMeter;

/// Capacity of the queue of incoming messages.
const INBOUND_MAX: usize = 1024;

/// Maximum number of unsent messages to the JobManager. Beyond it no incoming message is processed.
const OUTBOX_MAX: usize = 64 * 1024;

/// How long a restarted TaskManager keeps a job's local state copies while it waits for the job to request a slot.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(600);

/// Maximum time for tasks to end when the TaskManager stops.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(15);

/// A TaskManager and its control loop. [`Self::start`] runs it.
pub struct TaskManager {
    options: TaskManagerOptions,
    slots: SlotTable,
    fence: EpochFence,
    tasks: TaskTable,
    stale: StaleCounts,
    gauges: Gauges,
    outbox: VecDeque<ToJobManager>,
    link: Option<DataLink>,
    prefetches: Prefetches,
    /// When to delete the local state copies of an earlier run, unless their jobs have requested a slot by then.
    claim_until: Option<Instant>,
    usage: UsageMeter,
    open_instances: Arc<OpenInstances>,
    /// The total and the available memory at the last usage report. They are too costly to read for every heartbeat.
    memory_bytes: (u64, u64),
}

impl TaskManager {
    /// Starts a TaskManager, which registers at once. Its control loop runs on the current runtime, its tasks on a
    /// runtime of their own.
    ///
    /// # Errors
    /// If its threads or the folder for its logs cannot be created.
    ///
    /// # Panics
    /// If called outside a tokio runtime.
    pub fn start(
        options: TaskManagerOptions,
        sandbox: Sandbox,
        components: Arc<dyn ComponentSource>,
        outbound: mpsc::Sender<ToJobManager>,
    ) -> Result<TaskManagerHandle, TaskManagerError> {
        let logs = TaskLogs::start(options.data_dir.join("logs"))?;
        let runtime = Threads::start("millrace-task", options.cores)?;
        let exchange = Exchange::new(BufferBudget::new(options.buffer_bytes), options.connect_timeout);
        let link = options.data.clone().map(|data| DataLink::start(data, &options.id, &exchange)).transpose()?;
        let data = link.as_ref().map(|link| link.plane.clone());
        let stale = StaleCounts::default();
        let live = LiveTasks::default();
        let in_memory_max = state_bytes_max();
        let disk = disk_options(&options)?;
        let open_instances = Arc::new(OpenInstances::new(sandbox.clone(), options.cores, options.rest_after));
        let environment = TaskEnvironment {
            id: options.id.clone(),
            sandbox: sandbox.clone(),
            open_instances: Arc::clone(&open_instances),
            components: Components::new(components, sandbox.clone()),
            exchange: exchange.clone(),
            data: data.clone(),
            policy: options.policy.clone(),
            allowances: Allowances::default(),
            checkpoint_storage: options.storage.clone(),
            outbound: outbound.clone(),
            cache_space: CacheSpace::new(disk.folder.clone(), options.state_cache_bytes),
            disk,
            state_limits: StateLimits {
                total_bytes_max: options.state_heap_bytes_max.min(in_memory_max),
                ..StateLimits::default()
            },
            timer_limits: TimerLimits { bytes_max: options.timer_bytes_max.min(in_memory_max) },
            local_state: options.local_state.clone(),
            crash_points: options.crash_points.clone(),
        };
        let environment = Arc::new(environment);
        let prefetches = Prefetches::start(Arc::clone(&environment));
        let tasks = TaskTable::new(environment, logs.clone(), runtime, live.clone());
        let local_state = options.local_state.clone();
        let process_log = options.process_log.clone();
        let stale_counts = stale.clone();
        let load = ProcessLoad::default();
        let storage = StorageProbe::new(&options.storage);
        let gauges = Gauges {
            logs,
            process_log,
            exchange,
            data,
            sandbox,
            local_state,
            stale: stale_counts,
            tasks: live,
            load,
            storage,
        };
        let (inbound, messages) = mpsc::channel(INBOUND_MAX);
        let (stopping, stopped) = watch::channel(false);
        let id = options.id.clone();
        let handle = Inner { id, inbound, stopped, gauges: gauges.clone() };
        let service = Self {
            slots: SlotTable::new(options.id.clone(), options.slots + options.named_job_slots),
            fence: EpochFence::default(),
            tasks,
            stale,
            gauges,
            outbox: VecDeque::new(),
            link,
            prefetches,
            claim_until: Some(Instant::now() + CLAIM_TIMEOUT),
            usage: UsageMeter::new(),
            open_instances,
            memory_bytes: memory::machine_bytes(),
            options,
        };
        tokio::spawn(async move {
            Box::pin(service.run(messages, outbound)).await;
            // There may be no receiver.
            let _ = stopping.send(true);
        });
        Ok(TaskManagerHandle(Arc::new(handle)))
    }

    async fn run(mut self, mut messages: mpsc::Receiver<Inbound>, outbound: mpsc::Sender<ToJobManager>) {
        self.register();
        let drain = self.options.drain.clone();
        let mut reported = Draining::No;
        let mut heartbeats = tokio::time::interval(self.options.heartbeat_interval.max(Duration::from_millis(1)));
        heartbeats.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                permit = outbound.reserve(), if !self.outbox.is_empty() => match (permit, self.outbox.pop_front()) {
                    (Ok(permit), Some(message)) => permit.send(message),
                    _ => break,
                },
                message = messages.recv(), if self.outbox.len() < OUTBOX_MAX => match message {
                    Some(Inbound::Message(message)) => self.handle(message),
                    Some(Inbound::Shutdown) | None => break,
                },
                ended = self.tasks.next_end() => self.task_ended(ended),
                draining = drain.changed_from(reported) => {
                    reported = draining;
                    self.outbox.push_back(ToJobManager::Draining { id: self.options.id.clone(), draining });
                }
                _ = heartbeats.tick() => self.heartbeat(),
            }
        }
        self.stop(&outbound).await;
        drain.set_has_slots_granted(false);
    }

    /// Cancels all tasks, and reports their final states while `outbound` has a receiver.
    async fn stop(&mut self, outbound: &mpsc::Sender<ToJobManager>) {
        self.tasks.cancel_all(None);
        let deadline = Instant::now() + SHUTDOWN_TIMEOUT;
        while !self.tasks.is_empty() {
            match tokio::time::timeout_at(deadline, self.tasks.next_end()).await {
                Ok(ended) => self.task_ended(ended),
                Err(_) => {
                    tracing::warn!("tasks did not end in time and are abandoned");
                    break;
                }
            }
        }
        if let Some(link) = &self.link
            && tokio::time::timeout_at(deadline, link.plane.shutdown()).await.is_err()
        {
            tracing::warn!("connections with other TaskManagers did not end in time and are abandoned");
        }
        self.outbox.extend(self.usage.report());
        for message in self.outbox.drain(..) {
            if !matches!(tokio::time::timeout_at(deadline, outbound.send(message)).await, Ok(Ok(()))) {
                break;
            }
        }
    }

    fn register(&mut self) {
        let (memory_bytes, _) = self.memory_bytes;
        self.outbox.push_back(ToJobManager::Register(TaskManagerRegistration {
            id: self.options.id.clone(),
            slots: self.options.slots,
            data_address: self.link.as_ref().map(|link| link.plane.address().to_owned()),
            cpu_cores: u32::try_from(self.options.cores).unwrap_or(u32::MAX),
            memory_bytes,
            allocated: Vec::new(),
            named_job_slots: self.options.named_job_slots,
        }));
    }

    /// Sends a heartbeat, unless earlier messages are still unsent.
    fn heartbeat(&mut self) {
        if self.claim_until.is_some_and(|until| until <= Instant::now()) {
            self.claim_until = None;
            self.drop_unclaimed_state();
        }
        self.gauges.tasks.note_rates();
        if !self.outbox.is_empty() {
            return;
        }
        // The JobManager keeps the tasks' totals from heartbeats, and requests current numbers when a user looks at
        // them.
        let report_is_due = self.usage.is_due();
        let stats = if report_is_due { self.tasks.stats() } else { Vec::new() };
        let logs = self.gauges.logs.recent().take_unsent(Instant::now().into_std());
        self.send_heartbeat(stats, logs);
        if report_is_due {
            self.memory_bytes = memory::machine_bytes();
            self.open_instances.free_memory(self.memory_bytes);
            self.charge_slots();
            self.tasks.take_usage().for_each(|(job, used)| self.usage.add(job, used));
            self.outbox.extend(self.usage.report());
        }
    }

    fn send_heartbeat(&mut self, stats: Vec<(AttemptId, TaskStats)>, logs: Vec<LogEntry>) {
        let (memory_bytes, memory_free_bytes) = self.memory_bytes;
        self.outbox.push_back(ToJobManager::Heartbeat(TaskManagerHeartbeat {
            id: self.options.id.clone(),
            memory_free_bytes,
            allocated: self.slots.granted().map(|(slot, grant)| (slot, grant.allocation, grant.job)).collect(),
            stats,
            metrics: self.gauges.metrics(memory_bytes),
            logs,
        }));
    }

    fn charge_slots(&mut self) {
        self.usage.charge_slots(self.slots.granted().map(|(_, grant)| grant.job));
    }

    fn handle(&mut self, message: ToTaskManager) {
        if let Err(reason) = self.try_handle(message) {
            tracing::debug!(reason = reason.as_str(), "a stale message was dropped");
            self.stale.count(reason);
        }
    }

    fn try_handle(&mut self, message: ToTaskManager) -> Result<(), StaleReason> {
        self.fence.check(epoch(&message))?;
        match message {
            ToTaskManager::RequestSlot(request) => self.request_slot(request),
            ToTaskManager::FreeSlot { allocation, .. } => self.free_slot(allocation),
            ToTaskManager::Deploy { task, .. } => self.deploy(*task),
            ToTaskManager::Cancel { attempt, .. } => self.tasks.cancel(attempt),
            ToTaskManager::AssignSplits { assignment, .. } => self.tasks.assign_splits(assignment),
            ToTaskManager::CollectAcknowledged { attempt, node, received, .. } => {
                self.tasks.acknowledge(attempt, node, received)
            }
            ToTaskManager::Order { attempt, order, .. } => self.tasks.order(attempt, order),
            ToTaskManager::DeleteLogs { tenant, .. } => {
                self.gauges.sandbox.forget_tenants(|other| *other == tenant);
                tokio::spawn(self.gauges.logs.clone().delete(tenant));
                Ok(())
            }
            ToTaskManager::Drain { drain, .. } => {
                self.options.drain.set_by_operator(drain);
                Ok(())
            }
            ToTaskManager::Prefetch { tenant, components, .. } => {
                self.prefetches.add(&tenant, components);
                Ok(())
            }
        }
    }

    fn request_slot(&mut self, request: SlotRequest) -> Result<(), StaleReason> {
        let is_repeated = self.slots.granted().any(|(_, grant)| grant.allocation == request.allocation);
        if self.options.drain.draining() != Draining::No && !is_repeated {
            return Err(StaleReason::Draining);
        }
        self.charge_slots();
        self.slots.request(&request)?;
        self.options.drain.set_has_slots_granted(true);
        let slots = vec![(request.slot, request.allocation)];
        self.outbox.push_back(ToJobManager::OfferSlots { job: request.job, slots });
        Ok(())
    }

    fn free_slot(&mut self, allocation: AllocationId) -> Result<(), StaleReason> {
        self.slots.release(allocation)?;
        self.tasks.cancel_all(Some(allocation));
        self.free_if_unused(allocation);
        Ok(())
    }

    /// Frees the slot of a released grant once its last task has ended.
    fn free_if_unused(&mut self, allocation: AllocationId) {
        self.charge_slots();
        let job = self.slots.granted().find(|(_, grant)| grant.allocation == allocation).map(|(_, grant)| grant.job);
        if !self.tasks.uses(allocation)
            && let Some(slot) = self.slots.free(allocation)
        {
            self.outbox.push_back(ToJobManager::SlotFreed { slot, allocation });
            if self.claim_until.is_none() {
                self.drop_unclaimed_state();
            } else if let Some((local_state, job)) = self.options.local_state.as_ref().zip(job)
                && !self.slots.granted().any(|(_, grant)| grant.job == job)
            {
                local_state.retain_jobs(|other| other != job);
            }
            if self.slots.granted().next().is_none() {
                self.options.drain.set_has_slots_granted(false);
                // Releasing memory can block allocations, but no task runs here now.
                tokio::task::spawn_blocking(memory::release_free);
            }
        }
    }

    /// Deletes the copies of state of jobs without a slot here: they have ended, or moved elsewhere.
    fn drop_unclaimed_state(&self) {
        if let Some(local_state) = &self.options.local_state {
            local_state.retain_jobs(|job| self.slots.granted().any(|(_, grant)| grant.job == job));
        }
    }

    fn deploy(&mut self, task: TaskDeployment) -> Result<(), StaleReason> {
        let attempt = task.attempt;
        if self.tasks.contains(attempt) {
            return Err(StaleReason::DuplicateAttempt);
        }
        if let Err(reason) = self.slots.admit(task.allocation, attempt.job, &task.tenant) {
            // The JobMaster waits for this attempt, and has to learn that it will not run.
            let message =
                format!("the task cannot start because its slot is not granted to its job ({})", reason.as_str());
            let failure = Failure::new(FailureKind::NoResources, message);
            let report = task_report(attempt, ExecutionState::Failed, Some(failure), TaskStats::default());
            self.outbox.push_back(ToJobManager::TaskReport(report));
            return Err(reason);
        }
        // From here to its end the task sends its own reports, so that its states arrive in order.
        self.tasks.start(task)
    }

    fn task_ended(&mut self, ended: EndedTask) {
        let EndedTask { end, allocation, stats, accumulators, used } = ended;

        // The leader needs a job's usage before its end, since its tenant may be removed right after that.
        self.charge_slots();
        self.usage.add(end.attempt.job, used);
        self.outbox.extend(self.usage.report_job(end.attempt.job));

        // Once its tasks have ended, this TaskManager may be stopped before its next regular heartbeat.
        let logs = self.gauges.logs.recent().take_unsent_of(end.attempt.job, Instant::now().into_std());
        if !logs.is_empty() {
            self.send_heartbeat(Vec::new(), logs);
        }

        let report = task_report(end.attempt, end.state, end.failure, stats);
        let report = TaskReport {
            accumulators,
            suspects_record: end.suspects_record,
            has_uncommitted: end.has_uncommitted,
            final_notes: end.final_notes,
            ..report
        };
        self.outbox.push_back(ToJobManager::TaskReport(report));
        self.free_if_unused(allocation);
    }
}

/// Returns the hard limit of a task's state in memory, in bytes. Options cannot raise it: if the process runs out of
/// memory, the system kills it and the user gets no error message.
fn state_bytes_max() -> u64 {
    match memory::machine_bytes() {
        (0, _) => u64::MAX,
        (total, _) => total / 4 * 3,
    }
}

/// Returns the options for state that is kept on disk, after creating its folder.
fn disk_options(options: &TaskManagerOptions) -> Result<DiskOptions, TaskManagerError> {
    let folder = options.data_dir.join("state");
    std::fs::create_dir_all(&folder)
        .map_err(|source| TaskManagerError::ScratchDirectory { path: folder.clone(), source })?;
    let memory_bytes = options.state_memory_bytes;
    let disk_bytes_max = options.state_disk_bytes_max;
    Ok(DiskOptions { folder, memory_bytes, disk_bytes_max, file_bytes: DiskOptions::FILE_BYTES })
}

/// Returns the epoch of the leader that sent a message.
fn epoch(message: &ToTaskManager) -> LeaderEpoch {
    match message {
        ToTaskManager::RequestSlot(request) => request.epoch,
        ToTaskManager::FreeSlot { epoch, .. }
        | ToTaskManager::Deploy { epoch, .. }
        | ToTaskManager::Cancel { epoch, .. }
        | ToTaskManager::AssignSplits { epoch, .. }
        | ToTaskManager::CollectAcknowledged { epoch, .. }
        | ToTaskManager::Order { epoch, .. }
        | ToTaskManager::DeleteLogs { epoch, .. }
        | ToTaskManager::Drain { epoch, .. }
        | ToTaskManager::Prefetch { epoch, .. } => *epoch,
    }
}
