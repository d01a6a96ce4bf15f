//! The handle through which a service is used for one tenant.

use std::sync::Arc;

use millrace_types::TenantId;

/// A service as one tenant sees it; cheap to clone.
///
/// A service implements its tenant operations on `Scoped<Service>`. None of them takes a tenant as an argument, so a
/// caller that has only this handle cannot reach the data of another tenant.
pub struct Scoped<S> {
    pub(crate) service: Arc<S>,
    pub(crate) tenant: TenantId,
}

impl<S> Scoped<S> {
    /// Restricts a service to a tenant.
    pub fn new(service: &Arc<S>, tenant: &TenantId) -> Self {
        Self { service: Arc::clone(service), tenant: tenant.clone() }
    }

    /// Returns the tenant that this handle acts for.
    pub fn tenant(&self) -> &TenantId {
        &self.tenant
    }
}

impl<S> Clone for Scoped<S> {
    fn clone(&self) -> Self {
        Self::new(&self.service, &self.tenant)
    }
}
