//! A simulated TaskManager: simulated tasks with the production slot table, fence and tracker. Each value models one
//! run of the process under one id, and may connect to several leaders in turn.

use std::collections::{BTreeMap, BTreeSet};

use millrace_protocol::{
    Draining, TaskDeployment, TaskManagerHeartbeat, TaskManagerRegistration, TaskOrder, ToJobManager, ToTaskManager,
    UpgradeOrder,
};
use millrace_task_core::{EpochFence, PresenceTracker, SlotTable};
use millrace_types::{
    AttemptId, ExecutionState, Failure, FailureKind, LeaderEpoch, TaskManagerId, Timestamp, VersionRange,
};

use crate::oracle::Facts;
use crate::task::{Env, Outcome, Task, report};

#[derive(Debug)]
pub(crate) struct TaskManager {
    pub(crate) id: TaskManagerId,
    /// Time at which the suspended process resumes.
    pub(crate) stopped_until: u64,
    /// Connection to its leader; `None` while it looks for one.
    pub(crate) connection: Option<u64>,
    /// Newest leader that it was connected to.
    pub(crate) newest: LeaderEpoch,
    /// Time at which it last lost its leader.
    pub(crate) orphaned_at: u64,
    pub(crate) tracker: PresenceTracker,
    pub(crate) release: VersionRange,
    /// Whether planned work is about it.
    pub(crate) is_chosen: bool,
    /// Whether it drains at the operator's order, and after SIGTERM.
    by_operator: Draining,
    by_signal: Draining,
    slot_count: u32,
    slots: SlotTable,
    fence: EpochFence,
    tasks: BTreeMap<AttemptId, Task>,
    /// Cancelled tasks, which stop at their next step.
    canceling: BTreeSet<AttemptId>,
    /// True states of ended tasks whose slots are not free yet.
    ended: BTreeMap<AttemptId, Facts>,
}

impl TaskManager {
    pub(crate) fn new(number: u32, slots: u32, release: VersionRange) -> Self {
        let id = TaskManagerId(format!("tm-{number}"));
        let table = SlotTable::new(id.clone(), slots);
        Self {
            id,
            stopped_until: 0,
            connection: None,
            newest: LeaderEpoch(0),
            orphaned_at: 0,
            tracker: PresenceTracker::new(|_| false),
            release,
            is_chosen: false,
            by_operator: Draining::No,
            by_signal: Draining::No,
            slot_count: slots,
            slots: table,
            fence: EpochFence::default(),
            tasks: BTreeMap::new(),
            canceling: BTreeSet::new(),
            ended: BTreeMap::new(),
        }
    }

    pub(crate) fn registration(&self) -> ToJobManager {
        ToJobManager::Register(TaskManagerRegistration {
            id: self.id.clone(),
            slots: self.slot_count,
            data_address: None,
            cpu_cores: 1,
            memory_bytes: 0,
            allocated: Vec::new(),
            named_job_slots: 0,
        })
    }

    pub(crate) fn heartbeat(&self) -> ToJobManager {
        ToJobManager::Heartbeat(TaskManagerHeartbeat {
            id: self.id.clone(),
            memory_free_bytes: 0,
            allocated: self.slots.granted().map(|(slot, grant)| (slot, grant.allocation, grant.job)).collect(),
            stats: Vec::new(),
            logs: Vec::new(),
            metrics: BTreeMap::new(),
        })
    }

    pub(crate) fn draining(&self) -> Draining {
        self.by_operator.max(self.by_signal)
    }

    /// Drains because of SIGTERM.
    pub(crate) fn signal(&mut self, draining: Draining, env: &mut Env<'_>) {
        self.set_draining(self.by_operator, draining, env);
    }

    fn set_draining(&mut self, by_operator: Draining, by_signal: Draining, env: &mut Env<'_>) {
        let before = self.draining();
        (self.by_operator, self.by_signal) = (by_operator, by_signal);
        if self.draining() != before {
            env.outbound.push(ToJobManager::Draining { id: self.id.clone(), draining: self.draining() });
        }
    }

    /// Returns whether no job has a slot here.
    pub(crate) fn is_empty(&self) -> bool {
        self.slots.granted().next().is_none()
    }

    /// Takes the disk from its tasks. Returns whether there are any.
    pub(crate) fn lose_disk(&mut self) -> bool {
        self.tasks.values_mut().for_each(Task::lose_disk);
        !self.tasks.is_empty()
    }

    /// Forgets its slots and their tasks, without notice to anyone.
    pub(crate) fn forget_slots(&mut self, env: &mut Env<'_>) {
        std::mem::take(&mut self.tasks).values().for_each(|task| task.leave(false, env));
        (self.canceling, self.ended) = Default::default();
        self.slots = SlotTable::new(self.id.clone(), self.slot_count);
        self.tracker = PresenceTracker::new(|_| false);
        self.tracker.record_sent(&self.registration());
        self.tracker.record_sent(&ToJobManager::Draining { id: self.id.clone(), draining: self.draining() });
    }

    /// Returns the true states of its tasks.
    pub(crate) fn facts(&self) -> Vec<Facts> {
        let canceling = |facts: Facts| match self.canceling.contains(&facts.attempt) {
            true => Facts { ended: Some(ExecutionState::Canceled), ..facts },
            false => facts,
        };
        self.tasks.values().map(Task::facts).map(canceling).chain(self.ended.values().cloned()).collect()
    }

