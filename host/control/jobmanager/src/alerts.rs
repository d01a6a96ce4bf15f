//! Alerts about tenants' jobs and quotas. An alert is in the metadata log before it is sent, so it is delivered at least
//! once, whoever leads.

pub(crate) mod delivery;
pub(crate) mod raising;
pub(crate) mod service;
pub(crate) mod webhook;
