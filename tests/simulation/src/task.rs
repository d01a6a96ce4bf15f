//! One task of a simulated TaskManager: an interpreter around the production parts of `task-core`. It takes the same
//! steps as `millrace-taskmanager`, in the same order, one small step at a time.

mod body;
mod chain;
mod counter;
mod input;
mod orders;
mod restore;
mod sink;
mod source;
mod writer;

use millrace_protocol::{
    SplitAssignment, TaskDeployment, TaskOrder, TaskReport, TaskRestore, TaskStats, ToJobManager, UpgradeOrder,
};
use millrace_task_core::{Chains, Orders, TaskProtocol};
use millrace_types::{AllocationId, AttemptId, CheckpointId, ExecutionState, Failure, FailureKind, Timestamp};

use crate::ledger::Ledger;
use crate::oracle::Facts;
use crate::output::Output;
use crate::plane::{End, Plane};
use crate::rng::Rng;
use crate::scenario::Scenario;
use crate::store::Store;
use body::{Operators, at_once};
use chain::{Chain, Work};
use input::{InputTask, Inputs};
use orders::OrderBox;
use restore::Restorer;
use sink::Sink;
use source::{SourceDriver, SourceTask};
use writer::Writer;

/// How long a task waits for cancellation after it loses a peer, in milliseconds. Then the task fails by itself.
const PEER_GRACE_MS: u64 = 60;

/// Everything that a task can access.
pub(crate) struct Env<'a> {
    pub(crate) now: Timestamp,
    /// Whether faults may still occur.
    pub(crate) faulty: bool,
    pub(crate) rng: &'a mut Rng,
    pub(crate) scenario: &'a Scenario,
    pub(crate) plane: &'a mut Plane,
    pub(crate) store: &'a mut Store,
    pub(crate) output: &'a mut Output,
    pub(crate) ledger: &'a mut Ledger,
    pub(crate) outbound: &'a mut Vec<ToJobManager>,
}

/// Why a task cannot continue.
#[derive(Debug)]
pub(crate) enum TaskError {
    Failed(Failure),
    /// The other end of a channel is gone: the peer reports the cause.
    PeerGone,
}

impl From<Failure> for TaskError {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

#[derive(Debug)]
enum Phase {
    Deployed,
    Connecting,
    /// The task had already finished in the restored checkpoint, so it discards its input and finishes again.
    EndingAgain,
    Running,
    /// All input was processed; true if nothing remains to wait for.
    Concluding(bool),
    /// A peer is gone; the task fails at this time.
    Orphaned(Timestamp),
}

#[derive(Debug)]
pub(crate) struct Task {
    deployment: Box<TaskDeployment>,
    phase: Phase,
    chain: Chain,
    inputs: Inputs,
    source: Option<SourceDriver>,
    orders: OrderBox,
    protocol: TaskProtocol,
    uploads: Writer,
    began_with: Option<CheckpointId>,
    drained: bool,
    received_other_code: bool,
}

/// The result of a step.
#[derive(Debug)]
pub(crate) enum Outcome {
    Busy,
    Idle,
    Ended(ExecutionState, Option<Failure>),
}

/// Borrows the operators of a task for the protocol, so that other parts of the task stay usable.
macro_rules! operators {
    ($task:ident, $env:ident) => {
        Operators { attempt: $task.deployment.attempt, chain: &mut $task.chain, uploads: &mut $task.uploads, env: $env }
    };
}

impl Task {
    pub(crate) fn new(deployment: Box<TaskDeployment>, env: &Env<'_>) -> Self {
        let chain = Chain::new(&deployment);
        let source = chain.operators.iter().find(|operator| matches!(operator.work, Work::Source));
        let source = source.map(|source| SourceDriver::new(deployment.attempt, source.node, source.uid.clone()));
        Self {
            phase: Phase::Deployed,
            chain,
            inputs: Inputs::new(&deployment),
            source,
            orders: OrderBox::default(),
            protocol: TaskProtocol::default(),
            uploads: Writer::new(&deployment, Chains::new(), env),
            began_with: deployment.restore.as_ref().map(|restore| restore.checkpoint),
            drained: false,
            received_other_code: false,
            deployment,
        }
    }

    /// Returns the true state of the task.
    pub(crate) fn facts(&self) -> Facts {
        Facts {
            attempt: self.attempt(),
            allocation: self.allocation(),
            began_with: self.began_with,
            acknowledged: self.uploads.acknowledged.clone(),
            drained: self.drained,
            received_other_code: self.received_other_code,
            ended: None,
        }
    }

    pub(crate) fn attempt(&self) -> AttemptId {
        self.deployment.attempt
    }

    pub(crate) fn allocation(&self) -> AllocationId {
        self.deployment.allocation
    }

