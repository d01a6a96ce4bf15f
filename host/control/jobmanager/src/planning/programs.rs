//! Plans jobs that use WASI programs (`docs/write/programs.md`).
//!
//! A program enters a graph as one node: from `--from` and `--to`, a manifest, an SDK's `via` or a SQL function. The node
//! is then replaced by the operators that the program adapter builds for it, such as a key exchange and a window.

mod endpoints;
mod kafka_fields;
mod steps;
mod wiring;

pub use endpoints::is_path_endpoint;
pub(crate) use kafka_fields::warning_of_lost_keys;
pub(crate) use steps::expand;
pub(crate) use wiring::{job_graph, upgraded_args};
