//! The options of the connectors in `sdk/connectors`.

mod broker;
pub(crate) mod mqtt;
pub(crate) mod nats;
pub(crate) mod webhook;
