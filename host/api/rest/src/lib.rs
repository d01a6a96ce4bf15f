//! Flink's REST API on axum.
//!
//! Invariants:
//! - Every handler gets its services as seen by one tenant; resources of other tenants are answered with 404.
//! - Paths work with and without `/v1`. Every error is `{"errors": [...], "code": ...}`; a client's mistake is
//!   never a 500.
//! - Handlers are stateless: they query a service and format the result. Only [`events`] remembers the data that
//!   it has sent.

mod access;
mod accumulators;
mod alerts;
mod answer;
mod applications;
mod audit;
mod backpressure;
mod body;
mod bundles;
mod checkpoint_stats;
mod checkpoints;
mod client;
mod cluster;
mod cluster_summary;
mod connections;
mod cors;
mod csv;
mod deployment_name;
mod deployments;
mod download;
mod error;
mod events;
mod failed_records;
mod files;
mod flame_graphs;
mod form;
mod form_parts;
mod formalities;
#[doc(hidden)]
pub mod fuzzing;
mod gate;
mod group;
mod gzip;
mod hiding;
mod jobs;
mod limits;
mod logs;
mod metrics;
mod mirrors;
mod oidc;
mod open_ended;
mod openapi;
mod operator_state;
mod options;
mod origin;
mod page;
mod paging;
mod path;
mod patience;
mod payload;
mod peek;
mod plan;
mod postgres;
mod previews;
mod process_health;
mod processes;
mod prometheus;
mod query;
mod rescale_stats;
mod rescaling;
mod results;
mod routes;
mod runtimes;
mod savepoints;
mod secrets;
mod server;
mod sql;
mod state;
mod stats;
mod stored_savepoints;
mod streams;
mod tables;
mod tenant;
mod upgrades;
mod uploads;
mod usage;
mod version_form;
mod vertices;

pub use audit::AuditLog;
pub use oidc::{Oidc, OidcClient, OidcOptions};
pub use options::RestOptions;
pub use origin::{Origin, OriginError};
pub use plan::plan_of;
pub use server::RestServer;
