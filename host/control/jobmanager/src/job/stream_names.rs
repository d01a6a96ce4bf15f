//! Finds the streams that a job uses.

use millrace_graph::NativeConnector;
use millrace_types::StreamName;

/// Returns the name of the stream that a connector reads or writes.
pub(crate) fn stream_of(connector: &NativeConnector) -> Option<StreamName> {
    if connector.connector != "stream" {
        return None;
    }
    let options: serde_json::Value = serde_json::from_str(&connector.options).ok()?;
    options["name"].as_str()?.parse().ok()
}
