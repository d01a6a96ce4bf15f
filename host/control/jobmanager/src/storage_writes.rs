//! Adds up the writes to the cluster's storage that each tenant and job causes, until they are stored as usage.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use millrace_storage::WriteCounter;
use millrace_types::{JobId, TenantId};

/// A tenant, and the job if the write was for one.
type Payer = (TenantId, Option<JobId>);

/// The unbilled writes of one tenure; cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct StorageWrites(Arc<Mutex<BTreeMap<Payer, u64>>>);

impl StorageWrites {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<Payer, u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn of(&self, tenant: &TenantId, job: Option<JobId>) -> WriteCounter {
        let writes = self.clone();
        let payer = (tenant.clone(), job);
        WriteCounter::new(move || *writes.lock().entry(payer.clone()).or_default() += 1)
    }

    /// Returns the writes since the last call.
    pub(crate) fn take(&self) -> BTreeMap<Payer, u64> {
        std::mem::take(&mut self.lock())
    }
}
