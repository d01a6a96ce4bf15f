//! Tells a slow job from one that is stuck, and gives the slow one more time.

use millrace_protocol::TaskStats;

use super::coordinator::Coordinator;
use super::upgrade::UpgradeStage;
use crate::job::Job;
use crate::task::Task;

/// Follows an error about a timeout that has passed although the job was making progress.
pub(crate) const STILL_WORKING: &str =
    "The job was slow but still working: raise the timeout, or send slow requests with `lookup`";

impl Coordinator {
    /// Restarts the timeout of whatever waits for a task, if two of its reports show that it is working its way there.
    pub(crate) fn note_progress(&mut self, job: &mut Job, task: Task, earlier: &TaskStats, later: &TaskStats) {
        if later.work_done > earlier.work_done {
            self.pace.note_work();
        }
        if !is_working_off_input(earlier, later) {
            return;
        }

        // A task that has passed the barrier only uploads its state, and its other work says nothing about that.
        let waiting = self.pending.iter_mut().filter(|(id, _)| id.0 > later.last_barrier);
        let mut deadlines: Vec<_> =
            waiting.filter(|(_, pending)| pending.awaited.contains(&task)).map(|(_, it)| &mut it.deadline).collect();
        if let Some(UpgradeStage::Asking { awaited, deadline }) =
            self.upgrade.as_mut().map(|upgrade| &mut upgrade.stage)
            && awaited.contains(&task)
        {
            deadlines.push(deadline);
        }
        if deadlines.is_empty() {
            return;
        }

        job.checkpoints_view().progressed_at = Some(job.now);
        let options = &job.spec.checkpoints;
        if options.progress_extends_timeout {
            deadlines.into_iter().for_each(|deadline| *deadline = job.now.plus_ms(options.timeout_ms));
        }
    }
}

/// A task that is mostly idle only waits for another one, even if its timers keep firing.
fn is_working_off_input(earlier: &TaskStats, later: &TaskStats) -> bool {
    let occupied_ms = |stats: &TaskStats| stats.busy_ms.saturating_add(stats.backpressured_ms);
    let was_mostly_occupied =
        occupied_ms(later).saturating_sub(occupied_ms(earlier)) > later.idle_ms.saturating_sub(earlier.idle_ms);
    later.work_done > earlier.work_done && was_mostly_occupied
}
