//! The accumulators of jobs, vertices and subtasks.
//!
//! Running tasks are asked for their values. The values of an ended task come from its last report. Accumulators with
//! the same name are merged over all subtasks and operators. If two kinds share a name, both are shown.

mod java;

use std::collections::BTreeMap;

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::State;
use millrace_jobmanager::{ClusterStats, JobInfo, TenantDispatcher, data_warnings};
use millrace_protocol::{DataCounts, TableState, TableStatus};
use millrace_rest_api::{
    AttemptAccumulators, DataWarning, JobAccumulators, MirroredState, MirroredTable, SubtaskAccumulators,
    SubtasksAccumulators, UserAccumulator, VertexAccumulators,
};
use millrace_types::{Accumulated, Accumulators, AttemptId, NodeId};
use schemars::JsonSchema;
use serde::Deserialize;

use crate::error::RestError;
use crate::jobs::job_of;
use crate::metrics::task::Subject;
use crate::metrics::{Tasks, vertex_index};
use crate::openapi::get;
use crate::path::{Path, Query, path_parameter};
use crate::state::RestState;
use crate::stats::endpoint;
use crate::tenant::{Tenant, VIEWER};

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/jobs/{jobid}/accumulators", get(VIEWER, job, "Get the accumulators of a job"))
        .api_route(
            "/jobs/{jobid}/vertices/{vertexid}/accumulators",
            get(VIEWER, vertex, "Get the accumulators of a vertex"),
        )
        .api_route(
            "/jobs/{jobid}/vertices/{vertexid}/subtasks/accumulators",
            get(VIEWER, subtasks, "Get the accumulators of each subtask"),
        )
        .api_route(
            "/jobs/{jobid}/vertices/{vertexid}/subtasks/{subtaskindex}/attempts/{attempt}/accumulators",
            get(VIEWER, attempt, "Get the accumulators of an attempt of a subtask"),
        )
}

type Answer<T> = Result<Json<T>, RestError>;

/// Merged values of accumulators, by name and kind.
#[derive(Debug, Default)]
struct Merged(BTreeMap<(String, &'static str), Accumulated>);

impl Merged {
    fn add(&mut self, accumulators: &Accumulators) {
        for (name, added) in accumulators.iter() {
            let present = self.0.entry((name.to_owned(), added.kind()));
            present.and_modify(|present| *present = present.merged(added)).or_insert(added);
        }
    }

    /// Adds the accumulators of a subtask's current attempt.
    fn add_subtask(&mut self, subject: &Subject<'_>) {
        for (_, accumulators) in by_operator(subject) {
            self.add(accumulators);
        }
    }

    /// Returns the accumulators for display.
    fn shown(&self) -> Vec<UserAccumulator> {
        let shown = self.0.iter().map(|((name, kind), value)| UserAccumulator {
            name: name.clone(),
            kind: (*kind).to_owned(),
            value: java::text(*value),
        });
        shown.collect()
    }

    /// Returns the accumulators as Flink's clients read them. A name that is used for two kinds has no single value and
    /// is left out.
    fn serialized(&self) -> BTreeMap<String, String> {
        let is_one = |name: &String| self.0.keys().filter(|(other, _)| other == name).count() == 1;
        let of_one_kind = self.0.iter().filter(|((name, _), _)| is_one(name));
        of_one_kind.map(|((name, _), value)| (name.clone(), java::serialized(*value))).collect()
    }
}

/// Returns the accumulators of each operator in a subtask's current attempt.
fn by_operator<'a>(subject: &Subject<'a>) -> Vec<(NodeId, &'a Accumulators)> {
    match subject.detail {
        Some(detail) => detail.operators.iter().map(|operator| (operator.node, &operator.accumulators)).collect(),
        None => subject.subtask.accumulators.iter().map(|(node, accumulators)| (*node, accumulators)).collect(),
    }
}

/// Returns a job and the latest metrics of its tasks. Reads the job after the metrics, so that a task that ends in
/// between appears as ended.
async fn look(
    state: &RestState,
    tenant: &TenantDispatcher,
    id: &str,
) -> Result<(JobInfo, std::sync::Arc<ClusterStats>), RestError> {
    // Checks first that the job exists, so that unknown ids cause no requests to TaskManagers.
    job_of(tenant, id)?;
    let stats = state.services.dispatcher.cluster_stats().await;
    Ok((job_of(tenant, id)?, stats))
}

/// Returns the final accumulators of a job that has ended, as Flink's clients read them.
pub(crate) fn results(job: &JobInfo) -> BTreeMap<String, String> {
    let mut merged = Merged::default();
    let subtasks = job.view.vertices.iter().flat_map(|vertex| &vertex.subtasks);
    subtasks.flat_map(|subtask| subtask.accumulators.values()).for_each(|accumulators| merged.add(accumulators));
    merged.serialized()
}

/// Query parameters for a job's accumulators.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct JobQuery {
    /// Whether to also return the values as serialized Java objects, for Flink's clients.
    #[serde(rename = "includeSerializedValue", default)]
    serialized: bool,
}

/// `GET /jobs/:id/accumulators`.
async fn job(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    Path(id): Path<String>,
    Query(query): Query<JobQuery>,
) -> Answer<JobAccumulators> {
    of_job(&state, &tenant, &id, query.serialized).await.map(Json)
}

pub(crate) async fn of_job(
    state: &RestState,
    tenant: &TenantDispatcher,
    id: &str,
    is_serialized: bool,
) -> Result<JobAccumulators, RestError> {
    let (job, stats) = look(state, tenant, id).await?;
    let mut merged = Merged::default();
    for_each_operator(&job, &stats, |_, accumulators| merged.add(accumulators));

    Ok(JobAccumulators {
        data_warnings: data_warnings_of(&job, &stats),
        mirrored_tables: stats.tables(&job.view).into_iter().map(mirrored_table).collect(),
        job_accumulators: Vec::new(),
        user_task_accumulators: merged.shown(),
        serialized_user_task_accumulators: if is_serialized { merged.serialized() } else { BTreeMap::new() },
    })
}

