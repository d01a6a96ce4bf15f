//! A TaskManager for tests. Each test acts as its JobManager.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::AccessPolicy;
use millrace_protocol::{
    SlotRequest, SplitAssignment, SplitId, TaskDeployment, TaskReport, TaskStats, ToJobManager, ToTaskManager,
};
use millrace_sandbox::{CompilerCommand, Sandbox, SandboxOptions};
use millrace_taskmanager::{ComponentSource, TaskManager, TaskManagerHandle, TaskManagerOptions};
use millrace_types::{
    AllocationId, AttemptId, Digest, ExecutionState, Failure, FailureKind, JobId, LeaderEpoch, SlotId, TaskManagerId,
    TenantId,
};
use tempfile::TempDir;
use tokio::sync::mpsc;

use crate::graphs::Pipeline;

pub const EPOCH: LeaderEpoch = LeaderEpoch(5);

/// Timeout that no step exceeds, even on a busy machine.
pub const TEST_TIMEOUT: Duration = Duration::from_secs(60);

/// A component source with at most one component.
struct Store(Option<Vec<u8>>);

#[async_trait]
impl ComponentSource for Store {
    async fn fetch(&self, _: &TenantId, _: &Digest) -> Result<Bytes, Failure> {
        let missing = || Failure::new(FailureKind::Internal, "this test has no guest");
        self.0.clone().map(Bytes::from).ok_or_else(missing)
    }
}

/// A TaskManager, and the messages that it sends.
pub struct Cluster {
    pub handle: TaskManagerHandle,
    pub messages: mpsc::Receiver<ToJobManager>,
    pub folder: TempDir,
}

pub fn job(n: u8) -> JobId {
    JobId::from_bytes([n; 16])
}

pub fn allocation(n: u8) -> AllocationId {
    AllocationId::from_bytes([n; 16])
}

/// Result of the tasks of a job.
#[derive(Default)]
pub struct Outcome {
    /// All states that each attempt reported, in order.
    pub states: BTreeMap<AttemptId, Vec<ExecutionState>>,
    pub last: BTreeMap<AttemptId, TaskReport>,
    pub rows: Vec<Vec<u8>>,
}

impl Outcome {
    /// Returns the sum of the metrics of a vertex's subtasks.
    pub fn stats(&self, tasks: &[TaskDeployment], vertex_name: &str) -> TaskStats {
        let mut sum = TaskStats::default();
        for task in tasks.iter().filter(|task| task.vertex.name.contains(vertex_name)) {
            let stats = self.last[&task.attempt].stats;
            sum.records_in += stats.records_in;
            sum.bytes_in += stats.bytes_in;
            sum.records_out += stats.records_out;
            sum.bytes_out += stats.bytes_out;
            sum.idle_ms += stats.idle_ms;
            sum.backpressured_ms += stats.backpressured_ms;
        }
        sum
    }
}

impl Cluster {
    pub fn start() -> Self {
        Self::start_with(None, |_| ())
    }

    pub fn start_with(component: Option<Vec<u8>>, change: impl FnOnce(&mut TaskManagerOptions)) -> Self {
        let folder = tempfile::tempdir().unwrap();
        // This program itself: see `compile_child`.
        let args = ["compile_child", "--exact", "--nocapture", "--test-threads=1"];
        let program = std::env::current_exe().unwrap();
        let compiler = CompilerCommand { program, args: args.map(str::to_owned).to_vec() };
        let mut sandbox = SandboxOptions::new(folder.path().join("cache"), compiler);
        sandbox.instances_max = Some(4);
        let sandbox = Sandbox::new(sandbox).unwrap();
        let (outbound, messages) = mpsc::channel(64);
        let mut options = TaskManagerOptions::new(TaskManagerId("tm".to_owned()), 2, folder.path().to_owned());
        options.policy = AccessPolicy::unrestricted();
        options.cores = 2;
        change(&mut options);
        let handle = TaskManager::start(options, sandbox, Arc::new(Store(component)), outbound).unwrap();
        Self { handle, messages, folder }
    }

    pub async fn send(&self, message: ToTaskManager) {
        self.handle.send(message).await.unwrap();
    }

    /// Returns the next message of any kind.
    pub async fn next_of_any_kind(&mut self) -> ToJobManager {
        tokio::time::timeout(TEST_TIMEOUT, self.messages.recv()).await.expect("a message in time").expect("a message")
    }

    /// Returns the next message that is not a registration, a heartbeat or a usage report.
    pub async fn next(&mut self) -> ToJobManager {
        let next = async {
            loop {
                match self.next_of_any_kind().await {
                    ToJobManager::Register(_) | ToJobManager::Heartbeat(_) | ToJobManager::Used(_) => {}
                    message => return message,
                }
            }
        };
        tokio::time::timeout(TEST_TIMEOUT, next).await.expect("the TaskManager says more")
    }

