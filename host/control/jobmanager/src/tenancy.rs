//! The services for tenants: their administration, tokens, quotas, usage, files and secrets, and where their data is.

pub(crate) mod abandoned_output;
pub(crate) mod access;
pub(crate) mod accounting;
pub(crate) mod calls;
pub(crate) mod file_meter;
pub(crate) mod files;
pub(crate) mod folders;
pub(crate) mod kept;
pub(crate) mod quotas;
pub(crate) mod request_rates;
pub(crate) mod savepoint_list;
pub(crate) mod secrets;
pub(crate) mod server_paths;
pub(crate) mod tenants;
pub(crate) mod visits;
pub(crate) mod walk;
