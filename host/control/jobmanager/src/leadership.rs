//! Leadership of the group: who leads, and how a process gains and loses that role.

pub(crate) mod cluster;
pub(crate) mod cluster_version;
pub(crate) mod control_server;
pub(crate) mod group;
pub(crate) mod lead;
pub(crate) mod leading;
pub(crate) mod ledger;
mod migrations;
pub(crate) mod own_storage;
pub(crate) mod recovery;
