//! The binder: resolves the names and types in a syntax tree, and builds its plan. Start at `queries.rs`.

pub mod binder;
mod calls;
mod column_names;
mod comparisons;
mod expressions;
mod from;
mod queries;
mod select;
