//! Keeps the job's tables in all its checkpoints, although a task that has finished takes part in none.
//!
//! A task that stores a table ends when it hears that its last checkpoint is complete. It hears that only when all other
//! tasks have ended their input too. Invariant: a checkpoint has every subtask of every table, and marks none as finished.

use std::collections::BTreeMap;

use millrace_types::SnapshotKind;

use super::completed::OperatorState;
use super::coordinator::{Coordinator, Pending};
use crate::job::Job;
use crate::task::Task;

impl Job {
    pub(crate) fn keeps_table(&self, task: Task) -> bool {
        self.spec.graph.vertices[task.vertex].keeps_table()
    }
}

impl Pending {
    /// Returns whether the tasks that store tables have to go on after this checkpoint, even if their input has ended.
    pub(super) fn needs_tables_later(&self) -> bool {
        let stops = matches!(self.barrier.kind, SnapshotKind::Savepoint { stop: true } | SnapshotKind::Move);
        !stops && !self.acknowledged.values().all(|taken| taken.snapshot.finished)
    }
}

impl Coordinator {
    /// Adds the rows of the tasks that have finished. That happens if another region fails at the very end of the job.
    pub(super) fn keep_tables(
        &self,
        job: &Job,
        pending: &Pending,
        operators: &mut BTreeMap<String, OperatorState>,
    ) -> Result<(), &'static str> {
        let newest = self.retained.last().map(|newest| &newest.stored.checkpoint);
        // A savepoint needs files of its own.
        let newest = newest.filter(|newest| newest.folder.is_none() && pending.is_checkpoint());
        for (at, vertex) in job.spec.graph.vertices.iter().enumerate().filter(|(_, vertex)| vertex.keeps_table()) {
            for (_, node) in &vertex.nodes {
                let Some(state) = operators.get_mut(&node.uid) else { continue };
                state.finished.clear();
                let earlier = newest.and_then(|newest| newest.operators.get(&node.uid));
                let earlier = earlier.filter(|earlier| earlier.parallelism == vertex.parallelism);
                for task in pending.finished.iter().filter(|task| task.vertex == at) {
                    let rows = earlier.and_then(|earlier| earlier.subtasks.get(&task.subtask));
                    let rows =
                        rows.ok_or("the job is finishing, and only its final checkpoint will contain its tables")?;
                    state.subtasks.insert(task.subtask, rows.clone());
                }
            }
        }
        Ok(())
    }
}
