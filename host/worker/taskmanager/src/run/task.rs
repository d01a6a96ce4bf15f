//! The lifecycle of one task: INITIALIZING, RUNNING, then FINISHED, CANCELED or FAILED.
//!
//! Invariants:
//! - A stop signal ends the task no matter what it is waiting for: its future is dropped, including a guest's call.
//!   Only the commit of a complete checkpoint may delay that, by [`COMMIT_GRACE`].
//! - A task's instances, unfinished output and channels are gone before its end is reported. Only channels to other
//!   TaskManagers remain, until all data was received and both sides have closed them.
//! - A task that loses its peer waits to be cancelled before it fails. This lets the peer report the root cause.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use millrace_connector_api::{BLOCKING_NS, thread_processor_ns};
use millrace_protocol::{
    ChannelId, OperatorNotes, SplitAssignment, TaskDeployment, TaskReport, TaskStats, ToJobManager,
};
use millrace_sandbox::thread_guest_ns;
use millrace_task_core::{ChainProgress, TaskProtocol};
use millrace_types::{Alignment, AttemptId, CheckpointId, ExecutionState, Failure, FailureKind, NodeId, TaskManagerId};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use crate::log::{Level, LogKey, TaskLogs};
use crate::metrics::TaskMetrics;
use crate::run::chain::Chain;
use crate::run::checkpoints::{Participation, Snapshots};
use crate::run::disk::TaskDisk;
use crate::run::generators::Generators;
use crate::run::input::Inputs;
use crate::run::open::{Opener, TaskEnvironment, places};
use crate::run::orders::OrderBox;
use crate::run::outlet::OpenEdge;
use crate::run::replay;
use crate::run::shared::{TaskError, TaskShared, steady_clock};
use crate::run::source::SourceDriver;
use crate::run::stop::{Stop, StopSignal};
use crate::run::upgrade::Upgrades;
use crate::run::uploads::{TaskCopies, UploadPlan, Uploads, Writer};
use crate::run::variables::Variables;
use crate::run::waiting::Waiter;

/// Maximum time for removing unfinished output.
const ABORT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a task waits to be cancelled after it loses a peer. After this time, the task fails.
const PEER_GRACE: Duration = Duration::from_secs(3);

/// How long a cancelled task may take to commit a complete checkpoint. Its sources may have acknowledged that input.
const COMMIT_GRACE: Duration = Duration::from_secs(1);

/// The channels between a task and its TaskManager.
pub(crate) struct TaskLinks {
    pub stop: StopSignal,
    pub metrics: Arc<TaskMetrics>,
    /// Splits for the task's source.
    pub assignments: mpsc::Receiver<SplitAssignment>,
    /// Number of acknowledged rows of each sink.
    pub acknowledged: BTreeMap<NodeId, watch::Receiver<u64>>,
    /// Orders from the JobMaster.
    pub orders: OrderBox,
}

/// How a task ended.
#[derive(Debug)]
pub(crate) struct TaskEnd {
    pub attempt: AttemptId,
    pub state: ExecutionState,
    pub failure: Option<Failure>,
    pub suspects_record: bool,
    pub has_uncommitted: bool,
    pub final_notes: OperatorNotes,
}

enum Outcome {
    Ended(Result<(), TaskError>),
    Stopped(Stop),
}

