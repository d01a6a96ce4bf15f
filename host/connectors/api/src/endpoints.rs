//! The endpoints that connectors may connect to. They keep a tenant's jobs away from the machine's network.
//!
//! A connector calls [`Endpoints::check`] before each connection, with its own name as the scheme. It needs nothing
//! else to take part in grants.

use std::collections::BTreeSet;
use std::sync::Arc;

use millrace_types::{Grant, ROLE_SCHEME, TCP_SCHEME, TenantId, default_port};

use crate::ConnectorError;

/// The endpoints that connectors may connect to. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Endpoints {
    /// Named by the options of the process.
    own: Arc<BTreeSet<Grant>>,
    /// Granted to a tenant.
    granted: Arc<BTreeSet<Grant>>,
    open: Open,
}

/// What needs no grant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum Open {
    #[default]
    Nothing,
    /// Schemes other than HTTP, TCP and that of roles, unless the options name endpoints of them.
    Services,
    Everything,
}

/// Why a connection is allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Permit {
    /// The operator has chosen the endpoint for the cluster's own jobs, and trusts where it points to.
    Trusted,
    /// A tenant has a grant.
    Granted { is_private: bool },
}

impl Endpoints {
    /// Allows nothing.
    pub fn none() -> Self {
        Self::default()
    }

    /// Allows everything. Used to inspect an application without connecting to anything.
    pub fn unrestricted() -> Self {
        Self { open: Open::Everything, ..Self::none() }
    }

    /// Allows all but HTTP, and TCP, over which a guest could speak it. HTTP services on loopback often trust every caller.
    pub fn all_but_http() -> Self {
        Self { open: Open::Services, ..Self::none() }
    }

    /// Allows these endpoints, each `SCHEME://HOST:PORT`, to the default tenant.
    ///
    /// # Errors
    /// If a text is not an endpoint.
    pub fn naming(self, endpoints: impl IntoIterator<Item = impl AsRef<str>>) -> Result<Self, ConnectorError> {
        let own: Result<BTreeSet<Grant>, _> = endpoints.into_iter().map(|text| text.as_ref().parse()).collect();
        Ok(Self { own: Arc::new(own?), ..self })
    }

    /// Returns a tenant's endpoints. Only the default tenant gets those of the process.
    pub(crate) fn of_tenant(&self, tenant: &TenantId, granted: &BTreeSet<Grant>) -> Self {
        let inherits = *tenant == TenantId::default_tenant() || self.open == Open::Everything;
        Self { granted: Arc::new(granted.clone()), ..if inherits { self.clone() } else { Self::none() } }
    }

    /// Checks that a connection may be opened.
    ///
    /// # Errors
    /// [`ConnectorError::NotGranted`].
    pub fn check(&self, scheme: &str, host: &str, port: u16) -> Result<Permit, ConnectorError> {
        let is_http = default_port(scheme).is_some();
        let is_open = match self.open {
            Open::Nothing => false,
            Open::Services => {
                !is_http
                    && ![TCP_SCHEME, ROLE_SCHEME].contains(&scheme)
                    && self.own.iter().all(|grant| grant.scheme != scheme)
            }
            Open::Everything => true,
        };
        if is_open || Grant::find(&self.own, scheme, host, port).is_some() {
            return Ok(Permit::Trusted);
        }
        if let Some(grant) = Grant::find(&self.granted, scheme, host, port) {
            return Ok(Permit::Granted { is_private: grant.is_private });
        }
        let alike =
            self.own.union(&self.granted).filter(|grant| grant.scheme == scheme || (is_http && grant.is_http()));
        let allowed = alike.map(Grant::to_string).collect::<Vec<_>>().join(", ");
        let wanted =
            Grant { scheme: scheme.to_owned(), host: host.chars().take(300).collect(), port, is_private: false };
        Err(ConnectorError::NotGranted {
            wanted: Box::new(wanted),
            allowed: if allowed.is_empty() { "no endpoints have been granted".to_owned() } else { allowed },
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn only_the_default_tenant_gets_the_endpoints_of_the_process() {
        let process = Endpoints::all_but_http().naming(["kafka://Broker:9092"]).unwrap();
        let granted = BTreeSet::from(["kafka://theirs:9092".parse().unwrap()]);
        let own = process.of_tenant(&TenantId::default_tenant(), &BTreeSet::new());
        let acme = process.of_tenant(&TenantId::new("acme").unwrap(), &granted);
        assert_eq!(own.check("kafka", "broker", 9092).unwrap(), Permit::Trusted);
        assert_eq!(own.check("postgres", "any", 5432).unwrap(), Permit::Trusted);
        assert!(own.check("kafka", "theirs", 9092).is_err() && own.check("http", "broker", 9092).is_err());
        assert_eq!(acme.check("kafka", "theirs", 9092).unwrap(), Permit::Granted { is_private: false });
        assert!(acme.check("postgres", "theirs", 9092).is_err());
        let error = acme.check("kafka", "broker", 9092).unwrap_err();
        assert!(error.to_string().contains("(kafka://theirs:9092)"), "{error}");
        assert!(error.remedy().unwrap().contains("TENANT kafka=broker:9092"), "{error}");
    }
}
