//! Ties each request, and each change of a named job, to the right with which it began: its *mandate*.
//!
//! Work that changes something cannot be dropped halfway. It continues after its mandate has ended, but its writes fail as
//! they would without a quorum. The metadata log, the declarations and every queue of requests call [`check_mandate`].
//!
//! Invariant: a tenant is removed only when none of its work runs, so no work reaches a later tenant of the same name.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use millrace_metadata::MetadataError;
use millrace_types::TenantId;
use tokio::sync::watch;

use crate::storage_writes::StorageWrites;

tokio::task_local! {
    static CURRENT: watch::Sender<Standing>;
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Standing {
    Valid,
    Ended,
    /// The work is removing its own tenant, and has to complete that.
    Exempt,
}

/// The mandates of one tenant.
#[derive(Default)]
struct Holders {
    running: Vec<watch::Sender<Standing>>,
    /// Number of removals that are under way.
    removals: usize,
}

type SharedHolders = Arc<watch::Sender<Holders>>;

/// The work that runs for each tenant; cheap to clone.
#[derive(Clone, Default)]
pub struct Mandates {
    tenants: Arc<Mutex<BTreeMap<TenantId, Weak<watch::Sender<Holders>>>>>,
    writes: StorageWrites,
}

impl Mandates {
    pub(crate) fn new(writes: StorageWrites) -> Self {
        Self { tenants: Arc::default(), writes }
    }

    /// Runs work for a tenant, which pays for its writes. Its mandate ends when `revoked` completes, or when the tenant's removal begins.
    pub async fn run<T>(
        &self,
        tenant: &TenantId,
        revoked: impl Future<Output = ()>,
        work: impl Future<Output = T>,
    ) -> T {
        let mandate = Mandate::begin(self.holders_of(tenant));
        let work = self.writes.of(tenant, None).count(work);
        let mut work = pin!(CURRENT.scope(mandate.standing.clone(), work));

        // The revocation is polled first, so the work never takes a step with a mandate that is known to have ended.
        tokio::select! {
            biased;
            () = revoked => end(&mandate.standing),
            result = &mut work => return result,
        }
        work.await
    }

    /// Ends the mandates of a tenant's work, and of all work that begins while the result exists.
    pub(crate) fn begin_removal(&self, tenant: &TenantId) -> Removal {
        let own = CURRENT.try_with(Clone::clone).ok();
        let holders = self.holders_of(tenant);
        holders.send_modify(|holders| {
            holders.removals += 1;
            for standing in &holders.running {
                if own.as_ref().is_some_and(|own| own.same_channel(standing) && *own.borrow() == Standing::Valid) {
                    standing.send_replace(Standing::Exempt);
                }
                end(standing);
            }
        });
        Removal(holders)
    }

    fn holders_of(&self, tenant: &TenantId) -> SharedHolders {
        let mut tenants = self.tenants.lock().unwrap_or_else(PoisonError::into_inner);
        tenants.get(tenant).and_then(Weak::upgrade).unwrap_or_else(|| {
            tenants.retain(|_, holders| holders.strong_count() > 0);
            let holders = SharedHolders::default();
            tenants.insert(tenant.clone(), Arc::downgrade(&holders));
            holders
        })
    }
}

fn end(standing: &watch::Sender<Standing>) {
    standing.send_modify(|standing| {
        if *standing == Standing::Valid {
            *standing = Standing::Ended;
        }
    });
}

/// Counts as running work of a tenant until it is dropped.
struct Mandate {
    holders: SharedHolders,
    standing: watch::Sender<Standing>,
}

impl Mandate {
    fn begin(holders: SharedHolders) -> Self {
        let standing = watch::Sender::new(Standing::Valid);
        holders.send_modify(|holders| {
            if holders.removals > 0 {
                end(&standing);
            }
            holders.running.push(standing.clone());
        });
        Self { holders, standing }
    }
}

impl Drop for Mandate {
    fn drop(&mut self) {
        self.holders.send_modify(|holders| holders.running.retain(|other| !other.same_channel(&self.standing)));
    }
}

/// Keeps new work of a tenant from having any effect, until it is dropped.
pub(crate) struct Removal(SharedHolders);

impl Removal {
    /// Waits until the tenant's other work has ended.
    pub(crate) async fn idle(&self) {
        let is_exempt = |standing: &watch::Sender<Standing>| *standing.borrow() == Standing::Exempt;
        // This cannot fail, because `self` holds the sender.
        let _ = self.0.subscribe().wait_for(|holders| holders.running.iter().all(is_exempt)).await;
    }
}

impl Drop for Removal {
    fn drop(&mut self) {
        self.0.send_modify(|holders| holders.removals -= 1);
    }
}

/// Fails if the calling work's mandate has ended. The cluster's own work needs none.
pub fn check_mandate() -> Result<(), MetadataError> {
    match CURRENT.try_with(|standing| *standing.borrow()) {
        Ok(Standing::Ended) => Err(MetadataError::Unauthorized),
        Ok(Standing::Valid | Standing::Exempt) | Err(_) => Ok(()),
    }
}

/// Runs a wait that can safely be dropped, and gives it up when the calling work's mandate ends.
pub async fn within_mandate<T>(wait: impl Future<Output = T>) -> Result<T, MetadataError> {
    let Ok(mut standing) = CURRENT.try_with(watch::Sender::subscribe) else { return Ok(wait.await) };
    tokio::select! {
        biased;
        _ = standing.wait_for(|standing| *standing == Standing::Ended) => Err(MetadataError::Unauthorized),
        result = wait => Ok(result),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::future::pending;

    use futures::FutureExt;
    use tokio::sync::oneshot;

    use super::*;

    fn tenant(name: &str) -> TenantId {
        TenantId::new(name).unwrap()
    }

    #[tokio::test]
    async fn work_that_wakes_together_with_its_revocation_writes_nothing() {
        let (revoke, revoked) = oneshot::channel::<()>();
        let (admit, admitted) = oneshot::channel::<()>();
        let (mandates, acme) = (Mandates::default(), tenant("acme"));
        let work = async {
            check_mandate().unwrap();
            admitted.await.unwrap();
            check_mandate()
        };

        let mut running = pin!(mandates.run(&acme, revoked.map(drop), work));
        assert!((&mut running).now_or_never().is_none());
        admit.send(()).unwrap();
        revoke.send(()).unwrap();
        assert!(running.await.is_err());
    }

    #[tokio::test]
    async fn a_removal_ends_and_awaits_only_the_work_of_its_tenant() {
        let (mandates, acme, other) = (Mandates::default(), tenant("acme"), tenant("other"));
        let mut waiting = pin!(mandates.run(&acme, pending(), within_mandate(pending::<()>())));
        let mut unrelated = pin!(mandates.run(&other, pending(), within_mandate(pending::<()>())));
        assert!((&mut waiting).now_or_never().is_none() && (&mut unrelated).now_or_never().is_none());

        let removal = mandates.begin_removal(&acme);
        assert!(removal.idle().now_or_never().is_none());
        assert!(waiting.await.is_err());
        assert!(unrelated.now_or_never().is_none());
        removal.idle().await;

        let write = async || mandates.run(&acme, pending(), async { check_mandate() }).await;
        assert!(write().await.is_err());
        drop(removal);
        assert!(write().await.is_ok());
    }

    #[tokio::test]
    async fn a_request_can_remove_the_tenant_that_it_acts_for() {
        let (mandates, acme) = (Mandates::default(), tenant("acme"));
        let (revoke, revoked) = oneshot::channel::<()>();
        let removing = async {
            mandates.begin_removal(&acme).idle().await;
            revoke.send(()).unwrap();
            tokio::task::yield_now().await;
            check_mandate()
        };
        assert!(mandates.run(&acme, revoked.map(drop), removing).await.is_ok());
    }
}
