//! What tenants keep in the cluster apart from bundles and jobs, and where: files, savepoints and secrets.

pub(crate) mod abandoned_output;
pub(crate) mod calls;
pub(crate) mod file_meter;
pub(crate) mod folders;
pub(crate) mod kept;
pub(crate) mod savepoint_list;
pub(crate) mod walk;
