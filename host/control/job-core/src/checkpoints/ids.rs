//! Checkpoint ids. They are reserved in blocks, and a block is recorded before any of its ids is used, so that no two
//! leaders use the same id.
//!
//! Invariant: every used id is recorded, and ids only grow.

use super::coordinator::Coordinator;
use super::id_block::BLOCK;
use crate::event::{Command, WriteId};
use crate::job::Job;

impl Coordinator {
    /// Records ids before they are needed, unless enough are recorded or a write is in progress.
    pub(crate) fn reserve_ids(&mut self, job: &mut Job, out: &mut Vec<Command>) {
        let wanted = job.spec.checkpoints.interval_ms.is_some() || !self.requests.is_empty();
        let wanted = wanted || self.upgrade_is_due() || self.moving.is_wanted;
        let due = self.ids.write.is_none_or(|(_, write)| write.is_err_and(|at| at <= job.now));
        if wanted && due && job.is_ongoing() && self.ids.is_low() {
            let write = job.next_write();
            let upto = self.ids.next.saturating_add(BLOCK - 1);
            self.ids.write = Some((upto, Ok(write)));
            out.push(Command::ReserveCheckpointIds { write, upto });
        }
    }

    /// Handles the completion of a write. Returns whether it was a write of ids.
    pub(crate) fn ids_written(&mut self, written: WriteId) -> bool {
        let ids = &mut self.ids;
        match ids.write {
            Some((upto, Ok(write))) if write == written => {
                ids.recorded = ids.recorded.max(upto);
                ids.write = None;
                true
            }
            _ => false,
        }
    }

    /// Handles a failed write. Returns whether it was a write of ids.
    pub(crate) fn ids_write_failed(&mut self, job: &Job, failed: WriteId) -> bool {
        let retry_at = job.now.plus_ms(job.spec.options.persist_retry_ms);
        match &mut self.ids.write {
            Some((_, write)) if *write == Ok(failed) => {
                *write = Err(retry_at);
                true
            }
            _ => false,
        }
    }
}
