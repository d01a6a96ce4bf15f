//! Rules of S3 that the connectors and the cluster's own storage share.
//!
//! A client repeats these steps: [`Server::prepare`], [`crate::transfer::send`], [`Server::judge`] and
//! [`Retries::pause_after`]. After [`Setback::Stalled`] it drops its idle connections, which may be just as dead.
//!
//! An abandoned write may still arrive, even after a later deletion of its object
//! (`docs/decisions/024-blob-storage.md`).

mod addresses;
mod key_source;
mod retries;
mod role;
mod server;
mod signature;

pub use addresses::{bucket_region, needs_path_style, parse_url, wrong_region_advice};
pub use key_source::{KeySource, METADATA_ENDPOINT};
pub use retries::{Retries, Setback, is_throttling};
pub use role::Role;
pub use server::{Attempt, Server, ends_upload, reads_object};
pub use signature::{Keys, sign};
