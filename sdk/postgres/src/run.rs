//! Runs a plan. Each operator calls its consumer once for each row, until that has had enough.

mod eval;
pub mod executor;
mod groups;
mod joins;
mod operators;
mod scan;
mod windows;
