//! Builds a JobMaster's specification of its job, from the job's record and the files read for it.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_connector_api::{Delivery, SinkProperties};
use millrace_graph::{JobGraph, NodeKind};
use millrace_job_core::{
    AdoptionOptions, JobOptions, JobSpec, ParallelismBounds, RestartStrategy, StartFrom, StoredCheckpoint,
};
use millrace_metadata_core::JobRecord;
use millrace_protocol::{ComponentRef, TaskSettings};
use millrace_storage::StorageLocation;
use millrace_types::{Failure, TenantId};

use crate::error::DispatcherError;
use crate::job::run_settings::RunSettings;
use crate::job::stream_names::is_between_streams;
use crate::options::JobManagerOptions;
use crate::records::Records;
use crate::tenancy::folders;

/// Data that was read for a job.
pub(crate) struct JobInputs {
    pub(crate) graph: JobGraph,
    pub(crate) components: BTreeMap<String, ComponentRef>,
    /// The folder for its checkpoints.
    pub(crate) folder: StorageLocation,
    /// The savepoint or checkpoint that the run starts from.
    pub(crate) start_from: Option<StartFrom>,
    /// Its own checkpoints that can be restored, the newest last.
    pub(crate) restored: Vec<StoredCheckpoint>,
    /// The failure to report for a checkpoint that cannot be restored.
    pub(crate) lost: Option<Failure>,
}

/// Returns the specification of a recorded job for its JobMaster.
///
/// # Errors
/// If the options of its run do not fit this cluster, or it has used up its attempt numbers.
pub(crate) fn job_spec(
    options: &JobManagerOptions,
    records: &Records,
    (tenant, record): (&TenantId, &JobRecord),
    inputs: JobInputs,
) -> Result<JobSpec, DispatcherError> {
    let JobInputs { graph, components, folder, start_from, restored, lost } = inputs;
    let submission = &record.submission;
    let settings = RunSettings::parse(&submission.settings)?;
    let mut checkpoints = settings.checkpoint_options(options)?;
    // A checkpoint that completes after its transactions have expired would lose their records.
    checkpoints.progress_extends_timeout &= !has_sink(&graph, |sink| sink.transactions_expire);
    // Checkpoint ids continue from the id of the checkpoint that the job started from.
    let begun_at = start_from.as_ref().map_or(0, |start| start.from.checkpoint.id.0);
    // A job submitted to this leader has never run before, so none of its tasks can have survived an earlier leader.
    let is_new = submission.submitted_in == records.epoch;
    let next_attempt = record.highest_attempt.checked_add(u32::from(!is_new));
    let adoption = options.adoption_timeout_ms.filter(|_| !is_new);
    let failed_records = settings.failed_records.settings(&graph, checkpoints.interval_ms.is_some());
    let job_options = settings.job_options(options)?;
    let is_periodic = checkpoints.interval_ms.is_some();
    let repeats_output = repeats_output(options, &settings, &graph)?;
    let journals_rows = is_periodic && has_sink(&graph, |sink| sink.journals_rows);
    let has_at_least_once_sink = has_sink(&graph, |sink| sink.delivery == Delivery::AtLeastOnce);
    let commits_cheaply = is_periodic && !has_sink(&graph, has_costly_commits);
    let is_between_streams = is_between_streams(&graph);
    Ok(JobSpec {
        job: submission.id,
        tenant: tenant.clone(),
        name: submission.name.clone(),
        requirements: requirements(record, &graph),
        // Such a job records even its first attempts, which shows that it has begun.
        recorded_attempts: if is_new && repeats_output { Vec::new() } else { recorded_attempts(record, &graph) },
        boundedness: settings.runtime_mode.boundedness(&graph)?,
        graph: Arc::new(graph),
        components,
        graph_digest: submission.graph_digest,
        args: submission.args.clone(),
        env: submission.env.clone(),
        default_parallelism: submission.default_parallelism,
        first_attempt: next_attempt
            .ok_or_else(|| DispatcherError::Internal("the job has used up its attempt numbers".to_owned()))?,
        submitted_at: submission.submitted_at,
        adoption: adoption.map(|timeout_ms| AdoptionOptions { epoch: records.epoch, timeout_ms }),
        takeovers: record.takeovers.clone(),
        settings: TaskSettings {
            tenant: folders::settings(options, &records.state(), tenant, Some(submission.id)),
            failed_records,
            has_at_least_once_sink,
            ..settings.task_settings(options, &checkpoints, &folder)
        },
        checkpoints,
        restored,
        lost,
        start_from,
        recorded_checkpoint: record.highest_checkpoint.max(begun_at),
        options: JobOptions {
            repeats_output,
            journals_rows,
            commits_cheaply,
            is_between_streams,
            has_progressed: record.has_progressed,
            ..job_options
        },
    })
}

/// Returns whether a job would write output again if it started over, and its user has not asked for that.
pub(crate) fn repeats_output(
    options: &JobManagerOptions,
    settings: &RunSettings,
    graph: &JobGraph,
) -> Result<bool, DispatcherError> {
    Ok(settings.checkpoint_options(options)?.interval_ms.is_none()
        && settings.job_options(options)?.restart_strategy == RestartStrategy::None
        && has_sink(graph, |sink| sink.delivery.keeps_partial_output()))
}

fn has_costly_commits(sink: SinkProperties) -> bool {
    matches!(sink.delivery, Delivery::ExactlyOnce | Delivery::ExactlyOnceWithCheckpoints) && !sink.commits_cheaply
}

fn has_sink(graph: &JobGraph, is_wanted: impl Fn(SinkProperties) -> bool) -> bool {
    graph.vertices.iter().flat_map(|vertex| &vertex.nodes).any(|(_, node)| match &node.kind {
        NodeKind::NativeSink(connector) => {
            millrace_connector_registry::sink(connector).is_ok_and(|sink| is_wanted(sink.properties()))
        }
        _ => false,
    })
}

/// Returns the last attempt number of each vertex.
fn recorded_attempts(record: &JobRecord, graph: &JobGraph) -> Vec<u32> {
    let recorded = record.attempts.iter().copied().chain(std::iter::repeat(0));
    recorded.take(graph.vertices.len()).collect()
}

/// Returns the parallelism that the user required, if it still fits the graph's vertices.
fn requirements(record: &JobRecord, graph: &JobGraph) -> Option<Vec<ParallelismBounds>> {
    let recorded = record.requirements.iter().map(|(lower, upper)| ParallelismBounds { lower: *lower, upper: *upper });
    Some(recorded.collect::<Vec<_>>()).filter(|bounds| bounds.len() == graph.vertices.len())
}
