//! The options of the connectors in `host/runtimes/connectors`.

mod broker;
pub(crate) mod mqtt;
pub(crate) mod nats;
pub(crate) mod webhook;
