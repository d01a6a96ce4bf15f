//! Removes the records on which the old code fails from the input of a trial.
//!
//! The sources' recent records include those that the job has skipped. If they stayed, both versions would fail every
//! experiment, and no new code could be rejected.

use std::ops::Range;

use millrace_protocol::RECENT_ROWS_MAX;
use millrace_wire::BatchBuilder;
use tokio::time::Instant;

use super::runs::{Version, first_error};
use super::stages::{SOURCE_SAMPLES_MAX, SourceRecords, Topology};

/// Maximum number of replays in a search. It suffices to try each recent record of one source.
const REPLAYS_MAX: usize = 2 * RECENT_ROWS_MAX * SOURCE_SAMPLES_MAX;

/// Returns records that a version processes without an error, given that it fails on all of them together. Records that
/// are still untried at the deadline are left out.
pub(super) async fn accepted_records(
    version: Version<'_>,
    topology: &Topology,
    records: &SourceRecords,
    deadline: Instant,
) -> SourceRecords {
    let count: usize = records.values().flat_map(|(_, batches)| batches).map(|batch| batch.len()).sum();
    let mut accepted = Vec::new();
    let mut untried = halves(0..count);

    for _ in 0..REPLAYS_MAX {
        let Some(range) = untried.pop() else { break };

        // A record may depend on the state that earlier ones have left, so they are replayed with it.
        accepted.push(range.clone());
        let candidates = select(records, &accepted);
        let Ok(replays) = tokio::time::timeout_at(deadline, version.replay(topology, &candidates)).await else {
            accepted.pop();
            break;
        };

        if first_error(&replays).is_some() {
            accepted.pop();
            untried.extend(halves(range));
        }
    }
    select(records, &accepted)
}

/// Returns the second and the first half of a range, or nothing for a single record.
fn halves(range: Range<usize>) -> Vec<Range<usize>> {
    if range.len() < 2 {
        return Vec::new();
    }
    let middle = range.start.midpoint(range.end);
    vec![middle..range.end, range.start..middle]
}

/// Returns the records at some positions, which count through all sources and batches.
fn select(records: &SourceRecords, positions: &[Range<usize>]) -> SourceRecords {
    let mut selected = SourceRecords::new();
    let mut position = 0;
    for (uid, (format, batches)) in records {
        for batch in batches {
            let mut kept = BatchBuilder::new(batch.flags());
            for row in batch.rows() {
                if positions.iter().any(|range| range.contains(&position)) {
                    kept.push_encoded(row.bytes);
                }
                position += 1;
            }

            if !kept.is_empty() {
                let (_, kept_batches) = selected.entry(uid.clone()).or_insert((*format, Vec::new()));
                kept_batches.push(kept.finish_view());
            }
        }
    }
    selected
}
