//! Reads a connector's options again, since the secrets in them can be rotated while it runs.

use millrace::Level;
use millrace::custom::ConnectorContext;
use serde::de::DeserializeOwned;

/// The host returns the options in place of a secret with this name (`host/connectors/guest/src/outside.rs`).
const CURRENT_OPTIONS: &str = ".options";

/// Returns the options with the current values of their secrets. If those cannot be read, logs a warning and returns
/// `None`, because the previous values may still work.
pub fn current_options<T: DeserializeOwned>(context: &ConnectorContext) -> Option<T> {
    match context.secret(CURRENT_OPTIONS) {
        Ok(options) => serde_json::from_str(&options).ok(),
        Err(error) => {
            context.log(Level::Warn, &format!("the connector keeps the previous values of its secrets: {error}"));
            None
        }
    }
}