    pub(crate) fn lose_disk(&mut self) {
        (self.chain.has_lost_disk, self.uploads.has_lost_disk) = (true, true);
    }

    pub(crate) fn order(&mut self, order: TaskOrder) {
        self.drained |= self.source.is_some() && matches!(order, TaskOrder::DrainSource);
        if let TaskOrder::Upgrade(order) = &order {
            self.received_other_code = matches!(order, UpgradeOrder::Prepare(upgrade) if upgrade.code.is_some());
        }
        self.orders.put(order);
    }

    pub(crate) fn assign(&mut self, assignment: SplitAssignment) {
        if let Some(source) = &mut self.source {
            source.assignments.push(assignment);
        }
    }

    pub(crate) fn step(&mut self, env: &mut Env<'_>) -> Outcome {
        let wrote = match self.uploads.work(env) {
            Ok(wrote) => wrote,
            Err(failure) => return Outcome::Ended(ExecutionState::Failed, Some(failure)),
        };
        match self.try_step(env) {
            Ok(Some(state)) => Outcome::Ended(state, None),
            Ok(None) if wrote => Outcome::Busy,
            Ok(None) => Outcome::Idle,
            Err(EarlyReturn::On) => Outcome::Busy,
            Err(EarlyReturn::Wrong(TaskError::Failed(failure))) => {
                Outcome::Ended(ExecutionState::Failed, Some(failure))
            }
            Err(EarlyReturn::Wrong(TaskError::PeerGone)) => {
                self.phase = Phase::Orphaned(env.now.plus_ms(PEER_GRACE_MS));
                Outcome::Idle
            }
        }
    }

    /// Takes one step. Returns `Err` not only on a failure, but also to return early after making progress.
    fn try_step(&mut self, env: &mut Env<'_>) -> Result<Option<ExecutionState>, EarlyReturn> {
        match &self.phase {
            Phase::Deployed => {
                for channel in &self.inputs.intake.channels {
                    env.plane.open(*channel, End::Consumer);
                }
                for channel in self.deployment.outputs.iter().flat_map(|output| &output.channels) {
                    env.plane.open(channel.id, End::Producer);
                }
                self.report(ExecutionState::Initializing, env);
                self.phase = Phase::Connecting;
                Err(EarlyReturn::On)
            }
            Phase::Connecting => {
                let outputs = self.deployment.outputs.iter().flat_map(|output| &output.channels);
                let mut channels = self.inputs.intake.channels.iter().chain(outputs.map(|channel| &channel.id));
                if !channels.all(|channel| env.plane.is_connected(channel)) {
                    return Ok(None);
                }
                self.open(env)?;
                Err(EarlyReturn::On)
            }
            Phase::EndingAgain => {
                if !self.inputs.discard(env)? {
                    return Ok(None);
                }
                self.chain.publish(env)?;
                Ok(Some(ExecutionState::Finished))
            }
            // After the barrier of a savepoint that stops the job, or of a move, the task only handles orders.
            Phase::Running | Phase::Concluding(false) if self.protocol.is_paused() => {
                let Some(orders) = self.take_orders() else { return Ok(None) };
                let mut operators = operators!(self, env);
                if let Some(put_aside) = at_once(self.protocol.handle_orders_paused(orders, &mut operators))? {
                    self.orders.requeue(put_aside);
                }
                if self.protocol.has_moved() {
                    return Ok(Some(ExecutionState::Canceled));
                }
                self.conclude_if_ended(env);
                Err(EarlyReturn::On)
            }
            Phase::Running if !self.uploads.has_room() => Ok(None),
            Phase::Running => {
                let orders = self.take_orders();
                let operators = operators!(self, env);
                let busy = match &mut self.source {
                    Some(source) => source.run(orders, &mut self.protocol, operators)?,
                    None => self.inputs.run(orders, &mut self.protocol, operators)?,
                };
                self.conclude_if_ended(env);
                if busy { Err(EarlyReturn::On) } else { Ok(None) }
            }
            Phase::Concluding(false) if !self.protocol.awaits_checkpoint(&operators!(self, env)) => {
                self.phase = Phase::Concluding(true);
                Err(EarlyReturn::On)
            }
            Phase::Concluding(false) => {
                let Some(orders) = self.take_orders() else { return Ok(None) };
                let operators = operators!(self, env);
                let ends = match &mut self.source {
                    Some(source) => {
                        at_once(self.protocol.handle_orders_ending(orders, &mut SourceTask { source, operators }))
                    }
                    None => {
                        let mut task = InputTask { intake: &mut self.inputs.intake, operators };
                        at_once(self.protocol.handle_orders_ending(orders, &mut task))
                    }
                };
                self.phase = Phase::Concluding(ends?);
                Err(EarlyReturn::On)
            }
            Phase::Concluding(true) => {
                self.chain.end_outputs(env)?;
                self.chain.publish(env)?;
                // The end is reported only after all acknowledgements.
                Ok(self.uploads.is_idle().then_some(ExecutionState::Finished))
            }
            Phase::Orphaned(until) if *until <= env.now => {
                let failure = Failure::new(FailureKind::TaskManagerLost, "the other end of a channel is gone");
                Err(EarlyReturn::Wrong(failure.into()))
            }
            Phase::Orphaned(_) => Ok(None),
        }
    }

