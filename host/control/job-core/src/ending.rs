//! Ends a job: releases its slots, persists the terminal status, then reports it. The status becomes visible only after
//! the write is durable.

use millrace_types::JobStatus;

use crate::core::JobCore;
use crate::dropped::DropReason;
use crate::event::{Command, WriteId};
use crate::phase::Phase;
use crate::rescales::RescaleEnd;
use crate::view::JobView;

impl JobCore {
    /// Reacts to tasks that have ended: the job may end or restart.
    pub(crate) fn tasks_ended(&mut self, out: &mut Vec<Command>) {
        self.wait_if_stopped(out);
        self.end_if_all_ended(out);
    }

    /// Starts to end the job if all its tasks have ended.
    pub(crate) fn end_if_all_ended(&mut self, out: &mut Vec<Command>) {
        if self.job.unfinished > 0 || self.coordinator.end_waits(&self.job) {
            return;
        }
        let status = match (&self.job.phase, self.job.view.status) {
            (Phase::Running, _) => JobStatus::Finished,
            (Phase::Stopping(_), JobStatus::Cancelling) => JobStatus::Canceled,
            (Phase::Stopping(_), _) => JobStatus::Failed,
            _ => return,
        };
        assert!(self.job.unfinished_tasks().is_empty(), "the number of unfinished tasks is wrong");
        if status == JobStatus::Finished {
            self.job.end_rescale(RescaleEnd::JobFinished);
            self.coordinator.give_up_checkpoints(&mut self.job, "the job has finished", out);
            out.push(Command::RequestSlots { count: 0 });
        }
        let slots = self.slots.drain();
        if !slots.is_empty() {
            out.push(Command::ReleaseSlots { slots });
        }
        self.coordinator.show_what_is_left(&mut self.job, status);
        let mut view = Box::new(self.job.view.clone());
        view.enter(status, self.job.now);
        let write = self.persist(status, view.clone(), out);
        self.change_phase(Phase::Persisting { view, write: Ok(write) });
    }

    fn persist(&mut self, status: JobStatus, view: Box<JobView>, out: &mut Vec<Command>) -> WriteId {
        let write = self.job.next_write();
        out.push(Command::PersistStatus { write, status, view });
        write
    }

    pub(crate) fn metadata_written(&mut self, written: WriteId, out: &mut Vec<Command>) {
        if self.coordinator.ids_written(written) || self.coordinator.pointer_written(&mut self.job, written, out) {
            return;
        }
        if self.attempts.written(written) {
            if self.job.is_ongoing() {
                self.attempts.record(&mut self.job, out);
                self.deploy_if_ready(out);
            }
            return;
        }
        let Phase::Persisting { view, write: Ok(write) } = &self.job.phase else {
            return self.job.drop_message(DropReason::AlreadyAnswered);
        };
        if *write != written {
            return self.job.drop_message(DropReason::AlreadyAnswered);
        }
        let status = view.status;
        // Keep the current counts of dropped messages: the persisted view has older ones.
        let dropped = std::mem::take(&mut self.job.view.dropped);
        self.job.view = JobView { dropped, ..(**view).clone() };
        self.change_phase(Phase::Ended);
        self.coordinator.leave_checkpoints(&self.job, status, out);
        out.push(Command::JobEnded { status });
    }

    pub(crate) fn metadata_write_failed(&mut self, failed: WriteId, out: &mut Vec<Command>) {
        if self.attempts.write_failed(&self.job, failed)
            || self.coordinator.ids_write_failed(&self.job, failed)
            || self.coordinator.pointer_write_failed(failed, out)
        {
            return;
        }
        let retry_at = self.job.now.plus_ms(self.job.spec.options.persist_retry_ms);
        match &mut self.job.phase {
            Phase::Persisting { write, .. } if *write == Ok(failed) => *write = Err(retry_at),
            _ => self.job.drop_message(DropReason::AlreadyAnswered),
        }
    }

    pub(crate) fn persisting_deadline(&mut self, out: &mut Vec<Command>) {
        let Phase::Persisting { view, write: Err(retry_at) } = &self.job.phase else { return };
        if self.job.now < *retry_at {
            return;
        }
        let view = view.clone();
        let write = self.persist(view.status, view.clone(), out);
        self.change_phase(Phase::Persisting { view, write: Ok(write) });
    }
}
