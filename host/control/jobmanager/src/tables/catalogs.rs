//! Reads and writes the tenants' catalogs in the metadata log.
//!
//! Invariant: whoever changes a catalog holds its lock from the listing to the write.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use millrace_metadata_core::{CatalogRecord, MetadataState, TenantChange};
use millrace_table_core::{Catalog, Listing, Object, Swaps};
use millrace_types::TenantId;
use tokio::sync::OwnedMutexGuard;

use crate::clock;
use crate::error::DispatcherError;
use crate::job::registry::JobRegistry;
use crate::job::unready_jobs::UnreadyJobs;
use crate::records::Records;
use crate::scoped::Scoped;

/// The size at which users can add nothing more to a catalog. The rest is reserved for the leader's bookkeeping.
pub(super) const CATALOG_FULL_BYTES: usize = 768 * 1024;

/// The right to change a tenant's catalog. It also guards that tenant's swaps.
pub(crate) type CatalogLock = OwnedMutexGuard<Swaps>;

/// The catalogs of all tenants. It can see jobs, but not start or stop them.
pub(crate) struct Catalogs {
    pub(super) records: Records,
    pub(super) registry: JobRegistry,
    pub(super) unready: UnreadyJobs,
    locks: Mutex<BTreeMap<TenantId, Arc<tokio::sync::Mutex<Swaps>>>>,
}

/// One tenant's catalog.
pub(crate) type TenantCatalog = Scoped<Catalogs>;

impl Catalogs {
    pub(crate) fn new(records: Records, registry: JobRegistry, unready: UnreadyJobs) -> Self {
        Self { records, registry, unready, locks: Mutex::default() }
    }

    fn lock_of(&self, tenant: &TenantId) -> Arc<tokio::sync::Mutex<Swaps>> {
        Arc::clone(self.locks.lock().unwrap_or_else(PoisonError::into_inner).entry(tenant.clone()).or_default())
    }

    /// Forgets removed tenants and expired jobs.
    pub(super) fn sweep(&self, state: &MetadataState) {
        self.records.tables.sweep(state);
        self.locks.lock().unwrap_or_else(PoisonError::into_inner).retain(|tenant, _| state.knows_tenant(tenant));
    }
}

impl TenantCatalog {
    pub(crate) async fn lock(&self) -> CatalogLock {
        self.service.lock_of(&self.tenant).lock_owned().await
    }

    pub(super) fn try_lock(&self) -> Option<CatalogLock> {
        self.service.lock_of(&self.tenant).try_lock_owned().ok()
    }

    /// Returns the catalog and the stored tables as they are now.
    pub(crate) fn listing(&self) -> Result<Listing, DispatcherError> {
        let records = &self.service.records;
        records.tables.list(&records.state(), &self.tenant)
    }

    /// Replaces the catalog of a listing, if it differs.
    pub(super) async fn store(&self, listing: &Listing, catalog: &Catalog) -> Result<(), DispatcherError> {
        if *catalog == *listing.catalog {
            return Ok(());
        }

        let json = serde_json::to_vec(catalog).map_err(|error| DispatcherError::Internal(error.to_string()))?;
        let is_redefined = |(name, object): (&String, &Object)| {
            listing.catalog.objects.get(name).is_none_or(|old| object.entry.statement != old.entry.statement)
        };
        if json.len() > CATALOG_FULL_BYTES && catalog.objects.iter().any(is_redefined) {
            return Err(DispatcherError::OverQuota(format!(
                "the catalog would have {} bytes, but the limit is {CATALOG_FULL_BYTES}: drop unused tables, views or \
                 functions",
                json.len()
            )));
        }

        let record = CatalogRecord { revision: listing.revision + 1, json: json.into() };
        self.service.records.change_tenant(&self.mandate, &self.tenant, TenantChange::SetCatalog(record)).await
    }

    /// Copies to the catalog what has to outlast the records of ended jobs. The caller holds the lock.
    pub(super) async fn note_ended_jobs(&self) -> Result<(), DispatcherError> {
        let listing = self.listing()?;
        self.store(&listing, &self.with_ended_jobs(&listing)).await
    }

    pub(super) fn with_ended_jobs(&self, listing: &Listing) -> Catalog {
        listing.note_ended_jobs(clock::now(), |table| self.ending_of(listing, table))
    }
}
