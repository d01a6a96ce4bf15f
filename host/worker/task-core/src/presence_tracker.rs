//! Builds the report for a new leader about the tasks that outlived the old leader. The messages exchanged with the old
//! leader contain all the data for this report. Pure.
//!
//! Invariants:
//! - Outgoing messages are recorded before they are sent. Incoming messages are recorded before the task gets them. So
//!   a new leader learns everything that the old leader may have acted on.
//! - The size is bounded by the tasks and splits of occupied slots: freeing a slot removes its tasks, and deploying an
//!   attempt removes the subtask's earlier attempts that have ended.

use std::collections::BTreeMap;

use millrace_graph::{NativeConnector, NodeKind};
use millrace_protocol::{
    Draining, PRESENCE_TASKS_MAX, Presence, REPORTED_ACKS_MAX, ReaderPresence, SplitAssignment, SplitRequest,
    TaskDeployment, TaskManagerRegistration, TaskOrder, TaskPresence, TaskReport, ToJobManager, ToTaskManager,
    UpgradeOrder, split_digest,
};
use millrace_types::{AllocationId, AttemptId, CheckpointId, ExecutionState, JobId, SlotId};

/// Tracks the messages between a TaskManager and its leader.
#[derive(Debug)]
pub struct PresenceTracker {
    /// Returns whether a sink's rows go to the client, through the JobManager.
    is_collected: fn(&NativeConnector) -> bool,
    registration: Option<TaskManagerRegistration>,
    draining: Draining,
    /// The occupied slots.
    slots: BTreeMap<AllocationId, (SlotId, JobId)>,
    /// The tasks deployed into these slots, including those that have ended.
    tasks: BTreeMap<AttemptId, TaskPresence>,
}

impl PresenceTracker {
    /// Returns a tracker without slots or tasks.
    pub fn new(is_collected: fn(&NativeConnector) -> bool) -> Self {
        Self {
            is_collected,
            registration: None,
            draining: Draining::No,
            slots: BTreeMap::new(),
            tasks: BTreeMap::new(),
        }
    }

    /// Records a message that is about to be sent to the JobManager.
    pub fn record_sent(&mut self, message: &ToJobManager) {
        match message {
            ToJobManager::Register(registration) => self.registration = Some(registration.clone()),
            ToJobManager::Draining { draining, .. } => self.draining = *draining,
            ToJobManager::OfferSlots { job, slots } => {
                self.slots.extend(slots.iter().map(|(slot, allocation)| (*allocation, (slot.clone(), *job))));
            }
            ToJobManager::SlotFreed { allocation, .. } => {
                self.slots.remove(allocation);
                self.tasks.retain(|_, task| task.allocation != *allocation);
            }
            ToJobManager::TaskReport(report) => self.reported(report),
            ToJobManager::SplitRequest(request) => self.requested(request),
            ToJobManager::CheckpointAcknowledged(ack) => self.acknowledged(ack.attempt, ack.checkpoint),
            ToJobManager::AwaitingCheckpoint { attempt } => {
                if let Some(task) = self.tasks.get_mut(attempt) {
                    task.awaits_checkpoint = true;
                }
            }
            ToJobManager::CaughtUp { attempt } => {
                if let Some(task) = self.tasks.get_mut(attempt) {
                    task.is_catching_up = false;
                }
            }
            ToJobManager::Heartbeat(heartbeat) => {
                for (attempt, stats) in &heartbeat.stats {
                    if let Some(task) = self.tasks.get_mut(attempt) {
                        task.stats = *stats;
                    }
                }
            }
            // A new leader either does not need these messages, or gets them again anyway.
            ToJobManager::Collected(_)
            | ToJobManager::CheckpointDeclined(_)
            | ToJobManager::OutputPending { .. }
            | ToJobManager::WatermarkReached { .. }
            | ToJobManager::UpgradeAnswered(_)
            | ToJobManager::Used(_)
            | ToJobManager::Present(_) => {}
        }
    }

    /// Records a message from the JobManager.
    pub fn record_received(&mut self, message: &ToTaskManager) {
        match message {
            ToTaskManager::Deploy { task, .. } => self.deployed(task),
            ToTaskManager::Cancel { attempt, .. }
            | ToTaskManager::Order { attempt, order: TaskOrder::MoveCompleted(_), .. } => {
                self.canceling(|task| task.attempt == *attempt)
            }
            ToTaskManager::FreeSlot { allocation, .. } => self.canceling(|task| task.allocation == *allocation),
            ToTaskManager::AssignSplits { assignment, .. } => self.assigned(assignment),
            ToTaskManager::Order { attempt, order: TaskOrder::DrainSource, .. } => {
                if let Some(reader) = self.tasks.get_mut(attempt).and_then(|task| task.reader.as_mut()) {
                    reader.drained = true;
                }
            }
            // Until the upgrade has ended, only the task knows which code it runs.
            ToTaskManager::Order { attempt, order: TaskOrder::Upgrade(order), .. } => {
                if let Some(task) = self.tasks.get_mut(attempt) {
                    task.code_in_doubt = matches!(order, UpgradeOrder::Prepare(upgrade) if upgrade.code.is_some());
                }
            }
            ToTaskManager::Order { .. }
            | ToTaskManager::RequestSlot(_)
            | ToTaskManager::CollectAcknowledged { .. }
            | ToTaskManager::DeleteLogs { .. }
            | ToTaskManager::Drain { .. }
            | ToTaskManager::Prefetch { .. } => {}
        }
    }

