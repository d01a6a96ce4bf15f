//! Deletes what a tenant's jobs have left: kept checkpoints that have expired, and the files of interrupted work.
//!
//! Invariant: the tenant's clocks decide, so nothing is deleted during a suspension.

use std::time::Duration;

use millrace_job_core::CheckpointStatus;
use millrace_storage::StorageLocation;
use millrace_types::Timestamp;

use crate::checkpoints::checkpoint_files;
use crate::clock;
use crate::dispatcher::TenantDispatcher;
use crate::error::DispatcherError;
use crate::tenancy::kept::{Note, Notes};
use crate::tenancy::savepoint_list::{self, Found};

/// Time without a write after which a savepoint that lacks its metadata counts as interrupted.
const INTERRUPTED_AFTER_MS: u64 = 3_600_000;

/// The pause before another attempt to delete something that has expired but was in use.
const OVERDUE_RETRY_MS: u64 = 600_000;

impl TenantDispatcher {
    /// Writes the notes that ended jobs lack.
    pub(super) async fn note_kept_checkpoints(&self) -> Result<(), DispatcherError> {
        let (options, records) = (&self.services.options, self.job_records());
        let wanted: Vec<_> =
            records.iter().filter_map(|it| Some((Note::of(options, it)?, it.checkpoints.last()?))).collect();
        let notes = Notes::of(options, &self.tenant);
        let starts: Vec<_> =
            records.iter().filter(|it| it.status.is_terminal()).filter_map(|it| Note::of_start(options, it)).collect();
        let known = if wanted.is_empty() && starts.is_empty() { Vec::new() } else { notes.all().await? };
        for note in starts {
            // Checkpoints without a note stay for good already.
            let earlier: Vec<_> = known.iter().copied().filter(|earlier| earlier.job == note.job).collect();
            if let Some(first) = earlier.first().filter(|_| earlier.iter().all(|earlier| note.outlasts(*earlier)))
                && let Some(folder) = notes.folder_of(*first).await?
            {
                notes.write(note, &folder).await?;
            }
        }
        for (note, newest) in wanted.into_iter().filter(|(note, _)| !known.contains(note)) {
            // Its owner may have deleted it.
            if !newest.kind.is_savepoint()
                && checkpoint_files::read_pointer(&options.storage, note.job, newest).await.is_ok()
            {
                notes.write(note, &checkpoint_files::parse(&newest.folder)?.parent()).await?;
            }
        }
        Ok(())
    }

    /// Returns the time after which something more may have to be deleted.
    pub(crate) async fn collect_leftovers(&self) -> Result<Option<Duration>, DispatcherError> {
        let options = &self.services.options;
        self.note_kept_checkpoints().await?;
        let notes = Notes::of(options, &self.tenant).all().await?;
        // In an older state, the job of a new note may still run. Its checkpoints would not be found, and the note deleted.
        let state = self.services.records.state();
        let found = savepoint_list::find(options, &state, &self.tenant).await?;
        let next = if state.is_suspended(&self.tenant) { None } else { next_expiry(&found, clock::now()) };

        for note in &notes {
            self.expire(*note, &notes, &found).await?;
        }
        let is_writing = self.jobs_are_saving();
        for (folder, written_at) in &found.unfinished {
            if !is_writing && self.has_reached(*written_at, INTERRUPTED_AFTER_MS) {
                options.storage.delete_folder(folder).await?;
            }
        }
        // A task that had lost its leader may have written these. Other clusters may share the folder, so the job must be known.
        for (job, folder) in &found.without_checkpoint {
            if state
                .job(&self.tenant, *job)
                .is_some_and(|record| record.checkpoints.iter().all(|it| it.kind.is_savepoint()))
            {
                options.storage.delete_folder(folder).await?;
            }
        }
        Ok(next)
    }

    fn has_reached(&self, since: Timestamp, age_ms: u64) -> bool {
        Some(since) <= self.services.records.state().expired_until(&self.tenant, clock::now(), age_ms)
    }

    fn jobs_are_saving(&self) -> bool {
        let unfinished = self.job_records().into_iter().filter(|record| !record.status.is_terminal());
        let running = unfinished.filter_map(|record| self.services.registry.get(record.submission.id));
        running.map(|entry| entry.view.borrow().checkpoints.clone()).any(|checkpoints| {
            let mut pending = checkpoints.history.iter().filter(|it| it.status == CheckpointStatus::InProgress);
            pending.any(|pending| pending.kind.is_savepoint())
        })
    }

    /// Deletes a job's checkpoints if they have expired, and a note that has no use any more.
    async fn expire(&self, note: Note, all: &[Note], found: &Found) -> Result<(), DispatcherError> {
        let options = &self.services.options;
        let notes = Notes::of(options, &self.tenant);
        let kept: Vec<_> = found.savepoints.iter().filter(|it| it.is_checkpoint && it.job == Some(note.job)).collect();
        if self.is_id_used_again(note) || kept.is_empty() {
            return notes.remove(note).await;
        }
        // A job that has started from them may have ended a moment ago, and have no note yet.
        let starts: Vec<_> = self.job_records().iter().filter_map(|record| Note::of_start(options, record)).collect();
        let is_outlasted = all.iter().chain(&starts).any(|other| other.outlasts(note));
        if is_outlasted || !note.expiring_since.is_some_and(|since| self.has_reached(since, options.kept_checkpoint_ms))
        {
            return Ok(());
        }
        for stored in kept {
            if let Err(error) = self.delete_savepoint(&stored.location.to_string()).await {
                tracing::info!(tenant = %self.tenant, job = %note.job, %error, "an expired checkpoint could not be deleted yet");
                return Ok(());
            }
        }
        if let Some(StorageLocation::Local(folder)) = notes.folder_of(note).await? {
            // This fails unless the folder is empty.
            let _ = tokio::fs::remove_dir(folder).await;
        }
        tracing::info!(tenant = %self.tenant, job = %note.job, "the retained checkpoints of a job have expired");
        notes.remove(note).await
    }

    /// Returns whether the job's folder belongs to a later job than the note.
    fn is_id_used_again(&self, note: Note) -> bool {
        let state = self.services.records.state();
        let is_other = |ended: Timestamp| note.expiring_since.is_some_and(|since| since < ended);
        state.job(&self.tenant, note.job).is_some_and(|record| record.ended_at().is_none_or(is_other))
    }
}

fn next_expiry(found: &Found, now: Timestamp) -> Option<Duration> {
    let of_checkpoints = found.savepoints.iter().filter_map(|stored| stored.expires_at);
    let of_unfinished = found.unfinished.iter().map(|(_, written_at)| written_at.plus_ms(INTERRUPTED_AFTER_MS));
    let delay_ms = |at: Timestamp| if at > now { at.since_ms(now) } else { OVERDUE_RETRY_MS };
    of_checkpoints.chain(of_unfinished).map(delay_ms).min().map(Duration::from_millis)
}
