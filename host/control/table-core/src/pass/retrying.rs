//! Starts a table again when its files change, if its job has failed before its first checkpoint.
//!
//! Such a job is not restarted, because its definition is probably wrong. The cause may also be one bad file, and a table
//! without rows loses nothing by starting over.

use millrace_types::{JobStatus, Timestamp};

use crate::catalog::{Catalog, TableVersion};
use crate::listing::Listing;
use crate::messages::{Command, Input};
use crate::states::{DeclarationState, TableState};

/// The pause between two checks grows by this much each time, because listing files in S3 costs money.
const PAUSE_STEP_MS: u64 = 1_000;
/// Maximum number of checks, which take about an hour. After that, the table waits for `RESUME`.
const CHECKS_MAX: u64 = 85;
/// How long changed files have to stay as they are, so that a file is not read while it is being replaced.
const SETTLING_MS: u64 = 3_000;

/// Returns the versions whose files are still being checked.
pub(super) fn failed(listing: &Listing) -> impl Iterator<Item = &TableVersion> {
    let serving = listing.catalog.materialized_tables().filter(|(_, table)| table.state() == TableState::Serving);
    serving.map(|(_, table)| &table.current).filter(|version| {
        let job = listing.tables.get(&version.table).and_then(|listed| listed.job.as_ref());
        job.is_some_and(|job| job.status == JobStatus::Failed)
            && listing.checkpoint(&version.table).is_none()
            && version.declaration == DeclarationState::Settled
            && !version.input_marks.is_empty()
            && version.file_checks.is_none_or(|checks| checks.count < CHECKS_MAX)
    })
}

pub(super) fn begin(now: Timestamp, version: &TableVersion) -> Option<Command<'_>> {
    version.file_checks.is_none_or(|checks| checks.due_at <= now).then_some(Command::CheckFiles(version))
}

pub(super) fn record(now: Timestamp, table: &str, input: Input, draft: &mut Catalog) {
    let Some(version) = draft.version_mut(table) else { return };
    let checks = version.file_checks.get_or_insert_default();
    checks.count += 1;
    checks.due_at = Timestamp(now.0 + checks.count * PAUSE_STEP_MS);

    match input {
        Input::Marks(marks) if marks != version.input_marks => {
            version.input_marks = marks;
            checks.has_seen_change = true;
            checks.due_at = Timestamp(now.0 + SETTLING_MS);
        }
        Input::Marks(_) if checks.has_seen_change => {
            checks.has_seen_change = false;
            version.declaration.invalidate();
        }
        Input::Done => checks.count = CHECKS_MAX,
        _ => {}
    }
}
