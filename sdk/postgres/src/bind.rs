//! Resolves names and types, and makes a plan of a query.

pub mod binder;
mod calls;
mod comparisons;
mod expressions;
mod from;
mod queries;
mod select;