pub(crate) fn data_warnings_of(job: &JobInfo, stats: &ClusterStats) -> Vec<DataWarning> {
    let mut counts: BTreeMap<NodeId, DataCounts> = BTreeMap::new();
    for_each_operator(job, stats, |node, accumulators| counts.entry(node).or_default().add_accumulators(accumulators));
    data_warnings(counts.into_values())
}

/// Visits the accumulators of each operator in each subtask.
fn for_each_operator(job: &JobInfo, stats: &ClusterStats, mut visit: impl FnMut(NodeId, &Accumulators)) {
    for vertex in 0..job.view.graph.vertices.len() {
        let tasks = Tasks::new(job, stats, vertex);
        for (node, accumulators) in tasks.iter().flat_map(Tasks::subjects).flat_map(|subject| by_operator(&subject)) {
            visit(node, accumulators);
        }
    }
}

fn mirrored_table((name, status): (&str, TableStatus)) -> MirroredTable {
    let state = match status.state {
        TableState::Snapshotting => MirroredState::Snapshotting,
        TableState::Streaming => MirroredState::Streaming,
        TableState::Paused => MirroredState::Paused,
    };
    MirroredTable { name: name.to_owned(), state, detail: status.detail }
}

/// `GET /jobs/:id/vertices/:vertex/accumulators`.
async fn vertex(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    Path((id, vertex)): Path<(String, String)>,
) -> Answer<VertexAccumulators> {
    let (job, stats) = look(&state, &tenant, &id).await?;
    let index = vertex_index(&job, &vertex)?;
    let mut merged = Merged::default();
    let tasks = Tasks::new(&job, &stats, index);
    tasks.iter().flat_map(Tasks::subjects).for_each(|subject| merged.add_subtask(&subject));
    let id = job.view.graph.vertices[index].id.to_string();
    Ok(Json(VertexAccumulators { id, user_accumulators: merged.shown() }))
}

/// `GET /jobs/:id/vertices/:vertex/subtasks/accumulators`.
async fn subtasks(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    Path((id, vertex)): Path<(String, String)>,
) -> Answer<SubtasksAccumulators> {
    let (job, stats) = look(&state, &tenant, &id).await?;
    let index = vertex_index(&job, &vertex)?;
    let tasks = Tasks::new(&job, &stats, index);
    let subtasks = tasks.iter().flat_map(Tasks::subjects).map(|subject| {
        let mut merged = Merged::default();
        merged.add_subtask(&subject);
        SubtaskAccumulators {
            subtask: subject.attempt.subtask,
            attempt: subject.attempt.attempt,
            endpoint: endpoint(subject.subtask.task_manager.as_ref()),
            user_accumulators: merged.shown(),
        }
    });
    let vertex = &job.view.graph.vertices[index];
    let id = vertex.id.to_string();
    let parallelism = vertex.parallelism;
    Ok(Json(SubtasksAccumulators { id, parallelism, subtasks: subtasks.collect() }))
}

/// `GET /jobs/:id/vertices/:vertex/subtasks/:index/attempts/:attempt/accumulators`.
async fn attempt(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    Path((id, vertex, subtask, attempt)): Path<(String, String, String, String)>,
) -> Answer<AttemptAccumulators> {
    let (job, stats) = look(&state, &tenant, &id).await?;
    let index = vertex_index(&job, &vertex)?;
    let (subtask, attempt): (u32, u32) =
        (path_parameter("subtaskindex", &subtask)?, path_parameter("attempt", &attempt)?);
    let tasks = Tasks::new(&job, &stats, index);
    let subject = tasks.iter().flat_map(Tasks::subjects).find(|subject| subject.attempt.subtask == subtask);
    let subject =
        subject.ok_or_else(|| RestError::not_found(format!("Invalid subtask index for vertex: {subtask}")))?;
    let present = subject.subtask.attempt;
    let found = subject.subtask.attempt(attempt).ok_or_else(|| {
        RestError::not_found(format!(
            "Could not find execution {attempt} of subtask {subtask}: the current attempt is {present}"
        ))
    })?;
    let mut merged = Merged::default();
    if attempt == present {
        merged.add_subtask(&subject);
    } else {
        found.accumulators.values().for_each(|accumulators| merged.add(accumulators));
    }
    let id = AttemptId { attempt, ..subject.attempt }.to_string();
    Ok(Json(AttemptAccumulators { subtask, attempt, id, user_accumulators: merged.shown() }))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn those_of_a_name_are_one_unless_their_kinds_differ() {
        let mut merged = Merged::default();
        for (late, other) in [(1, Accumulated::DoubleCounter(0.5)), (2, Accumulated::LongCounter(7))] {
            let mut accumulators = Accumulators::default();
            accumulators.add("late", Accumulated::LongCounter(late)).unwrap();
            accumulators.add("other", other).unwrap();
            merged.add(&accumulators);
        }
        let shown: Vec<_> = merged.shown().into_iter().map(|one| (one.name, one.kind, one.value)).collect();
        let expected = [("late", "LongCounter", "3"), ("other", "DoubleCounter", "0.5"), ("other", "LongCounter", "7")];
        assert_eq!(shown, expected.map(|(name, kind, value)| (name.to_owned(), kind.to_owned(), value.to_owned())));
        assert_eq!(merged.serialized().into_keys().collect::<Vec<_>>(), ["late"]);
    }
}
