//! Invariants between steps, checked in debug builds and simulations.

use super::coordinator::{Coordinator, Retained, Stage};
use crate::job::Job;

impl Coordinator {
    /// Checks the invariants that hold between steps.
    ///
    /// # Errors
    /// The invariant that is violated: a bug.
    pub(crate) fn check(&self, job: &Job) -> Result<(), String> {
        let unsettled = self.pending.values().filter(|pending| pending.is_unsettled()).count();
        if unsettled > 1 {
            return Err(format!("{unsettled} pointers are being written"));
        }
        if let Some(id) = self.pending.keys().find(|id| !self.ids.was_used(**id)) {
            return Err(format!("checkpoint {id} has an id that was not given out"));
        }
        if !self.retained.is_sorted_by(|one, other| one.id() < other.id()) {
            return Err(format!("retained: {:?}", self.retained.iter().map(Retained::id).collect::<Vec<_>>()));
        }
        let barriers = self.pending.values().filter(|pending| pending.is_upgrade()).count();
        if barriers != usize::from(self.upgrade_is_taken()) || (barriers > 0 && self.pending.len() > 1) {
            return Err(format!("{barriers} upgrades among {} checkpoints in progress", self.pending.len()));
        }
        for (id, pending) in &self.pending {
            let collecting = matches!(pending.stage, Stage::Collecting);
            if collecting == pending.awaited.is_empty() {
                return Err(format!("checkpoint {id} waits for {} tasks", pending.awaited.len()));
            }
            if let Some(task) = pending.awaited.iter().find(|task| job.subtask(**task).state.is_terminal()) {
                return Err(format!("checkpoint {id} waits for {}, which has ended", job.task_name(*task)));
            }
            if !job.is_running() && !pending.is_unsettled() {
                return Err(format!("checkpoint {id} is still pending while tasks are stopped"));
            }
        }
        if job.view.checkpoints.counts.in_progress != self.pending.len() as u64 {
            return Err(format!("{} checkpoints are shown to be in progress", job.view.checkpoints.counts.in_progress));
        }
        Ok(())
    }
}
