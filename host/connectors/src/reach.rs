//! Access rules for the connectors of a process.

use std::collections::BTreeSet;
use std::sync::Arc;

use millrace_types::{ConnectorGrants, TenantId};

use crate::{ConnectorError, FileRoots, HttpOrigins, Secrets};

/// The folders, services and secrets that the connectors of a process may access. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Reach {
    /// The folders of file connectors.
    pub files: FileRoots,
    /// The origins of HTTP connectors.
    pub http: HttpOrigins,
    /// The brokers of Kafka connectors.
    pub kafka: KafkaBrokers,
    /// Where to look up the secrets that graphs name.
    pub secrets: Secrets,
}

impl Reach {
    /// Allows nothing.
    pub fn none() -> Self {
        Self {
            files: FileRoots::none(),
            http: HttpOrigins::none(),
            kafka: KafkaBrokers::none(),
            secrets: Secrets::default(),
        }
    }

    /// Allows everything. Used to inspect an application without opening its connectors.
    pub fn unrestricted() -> Self {
        Self {
            files: FileRoots::unrestricted(),
            http: HttpOrigins::unrestricted(),
            kafka: KafkaBrokers::unrestricted(),
            secrets: Secrets::default(),
        }
    }

    /// Returns the access rules for a tenant's jobs. Each tenant gets its grants. The default tenant also gets the
    /// origins and brokers of the process.
    ///
    /// # Errors
    /// If a granted origin is invalid.
    pub fn of_tenant(&self, tenant: &TenantId, granted: &ConnectorGrants) -> Result<Self, ConnectorError> {
        let is_default = *tenant == TenantId::default_tenant();
        let http = if is_default { self.http.clone() } else { self.http.for_others() };
        let kafka = if is_default { self.kafka.clone() } else { KafkaBrokers::none() };
        Ok(Self {
            files: self.files.of_tenant(tenant),
            http: http.with(&granted.http_origins)?,
            kafka: kafka.with(&granted.kafka_brokers),
            secrets: self.secrets.of_tenant(tenant),
        })
    }
}

/// The bootstrap brokers that Kafka connectors may use. A cluster advertises its other brokers itself. Cheap to clone.
#[derive(Debug, Clone)]
pub struct KafkaBrokers(Option<Arc<BTreeSet<String>>>);

impl KafkaBrokers {
    pub fn none() -> Self {
        Self(Some(Arc::default()))
    }

    /// Allows all brokers.
    pub fn unrestricted() -> Self {
        Self(None)
    }

    /// Allows these brokers, each `HOST:PORT`.
    pub fn only<'a>(brokers: impl IntoIterator<Item = &'a str>) -> Self {
        Self(Some(Arc::new(brokers.into_iter().map(str::to_ascii_lowercase).collect())))
    }

    /// Returns a copy that also allows the brokers in `further`.
    fn with(&self, further: &[String]) -> Self {
        let Some(known) = &self.0 else { return self.clone() };
        Self::only(known.iter().chain(further).map(String::as_str))
    }

    /// Checks that connectors may reach a broker.
    ///
    /// # Errors
    /// If the broker is not allowed.
    pub fn check(&self, broker: &str) -> Result<(), ConnectorError> {
        let Some(allowed) = &self.0 else { return Ok(()) };
        if allowed.contains(&broker.to_ascii_lowercase()) {
            return Ok(());
        }
        let listed = allowed.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        let listed = if listed.is_empty() { "none are configured for this process".to_owned() } else { listed };
        Err(ConnectorError::Service {
            message: format!("the Kafka broker \"{broker}\" is not allowed for connectors ({listed})"),
            remedy: "use one of these, ask an admin to allow it with `millrace tenant allow TENANT kafka=HOST:PORT`, \
                     or start all processes of the cluster with --kafka-broker HOST:PORT",
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn brokers_are_the_default_tenants_and_those_that_are_granted() {
        let reach = Reach { kafka: KafkaBrokers::only(["Broker:9092"]), ..Reach::none() };
        let of = |tenant: &str, granted: &ConnectorGrants| {
            reach.of_tenant(&TenantId::new(tenant).unwrap(), granted).unwrap().kafka
        };
        let granted = ConnectorGrants { kafka_brokers: vec!["theirs:9092".to_owned()], ..ConnectorGrants::default() };
        of("default", &granted).check("broker:9092").unwrap();
        of("default", &granted).check("theirs:9092").unwrap();
        of("acme", &granted).check("theirs:9092").unwrap();
        assert!(of("acme", &granted).check("broker:9092").is_err());
        let error = reach.kafka.check("broker:9093").unwrap_err();
        assert!(error.to_string().contains("broker:9092"), "{error}");
        KafkaBrokers::unrestricted().check("any:1").unwrap();
    }
}
