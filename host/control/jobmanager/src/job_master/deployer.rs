//! Sends a JobMaster's messages to TaskManagers and to the ResourceManager.

use futures::future::BoxFuture;
use millrace_graph::NodeKind;
use millrace_job_core::Input;
use millrace_metadata_core::MetadataState;
use millrace_protocol::{TaskDeployment, TaskOrder, ToTaskManager};
use millrace_resource_core::Input as ResourceInput;
use millrace_types::{AttemptId, CrashPoint, CrashPoints, Failure, FailureKind, JobStatus, LeaderEpoch, TaskManagerId};

use super::inbox::MasterInput;
use crate::job::stream_names::is_stream;
use crate::resources::gateway::Gateways;
use crate::resources::resource_manager::ResourceManager;

/// A message on its way. Yields an input for the JobMaster if the core has to know the outcome.
pub(super) type Sending = BoxFuture<'static, Option<MasterInput>>;

#[derive(Clone)]
pub(crate) struct Deployer {
    pub(crate) epoch: LeaderEpoch,
    pub(crate) gateways: Gateways,
    pub(crate) resources: ResourceManager,
    pub(crate) crash_points: CrashPoints,
}

impl Deployer {
    pub(super) fn send_to_resources(&self, input: ResourceInput) -> Sending {
        let resources = self.resources.clone();
        Box::pin(async move {
            resources.send(input).await;
            None
        })
    }

    /// Sends a message about a task. Ignores failures: an unreachable TaskManager has lost the task anyway.
    pub(super) fn send(&self, task_manager: TaskManagerId, message: ToTaskManager) -> Sending {
        let gateways = self.gateways.clone();
        Box::pin(async move {
            let _ = gateways.send(&task_manager, message).await;
            None
        })
    }

    pub(super) fn deploy(
        &self,
        task_manager: TaskManagerId,
        mut task: Box<TaskDeployment>,
        state: &MetadataState,
    ) -> Sending {
        let attempt = task.attempt;
        self.resources.fill_addresses(&mut task);
        fill_jobs(&mut task, state);
        let message = ToTaskManager::Deploy { epoch: self.epoch, task };
        let gateways = self.gateways.clone();
        Box::pin(async move {
            let error = gateways.send(&task_manager, message).await.err()?;
            let failure = Failure::new(FailureKind::TaskManagerLost, error.to_string());
            Some(MasterInput::Core(Input::DeployFailed { attempt, failure }))
        })
    }

    pub(super) fn cancel(&self, task_manager: TaskManagerId, attempt: AttemptId) -> Sending {
        self.send(task_manager, ToTaskManager::Cancel { epoch: self.epoch, attempt })
    }

    pub(super) fn order(&self, task_manager: TaskManagerId, attempt: AttemptId, order: TaskOrder) -> Sending {
        let is_completion = matches!(order, TaskOrder::CheckpointCompleted(_) | TaskOrder::MoveCompleted(_));
        let sending = self.send(task_manager, ToTaskManager::Order { epoch: self.epoch, attempt, order });
        let crash_points = self.crash_points.clone();
        Box::pin(async move {
            sending.await;
            if is_completion && crash_points.is_due(CrashPoint::Notified) {
                tokio::time::sleep(CrashPoints::LINGER).await;
                crash_points.die();
            }
            None
        })
    }
}

/// Tells the sinks of a task which jobs run, so that they can tell abandoned output from that of a living job.
fn fill_jobs(task: &mut TaskDeployment, state: &MetadataState) {
    let sinks = task.vertex.nodes.iter().filter_map(|(_, node)| match &node.kind {
        NodeKind::NativeSink(sink) => Some(sink),
        _ => None,
    });
    if sinks.clone().next().is_none() {
        return;
    }
    if let Some(record) = state.job(&task.tenant, task.attempt.job) {
        task.submitted_at = record.submission.submitted_at;
    }

    // Only restored state can refer to the output of another job.
    if task.restore.is_none() {
        return;
    }

    // Only its own tenant's jobs write to a stream. Naming all jobs would make a restart of thousands quadratic.
    let records: Vec<_> = if sinks.clone().all(is_stream) {
        state.jobs(&task.tenant).filter(|record| !record.status.is_terminal()).collect()
    } else {
        state.unfinished_jobs().map(|(_, record)| record).collect()
    };
    let running = records.into_iter().filter(|record| record.status != JobStatus::Cancelling);
    task.other_jobs = running.map(|record| record.submission.id).filter(|job| *job != task.attempt.job).collect();
}
