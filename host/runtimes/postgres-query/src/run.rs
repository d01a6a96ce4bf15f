//! The executor. It is push-based: each operator calls its consumer once per row, until the consumer asks it to stop.

mod eval;
pub mod executor;
mod groups;
mod joins;
mod operators;
mod scan;
mod windows;
