//! Keeps the files of a checkpoint for its readers.
//!
//! A reader pins a job while it looks up that job's newest checkpoint. A deletion begins after the pointer has moved on,
//! and waits for the pins of the older checkpoints. Readers of the newest need none of its files, so they never hold it up.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use millrace_table_core::{READING_MS_MAX, TableCheckpoint};
use millrace_types::{CheckpointId, JobId, TenantId};
use tokio::sync::watch;

/// How long a deletion waits for readers. One that takes longer may fail.
const READING_MAX: Duration = Duration::from_millis(READING_MS_MAX);

/// Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Readers(Arc<Mutex<Pins>>);

#[derive(Default)]
pub(crate) struct Pins {
    /// The pins of a checkpoint share a channel.
    channels: BTreeMap<JobId, BTreeMap<CheckpointId, watch::Sender<()>>>,
    /// The tables that stay at a checkpoint, while the version that replaces them catches up with it. `None` if the
    /// table had no checkpoint yet: its first one could be ahead of the version that replaces it.
    frozen: BTreeMap<(TenantId, String), Option<Pinned>>,
}

/// A checkpoint whose files stay until this and its clones are dropped.
#[derive(Clone)]
pub(crate) struct Pinned {
    pub checkpoint: TableCheckpoint,
    _pin: watch::Receiver<()>,
}

impl Pins {
    /// Pins a table's newest checkpoint, which the caller has looked up under this lock, or the one at which it is frozen.
    /// Returns `None` if the table has no rows to show.
    pub(crate) fn pin(&mut self, tenant: &TenantId, table: &str, newest: Option<&TableCheckpoint>) -> Option<Pinned> {
        if let Some(frozen) = self.frozen.get(&(tenant.clone(), table.to_owned())) {
            return frozen.clone();
        }

        let newest = newest?;
        let channel = self.channels.entry(newest.job).or_default().entry(newest.pointer.id).or_default();
        Some(Pinned { checkpoint: newest.clone(), _pin: channel.subscribe() })
    }

    /// As [`Self::pin`], and later readers get the same checkpoint until the table is thawed.
    pub(crate) fn freeze(&mut self, tenant: &TenantId, table: &str, newest: Option<&TableCheckpoint>) {
        let pinned = self.pin(tenant, table, newest);
        self.frozen.insert((tenant.clone(), table.to_owned()), pinned);
    }

    pub(crate) fn thaw(&mut self, tenant: &TenantId, table: &str) {
        self.frozen.remove(&(tenant.clone(), table.to_owned()));
    }

    pub(crate) fn has_readers(&self, job: JobId) -> bool {
        self.channels.get(&job).is_some_and(|channels| channels.values().any(|channel| !channel.is_closed()))
    }

    /// Forgets removed tenants, and the jobs without readers.
    pub(crate) fn sweep(&mut self, exists: impl Fn(&TenantId) -> bool) {
        self.frozen.retain(|(tenant, _), _| exists(tenant));
        self.channels.values_mut().for_each(|channels| channels.retain(|_, channel| !channel.is_closed()));
        self.channels.retain(|_, channels| !channels.is_empty());
    }
}

impl Readers {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Pins> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a future that ends when those who read a job's tables now are done, except with the checkpoint that stays.
    pub(crate) fn departure(&self, job: JobId, staying: Option<CheckpointId>) -> impl Future<Output = ()> + use<> {
        let mut earlier = self.lock().channels.get(&job).cloned().unwrap_or_default();
        earlier.retain(|id, _| Some(*id) != staying);
        async move {
            let closed = futures::future::join_all(earlier.values().map(watch::Sender::closed));
            let _ = tokio::time::timeout(READING_MAX, closed).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use millrace_metadata_core::CheckpointPointer;
    use millrace_sql_catalog::StoredColumns;
    use millrace_types::{SnapshotKind, Timestamp};
    use tokio::time::Instant;

    use super::*;

    const JOB: JobId = JobId::from_bytes([1; 16]);

    fn checkpoint(id: u64) -> TableCheckpoint {
        let pointer = CheckpointPointer {
            id: CheckpointId(id),
            kind: SnapshotKind::Checkpoint,
            folder: String::new(),
            metadata_bytes: 0,
            metadata_checksum: 0,
            completed_at: Timestamp(0),
        };
        let columns = StoredColumns { schema: String::new(), key: Vec::new() };
        TableCheckpoint {
            job: JOB,
            submitted_at: Timestamp(0),
            uid: String::new(),
            columns,
            pointer,
            is_disposable: true,
        }
    }

    #[test]
    fn a_table_that_is_frozen_without_rows_hides_its_first_checkpoint() {
        let (mut pins, tenant) = (Pins::default(), TenantId::default_tenant());
        pins.freeze(&tenant, "t", None);
        assert!(pins.pin(&tenant, "t", Some(&checkpoint(1))).is_none());

        pins.thaw(&tenant, "t");
        assert!(pins.pin(&tenant, "t", Some(&checkpoint(1))).is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn a_deletion_waits_for_all_earlier_readers_and_for_no_later_one() {
        let readers = Readers::default();
        let pin = |id| readers.lock().pin(&TenantId::default_tenant(), "t", Some(&checkpoint(id)));
        let slow = pin(1);
        let _follower = pin(2);
        let second = readers.departure(JOB, Some(CheckpointId(2)));
        let _later = pin(3);
        let began = Instant::now();
        let leave = async {
            tokio::time::sleep(READING_MAX / 2).await;
            drop(slow);
        };
        let (waited, ()) = tokio::join!(async { (second.await, began.elapsed()).1 }, leave);
        assert_eq!(waited, READING_MAX / 2);
        readers.departure(JOB, None).await;
        assert_eq!(began.elapsed(), READING_MAX / 2 + READING_MAX, "a reader that never leaves is given up");
    }
}
