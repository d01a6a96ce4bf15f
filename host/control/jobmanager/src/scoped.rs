//! The handle through which a service is used for one tenant.

use std::sync::Arc;

use millrace_types::TenantId;

use crate::mandates::Mandate;

/// A service as one tenant sees it; cheap to clone.
///
/// A service implements its tenant operations on `Scoped<Service>`. None of them takes a tenant as an argument, so a
/// caller that has only this handle cannot reach the data of another tenant.
pub struct Scoped<S> {
    pub(crate) service: Arc<S>,
    pub(crate) tenant: TenantId,
    pub(crate) mandate: Mandate,
}

impl<S> Scoped<S> {
    /// Restricts a service to a tenant. The handle writes only while the mandate holds.
    pub fn new(service: &Arc<S>, tenant: &TenantId, mandate: &Mandate) -> Self {
        Self { service: Arc::clone(service), tenant: tenant.clone(), mandate: mandate.clone() }
    }

    /// Returns a handle that cannot write.
    pub fn read_only(service: &Arc<S>, tenant: &TenantId) -> Self {
        Self::new(service, tenant, &Mandate::READ_ONLY)
    }

    /// Returns another service, for the same tenant and with the same mandate.
    pub(crate) fn sibling<T>(&self, service: &Arc<T>) -> Scoped<T> {
        Scoped::new(service, &self.tenant, &self.mandate)
    }

    pub fn mandate(&self) -> &Mandate {
        &self.mandate
    }

    /// Returns the tenant that this handle acts for.
    pub fn tenant(&self) -> &TenantId {
        &self.tenant
    }
}

impl<S> Clone for Scoped<S> {
    fn clone(&self) -> Self {
        self.sibling(&self.service)
    }
}
