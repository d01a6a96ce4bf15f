//! Tells which replication slot a job reads, so that the Dispatcher can keep a second job away from it.

use millrace_connector_api::change_events::MIRROR_SLOT_PREFIX;
use millrace_graph::NativeConnector;
use serde_json::Value;

/// Describes a mirror's replication slot, if the source reads one. Only one job may do that at a time.
pub(crate) fn slot_claim(source: &NativeConnector) -> Option<String> {
    if source.connector != "postgres" {
        return None;
    }

    let options: Value = serde_json::from_str(&source.options).ok()?;
    let slot = options["slot"].as_str().filter(|slot| slot.starts_with(MIRROR_SLOT_PREFIX))?;
    Some(format!("the replication slot \"{slot}\" of {}", place(options["url"].as_str()?)))
}

/// Returns the host and the path of a URL.
pub(crate) fn place(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    rest.split('?').next().and_then(|rest| rest.rsplit('@').next()).unwrap_or_default()
}
