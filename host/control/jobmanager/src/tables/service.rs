//! The service for stored tables. Its operations are in `reading.rs`, `altering.rs` and `maintenance.rs`.

use std::sync::Arc;

use millrace_storage::StorageAccess;
use tokio::runtime::Handle;

use super::catalogs::{Catalogs, TenantCatalog};
use super::readers::Readers;
use super::snapshot::Snapshots;
use super::warnings::StoredWarnings;
use crate::dispatcher::{Dispatcher, TenantDispatcher};
use crate::named_jobs::service::{NamedJobs, TenantNamedJobs};
use crate::records::Records;
use crate::scoped::Scoped;
use crate::tenancy::calls::Calls;

/// Serves the stored tables of all tenants, and keeps the materialized ones up to date.
pub struct Tables {
    pub(super) records: Records,
    pub(super) catalogs: Arc<Catalogs>,
    pub(super) dispatcher: Dispatcher,
    named_jobs: Arc<NamedJobs>,
    pub(super) calls: Calls,
    pub(super) storage: StorageAccess,
    pub(super) readers: Readers,
    pub(super) snapshots: Snapshots,
    pub(super) stored_warnings: StoredWarnings,
}

/// One tenant's stored tables.
pub type TenantTables = Scoped<Tables>;

impl Tables {
    pub(crate) fn new(
        catalogs: Arc<Catalogs>,
        dispatcher: Dispatcher,
        named_jobs: Arc<NamedJobs>,
        calls: Calls,
        storage: StorageAccess,
        readers: Readers,
        runtime: Handle,
    ) -> Self {
        let snapshots = Snapshots::new(storage.clone(), runtime);
        Self {
            records: catalogs.records.clone(),
            catalogs,
            dispatcher,
            named_jobs,
            calls,
            storage,
            readers,
            snapshots,
            stored_warnings: StoredWarnings::default(),
        }
    }
}

impl TenantTables {
    pub(crate) fn catalog(&self) -> TenantCatalog {
        self.sibling(&self.service.catalogs)
    }

    pub(super) fn named_jobs(&self) -> TenantNamedJobs {
        self.sibling(&self.service.named_jobs)
    }

    pub(super) fn dispatcher(&self) -> TenantDispatcher {
        self.service.dispatcher.as_tenant(self.tenant.clone(), &self.mandate)
    }
}
