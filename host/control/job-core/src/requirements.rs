//! Flink's resource requirements: the user's bounds on the parallelism of each vertex. The job waits until it has slots
//! for the lower bounds. It runs at the upper bounds if there are enough slots.
//!
//! Invariant: requirements that pass [`check_requirements`] name every vertex of the job, in the order of its graph.

use std::collections::BTreeMap;

use millrace_graph::JobGraph;
use millrace_types::{MAX_PARALLELISM_PER_VERTEX, VertexId};
use serde::{Deserialize, Serialize};

use crate::counted::counted;

/// Bounds of a vertex's number of subtasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ParallelismBounds {
    /// Lower bound: with fewer subtasks the job waits for slots.
    pub lower: u32,
    /// Upper bound: the number of subtasks if there are enough slots.
    pub upper: u32,
}

/// Reason why requirements are refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RequirementsError {
    /// A vertex is missing.
    #[error("the vertex {id} (\"{name}\") is missing: specify every vertex of the job")]
    Missing {
        /// Id of the missing vertex.
        id: VertexId,
        name: String,
    },
    /// The job does not have this vertex.
    #[error("the job has no vertex {0}")]
    Unknown(VertexId),
    /// The bounds contradict each other or the vertex.
    #[error("the parallelism of \"{name}\" cannot be set to the range {lower} to {upper}: {what}")]
    Bounds {
        /// Name of the vertex.
        name: String,
        /// Stated lower bound.
        lower: i64,
        /// Stated upper bound.
        upper: i64,
        /// Description of the problem.
        what: String,
    },
}

/// Validates a user's requirements against the job's current graph.
///
/// # Errors
/// The first problem found.
pub fn check_requirements(
    graph: &JobGraph,
    stated: &BTreeMap<VertexId, (i64, i64)>,
) -> Result<Vec<ParallelismBounds>, RequirementsError> {
    let known = |id: &VertexId| graph.vertices.iter().any(|vertex| vertex.id == *id);
    if let Some(unknown) = stated.keys().find(|id| !known(id)) {
        return Err(RequirementsError::Unknown(*unknown));
    }
    let bounds = |vertex: &millrace_graph::JobVertex| {
        let missing = || RequirementsError::Missing { id: vertex.id, name: vertex.name.clone() };
        let (lower, upper) = *stated.get(&vertex.id).ok_or_else(missing)?;
        let most = vertex.max_parallelism.min(MAX_PARALLELISM_PER_VERTEX);
        let wrong = |what: String| RequirementsError::Bounds { name: vertex.name.clone(), lower, upper, what };
        if lower < 1 || lower > upper {
            return Err(wrong("write a lower bound of at least 1 that is no more than the upper bound".to_owned()));
        }
        let upper = u32::try_from(upper).ok().filter(|upper| *upper <= most);
        let lower = u32::try_from(lower).ok();
        match (lower, upper) {
            (Some(lower), Some(upper)) => Ok(ParallelismBounds { lower, upper }),
            _ => Err(wrong(format!("the maximum is {}", counted(most, "subtask")))),
        }
    };
    graph.vertices.iter().map(bounds).collect()
}