    /// Takes the JobMaster's orders.
    fn take_orders(&mut self) -> Option<Orders> {
        let orders = self.orders.take()?;
        if !orders.aborted.is_empty() {
            self.chain.give_up();
        }
        Some(orders)
    }

    fn conclude_if_ended(&mut self, env: &mut Env<'_>) {
        if self.chain.has_ended() && !self.protocol.is_paused() && matches!(self.phase, Phase::Running) {
            let waits = self.protocol.awaits_checkpoint(&operators!(self, env));
            if waits {
                env.outbound.push(ToJobManager::AwaitingCheckpoint { attempt: self.attempt() });
            }
            self.phase = Phase::Concluding(!waits);
        }
    }

    /// Opens the operators with their restored state.
    fn open(&mut self, env: &mut Env<'_>) -> Result<(), TaskError> {
        let restore = self.deployment.restore.take();
        if restore.as_ref().is_some_and(|restore| restore.finished) {
            self.report(ExecutionState::Running, env);
            self.open_sinks(restore.as_ref(), env);
            self.chain.end_outputs(env)?;
            self.phase = Phase::EndingAgain;
            return Ok(());
        }
        let mut overtaken = Vec::new();
        if let Some(restore) = &restore {
            let restorer = Restorer { task: &self.deployment, restore };
            self.uploads = Writer::new(&self.deployment, restorer.state(&mut self.chain, env)?, env);
            overtaken = restorer.overtaken(&self.chain, env)?;
        }
        for operator in &mut self.chain.operators {
            if let Work::Count(counter) = &mut operator.work {
                counter.restored();
            }
        }
        self.open_sinks(restore.as_ref(), env);
        self.report(ExecutionState::Running, env);
        self.phase = Phase::Running;
        for (uid, row) in overtaken {
            let node = self.chain.operators.iter().find(|operator| operator.uid == uid).map(|operator| operator.node);
            self.chain.process(node.unwrap_or_else(|| panic!("no operator {uid}")), row, env)?;
        }
        Ok(())
    }

    fn open_sinks(&mut self, restore: Option<&TaskRestore>, env: &mut Env<'_>) {
        let attempt = self.deployment.attempt;
        let parallelism = self.deployment.vertex.parallelism;
        for operator in &mut self.chain.operators {
            if let Work::Sink(sink) = &mut operator.work {
                let restored = restore.map(|restore| {
                    let found = restore.operators.get(&operator.uid);
                    let committables = found.map_or(&[][..], |found| &found.committables);
                    (restore.checkpoint, committables, restore.folder.is_none())
                });
                *sink = Some(Sink::open(operator.node, attempt, parallelism, restored, env));
            }
        }
    }

    fn report(&self, state: ExecutionState, env: &mut Env<'_>) {
        env.outbound.push(report(self.attempt(), state, None, env.now));
    }

    /// Closes the task's channels when it ends, for any reason.
    pub(crate) fn leave(&self, finished: bool, env: &mut Env<'_>) {
        if matches!(self.phase, Phase::Deployed) {
            return;
        }
        for channel in &self.inputs.intake.channels {
            env.plane.leave(channel, End::Consumer, finished, 0);
        }
        for channel in self.deployment.outputs.iter().flat_map(|output| &output.channels) {
            let lost = env.rng.below(4) as usize;
            env.plane.leave(&channel.id, End::Producer, finished, lost);
        }
    }
}

/// Why a step returned early: it made progress, or it failed.
enum EarlyReturn {
    On,
    Wrong(TaskError),
}

impl From<TaskError> for EarlyReturn {
    fn from(error: TaskError) -> Self {
        Self::Wrong(error)
    }
}

/// Returns a report of a task's state.
pub(crate) fn report(
    attempt: AttemptId,
    state: ExecutionState,
    failure: Option<Failure>,
    at: Timestamp,
) -> ToJobManager {
    ToJobManager::TaskReport(TaskReport {
        suspects_record: false,
        has_uncommitted: false,
        final_notes: Default::default(),
        attempt,
        state,
        at,
        failure,
        stats: TaskStats::default(),
        accumulators: Default::default(),
    })
}