/// Runs a task to its end.
pub(crate) async fn run_task(
    environment: Arc<TaskEnvironment>,
    logs: TaskLogs,
    task: TaskDeployment,
    mut links: TaskLinks,
) -> TaskEnd {
    let attempt = task.attempt;
    let key =
        LogKey { tenant: task.tenant.clone(), job: attempt.job, vertex: attempt.vertex, subtask: attempt.subtask };
    let log = logs.open(key, task.vertex.parallelism).await;
    let allowance = environment.allowances.of(&task.tenant, &task.settings.tenant, &environment.sandbox);
    let shared = TaskShared::new(attempt, Arc::clone(&links.metrics), log);
    let shared = Arc::new(shared.with_name(task.vertex.name.clone()).with_allowance(allowance));
    let (mut stop, mut failed) = (links.stop.clone(), shared.failed.clone());
    let orders = links.orders.clone();
    let is_committed = |oldest: &Option<CheckpointId>| !oldest.is_some_and(|oldest| orders.has_completed(oldest));
    let mut final_notes = OperatorNotes::new();
    let outcome = match Body::prepare(&environment, &task, &mut links) {
        Err(error) => Outcome::Ended(Err(error)),
        Ok(mut body) => {
            let stopped = async {
                let (reason, mut uncommitted) = (stop.stopped().await, shared.uncommitted.subscribe());
                if matches!(reason, Stop::Cancel) {
                    let _late = tokio::time::timeout(COMMIT_GRACE, uncommitted.wait_for(is_committed)).await;
                }
                reason
            };
            let outcome = tokio::select! {
                biased;
                reason = stopped => Outcome::Stopped(reason),
                reason = failed.stopped() => Outcome::Stopped(reason),
                result = metered(&shared, Box::pin(body.live(&environment, &task, &shared, &links))) => Outcome::Ended(result),
            };
            if matches!(outcome, Outcome::Ended(Ok(()))) {
                final_notes = body.chain.watermark_notes(Alignment::Aligned);
            } else {
                // Output that cannot be removed in time is removed by the next attempt.
                let _ = tokio::time::timeout(ABORT_TIMEOUT, body.chain.abort()).await;
            }
            // Freeing a lot of memory is slow, and must not block the other tasks on this thread.
            tokio::task::block_in_place(|| drop(body));
            outcome
        }
    };
    let (state, failure) = conclude(outcome, &mut stop).await;
    let failure = failure.map(|failure| shared.secrets.hide_in(failure).in_operator(&task.vertex.name));
    if let Some(failure) = &failure {
        let operator = failure.operator.as_deref().unwrap_or_default();
        shared.line(Level::Error, operator, &failure.to_string());
    }
    let has_uncommitted = !is_committed(&shared.uncommitted.borrow());
    TaskEnd {
        attempt,
        state,
        failure,
        suspects_record: shared.suspects_record.load(Ordering::Relaxed),
        has_uncommitted,
        final_notes,
    }
}

/// Runs a task's work, and charges it for the processor time of each poll and of the blocking work that it starts.
async fn metered<T>(shared: &TaskShared, work: impl Future<Output = T>) -> T {
    let blocking_ns = Arc::new(AtomicU64::new(0));
    let mut work = std::pin::pin!(BLOCKING_NS.scope(Arc::clone(&blocking_ns), work));
    std::future::poll_fn(|context| {
        let before = thread_processor_ns();
        let guests_before = thread_guest_ns();
        let polled = work.as_mut().poll(context);
        let poll_ns = thread_processor_ns().saturating_sub(before);

        // Short calls are timed by the wall clock, which also runs while the thread waits for a processor.
        let guest_ns = (thread_guest_ns() - guests_before).min(poll_ns);
        let host_ns = poll_ns - guest_ns + blocking_ns.swap(0, Ordering::Relaxed);
        shared.charge_processor(guest_ns, host_ns);
        polled
    })
    .await
}

async fn conclude(outcome: Outcome, stop: &mut StopSignal) -> (ExecutionState, Option<Failure>) {
    let reason = match outcome {
        Outcome::Ended(Ok(())) => return (ExecutionState::Finished, None),
        Outcome::Ended(Err(TaskError::Failed(failure))) => return (ExecutionState::Failed, Some(failure)),
        Outcome::Ended(Err(TaskError::PeerGone(failure))) => {
            match tokio::time::timeout(PEER_GRACE, stop.stopped()).await {
                Ok(reason) => reason,
                Err(_) => Stop::Fail(failure),
            }
        }
        Outcome::Ended(Err(TaskError::Moved)) => Stop::Cancel,
        Outcome::Stopped(reason) => reason,
    };
    match reason {
        Stop::Cancel => (ExecutionState::Canceled, None),
        Stop::Fail(failure) => (ExecutionState::Failed, Some(failure)),
    }
}

/// The parts of a task. They outlive the future that runs them, so that the sinks can be aborted.
struct Body {
    chain: Chain,
    inputs: Inputs,
    source: Option<SourceDriver>,
}

