//! The data warnings of a stored table.
//!
//! The counts are in the checkpoint that has the rows, so a warning lasts exactly as long as the rows that it is about:
//! beyond the end of the job, through restarts, and until a rebuild.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use millrace_job_core::CompletedCheckpoint;
use millrace_metadata_core::CheckpointPointer;
use millrace_protocol::{DataCounter, DataCounts};
use millrace_rest_api::DataWarning;
use millrace_storage::StorageAccess;
use millrace_table_core::{Listing, TableCheckpoint};
use tokio::time::Instant;

use crate::checkpoints::checkpoint_files;
use crate::monitoring::data_warnings::{data_warning_naming, data_warnings};

/// Maximum number of checkpoints whose warnings are remembered.
const REMEMBERED_MAX: usize = 4_096;

pub(super) fn of_checkpoint(checkpoint: &CompletedCheckpoint) -> Vec<DataWarning> {
    data_warnings(checkpoint.operators.values().map(|operator| {
        let mut counts = DataCounts::default();
        for subtask in operator.subtasks.values() {
            counts.add_notes(&subtask.fingerprints);
        }
        counts
    }))
}

pub(super) fn skipped_records(warnings: &[DataWarning]) -> u64 {
    let skipped = warnings.iter().find(|warning| warning.counter == DataCounter::FailedRecords.name());
    skipped.map_or(0, |warning| warning.count)
}

/// Adapts the warnings of a job to the readers of its table. `table` is a version, or a table that a job fills.
pub(super) fn for_readers(listing: &Listing, table: &str, of_job: &[DataWarning]) -> Vec<DataWarning> {
    let materialized = table.split_once('.').map(|(name, _)| name);
    let job = listing.checkpoint(table).map(|rows| rows.job);

    let mut warnings = Vec::new();
    for warning in of_job {
        let Some((counter, _)) = DataCounter::parse(&warning.counter) else { continue };
        // A record from the future is kept, and makes no other record late.
        if !counter.affects_rows() || counter == DataCounter::FutureTimestamps {
            continue;
        }

        // A reader does not know the job.
        let Some(DataWarning { mut remedy, .. }) = data_warning_naming(job, &warning.counter, warning.count) else {
            continue;
        };
        if let Some(repair) = repair(counter, materialized) {
            remedy = format!("{remedy}. {repair}");
        }
        warnings.push(DataWarning { remedy, ..warning.clone() });
    }

    let missing_input = listing.catalog.version(table).and_then(|version| version.missing_input.as_ref());
    warnings.extend(missing_input.map(|missing| DataWarning {
        counter: DataCounter::LostInput.name().to_owned(),
        count: 1,
        reason: format!("Its history is partial, because {missing}"),
        remedy: "If it needs the earlier rows, build it from an input that still has them".to_owned(),
    }));
    warnings
}

/// Says how to correct the existing rows, because a remedy alone may apply only to later input.
fn repair(counter: DataCounter, materialized: Option<&str>) -> Option<String> {
    // Such a record is read as soon as it is complete.
    if counter == DataCounter::UnterminatedLines {
        return None;
    }
    let Some(name) = materialized else {
        return Some("To correct the existing rows, then run the job again without its state".to_owned());
    };

    let refresh = format!("ALTER MATERIALIZED TABLE `{name}` REFRESH");
    Some(match counter {
        DataCounter::FailedRecords
        | DataCounter::AlteredTables
        | DataCounter::LostInput
        | DataCounter::RepeatedInput
        | DataCounter::RewrittenFiles => {
            format!("{refresh} rebuilds the table from its current input")
        }
        _ => format!(
            "To correct the existing rows, make the change with CREATE OR REPLACE TABLE or SET, followed by {refresh}"
        ),
    })
}

/// Reads the warnings of tables without a running job. The dashboard polls them, and requests to S3 cost money.
#[derive(Default)]
pub(super) struct StoredWarnings(Mutex<VecDeque<(CheckpointPointer, Vec<DataWarning>)>>);

impl StoredWarnings {
    fn lock(&self) -> MutexGuard<'_, VecDeque<(CheckpointPointer, Vec<DataWarning>)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn remembered(&self, pointer: &CheckpointPointer) -> Option<Vec<DataWarning>> {
        self.lock().iter().find(|(known, _)| known == pointer).map(|(_, warnings)| warnings.clone())
    }

    /// Returns `None` if the checkpoint cannot be read before the deadline.
    pub(super) async fn read(
        &self,
        storage: &StorageAccess,
        rows: &TableCheckpoint,
        deadline: Instant,
    ) -> Option<Vec<DataWarning>> {
        let remembered = self.remembered(&rows.pointer);
        if remembered.is_some() || Instant::now() >= deadline {
            return remembered;
        }

        let reading = Box::pin(checkpoint_files::read_pointer(storage, rows.job, &rows.pointer));
        let stored = tokio::time::timeout_at(deadline, reading).await.ok()?.ok()?;
        let warnings = of_checkpoint(&stored.checkpoint);

        let mut known = self.lock();
        known.push_front((rows.pointer.clone(), warnings.clone()));
        known.truncate(REMEMBERED_MAX);
        Some(warnings)
    }
}
