//! Remembers the last records that a task's operators have received, for upgrade trials and previews of new code.
//! They come from connectors and do not depend on the code, so they outlast an upgrade.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, PoisonError};

use millrace_connector_api::UsedSecrets;
use millrace_protocol::{InputSample, RECENT_ROW_BYTES_MAX, RECENT_ROWS_MAX};
use millrace_types::NodeId;
use millrace_wire::{BatchBuilder, BatchFlags, BatchView};

/// The newest encoded rows of each input, by node and port.
#[derive(Debug, Default)]
pub(crate) struct RecentInput(Mutex<BTreeMap<(NodeId, u32), RecentRows>>);

#[derive(Debug, Default)]
struct RecentRows {
    flags: BatchFlags,
    rows: VecDeque<Vec<u8>>,
}

impl RecentInput {
    pub fn remember(&self, node: NodeId, port: u32, batch: &BatchView) {
        let mut inputs = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let RecentRows { flags, rows } = inputs.entry((node, port)).or_default();
        if *flags != batch.flags() {
            *flags = batch.flags();
            rows.clear();
        }

        let newest = (batch.len().saturating_sub(RECENT_ROWS_MAX)..batch.len()).map(|at| batch.row(at).bytes);
        for row in newest.filter(|row| row.len() <= RECENT_ROW_BYTES_MAX) {
            let oldest = if rows.len() == RECENT_ROWS_MAX { rows.pop_front() } else { None };
            let mut buffer = oldest.unwrap_or_default();
            row.clone_into(&mut buffer);
            rows.push_back(buffer);
        }
    }

    /// Returns the rows that fit into `room_bytes`, and deducts their size. Rows that contain a secret of the job's
    /// environment are withheld, because the leader could not redact it.
    pub fn samples(&self, room_bytes: &mut usize, secrets: &UsedSecrets) -> Vec<InputSample> {
        let inputs = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut samples = Vec::new();
        for (&(node, port), RecentRows { flags, rows }) in &*inputs {
            let mut batch = BatchBuilder::new(*flags);
            for row in rows {
                if row.len() <= *room_bytes && !secrets.has_environment_secret(row) {
                    *room_bytes -= row.len();
                    batch.push_encoded(row);
                }
            }
            samples.push(InputSample { node, port, batch: batch.finish() });
        }
        samples
    }
}
