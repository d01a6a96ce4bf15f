//! Holds the checkpoints that a `REPEATABLE READ` transaction reads, from its first query to its end.
//!
//! Invariant: a transaction whose snapshot is gone gets an error, and never newer rows.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use millrace_postgres_calls::Snapshot;
use millrace_table_core::READING_MS_MAX;
use millrace_types::TenantId;
use tokio::time::Instant;

use super::limits::RUNNING_MAX;
use crate::tables::pinning::PinnedTables;

/// A transaction's last query has to end before its files may be deleted.
const AGE_MAX: Duration = Duration::from_millis(READING_MS_MAX).saturating_sub(RUNNING_MAX);
/// The limit for one tenant: one for each of its connections to five JobManagers.
const SNAPSHOTS_MAX: usize = 500;

struct Held {
    id: Snapshot,
    tables: Arc<PinnedTables>,
    since: Instant,
}

/// A tenant's newest snapshot comes first.
#[derive(Default)]
pub(super) struct HeldSnapshots(Mutex<BTreeMap<TenantId, VecDeque<Held>>>);

impl HeldSnapshots {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<TenantId, VecDeque<Held>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Replaces the snapshot of a session, or releases it.
    pub(super) fn set(&self, tenant: &TenantId, id: Snapshot, tables: Option<PinnedTables>) {
        let mut tenants = self.lock();
        let snapshots = tenants.entry(tenant.clone()).or_default();
        snapshots.retain(|held| held.id.session != id.session);

        if let Some(tables) = tables {
            snapshots.push_front(Held { id, tables: Arc::new(tables), since: Instant::now() });
            snapshots.truncate(SNAPSHOTS_MAX);
        }
    }

    pub(super) fn get(&self, tenant: &TenantId, id: Snapshot) -> Option<Arc<PinnedTables>> {
        let is_wanted = |held: &&Held| held.id.session == id.session && held.id.number == id.number;
        self.lock().get(tenant)?.iter().find(is_wanted).map(|held| Arc::clone(&held.tables))
    }

    pub(super) fn sweep(&self) {
        self.lock().retain(|_, snapshots| {
            snapshots.retain(|held| held.since.elapsed() < AGE_MAX);
            !snapshots.is_empty()
        });
    }
}
