//! A cluster with many tenants: tokens, grants, quotas, files, secrets, alerts and usage.

mod alerts;
pub(crate) mod business;
mod commands;
pub(crate) mod customer_server;
mod files;
mod keeping;
mod kept_logs;
mod leader_memory;
mod leftovers;
mod lost_access;
mod names;
mod oidc;
mod operator;
mod options;
mod outgoing;
mod quotas;
mod server_paths;
mod signing_up;
mod tenants;
mod tokens;
mod upgraded_tokens;
mod usage;
mod walk;