    /// Waits until a task reports a state.
    pub async fn wait_for(&mut self, attempt: AttemptId, state: ExecutionState) -> TaskReport {
        loop {
            if let ToJobManager::TaskReport(report) = self.next().await
                && report.attempt == attempt
            {
                if report.state == state {
                    return report;
                }
                assert!(!report.state.is_terminal(), "{report:?}");
            }
        }
    }

    /// Requests a slot and receives the offer.
    pub async fn grant(&mut self, index: u32, allocation: AllocationId, job: JobId) {
        let slot = SlotId { task_manager: self.handle.id().clone(), index };
        let tenant = TenantId::default_tenant();
        self.send(ToTaskManager::RequestSlot(SlotRequest {
            epoch: EPOCH,
            slot: slot.clone(),
            allocation,
            job,
            tenant,
        }))
        .await;
        let offer = self.next().await;
        assert_eq!(offer, ToJobManager::OfferSlots { job, slots: vec![(slot, allocation)] });
    }

    pub async fn deploy(&self, task: &TaskDeployment) {
        self.send(ToTaskManager::Deploy { epoch: EPOCH, task: Box::new(task.clone()) }).await;
    }

    pub async fn cancel(&self, attempt: AttemptId) {
        self.send(ToTaskManager::Cancel { epoch: EPOCH, attempt }).await;
    }

    /// Deploys a pipeline in slot 0 and plays its JobMaster until all tasks have ended. As a JobMaster does, cancels
    /// all others when one fails.
    pub async fn run(&mut self, pipeline: &Pipeline) -> (Vec<TaskDeployment>, Outcome) {
        self.grant(0, allocation(1), job(1)).await;
        let tasks = pipeline.deployments(job(1), self.handle.id(), allocation(1));
        for task in &tasks {
            self.deploy(task).await;
        }
        let splits = pipeline.splits(pipeline.source.2).await;
        let mut splits: VecDeque<_> = (0..).map(SplitId).zip(splits.expect("a source that is right")).collect();
        let mut outcome = Outcome::default();
        let mut failed = false;
        while outcome.last.values().filter(|report| report.state.is_terminal()).count() < tasks.len() {
            match self.next().await {
                ToJobManager::TaskReport(report) => {
                    if report.state == ExecutionState::Failed && !std::mem::replace(&mut failed, true) {
                        for task in tasks.iter().filter(|task| task.attempt != report.attempt) {
                            self.cancel(task.attempt).await;
                        }
                    }
                    outcome.states.entry(report.attempt).or_default().push(report.state);
                    outcome.last.insert(report.attempt, report);
                }
                ToJobManager::SplitRequest(request) => {
                    let given: Vec<_> =
                        splits.pop_front().into_iter().map(|(id, split)| (id, split, Bytes::new())).collect();
                    let attempt = request.attempt;
                    let node = request.node;
                    let assignment = SplitAssignment {
                        attempt,
                        node,
                        splits: given,
                        no_more: splits.is_empty(),
                        release: None,
                        lookahead: None,
                    };
                    self.send(ToTaskManager::AssignSplits { epoch: EPOCH, assignment }).await;
                }
                ToJobManager::Collected(collected) => {
                    let attempt = collected.attempt;
                    let node = collected.node;
                    let received = collected.sequence + collected.rows.len() as u64;
                    outcome.rows.extend(collected.rows);
                    self.send(ToTaskManager::CollectAcknowledged { epoch: EPOCH, attempt, node, received }).await;
                }
                other => panic!("unexpected: {other:?}"),
            }
        }
        (tasks, outcome)
    }

    /// Waits until a source requests a split, and assigns the first one.
    pub async fn answer_split_request(&mut self, pipeline: &Pipeline) {
        let splits = pipeline.splits(1).await;
        let split = (SplitId(0), splits.unwrap().remove(0));
        loop {
            if let ToJobManager::SplitRequest(request) = self.next().await {
                let attempt = request.attempt;
                let node = request.node;
                let assignment = SplitAssignment {
                    attempt,
                    node,
                    splits: vec![(split.0, split.1, Bytes::new())],
                    no_more: true,
                    release: None,
                    lookahead: None,
                };
                return self.send(ToTaskManager::AssignSplits { epoch: EPOCH, assignment }).await;
            }
        }
    }

    /// Waits until heartbeats show that a task has been busy for some time.
    pub async fn wait_until_busy(&mut self, attempt: AttemptId) {
        loop {
            if let ToJobManager::Heartbeat(heartbeat) = self.next_of_any_kind().await
                && heartbeat.stats.iter().any(|(of, stats)| *of == attempt && stats.busy_ms > 600)
            {
                return;
            }
        }
    }

    /// Asserts that nothing is left of any task.
    pub fn assert_clean(&self) {
        let stats = self.handle.stats();
        let left = (stats.tasks, stats.instances, stats.channels, stats.waiting_channels, stats.connections);
        assert_eq!(left, (0, 0, 0, 0, 0), "{stats:?}");
    }
}
