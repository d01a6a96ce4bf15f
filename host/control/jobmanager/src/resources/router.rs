//! Routes messages from TaskManagers to the ResourceManager or to the JobMaster that they concern.

use std::collections::BTreeMap;

use millrace_job_core::Input as JobInput;
use millrace_protocol::{TaskManagerHeartbeat, ToJobManager};
use millrace_resource_core::Input as ResourceInput;
use millrace_types::AttemptId;

use crate::job::registry::JobRegistry;
use crate::job_master::inbox::MasterInput;
use crate::monitoring::job_logs::JobLogs;
use crate::monitoring::metering::Meters;
use crate::resources::resource_manager::ResourceManager;

/// Delivers a message to its receiver. The messages of one TaskManager are routed one after the other, so that they
/// stay in order.
pub(crate) async fn route(
    message: ToJobManager,
    resources: &ResourceManager,
    jobs: &JobRegistry,
    meters: &Meters,
    logs: &JobLogs,
) {
    match message {
        ToJobManager::Register(registration) => resources.send(ResourceInput::Registered(registration)).await,
        ToJobManager::Present(presence) => {
            let job = presence.job;
            let slots = presence.slots.clone();
            let has_master = match jobs.master(job) {
                Some(master) => master.send(JobInput::Present(presence)).await,
                None => false,
            };
            if !has_master {
                // The job has ended: no JobMaster would stop its tasks and release its slots.
                resources.send(ResourceInput::SlotsReleased { slots }).await;
            }
        }
        ToJobManager::Heartbeat(mut heartbeat) => {
            logs.add(&std::mem::take(&mut heartbeat.logs));
            deliver_stats(&heartbeat, jobs).await;
            resources.send(ResourceInput::Heartbeat(heartbeat)).await;
        }
        ToJobManager::Draining { id, draining } => {
            tracing::info!(task_manager = %id, ?draining, "a TaskManager started or stopped draining");
            resources.send(ResourceInput::Draining { task_manager: id, draining }).await;
        }
        ToJobManager::SlotFreed { slot, allocation } => {
            resources.send(ResourceInput::SlotFreed { slot, allocation }).await;
        }
        ToJobManager::OfferSlots { job, slots } => match jobs.master(job) {
            Some(master) => drop(master.send(JobInput::SlotsOffered(slots)).await),
            None => tracing::debug!(%job, "slots were offered to an unknown job"),
        },
        ToJobManager::TaskReport(report) => send_to_job(jobs, report.attempt, JobInput::TaskReported(report)).await,
        ToJobManager::SplitRequest(request) => {
            send_to_job(jobs, request.attempt, JobInput::SplitRequested(request)).await
        }
        ToJobManager::CheckpointAcknowledged(acknowledged) => {
            send_to_job(jobs, acknowledged.attempt, JobInput::CheckpointAcknowledged(acknowledged)).await;
        }
        ToJobManager::CheckpointDeclined(declined) => {
            send_to_job(jobs, declined.attempt, JobInput::CheckpointDeclined(declined)).await;
        }
        ToJobManager::WatermarkReached { attempt, node, watermark } => {
            send_to_job(jobs, attempt, JobInput::WatermarkReached { attempt, node, watermark }).await;
        }
        ToJobManager::AwaitingCheckpoint { attempt } => {
            send_to_job(jobs, attempt, JobInput::AwaitingCheckpoint { attempt }).await;
        }
        ToJobManager::CaughtUp { attempt } => send_to_job(jobs, attempt, JobInput::CaughtUp { attempt }).await,
        ToJobManager::OutputPending { attempt, after } => {
            send_to_job(jobs, attempt, JobInput::OutputPending { attempt, after }).await;
        }
        ToJobManager::UpgradeAnswered(answer) => {
            send_to_job(jobs, answer.attempt, JobInput::UpgradeAnswered(answer)).await
        }
        ToJobManager::Used(used) => meters.add(used),
        ToJobManager::Collected(rows) => {
            if let Some(master) = jobs.master(rows.attempt.job) {
                master.deliver(MasterInput::Collected(rows)).await;
            }
        }
    }
}

/// Delivers a task's message to its JobMaster, unless the job has ended.
async fn send_to_job(jobs: &JobRegistry, from: AttemptId, input: JobInput) {
    if let Some(master) = jobs.master(from.job) {
        master.send(input).await;
    }
}

/// Delivers the metrics of tasks to the JobMasters of their jobs.
async fn deliver_stats(heartbeat: &TaskManagerHeartbeat, jobs: &JobRegistry) {
    let mut by_job = BTreeMap::<_, Vec<_>>::new();
    for (attempt, stats) in &heartbeat.stats {
        by_job.entry(attempt.job).or_default().push((*attempt, *stats));
    }
    for (job, stats) in by_job {
        if let Some(master) = jobs.master(job) {
            master.send(JobInput::StatsUpdated(stats)).await;
        }
    }
}
