//! Runs a plan. Each operator calls its consumer once for each row, until that has had enough.

mod eval;
mod groups;
mod joins;
pub mod machine;
mod operators;
mod scan;
mod windows;
