//! Turns uploaded bundles into plans, within the quotas of their tenants.

pub(crate) mod arguments;
pub(crate) mod binding;
mod building;
pub(crate) mod bundle_store;
pub(crate) mod headers;
pub(crate) mod instance_quotas;
pub(crate) mod offers;
pub(crate) mod planner;
pub(crate) mod programs;
pub(crate) mod runtime_store;
pub(crate) mod sql;
pub(crate) mod uploads;
pub(crate) mod variables;
