//! The large connectors, which cargo features select.

use millrace_connector_api::Connectors;

const SELECTED: &[Connectors] = &[
    #[cfg(feature = "kafka")]
    millrace_connector_kafka::CONNECTORS,
    #[cfg(feature = "lake")]
    millrace_connector_iceberg::CONNECTORS,
    #[cfg(feature = "postgres")]
    millrace_connector_postgres::CONNECTORS,
];

/// Makes the selected connectors available by name. Call this before anything looks up a connector.
pub(crate) fn register() {
    millrace_connector_registry::register(SELECTED);
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/connect/connectors.md");

    #[test]
    fn the_connector_reference_matches_the_code() {
        super::register();
        let page = millrace_connector_registry::manual();
        assert!(!page.contains("|  |\n"), "an option needs a doc comment");

        let committed = std::fs::read_to_string(PAGE).unwrap();
        assert!(committed == page, "run `target/debug/millrace connectors >docs/connect/connectors.md`");
    }
}
