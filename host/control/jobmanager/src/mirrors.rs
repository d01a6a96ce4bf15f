//! Mirrors of PostgreSQL databases, as named jobs (`docs/decisions/119-named-mirrors.md`).
//!
//! A mirror is a declaration whose versions also hold the definition from which the leader has generated their bundles.
//!
//! Invariants:
//! - A stored definition has no literal credential.
//! - A change that leaves out more tables or columns is never rolled back.
//! - A mirror of `millrace apply` keeps its owner. Only its removal does not go through its jobs file.

pub(crate) mod adopting;
mod altering;
mod changing;
mod derived;
pub(crate) mod plan;
mod reading;
mod removing;
pub(crate) mod service;
pub(crate) mod steps;
pub(crate) mod stored;
