//! The check of the option `schema-registry`, which the source and the sink share.

use millrace_connector_net::RegistryOptions;

pub fn check_registry(is_needed: bool, stated: Option<&RegistryOptions>) -> Result<(), String> {
    if is_needed == stated.is_some() {
        return stated.map_or(Ok(()), RegistryOptions::check);
    }
    Err("option \"schema-registry\": it is required for the formats *-confluent, and not allowed for others".to_owned())
}
