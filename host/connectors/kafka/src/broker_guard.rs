//! Checks every broker against the tenant's grants. A tenant's own broker could advertise any address.

use std::sync::Arc;

use millrace_connector_api::{ConnectorError, Endpoints, Permit};
use millrace_kafka::{Guard, KafkaError};
use millrace_types::host_and_port;

#[derive(Debug)]
pub struct BrokerGuard(Endpoints);

impl BrokerGuard {
    /// Checks the bootstrap servers. Returns the guard for the other brokers, unless the operator has chosen them all.
    pub fn for_servers(
        endpoints: &Endpoints,
        servers: impl Iterator<Item = String>,
    ) -> Result<Option<Arc<dyn Guard>>, ConnectorError> {
        let permits: Vec<Permit> = servers.map(|server| check(endpoints, &server)).collect::<Result<_, _>>()?;
        let is_trusted = permits.iter().all(|permit| *permit == Permit::Trusted);
        Ok(if is_trusted { None } else { Some(Arc::new(Self(endpoints.clone()))) })
    }
}

fn check(endpoints: &Endpoints, address: &str) -> Result<Permit, ConnectorError> {
    // No grant has the port 0.
    let (host, port) = host_and_port(address).unwrap_or((address, 0));
    endpoints.check("kafka", host, port)
}

impl Guard for BrokerGuard {
    fn check(&self, address: &str) -> Result<(), KafkaError> {
        let forbidden = |error| KafkaError::Forbidden(format!("the Kafka cluster advertises a broker, but {error}"));
        check(&self.0, address).map(drop).map_err(forbidden)
    }
}
