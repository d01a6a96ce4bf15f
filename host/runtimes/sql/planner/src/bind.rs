//! Resolves the names and types of statements, and builds their logical plans.
//!
//! An expression is bound on the columns of `FROM`. Its aggregates, window functions and subqueries are placeholders at first,
//! which `select` replaces with columns as it adds their operations.

mod aggregates;
mod as_of;
mod binder;
mod dialects;
mod expressions;
mod from;
mod grouping;
mod over;
mod patterns;
mod queries;
mod scope;
mod select;
mod tables;
mod variances;
mod windows;

pub(crate) use binder::Binder;
pub(crate) use select::unique;
