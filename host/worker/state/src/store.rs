//! Keeps the entries of a state in memory, and tracks their changes.

pub(crate) mod arena;
pub(crate) mod batches;
pub(crate) mod entries;
mod hashed;
pub(crate) mod log;
mod map;
mod slot;
mod sort;
pub(crate) mod table;

pub(crate) use slot::Growth;