impl Body {
    /// Creates the task's parts, and offers its input channels at once, since producers wait for them.
    fn prepare(environment: &TaskEnvironment, task: &TaskDeployment, links: &mut TaskLinks) -> Result<Self, TaskError> {
        check(task)?;
        check_peers(task, environment)?;
        let gates: Vec<NodeId> = task.inputs.iter().map(|input| input.target).collect();
        let outputs: Vec<NodeId> = task.outputs.iter().map(|output| output.source).collect();
        let progress = ChainProgress::new(&task.vertex, &gates, &outputs).map_err(Failure::from)?;
        let holds = &task.settings.watermark_holds;
        let progress = progress.holding(&holds.generators);
        let channels: Vec<ChannelId> = task.inputs.iter().flat_map(|input| &input.channels).map(|c| c.id).collect();
        let gate = environment.exchange.open_gate(channels)?;
        let is_source = task.vertex.nodes.iter().find(|(_, node)| node.kind.is_source());
        let source = is_source.map(|(node, _)| {
            let assignments = std::mem::replace(&mut links.assignments, mpsc::channel(1).1);
            SourceDriver::new(*node, &task.vertex.nodes, &task.settings, assignments, environment.outbound.clone())
        });
        let nodes = &task.vertex.nodes;
        let interval = Duration::from_millis(task.settings.auto_watermark_interval_ms);
        let generators = Generators::new(nodes, Instant::now()).asked_every(interval);
        let mut chain = Chain::new(places(task), progress, generators, links.metrics.clone());
        // Without a buffer timeout, results must not depend on the machine's speed.
        if task.settings.buffer_timeout_ms > 0 {
            chain.start_slowly();
        }
        let inputs = Inputs::new(gate, &task.inputs, nodes, task.attempt.subtask, &environment.id);
        Ok(Self { chain, inputs, source })
    }

    async fn live(
        &mut self,
        environment: &Arc<TaskEnvironment>,
        task: &TaskDeployment,
        shared: &Arc<TaskShared>,
        links: &TaskLinks,
    ) -> Result<(), TaskError> {
        report(environment, shared, ExecutionState::Deploying).await?;
        report(environment, shared, ExecutionState::Initializing).await?;
        let checkpoints = &task.settings.checkpoints;
        let copies = TaskCopies::new(environment.local_state.as_ref(), checkpoints, task.attempt);
        let alive = watch::Sender::new(());
        let waiter = Waiter {
            runtime: Handle::current(),
            shared: Arc::clone(shared),
            alive: alive.subscribe(),
            stop: links.stop.clone(),
        };
        let storage = environment.checkpoint_storage.clone();
        let writer = Writer::new(task, storage, copies.clone(), waiter, links.orders.clone());
        let disk =
            &Arc::new(TaskDisk::new(environment.disk.clone(), Arc::clone(&environment.cache_space), writer.clone()));
        let acknowledged = &links.acknowledged;
        let opener = || Opener {
            environment,
            task,
            shared,
            components: BTreeMap::new(),
            copies: copies.clone(),
            disk,
            acknowledged,
        };
        let connecting = opener();
        let mut opener = opener();
        let ((), writers, ()) =
            tokio::try_join!(self.inputs.connected(), connecting.connect_outputs(), opener.fetch_components())?;
        if task.restore.as_ref().is_some_and(|restore| restore.finished) {
            report(environment, shared, ExecutionState::Running).await?;
            return self.end_again(&opener, writers).await;
        }
        let secrets = opener.policy().secrets;
        shared.set_variables(Box::pin(Variables::resolve(&task.env, &secrets)).await?);
        let chains = Box::pin(opener.open_segments(writers, &mut self.chain)).await?;
        if let Some(restore) = &task.restore {
            copies.restored(restore.checkpoint, &chains, shared);
        }
        let uploads = Uploads::start(UploadPlan {
            writer,
            periodic: checkpoints.periodic,
            chains,
            copies,
            outbound: environment.outbound.clone(),
            shared: Arc::clone(shared),
            crash_points: environment.crash_points.clone(),
        });
        let orders = links.orders.clone();
        let outbound = environment.outbound.clone();
        let upgrades = Upgrades::new(Arc::clone(environment), task.tenant.clone(), secrets, Arc::clone(shared));
        let crash_points = environment.crash_points.clone();
        let uids = task.vertex.nodes.iter().map(|(id, node)| (*id, node.uid.clone())).collect();
        let mut snapshots = Snapshots { outbound: outbound.clone(), uploads, crash_points, upgrades, uids };
        let protocol = TaskProtocol::default();
        let mut participation = Participation { orders, protocol, outbound, shared: Arc::clone(shared) };
        if let Some(restore) = &task.restore {
            // Part of the restore: if records in flight are unreadable, the job falls back to an earlier checkpoint.
            Box::pin(replay::replay(restore, task, &environment.checkpoint_storage, &mut self.chain)).await?;
        }
        report(environment, shared, ExecutionState::Running).await?;
        shared.metrics.begin_running();
        match &mut self.source {
            Some(source) => source.run(&mut self.chain, &mut snapshots, &mut participation).await,
            None => self.inputs.run(&mut self.chain, &mut snapshots, &mut participation).await,
        }
    }

