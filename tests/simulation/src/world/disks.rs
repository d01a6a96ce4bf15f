//! Lost disks, as the cores see them. The metadata store is one `MetadataState` here: Raft is not simulated.

use millrace_metadata_core::{CatchUp, Command, MetadataState};
use millrace_types::LeaderEpoch;

use super::releases::through_codec;
use super::{World, tenant};
use crate::milestone::Milestone;
use crate::oracle::Doubt;

/// How many numbers a leader skips when it catches up, as in `jobmanager/src/leadership/ledger`.
const SKIPPED_ATTEMPTS: u32 = 10_000;
const SKIPPED_CHECKPOINTS: u64 = 100_000;
const SKIPPED_EPOCHS: u64 = 1_000;

impl World {
    /// Takes the disk from under a running TaskManager, with the state and the sealed segments of its tasks.
    pub(crate) fn lose_disk(&mut self, number: u32) {
        if self.with_task_manager(number, |task_manager, _| task_manager.lose_disk()) == Some(true) {
            self.reach(Milestone::DiskLost);
        }
    }

    /// Lets a TaskManager forget its slots and tasks, but not its id and its connection. Only its heartbeats tell.
    pub(crate) fn lose_slots(&mut self, number: u32) {
        let Some(facts) = self.task_managers.get(&number).map(|task_manager| task_manager.facts()) else { return };
        if !facts.is_empty() {
            self.reach(Milestone::SlotsLost);
        }
        self.oracle.ended(facts, Doubt::Crashed);
        self.with_task_manager(number, |task_manager, env| task_manager.forget_slots(env));
    }

    /// Ends the leader. The next one had lost its disk, and has only the state that another member has sent it.
    pub(crate) fn wipe_job_manager(&mut self) {
        self.crash_job_manager(true);
        self.metadata = through_codec(self.leaders_release(), &self.metadata, MetadataState::migrated);
        self.reach(Milestone::MetadataCopied);
    }

    /// Loses all members, and goes on from the backup. The job's record comes from the ledger in the shared storage,
    /// which is never behind here. The old tasks keep running.
    pub(crate) fn restore_backup(&mut self) {
        let Some(backup) = self.backup.take() else { return };
        self.crash_job_manager(true);
        let record = self.metadata.job(&tenant(), self.job.id).filter(|record| !record.status.is_terminal());
        let Some(mut record) = record.map(|record| Box::new((**record).clone())) else { return };
        record.highest_attempt += SKIPPED_ATTEMPTS;
        record.attempts = vec![record.highest_attempt; self.job.graph.vertices.len()];
        record.highest_checkpoint += SKIPPED_CHECKPOINTS;
        let epoch = LeaderEpoch(self.metadata.epoch().0 + SKIPPED_EPOCHS);
        self.metadata = through_codec(self.leaders_release(), &backup, MetadataState::migrated);
        for step in [CatchUp::Job { tenant: tenant(), record }, CatchUp::Epoch(epoch)] {
            let applied = self.metadata.apply(Command::CatchUp(step));
            assert!(applied.is_ok(), "the restored metadata does not catch up: {applied:?}");
        }
        self.reach(Milestone::BackupRestored);
    }
}
