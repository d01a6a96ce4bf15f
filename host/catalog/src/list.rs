//! The crates whose connectors are in this build.

use millrace_connector_api::{Connectors, Entry};

const CRATES: &[Connectors] = &[
    millrace_connector_basic::CONNECTORS,
    millrace_connector_file::CONNECTORS,
    millrace_connector_guest::CONNECTORS,
    #[cfg(feature = "kafka")]
    millrace_connector_kafka::CONNECTORS,
    #[cfg(feature = "lake")]
    millrace_connector_iceberg::CONNECTORS,
    #[cfg(feature = "postgres")]
    millrace_connector_postgres::CONNECTORS,
];

/// Returns all crates' connectors of one kind, sorted by name.
pub fn entries<C: ?Sized>(kind: fn(&Connectors) -> &'static [Entry<C>]) -> Vec<&'static Entry<C>> {
    let mut entries: Vec<_> = CRATES.iter().flat_map(kind).collect();
    entries.sort_by_key(|entry| entry.name);
    entries
}
