//! Mirrors of PostgreSQL databases, as named jobs (`docs/decisions/119-named-mirrors.md`).
//!
//! A mirror is a declaration whose versions also hold the definition from which the leader has generated their bundles.
//!
//! Invariants:
//! - A stored definition has no literal credential.
//! - A change that leaves out more tables or columns is never rolled back.
//! - Only `legacy` recognizes a mirror by the name of a job or a bundle.

mod altering;
mod changing;
pub(crate) mod legacy;
pub(crate) mod plan;
mod reading;
mod removing;
pub(crate) mod service;
pub(crate) mod steps;
pub(crate) mod stored;
