//! The summary of a snapshot: its operation, its statistics, and the checkpoint that it commits.

use std::collections::BTreeMap;

use crate::data_file::{BatchId, DataFile};
use crate::manifest::{DATA, Listed, POSITION_DELETES};
use crate::table::Snapshot;

const RUN: &str = "millrace.run";
const CHECKPOINT: &str = "millrace.checkpoint";

/// Summarizes a snapshot that adds or removes `files`, and keeps all files of `base`.
pub fn summarize(batch: &BatchId, base: Option<&Snapshot>, files: &[&Listed<'_>]) -> BTreeMap<String, String> {
    let added = |content| -> Vec<&DataFile> {
        let matching = files.iter().filter(|listed| listed.removed.is_none() && listed.content == content);
        matching.map(|listed| listed.file).collect()
    };
    let data_files = added(DATA);
    let delete_files = added(POSITION_DELETES);

    // Other engines look for conflicts with their compactions only in snapshots that are not appends.
    let operation = if data_files.len() == files.len() {
        "append"
    } else if data_files.is_empty() {
        "delete"
    } else {
        "overwrite"
    };

    let mut summary = BTreeMap::from([
        ("operation".to_owned(), operation.to_owned()),
        ("engine-name".to_owned(), "millrace".to_owned()),
        (RUN.to_owned(), batch.run.clone()),
    ]);
    if batch.checkpoint != BatchId::END {
        summary.insert(CHECKPOINT.to_owned(), batch.checkpoint.to_string());
    }

    let added_counts = [
        ("data-files", data_files.len() as u64),
        ("records", data_files.iter().map(|file| file.rows).sum()),
        ("files-size", data_files.iter().chain(&delete_files).map(|file| file.bytes).sum()),
        ("delete-files", delete_files.len() as u64),
        ("position-deletes", delete_files.iter().map(|file| file.rows).sum()),
        ("equality-deletes", 0),
    ];
    for (name, count) in added_counts {
        if count > 0 {
            summary.insert(format!("added-{name}"), count.to_string());
        }

        // Readers trust a total, so omit it if the base snapshot lacks it.
        let total_key = format!("total-{name}");
        let previous_total = base.map_or(Some(0), |base| number(base, &total_key));
        if let Some(previous_total) = previous_total {
            summary.insert(total_key, previous_total.saturating_add(count).to_string());
        }
    }
    summary
}

/// Returns whether a snapshot has committed this batch, or a later one of the same run.
pub fn includes_batch(snapshot: &Snapshot, batch: &BatchId) -> bool {
    snapshot.summary.get(RUN) == Some(&batch.run)
        && number(snapshot, CHECKPOINT).is_some_and(|checkpoint| checkpoint >= batch.checkpoint)
}

fn number(snapshot: &Snapshot, key: &str) -> Option<u64> {
    snapshot.summary.get(key)?.parse().ok()
}
