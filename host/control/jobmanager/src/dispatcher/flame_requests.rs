//! Requests for flame graphs.

use millrace_types::{JobId, TaskManagerId, VertexId};

use crate::dispatcher::TenantDispatcher;
use crate::error::DispatcherError;
use crate::job::views::live_tasks;
use crate::monitoring::flame_graphs::{FlameGraph, sample};

impl TenantDispatcher {
    /// Returns the flame graph of a vertex. Starts sampling if there are no fresh samples; the client then polls for
    /// the result.
    ///
    /// # Errors
    /// If there is no such job or vertex.
    pub fn flame_graph(&self, job: JobId, vertex: VertexId) -> Result<FlameGraph, DispatcherError> {
        let found = self.job(job)?;
        let key = (job, found.record.submission.submitted_at, vertex);
        let view = found.view;
        if view.graph.vertex_index(vertex).is_none() {
            return Err(DispatcherError::NotFound(format!("JobVertex {vertex} not found")));
        }
        let options = self.services.options.flame_graphs;
        if !options.enabled {
            return Ok(FlameGraph::Disabled);
        }
        let mut task_managers: Vec<TaskManagerId> =
            live_tasks(&view).into_iter().filter(|(attempt, _)| attempt.vertex == vertex).map(|(_, at)| at).collect();
        task_managers.sort();
        task_managers.dedup();
        if task_managers.is_empty() {
            return Ok(FlameGraph::Terminated);
        }
        let (graph, begin) = self.services.monitoring.flame_graphs.look(key, &options);
        if begin {
            let services = self.services.clone();
            self.services.runtime.spawn(async move {
                let subtasks = sample(&services.gateways, options, &task_managers, job, vertex).await;
                services.monitoring.flame_graphs.taken(key, subtasks);
            });
        }
        Ok(graph)
    }
}
