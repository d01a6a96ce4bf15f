//! What the requests and tasks that change declarations share within one tenure.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use millrace_job_core::declared::Declaration;
use millrace_types::{ProtocolVersion, TenantId};
use tokio::sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard, RwLock, broadcast};

/// Number of ended changes by which a waiting request may fall behind. It then reports its own as still under way.
const UNREAD_ENDS_MAX: usize = 1_024;

pub(crate) struct Changes {
    /// Whether a leader of release 0.5, which writes no markers, may have left changes unfinished.
    pub(crate) may_lack_markers: bool,
    ends: broadcast::Sender<Arc<Declaration>>,
    /// The locks of the tenants that are accepting a change (shared) or cleaning up (exclusive).
    artifacts: Mutex<BTreeMap<TenantId, Arc<RwLock<()>>>>,
}

impl Changes {
    /// Takes the protocol version with which the tenure begins.
    pub(crate) fn new(version: ProtocolVersion) -> Self {
        Self {
            may_lack_markers: version < ProtocolVersion::DEPLOYMENTS,
            ends: broadcast::Sender::new(UNREAD_ENDS_MAX),
            artifacts: Mutex::default(),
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
        self.lock_of(tenant).read_owned().await
    }

    /// Returns `None` while the tenant's artifacts are protected.
    pub(crate) fn begin_cleanup(&self, tenant: &TenantId) -> Option<OwnedRwLockWriteGuard<()>> {
        self.lock_of(tenant).try_write_owned().ok()
    }

    fn lock_of(&self, tenant: &TenantId) -> Arc<RwLock<()>> {
        let mut locks = self.artifacts.lock().unwrap_or_else(PoisonError::into_inner);
        locks.retain(|_, lock| Arc::strong_count(lock) > 1);
        Arc::clone(locks.entry(tenant.clone()).or_default())
    }
}
