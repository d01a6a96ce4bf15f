//! The processes of a cluster: how they start, talk, fail and are replaced.

mod application_mode;
mod compile_cache;
mod draining;
pub(crate) mod group;
mod health;
mod kubernetes;
mod named_jobs;
mod native;
mod own_storage;
mod partitions;
mod portability;
mod processes;
mod runtimes;
mod standalone;
mod survival;
mod systemd;
mod takeover;
mod tls;