    /// Returns the first messages for a new leader; none if this TaskManager has never registered.
    pub fn introduction(&self) -> Vec<ToJobManager> {
        let Some(registration) = &self.registration else { return Vec::new() };
        let allocated = self.slots.iter().map(|(allocation, (slot, job))| (slot.clone(), *allocation, *job)).collect();
        let mut messages = vec![ToJobManager::Register(TaskManagerRegistration { allocated, ..registration.clone() })];
        if self.draining != Draining::No {
            messages.push(ToJobManager::Draining { id: registration.id.clone(), draining: self.draining });
        }
        let mut slots: BTreeMap<JobId, Vec<(SlotId, AllocationId)>> = BTreeMap::new();
        for (allocation, (slot, job)) in &self.slots {
            slots.entry(*job).or_default().push((slot.clone(), *allocation));
        }
        for (job, slots) in slots {
            let tasks: Vec<_> = self.tasks.values().filter(|task| task.attempt.job == job).cloned().collect();
            let part = |tasks: &[TaskPresence]| {
                let task_manager = registration.id.clone();
                let slots = slots.clone();
                let tasks = tasks.to_vec();
                ToJobManager::Present(Box::new(Presence { task_manager, job, slots, tasks }))
            };
            // The new leader also has to learn the slots of a job without tasks.
            if tasks.is_empty() {
                messages.push(part(&[]));
            }
            messages.extend(tasks.chunks(PRESENCE_TASKS_MAX).map(part));
        }
        messages
    }

    fn deployed(&mut self, task: &TaskDeployment) {
        // Skips a task without a granted slot: the TaskManager refuses it, and its entry would never be removed.
        if !self.slots.contains_key(&task.allocation) {
            return;
        }
        // A restarted job keeps its slots. A leader needs only the newest attempt of each subtask.
        let first = AttemptId { attempt: 0, ..task.attempt };
        self.tasks.extract_if(first..task.attempt, |_, earlier| earlier.state.is_terminal()).for_each(drop);
        self.tasks.entry(task.attempt).or_insert_with(|| presence(task, self.is_collected));
    }

    fn reported(&mut self, report: &TaskReport) {
        let Some(task) = self.tasks.get_mut(&report.attempt) else { return };
        // A task that is being cancelled may still report that it runs.
        if task.state != ExecutionState::Canceling || report.state.is_terminal() {
            task.state = report.state;
        }
        // The time of deployment is already set by the old leader.
        task.timestamps.entry(report.state).or_insert(report.at);
        task.failure.clone_from(&report.failure);
        task.stats = report.stats;
        task.accumulators.clone_from(&report.accumulators);
    }

    fn requested(&mut self, request: &SplitRequest) {
        if let Some(reader) = self.tasks.get_mut(&request.attempt).and_then(|task| task.reader.as_mut()) {
            reader.requested |= request.lookahead.is_none();
            reader.finished.extend(&request.finished);
        }
    }

    fn assigned(&mut self, assignment: &SplitAssignment) {
        if let Some(reader) = self.tasks.get_mut(&assignment.attempt).and_then(|task| task.reader.as_mut()) {
            reader.requested &= assignment.lookahead.is_some();
            reader.no_more |= assignment.no_more;
            reader.received.extend(assignment.splits.iter().map(|(id, split, _)| (*id, split_digest(split))));
        }
    }

    fn acknowledged(&mut self, attempt: AttemptId, checkpoint: CheckpointId) {
        let Some(task) = self.tasks.get_mut(&attempt) else { return };
        task.acknowledged.push(checkpoint);

        // The first one stays: the stored checkpoint of an idle job may be older than all the others.
        if task.acknowledged.len() > REPORTED_ACKS_MAX {
            task.acknowledged.remove(1);
        }
    }

    fn canceling(&mut self, which: impl Fn(&TaskPresence) -> bool) {
        for task in self.tasks.values_mut().filter(|task| which(task) && !task.state.is_terminal()) {
            task.state = ExecutionState::Canceling;
        }
    }
}

/// Returns the entry of a task that is about to start.
fn presence(task: &TaskDeployment, is_collected: fn(&NativeConnector) -> bool) -> TaskPresence {
    let nodes = || task.vertex.nodes.iter();
    let source = nodes().find(|(_, node)| node.kind.is_source()).map(|(node, _)| *node);
    let collects = |kind: &NodeKind| matches!(kind, NodeKind::NativeSink(sink) if is_collected(sink));
    TaskPresence {
        attempt: task.attempt,
        parallelism: task.vertex.parallelism,
        allocation: task.allocation,
        state: ExecutionState::Deploying,
        timestamps: task.timestamps.clone(),
        failure: None,
        stats: Default::default(),
        accumulators: BTreeMap::new(),
        restored_from: task.restore.as_ref().map(|restore| restore.checkpoint),
        acknowledged: Vec::new(),
        reader: source.map(|node| ReaderPresence {
            node,
            received: Vec::new(),
            finished: Vec::new(),
            requested: false,
            no_more: false,
            drained: false,
        }),
        awaits_checkpoint: false,
        code_in_doubt: false,
        collects: nodes().any(|(_, node)| collects(&node.kind)),
        is_catching_up: task.settings.reports_catching_up,
    }
}

#[cfg(test)]
// The path is explicit because the simulation includes this file from its own crate.
mod tests;
