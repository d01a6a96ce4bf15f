//! Removes the output that `stream` sinks have committed from a checkpoint that another job is to start from.
//!
//! The stored checkpoint of an idle job still names its last output (decision 124), and so does the savepoint of a stop.
//! That would count as state of the sink, and keep new code without a sink of the same uid from starting.

use millrace_job_core::CompletedCheckpoint;
use millrace_protocol::StreamCommittable;
use millrace_types::{SnapshotKind, TenantId};

use super::Streams;

/// Maximum number of subtasks whose output is looked up. A tenant can write any checkpoint.
const LOOKUPS_MAX: usize = 256;

impl Streams {
    /// Keeps all output that is not known to be committed.
    pub(crate) async fn drop_committed_output(&self, tenant: &TenantId, checkpoint: &mut CompletedCheckpoint) {
        // The warnings about a job that has continued after its savepoint depend on this output.
        if checkpoint.kind == (SnapshotKind::Savepoint { stop: false }) {
            return;
        }

        let mut with_output = Vec::new();
        for operator in checkpoint.operators.values_mut() {
            with_output.extend(operator.subtasks.values_mut().filter(|snapshot| !snapshot.committables.is_empty()));
        }
        with_output.truncate(LOOKUPS_MAX);

        for snapshot in with_output {
            // A sink commits its parts in order.
            if let Some(last) = snapshot.committables.last()
                && self.is_committed(tenant, last).await
            {
                snapshot.committables.clear();
            }
        }
    }

    async fn is_committed(&self, tenant: &TenantId, committable: &[u8]) -> bool {
        // The committable of another connector may decode too, but does not have the random id of a stream.
        let Ok(StreamCommittable::V1(id, part)) = postcard::from_bytes(committable) else { return false };
        let Ok(stream) = self.open(tenant, &id).await else { return false };
        stream.is_committed(&part).await.unwrap_or(false)
    }
}
