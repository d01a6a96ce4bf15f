//! What the requests and tasks that change declarations share within one tenure.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use millrace_job_core::declared::Declaration;
use millrace_types::{JobId, TenantId};
use tokio::sync::{Notify, OwnedRwLockReadGuard, OwnedRwLockWriteGuard, RwLock, broadcast, watch};

/// Number of ended changes by which a waiting request may fall behind. It then reports its own as still under way.
const UNREAD_ENDS_MAX: usize = 1_024;

pub(crate) struct Changes {
    ends: broadcast::Sender<Arc<Declaration>>,
    /// The locks of the tenants that are accepting a change (shared) or cleaning up (exclusive).
    artifacts: TenantLocks,
    /// The locks of the tenants whose declarations are being stored (shared), or imported (exclusive).
    pub(super) revisions: TenantLocks,
    /// The changes that wait for slots, each with a description of those and the signal that aborts it.
    slot_waits: Mutex<BTreeMap<JobId, (String, Arc<Notify>)>>,
    /// The changes that are under way, and whose end a removal waits for.
    interrupted: watch::Sender<BTreeSet<JobId>>,
}

/// Asks a change to end at once, for as long as this exists.
pub(crate) struct Interruption<'a> {
    changes: &'a Changes,
    change: JobId,
}

impl Drop for Interruption<'_> {
    fn drop(&mut self) {
        self.changes.interrupted.send_if_modified(|interrupted| interrupted.remove(&self.change));
    }
}

/// Lists a change as waiting for slots, for as long as this exists.
pub(crate) struct SlotWait<'a> {
    changes: &'a Changes,
    change: JobId,
    abort: Arc<Notify>,
}

impl SlotWait<'_> {
    pub(crate) async fn aborted(&self) {
        self.abort.notified().await;
    }
}

impl Drop for SlotWait<'_> {
    fn drop(&mut self) {
        self.changes.slot_waits().remove(&self.change);
    }
}

impl Changes {
    pub(crate) fn new() -> Self {
        Self {
            ends: broadcast::Sender::new(UNREAD_ENDS_MAX),
            artifacts: TenantLocks::default(),
            revisions: TenantLocks::default(),
            slot_waits: Mutex::default(),
            interrupted: watch::Sender::default(),
        }
    }

    /// Returns a channel with each declaration whose change ends from now on.
    pub(crate) fn subscribe(&self) -> broadcast::Receiver<Arc<Declaration>> {
        self.ends.subscribe()
    }

    /// Reports the end of a change, which must be durable.
    pub(crate) fn announce_end(&self, declaration: Declaration) {
        // This fails if no request is waiting.
        let _ = self.ends.send(Arc::new(declaration));
    }

    /// Prevents a cleanup while a version is on its way into a declaration, since it may name any bundle or savepoint.
    pub(crate) async fn protect_artifacts(&self, tenant: &TenantId) -> OwnedRwLockReadGuard<()> {
        self.artifacts.of(tenant).read_owned().await
    }

    /// Returns `None` while the tenant's artifacts are protected.
    pub(crate) fn begin_cleanup(&self, tenant: &TenantId) -> Option<OwnedRwLockWriteGuard<()>> {
        self.artifacts.of(tenant).try_write_owned().ok()
    }

    pub(crate) fn begin_slot_wait(&self, change: JobId, slots: String) -> SlotWait<'_> {
        let abort = Arc::new(Notify::new());
        self.slot_waits().insert(change, (slots, Arc::clone(&abort)));
        SlotWait { changes: self, change, abort }
    }

    /// Describes the slots that a change waits for.
    pub(crate) fn slot_wait(&self, change: JobId) -> Option<String> {
        self.slot_waits().get(&change).map(|(slots, _)| slots.clone())
    }

    /// Returns whether the change was waiting for slots.
    pub(crate) fn abort_slot_wait(&self, change: JobId) -> bool {
        self.slot_waits().get(&change).inspect(|(_, abort)| abort.notify_one()).is_some()
    }

    pub(crate) fn interrupt(&self, change: JobId) -> Interruption<'_> {
        self.interrupted.send_if_modified(|interrupted| interrupted.insert(change));
        Interruption { changes: self, change }
    }

    pub(crate) fn is_interrupted(&self, change: JobId) -> bool {
        self.interrupted.borrow().contains(&change)
    }

    /// Waits until a change is interrupted.
    pub(crate) async fn interruption_of(&self, change: JobId) {
        // This cannot fail, because `self` holds the sender.
        let _ = self.interrupted.subscribe().wait_for(|interrupted| interrupted.contains(&change)).await;
    }

    fn slot_waits(&self) -> MutexGuard<'_, BTreeMap<JobId, (String, Arc<Notify>)>> {
        self.slot_waits.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Default)]
pub(super) struct TenantLocks(Mutex<BTreeMap<TenantId, Arc<RwLock<()>>>>);

impl TenantLocks {
    pub(super) fn of(&self, tenant: &TenantId) -> Arc<RwLock<()>> {
        let mut locks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        locks.retain(|_, lock| Arc::strong_count(lock) > 1);
        Arc::clone(locks.entry(tenant.clone()).or_default())
    }
}
