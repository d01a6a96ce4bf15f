//! The crates whose connectors are in this program.

use std::sync::OnceLock;

use millrace_connector_api::{Connectors, Entry};

const ALWAYS_INCLUDED: &[Connectors] =
    &[millrace_connector_basic::CONNECTORS, millrace_connector_file::CONNECTORS, millrace_connector_guest::CONNECTORS];

static REGISTERED: OnceLock<&[Connectors]> = OnceLock::new();

/// Adds the connectors that the program has selected. Only the first call has an effect.
///
/// This crate has no cargo features for them, because each change of features would recompile every crate above it.
pub fn register(connectors: &'static [Connectors]) {
    REGISTERED.get_or_init(|| connectors);
}

/// Returns all crates' connectors of one kind, sorted by name.
pub fn entries<C: ?Sized>(kind: fn(&Connectors) -> &'static [Entry<C>]) -> Vec<&'static Entry<C>> {
    let registered = REGISTERED.get().copied().unwrap_or_default();

    let mut entries: Vec<_> = ALWAYS_INCLUDED.iter().chain(registered).flat_map(kind).collect();
    entries.sort_by_key(|entry| entry.name);
    entries
}
