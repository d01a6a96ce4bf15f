//! Ties each request, and each change of a named job, to the right with which it began: its *mandate*.
//!
//! Work that changes something cannot be dropped halfway. It continues after its mandate has ended, but its writes fail as
//! they would without a quorum. Every write to the metadata log takes a [`Mandate`], and every tenant's handle carries one.
//! A task that outlives its request needs a mandate of its own, since the request's ends with the request.
//!
//! Invariant: a tenant is removed only when none of its work runs, so no work reaches a later tenant of the same name.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use millrace_metadata::MetadataError;
use millrace_storage::WriteCounter;
use millrace_types::TenantId;
use tokio::sync::watch;

use crate::storage_writes::StorageWrites;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Standing {
    Valid,
    Revoked,
    /// The work is removing its own tenant, and has to complete that.
    Exempt,
    /// The work has returned, or only reads. A response that is still being sent may wait, but not write.
    Finished,
}

/// The right to write; cheap to clone.
#[derive(Clone)]
pub struct Mandate(Right);

#[derive(Clone)]
enum Right {
    Fixed(Standing),
    OfWork(watch::Sender<Standing>),
}

impl Mandate {
    /// For the cluster's own work, which no user has asked for. It never ends.
    pub const CLUSTER: Self = Self(Right::Fixed(Standing::Valid));

    /// For handles that only read.
    pub const READ_ONLY: Self = Self(Right::Fixed(Standing::Finished));

    /// Fails unless this mandate permits a write now.
    pub fn check(&self) -> Result<(), MetadataError> {
        let standing = match &self.0 {
            Right::Fixed(standing) => *standing,
            Right::OfWork(standing) => *standing.borrow(),
        };
        match standing {
            Standing::Valid | Standing::Exempt => Ok(()),
            Standing::Revoked | Standing::Finished => Err(MetadataError::Unauthorized),
        }
    }

    /// Runs a wait that can safely be dropped, and gives it up when this mandate is revoked.
    pub async fn unless_revoked<T>(&self, wait: impl Future<Output = T>) -> Result<T, MetadataError> {
        let Right::OfWork(standing) = &self.0 else { return Ok(wait.await) };
        let mut standing = standing.subscribe();
        tokio::select! {
            biased;
            _ = standing.wait_for(|standing| *standing == Standing::Revoked) => Err(MetadataError::Unauthorized),
            result = wait => Ok(result),
        }
    }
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

    /// Begins work for a tenant. Its mandate is revoked when the tenant's removal begins.
    pub fn begin(&self, tenant: &TenantId) -> Work {
        let holders = self.holders_of(tenant);
        let standing = watch::Sender::new(Standing::Valid);
        holders.send_modify(|holders| {
            if holders.removals > 0 {
                revoke(&standing);
            }
            holders.running.push(standing.clone());
        });
        Work { holders, standing, writes: self.writes.of(tenant, None) }
    }

    /// Revokes the mandates of a tenant's work, and of all work that begins while the result exists. The remover's own
    /// mandate is spared.
    pub(crate) fn begin_removal(&self, tenant: &TenantId, remover: &Mandate) -> Removal {
        let holders = self.holders_of(tenant);
        holders.send_modify(|holders| {
            holders.removals += 1;
            for standing in &holders.running {
                let is_own = matches!(&remover.0, Right::OfWork(own) if own.same_channel(standing));
                if is_own && remover.check().is_ok() {
                    standing.send_replace(Standing::Exempt);
                }
                revoke(standing);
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

fn revoke(standing: &watch::Sender<Standing>) {
    standing.send_modify(|standing| {
        if *standing == Standing::Valid {
            *standing = Standing::Revoked;
        }
    });
}

/// Counts as running work of a tenant. Its mandate ends when it is dropped.
pub struct Work {
    holders: SharedHolders,
    standing: watch::Sender<Standing>,
    writes: WriteCounter,
}

impl Work {
    pub fn mandate(&self) -> Mandate {
        Mandate(Right::OfWork(self.standing.clone()))
    }

    /// Runs the work, and bills its writes to the tenant. Its mandate is revoked when `revoked` completes.
    pub async fn run<T>(self, revoked: impl Future<Output = ()>, work: impl Future<Output = T>) -> T {
        let mut work = pin!(self.writes.clone().count(work));

        // The revocation is polled first, so the work never takes a step with a mandate that is known to have ended.
        tokio::select! {
            biased;
            () = revoked => revoke(&self.standing),
            result = &mut work => return result,
        }
        work.await
    }
}

impl Drop for Work {
    fn drop(&mut self) {
        self.standing.send_modify(|standing| {
            if *standing != Standing::Revoked {
                *standing = Standing::Finished;
            }
        });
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
        let work = Mandates::default().begin(&tenant("acme"));
        let mandate = work.mandate();
        let writing = async {
            mandate.check().unwrap();
            admitted.await.unwrap();
            mandate.check()
        };

        let mut running = pin!(work.run(revoked.map(drop), writing));
        assert!((&mut running).now_or_never().is_none());
        admit.send(()).unwrap();
        revoke.send(()).unwrap();
        assert!(running.await.is_err());
    }

    #[tokio::test]
    async fn a_task_that_outlives_its_request_can_wait_but_not_write() {
        let (finish, finished) = oneshot::channel::<()>();
        let work = Mandates::default().begin(&tenant("acme"));
        let mandate = work.mandate();
        let task = tokio::spawn(async move {
            mandate.unless_revoked(finished).await.unwrap().unwrap();
            mandate.check()
        });

        work.run(pending(), async {}).await;
        finish.send(()).unwrap();
        assert!(task.await.unwrap().is_err());
    }

    #[tokio::test]
    async fn a_removal_revokes_and_awaits_only_the_work_of_its_tenant() {
        let mandates = Mandates::default();
        let acme = tenant("acme");
        let own = mandates.begin(&acme);
        let unrelated = mandates.begin(&tenant("other"));

        let removal = mandates.begin_removal(&acme, &Mandate::CLUSTER);
        assert!(own.mandate().unless_revoked(pending::<()>()).await.is_err());
        assert!(unrelated.mandate().check().is_ok());
        assert!(removal.idle().now_or_never().is_none());
        drop(own);
        removal.idle().await;

        assert!(mandates.begin(&acme).mandate().check().is_err());
        drop(removal);
        assert!(mandates.begin(&acme).mandate().check().is_ok());
    }

    #[tokio::test]
    async fn a_request_can_remove_the_tenant_that_it_acts_for() {
        let (mandates, acme) = (Mandates::default(), tenant("acme"));
        let (revoke, revoked) = oneshot::channel::<()>();
        let work = mandates.begin(&acme);
        let mandate = work.mandate();
        let removing = async {
            mandates.begin_removal(&acme, &mandate).idle().await;
            revoke.send(()).unwrap();
            tokio::task::yield_now().await;
            mandate.check()
        };
        assert!(work.run(revoked.map(drop), removing).await.is_ok());
    }
}
