//! Mirrors that a client has started as plain jobs: those of releases 0.4 and 0.5, and of `millrace mirror --from …`.
//!
//! Only the names of their bundles and graphs tell these jobs from others. The leader keeps them in its history, and
//! adopts each mirror when it is first asked about it.

mod adopting;
mod definition;
pub(crate) mod history;
