//! Tests of valid and hostile bundles, the blob store and the checkpoint store.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "tests")]

#[path = "storage/blobs.rs"]
mod blobs;
#[path = "storage/bundles.rs"]
mod bundles;
#[path = "storage/checkpoints.rs"]
mod checkpoints;
#[path = "storage/conformance.rs"]
mod conformance;
#[path = "storage/hostile.rs"]
mod hostile;
#[path = "storage/lost_answers.rs"]
mod lost_answers;
#[path = "storage/manifests.rs"]
mod manifests;
#[path = "storage/roles.rs"]
mod roles;
#[path = "storage/sources.rs"]
mod sources;
#[path = "storage/support.rs"]
mod support;
#[path = "storage/troubles.rs"]
mod troubles;
