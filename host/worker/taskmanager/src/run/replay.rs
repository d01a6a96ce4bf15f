//! Replays the in-flight records of a restored unaligned checkpoint, before any new input.
//!
//! Each record meets the watermark of the subtask that it was sent to, so a rescale does not change whether it is late.

use millrace_protocol::{Rerouting, TaskDeployment, TaskRestore};
use millrace_storage::StorageAccess;
use millrace_types::{Failure, FailureKind, KeyGroupRange, key_group_for_key};
use millrace_wire::{BatchBuilder, BatchView};

use crate::run::chain::Chain;
use crate::run::shared::TaskError;
use crate::run::stored_watermarks::RestoredWatermarks;
use crate::run::{overtaken, restore};

/// Returns the rows of a batch whose keys belong to these key groups; `None` if there are none.
fn of_key_groups(batch: &BatchView, range: KeyGroupRange, max_parallelism: u32) -> Option<BatchView> {
    let mut own = BatchBuilder::new(batch.flags());
    for row in batch {
        if range.contains(key_group_for_key(row.key.unwrap_or_default(), max_parallelism)) {
            own.push_encoded(row.bytes);
        }
    }
    (!own.is_empty()).then(|| own.finish_view())
}

/// Processes the overtaken records of a restored checkpoint, and brings the operators to their restored watermarks.
pub(crate) async fn replay(
    restore: &TaskRestore,
    task: &TaskDeployment,
    storage: &StorageAccess,
    chain: &mut Chain,
) -> Result<(), TaskError> {
    let vertex = &task.vertex;
    let range = KeyGroupRange::of_subtask(task.attempt.subtask, vertex.parallelism, vertex.max_parallelism);
    let folder = restore::folder(restore, task);

    let mut in_flight = Vec::new();
    for records in &restore.in_flight {
        let Some((node, _)) = vertex.nodes.iter().find(|(_, node)| node.uid == records.target_uid) else {
            let message = format!("the checkpoint has records for the operator \"{}\"", records.target_uid);
            return Err(Failure::new(FailureKind::Internal, message + ", which is not in this task").into());
        };
        let watermark = chain.restored_watermarks(*node).map(|restored| restored.of_subtask(records.target_subtask));
        in_flight.push((watermark, node, records));
    }
    // The sort is stable, so the records of each earlier subtask keep their order.
    in_flight.sort_by_key(|(watermark, ..)| *watermark);

    set_replaying(chain, true);
    for (watermark, node, records) in in_flight {
        if let Some(watermark) = watermark {
            chain.catch_up(*node, watermark).await?;
        }

        let bytes = restore::read_blob(storage, &folder, &records.batches).await?;
        let batches = overtaken::decode(bytes).map_err(|reason| {
            let what = format!("records in flight to \"{}\" cannot be read: {reason}", records.target_uid);
            Failure::new(FailureKind::StateUnreadable, what)
        })?;
        for batch in batches {
            let own = match records.rerouting {
                Rerouting::ByKey => of_key_groups(&batch, range, vertex.max_parallelism),
                Rerouting::Any | Rerouting::All => Some(batch),
            };
            if let Some(own) = own {
                chain.room().await?;
                chain.process(*node, records.target_port, &own).await?;
            }
        }
    }
    set_replaying(chain, false);

    for (node, _) in &vertex.nodes {
        if let Some(highest) = chain.restored_watermarks(*node).map(RestoredWatermarks::highest) {
            chain.catch_up(*node, highest).await?;
        }
    }
    Ok(())
}

fn set_replaying(chain: &mut Chain, is_replaying: bool) {
    let guests = chain.segments_in_order().filter_map(|segment| segment.guest().ok());
    guests.for_each(|guest| guest.is_replaying = is_replaying);
}

#[cfg(test)]
mod tests {
    use millrace_wire::BatchFlags;

    use super::*;

    fn keyed(keys: impl IntoIterator<Item = u32>) -> BatchView {
        let mut rows = BatchBuilder::new(BatchFlags { timestamped: true, keyed: true });
        keys.into_iter().for_each(|key| rows.push(Some(i64::from(key)), Some(&key.to_le_bytes()), b"row"));
        rows.finish_view()
    }

    #[test]
    fn the_subtasks_of_any_parallelism_share_the_rows() {
        let batch = keyed(0..1000);
        for parallelism in [1, 2, 3, 7] {
            let parts = (0..parallelism).map(|subtask| KeyGroupRange::of_subtask(subtask, parallelism, 128));
            let rows: usize = parts.filter_map(|range| of_key_groups(&batch, range, 128)).map(|own| own.len()).sum();
            assert_eq!(rows, 1000);
        }
    }
}