    /// Returns the attempt of a subtask that runs here.
    pub(crate) fn attempt_of(&self, subtask: AttemptId) -> Option<AttemptId> {
        let same = |other: &&AttemptId| AttemptId { attempt: subtask.attempt, ..**other } == subtask;
        self.tasks.keys().find(same).copied()
    }

    /// Handles a message and returns the task that it started. Drops messages of earlier leaders.
    pub(crate) fn handle(&mut self, message: ToTaskManager, env: &mut Env<'_>) -> Option<AttemptId> {
        if self.fence.check(epoch(&message)).is_err() {
            return None;
        }
        match message {
            ToTaskManager::RequestSlot(request) => {
                let is_repeated = self.slots.granted().any(|(_, grant)| grant.allocation == request.allocation);
                if (is_repeated || self.draining() == Draining::No) && self.slots.request(&request).is_ok() {
                    let slots = vec![(request.slot, request.allocation)];
                    env.outbound.push(ToJobManager::OfferSlots { job: request.job, slots });
                }
            }
            ToTaskManager::FreeSlot { allocation, .. } => {
                if self.slots.release(allocation).is_ok() {
                    let under = |task: &&Task| task.allocation() == allocation;
                    let cancelled: Vec<_> = self.tasks.values().filter(under).map(Task::attempt).collect();
                    self.canceling.extend(cancelled);
                    self.free_if_unused(allocation, env);
                }
            }
            ToTaskManager::Deploy { task, .. } => return self.deploy(task, env),
            ToTaskManager::Cancel { attempt, .. } => {
                self.canceling.extend(self.tasks.contains_key(&attempt).then_some(attempt));
            }
            ToTaskManager::AssignSplits { assignment, .. } => {
                if let Some(task) = self.tasks.get_mut(&assignment.attempt) {
                    task.assign(assignment);
                }
            }
            ToTaskManager::Order { attempt, order, .. } => self.order(attempt, order),
            ToTaskManager::Drain { drain, .. } => {
                self.set_draining(if drain { Draining::WhenReplaced } else { Draining::No }, self.by_signal, env);
            }
            ToTaskManager::CollectAcknowledged { .. }
            | ToTaskManager::Prefetch { .. }
            | ToTaskManager::DeleteLogs { .. } => {}
        }
        None
    }

    fn order(&mut self, attempt: AttemptId, order: TaskOrder) {
        if let Some(ended) = self.ended.get_mut(&attempt) {
            ended.drained |= matches!(order, TaskOrder::DrainSource);
            if let TaskOrder::Upgrade(order) = &order {
                ended.received_other_code = matches!(order, UpgradeOrder::Prepare(upgrade) if upgrade.code.is_some());
            }
        }
        if let Some(task) = self.tasks.get_mut(&attempt) {
            task.order(order);
        }
    }

    fn deploy(&mut self, deployment: Box<TaskDeployment>, env: &mut Env<'_>) -> Option<AttemptId> {
        let attempt = deployment.attempt;
        if self.tasks.contains_key(&attempt) {
            return None;
        }
        if self.slots.admit(deployment.allocation, attempt.job, &deployment.tenant).is_err() {
            let failure = Failure::new(FailureKind::NoResources, "the slot is not granted to the job");
            if self.slots.granted().any(|(_, grant)| grant.allocation == deployment.allocation) {
                let facts = Task::new(deployment, env).facts();
                self.ended.insert(attempt, Facts { ended: Some(ExecutionState::Failed), ..facts });
            }
            env.outbound.push(report(attempt, ExecutionState::Failed, Some(failure), env.now));
            return None;
        }
        self.tasks.insert(attempt, Task::new(deployment, env));
        Some(attempt)
    }

    fn end(&mut self, attempt: AttemptId, state: ExecutionState, failure: Option<Failure>, env: &mut Env<'_>) {
        let Some(task) = self.tasks.remove(&attempt) else { return };
        self.canceling.remove(&attempt);
        task.leave(state == ExecutionState::Finished, env);
        self.ended.insert(attempt, Facts { ended: Some(state), ..task.facts() });
        env.outbound.push(report(attempt, state, failure, env.now));
        self.free_if_unused(task.allocation(), env);
    }

    fn free_if_unused(&mut self, allocation: millrace_types::AllocationId, env: &mut Env<'_>) {
        if !self.tasks.values().any(|task| task.allocation() == allocation)
            && let Some(slot) = self.slots.free(allocation)
        {
            self.ended.retain(|_, facts| facts.allocation != allocation);
            env.outbound.push(ToJobManager::SlotFreed { slot, allocation });
        }
    }

    /// Lets a task take one step. Returns whether it did anything; `None` if the task is gone.
    pub(crate) fn step(&mut self, attempt: AttemptId, env: &mut Env<'_>) -> Option<bool> {
        if self.canceling.contains(&attempt) {
            self.end(attempt, ExecutionState::Canceled, None, env);
            return None;
        }
        match self.tasks.get_mut(&attempt)?.step(env) {
            Outcome::Busy => Some(true),
            Outcome::Idle => Some(false),
            Outcome::Ended(state, failure) => {
                self.end(attempt, state, failure, env);
                None
            }
        }
    }

    /// Ends the process, or all its tasks, without notice to anyone.
    pub(crate) fn abandon(self, env: &mut Env<'_>) {
        self.tasks.values().for_each(|task| task.leave(false, env));
    }

    /// Returns `now`, or the end of the suspension if that is later.
    pub(crate) fn awake_at(&self, now: Timestamp) -> u64 {
        self.stopped_until.max(now.0)
    }
}

/// Returns the leader that sent a message.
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