    /// Handles a task that had finished before the restored checkpoint: commits its prepared output, and ends.
    async fn end_again(&mut self, opener: &Opener<'_>, edges: Vec<OpenEdge>) -> Result<(), TaskError> {
        opener.open_sinks(&mut self.chain).await?;
        for mut edge in edges {
            edge.writer.push_end();
            edge.writer.drain().await?;
        }
        self.inputs.discard().await?;
        self.chain.publish().await
    }
}

/// Checks that the attempt and the parallelism fit the vertex. A JobMaster of this version always passes this check.
fn check(task: &TaskDeployment) -> Result<(), Failure> {
    let vertex = &task.vertex;
    let fits = task.attempt.subtask < vertex.parallelism && vertex.parallelism <= vertex.max_parallelism;
    if !fits || task.attempt.vertex != vertex.id {
        let message = format!(
            "subtask {} is invalid for a vertex with parallelism {} and {} key groups",
            task.attempt.subtask, vertex.parallelism, vertex.max_parallelism
        );
        return Err(Failure::new(FailureKind::Internal, message));
    }
    Ok(())
}

/// Refuses deployments with TaskManagers that cannot be reached.
fn check_peers(task: &TaskDeployment, environment: &TaskEnvironment) -> Result<(), Failure> {
    let producers = task.inputs.iter().flat_map(|input| &input.channels).map(|channel| &channel.task_manager);
    let consumers = || task.outputs.iter().flat_map(|output| &output.channels);
    let elsewhere = |peer: &&TaskManagerId| **peer != environment.id;
    let (message, remedy) = if environment.data.is_none() {
        let mut peers = producers.chain(consumers().map(|channel| &channel.task_manager));
        let Some(peer) = peers.find(elsewhere) else {
            return Ok(());
        };
        (
            format!("the task exchanges records with TaskManager {peer}, which is another process"),
            "run the job with as many slots as it needs in one process",
        )
    } else {
        let unknown = consumers().filter(|channel| channel.data_address.is_none());
        let Some(peer) = unknown.map(|channel| &channel.task_manager).find(elsewhere) else {
            return Ok(());
        };
        (
            format!("the task sends records to TaskManager {peer}, which has not announced a data address"),
            "start that TaskManager with a data address, and run the job again",
        )
    };
    Err(Failure::new(FailureKind::Internal, message).with_remedy(remedy))
}

/// Reports the task's state to the JobMaster.
async fn report(environment: &TaskEnvironment, shared: &TaskShared, state: ExecutionState) -> Result<(), TaskError> {
    let report = task_report(shared.attempt, state, None, shared.metrics.stats());
    let sent = environment.outbound.send(ToJobManager::TaskReport(report)).await;
    sent.map_err(|_| Failure::new(FailureKind::Internal, "the JobManager is gone").into())
}

/// Returns a report with the current time.
pub(crate) fn task_report(
    attempt: AttemptId,
    state: ExecutionState,
    failure: Option<Failure>,
    stats: TaskStats,
) -> TaskReport {
    TaskReport {
        attempt,
        state,
        at: steady_clock(),
        failure,
        stats,
        accumulators: BTreeMap::new(),
        suspects_record: false,
        has_uncommitted: false,
        final_notes: BTreeMap::new(),
    }
}
