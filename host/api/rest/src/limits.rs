//! Limits on the memory and the open files that requests take.
//!
//! Invariant: a tenant gets only a part of each, so that its requests do not keep out those of others.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use millrace_jobmanager::{DispatcherError, Mandate};
use millrace_types::TenantId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::connections::connections_max;
use crate::error::RestError;

/// How long a request waits for its share.
const WAIT_MAX: Duration = Duration::from_secs(30);

/// Buffers up to this size do not count against limits on memory. A connection has one as large anyway.
pub(crate) const UNCOUNTED_BYTES: usize = 64 * 1024;

const MIB: usize = 1024 * 1024;

/// It takes this many tenants to keep all connections busy.
const CONNECTION_SHARES: usize = 4;

/// The limits of a process. They outlast its leadership, as its responses may.
#[derive(Debug)]
pub(crate) struct Limits {
    /// Each keeps a connection busy until its response has ended.
    pub(crate) requests: Limit,
    /// Bodies that are held in memory.
    pub(crate) body_bytes: Limit,
    /// Records that were read from streams and are not sent yet. A client can hold them for as long as it likes, so a
    /// limit for all tenants together would let a few of them stop the others.
    pub(crate) read_bytes: Limit,
    pub(crate) readers: Limit,
    /// Each holds a page of rows, and keeps the files of a checkpoint.
    pub(crate) table_readers: Limit,
    pub(crate) listeners: Limit,
    pub(crate) file_transfers: Limit,
    /// Each takes room in the scratch folder.
    pub(crate) archives: Limit,
    /// Each reads the metadata of all savepoints.
    pub(crate) savepoint_lists: Limit,
    /// Each takes a thread, and memory for a subtask's newest changes.
    pub(crate) inspections: Limit,
    /// Each holds a page of records or a component in memory.
    pub(crate) failed_records: Limit,
    /// Each holds a component in memory.
    pub(crate) code_readers: Limit,
    /// Each takes an instance of the SQL runtime.
    pub(crate) statements: Limit,
    /// Queries on stored tables. The leader also limits the long ones among them.
    pub(crate) queries: Limit,
    pub(crate) postgres_connections: Limit,
    pub(crate) postgres_bytes: Limit,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            requests: Limit::new(
                "requests are in progress",
                connections_max() / CONNECTION_SHARES,
                Semaphore::MAX_PERMITS,
            ),
            body_bytes: Limit::new("bytes of request bodies are buffered", 32 * MIB, 256 * MIB),
            read_bytes: Limit::new("bytes of records are buffered for slow readers", 64 * MIB, Semaphore::MAX_PERMITS),
            readers: Limit::new("clients are reading streams", 256, 4_096),
            table_readers: Limit::new("clients are reading tables", 64, 512).guaranteeing(1),
            listeners: Limit::new("event streams are open", 256, 2_048),
            file_transfers: Limit::new("files are being transferred", 32, 512),
            archives: Limit::new("savepoints are being transferred", 2, 16),
            savepoint_lists: Limit::new("requests are listing savepoints", 1, 16),
            inspections: Limit::new("requests are reading state", 2, 8),
            failed_records: Limit::new("requests are reading failed records", 4, 32),
            code_readers: Limit::new("requests are reading deployed code", 2, 8),
            statements: Limit::new("SQL statements are being planned or executed", 4, 32),
            queries: Limit::new("queries are running", 4, 256).guaranteeing(1),
            postgres_connections: Limit::new("PostgreSQL clients are connected", 100, 500).guaranteeing(5),
            postgres_bytes: Limit::new("bytes of rows are buffered for PostgreSQL clients", 128 * MIB, 512 * MIB)
                .guaranteeing(2 * MIB),
        }
    }
}

/// An amount that tenants share.
#[derive(Debug)]
pub(crate) struct Limit {
    /// What is counted, as it reads after a number.
    what: &'static str,
    tenant_max: usize,
    total_max: usize,
    /// What a tenant gets even if others have used up the total.
    guaranteed: usize,
    total: Arc<Semaphore>,
    tenants: Mutex<BTreeMap<TenantId, Weak<Semaphore>>>,
}

/// A part of a [`Limit`], until it is dropped.
#[derive(Debug)]
pub(crate) struct Share {
    _of_tenant: OwnedSemaphorePermit,
    _of_total: Option<OwnedSemaphorePermit>,
}

impl Limit {
    pub(crate) fn new(what: &'static str, tenant_max: usize, total_max: usize) -> Self {
        Self {
            what,
            tenant_max,
            total_max,
            guaranteed: 0,
            total: Arc::new(Semaphore::new(total_max)),
            tenants: Mutex::default(),
        }
    }

    fn guaranteeing(self, guaranteed: usize) -> Self {
        Self { guaranteed, ..self }
    }

