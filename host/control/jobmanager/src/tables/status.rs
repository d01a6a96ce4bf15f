//! Describes the job of a table to its user.

use millrace_job_core::JobView;
use millrace_metadata_core::JobRecord;
use millrace_rest_api::TableJob;
use millrace_table_core::{DeclarationState, Listing, is_version};
use millrace_types::{FailureKind, JobStatus};

use super::catalogs::TenantCatalog;
use crate::job::interface::Interface;
use crate::job::views::current_view;

impl TenantCatalog {
    /// Returns why the job of a table was refused, or has failed for good.
    pub(super) fn failure_of(&self, listing: &Listing, table: &str) -> Option<String> {
        listing
            .catalog
            .version(table)
            .and_then(|version| version.error.clone())
            .or_else(|| self.ending_of(listing, table))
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
        Some(Interface::of(&job.submission).adapt(cause).to_string())
    }

    pub(super) fn table_job(&self, listing: &Listing, table: &str) -> TableJob {
        let job = listing.tables.get(table).and_then(|listed| listed.job.as_ref());
        let pointer = listing.checkpoint(table).map(|checkpoint| &checkpoint.pointer);
        let completed_at = pointer.map(|pointer| pointer.completed_at);
        let live = job.filter(|job| !job.status.is_terminal()).map(|job| self.view_of(job));
        let interface = job.map_or(Interface::Bundle, |job| Interface::of(&job.submission));
        let trouble = live.as_ref().and_then(|view| {
            let recent = view.exceptions.entries.first().filter(|entry| Some(entry.at) > completed_at);
            view.waiting
                .as_ref()
                .filter(|it| it.slots_have < it.slots_needed)
                .map(|it| format!("its job {it}"))
                .or(recent.map(|entry| interface.adapt(&entry.failure).to_string()))
        });
        TableJob {
            jobid: job.map(|job| job.submission.id.to_string()),
            status: live.map(|view| view.status).or(job.map(|job| job.status)),
            checkpoint: pointer.map(|pointer| pointer.id.0),
            completed_at: completed_at.map(|at| at.0),
            error: self.failure_of(listing, table).or(trouble),
        }
    }

    fn view_of(&self, job: &JobRecord) -> JobView {
        current_view(&self.service.registry, &self.service.unready, &self.tenant, job)
    }
}
