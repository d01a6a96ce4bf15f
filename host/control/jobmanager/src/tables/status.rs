//! Describes the job of a table to its user.

use millrace_job_core::{ExceptionEntry, JobView};
use millrace_metadata_core::{CheckpointPointer, JobRecord};
use millrace_rest_api::TableJob;
use millrace_table_core::{DeclarationState, Listing, is_version};
use millrace_types::{CheckpointId, Failure, FailureKind, JobStatus, Timestamp};

use super::catalogs::TenantCatalog;
use crate::clock;
use crate::job::interface::Interface;
use crate::job::views::current_view;

/// A restarted job can complete a checkpoint before it reaches its bad input again. So after a repeated failure, it must
/// also make progress, or run for this long, to count as recovered.
const RECOVERY_MS: u64 = 3_000;

const HOW_TO_RESTART: &str = "After you fix the cause, run ALTER MATERIALIZED TABLE … \
                              RESUME, or REFRESH to read all input again";

/// The newest checkpoint that has a table's rows.
#[derive(Clone, Copy)]
pub(super) struct Confirmation {
    pub id: CheckpointId,
    pub taken_at: Timestamp,
    pub completed_at: Timestamp,
    /// When the last checkpoint that found something changed was completed.
    pub changed_at: Timestamp,
}

/// A checkpoint that finds nothing changed writes no pointer, so only the job's view shows that idle rows are fresh.
pub(super) fn confirmation_of(pointer: &CheckpointPointer, view: Option<&JobView>) -> Confirmation {
    let changed_at = pointer.completed_at;
    match view.and_then(|view| view.checkpoints.newest_at(&pointer.folder)) {
        Some(latest) => Confirmation {
            id: latest.id,
            taken_at: latest.triggered_at,
            completed_at: latest.acknowledged_at.unwrap_or(latest.triggered_at).max(changed_at),
            changed_at,
        },
        None => Confirmation { id: pointer.id, taken_at: changed_at, completed_at: changed_at, changed_at },
    }
}

pub(super) fn lacks_slots(view: &JobView) -> bool {
    view.waiting.as_ref().is_some_and(|waiting| waiting.slots_have < waiting.slots_needed)
}

/// Returns the job's newest failure, unless it has recovered from it.
pub(super) fn recent_failure(view: &JobView, rows: Option<Confirmation>) -> Option<&Failure> {
    let newest = view.exceptions.entries.first()?;
    let running_ms = view.timestamps.get(&JobStatus::Running).map_or(0, |since| clock::now().since_ms(*since));
    (!rows.is_some_and(|rows| has_recovered(newest, rows, running_ms))).then_some(&newest.failure)
}

fn has_recovered(failure: &ExceptionEntry, rows: Confirmation, running_ms: u64) -> bool {
    let has_checkpoint_since = rows.completed_at >= failure.at;
    let has_progressed = rows.changed_at >= failure.at;
    let may_recur = failure.first_at() < failure.at && !has_progressed && running_ms < RECOVERY_MS;
    has_checkpoint_since && !may_recur
}

impl TenantCatalog {
    /// Returns why the job of a table was refused, or has failed for good.
    pub(super) fn failure_of(&self, listing: &Listing, table: &str) -> Option<String> {
        let Some(error) = listing.catalog.version(table).and_then(|version| version.error.clone()) else {
            return self.ending_of(listing, table);
        };

        let job = listing.tables.get(table).and_then(|listed| listed.job.as_ref());
        let has_failed = job.is_none_or(|job| job.status == JobStatus::Failed);
        Some(if has_failed { format!("{error}\n{HOW_TO_RESTART}") } else { error })
    }

    /// Returns why the last job of a table has ended, unless it was meant to.
    pub(super) fn ending_of(&self, listing: &Listing, table: &str) -> Option<String> {
        let Some(job) = listing.tables.get(table).and_then(|listed| listed.job.as_ref()) else {
            let version = listing.catalog.version(table)?;
            return if version.declaration == DeclarationState::Settled { version.ending.clone() } else { None };
        };
        if !job.status.is_terminal() {
            return None;
        }
        if job.status == JobStatus::Canceled && is_version(table) {
            return Some("its job was cancelled; restart it with ALTER MATERIALIZED TABLE … RESUME".to_owned());
        }
        let was_stopped =
            job.status == JobStatus::Finished && job.checkpoints.last().is_some_and(|last| last.kind.is_savepoint());
        if was_stopped && listing.catalog.should_run(table) {
            return Some("its job was stopped; restart it with ALTER MATERIALIZED TABLE … RESUME".to_owned());
        }
        let last = job.failure.as_ref()?;
        // The leader ends a job that keeps failing, and that failure hides the cause.
        let history = self.view_of(job).exceptions;
        let mut failures = history.entries.iter().map(|entry| &entry.failure);
        let cause = failures.find(|it| it.kind != FailureKind::Checkpoint).unwrap_or(last);
        let error = Interface::of(&job.submission).adapt(cause).to_string();
        Some(if is_version(table) { format!("{error}\n{HOW_TO_RESTART}") } else { error })
    }

    /// Returns what keeps a table from being updated, or else why its last change has failed. `live` is the view of its
    /// unfinished job.
    pub(super) fn error_of(&self, listing: &Listing, table: &str, live: Option<&JobView>) -> Option<String> {
        if let Some((job, view)) = listing.running(table).zip(live) {
            if lacks_slots(view) {
                return view.waiting.as_ref().map(|waiting| format!("its job {waiting}"));
            }
            let rows = listing.checkpoint(table).map(|rows| confirmation_of(&rows.pointer, live));
            if let Some(failure) = recent_failure(view, rows) {
                return Some(Interface::of(&job.submission).adapt(failure).to_string());
            }
        }
        self.failure_of(listing, table)
    }

    pub(super) fn table_job(&self, listing: &Listing, table: &str) -> TableJob {
        let job = listing.tables.get(table).and_then(|listed| listed.job.as_ref());
        let live = listing.running(table).map(|job| self.view_of(job));
        let rows = listing.checkpoint(table).map(|rows| confirmation_of(&rows.pointer, live.as_ref()));
        TableJob {
            jobid: job.map(|job| job.submission.id.to_string()),
            status: live.as_ref().map(|view| view.status).or(job.map(|job| job.status)),
            checkpoint: rows.map(|rows| rows.id.0),
            completed_at: rows.map(|rows| rows.completed_at.0),
            error: self.error_of(listing, table, live.as_ref()),
        }
    }

    pub(super) fn view_of(&self, job: &JobRecord) -> JobView {
        current_view(&self.service.registry, &self.service.unready, &self.tenant, job)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checkpoint_between_the_repeats_of_a_failure_is_not_a_recovery() {
        let mut failure = ExceptionEntry::of_job(Failure::new(FailureKind::Checkpoint, "bad file"), Timestamp(20));
        let old = Timestamp(19);
        let before = Confirmation { id: CheckpointId(1), taken_at: old, completed_at: old, changed_at: old };
        let after = Confirmation { completed_at: Timestamp(21), ..before };
        assert!(has_recovered(&failure, after, 0));
        assert!(!has_recovered(&failure, before, RECOVERY_MS));

        failure.repeats.first_at = Some(Timestamp(10));
        assert!(!has_recovered(&failure, after, RECOVERY_MS - 1));
        assert!(has_recovered(&failure, after, RECOVERY_MS));
        assert!(has_recovered(&failure, Confirmation { changed_at: Timestamp(21), ..after }, 0));
    }
}
