//! What a leader keeps in memory for tables.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use millrace_metadata_core::MetadataState;
use millrace_storage::StorageAccess;
use millrace_types::{Digest, TenantId};
use tokio::runtime::Handle;
use tokio::sync::{OnceCell, Semaphore};
use tokio::time::Instant;

use super::directory::Directory;
use super::idle_instances::IdleInstances;
use super::readers::Readers;
use super::snapshot::Snapshots;

/// Maximum number of queries that run at a time, of all tenants. Each takes a thread.
const QUERIES_MAX: usize = 8;

pub(crate) struct Tables {
    pub directory: Directory,
    pub readers: Readers,
    pub snapshots: Snapshots,
    pub queries: Arc<Semaphore>,
    /// The component that answers PostgreSQL's dialect.
    pub postgres: OnceCell<(Digest, Bytes)>,
    pub idle_instances: IdleInstances,
    turns: Mutex<BTreeMap<TenantId, Arc<tokio::sync::Mutex<Swaps>>>>,
}

/// The versions of a tenant's materialized tables that are catching up, by their tables.
pub(crate) type Swaps = BTreeMap<String, Swap>;

pub(crate) struct Swap {
    /// The table that it replaces.
    pub replaced: String,
    /// Where the input of each endless source had ended, by uid.
    pub ends: BTreeMap<String, Vec<u8>>,
    /// The watermark that the replaced table had when the swap began, if the next one has to reach that.
    pub watermark: Option<i64>,
    /// When it first had reached both.
    pub caught_up_at: Option<Instant>,
    /// Set if the replaced table was frozen before those ends were asked for.
    pub frozen_at: Option<Instant>,
}

impl Tables {
    pub(crate) fn new(directory: Directory, storage: StorageAccess, runtime: Handle) -> Self {
        Self {
            directory,
            readers: Readers::default(),
            snapshots: Snapshots::new(storage, runtime),
            queries: Arc::new(Semaphore::new(QUERIES_MAX)),
            postgres: OnceCell::new(),
            idle_instances: IdleInstances::default(),
            turns: Mutex::default(),
        }
    }

    /// Returns the lock that whoever changes a tenant's catalog holds.
    pub(crate) fn turn(&self, tenant: &TenantId) -> Arc<tokio::sync::Mutex<Swaps>> {
        Arc::clone(self.turns.lock().unwrap_or_else(PoisonError::into_inner).entry(tenant.clone()).or_default())
    }

    /// Forgets what is no longer in use.
    pub(crate) fn sweep(&self, state: &MetadataState) {
        self.directory.sweep(state);
        self.snapshots.sweep();
        self.idle_instances.sweep();
        let mut pins = self.readers.lock();
        pins.sweep(|tenant| state.knows_tenant(tenant));
        self.turns.lock().unwrap_or_else(PoisonError::into_inner).retain(|tenant, _| state.knows_tenant(tenant));
    }
}