    /// Returns whether a tenant that has just taken this part of its own limit needs no part of the total.
    fn is_guaranteed(&self, of_tenant: &OwnedSemaphorePermit) -> bool {
        self.tenant_max - of_tenant.semaphore().available_permits() <= self.guaranteed
    }

    fn of_tenant(&self, tenant: &TenantId) -> Arc<Semaphore> {
        let mut tenants = self.tenants.lock().unwrap_or_else(PoisonError::into_inner);
        tenants.get(tenant).and_then(Weak::upgrade).unwrap_or_else(|| {
            tenants.retain(|_, semaphore| semaphore.strong_count() > 0);
            let semaphore = Arc::new(Semaphore::new(self.tenant_max));
            tenants.insert(tenant.clone(), Arc::downgrade(&semaphore));
            semaphore
        })
    }

    /// An amount above the tenant's limit takes all of it, since it could never be had otherwise.
    fn permits(&self, amount: usize) -> u32 {
        u32::try_from(amount.min(self.tenant_max)).unwrap_or(u32::MAX)
    }

    fn reached(&self, max: usize, whose: &str) -> RestError {
        RestError::try_again(format!("{max} {}, which is the limit of {whose}: try again later", self.what))
    }

    /// Takes an amount if it is free.
    pub(crate) fn try_take(&self, tenant: &TenantId, amount: usize) -> Result<Share, RestError> {
        let take = |semaphore: Arc<Semaphore>| semaphore.try_acquire_many_owned(self.permits(amount));
        let of_tenant = take(self.of_tenant(tenant)).map_err(|_| self.reached(self.tenant_max, "a tenant"))?;
        if self.is_guaranteed(&of_tenant) {
            return Ok(Share { _of_tenant: of_tenant, _of_total: None });
        }

        let of_total = take(self.total.clone()).map_err(|_| self.reached(self.total_max, "the cluster"))?;
        Ok(Share { _of_tenant: of_tenant, _of_total: Some(of_total) })
    }

    /// Waits up to [`WAIT_MAX`] for an amount.
    pub(crate) async fn take(&self, tenant: &TenantId, mandate: &Mandate, amount: usize) -> Result<Share, RestError> {
        self.take_within(tenant, mandate, amount, WAIT_MAX).await
    }

    pub(crate) async fn take_within(
        &self,
        tenant: &TenantId,
        mandate: &Mandate,
        amount: usize,
        wait: Duration,
    ) -> Result<Share, RestError> {
        mandate.unless_revoked(self.queue_for(tenant, amount, wait)).await.map_err(DispatcherError::from)?
    }

    async fn queue_for(&self, tenant: &TenantId, amount: usize, wait: Duration) -> Result<Share, RestError> {
        let deadline = tokio::time::Instant::now() + wait;
        let take = |semaphore: Arc<Semaphore>| {
            let taking = tokio::time::timeout_at(deadline, semaphore.acquire_many_owned(self.permits(amount)));
            async { taking.await.ok()?.ok() }
        };
        // The tenant's own part comes first: its queue then takes no places in the queue of all.
        let of_tenant = take(self.of_tenant(tenant)).await.ok_or_else(|| self.reached(self.tenant_max, "a tenant"))?;
        if self.is_guaranteed(&of_tenant) {
            return Ok(Share { _of_tenant: of_tenant, _of_total: None });
        }

        let of_total = take(self.total.clone()).await.ok_or_else(|| self.reached(self.total_max, "the cluster"))?;
        Ok(Share { _of_tenant: of_tenant, _of_total: Some(of_total) })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_tenant_gets_its_guaranteed_part_when_others_have_the_total() {
        let limit = Limit::new("things", 3, 3).guaranteeing(1);
        let [greedy, other] = ["greedy", "other"].map(|name| TenantId::new(name).unwrap());
        let _all = limit.try_take(&greedy, 3).unwrap();
        let _first = limit.try_take(&other, 1).unwrap();
        assert!(limit.try_take(&other, 1).is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn a_tenant_at_its_limit_does_not_keep_out_another() {
        let limit = Limit::new("things", 2, 3);
        let [greedy, other, third] = ["greedy", "other", "third"].map(|name| TenantId::new(name).unwrap());
        let held = limit.take(&greedy, &Mandate::CLUSTER, 7).await.unwrap();
        let (waiting, served) =
            tokio::join!(limit.take(&greedy, &Mandate::CLUSTER, 1), limit.take(&other, &Mandate::CLUSTER, 1));
        assert!(format!("{waiting:?}").contains("2 things, which is the limit of a tenant"), "{waiting:?}");
        assert!(served.is_ok());
        assert!(format!("{:?}", limit.try_take(&third, 1)).contains("3 things, which is the limit of the cluster"));
        drop(held);
        assert!(limit.try_take(&greedy, 2).is_ok());
    }
}
