//! Resolves the names and types of a statement, and builds its logical plan.
//!
//! Start with `select`, which follows the clauses of one `SELECT`. It first binds every expression over the columns of
//! `FROM`, with [placeholders](crate::exprs::placeholder) for aggregates, window functions and subqueries. It then adds
//! the operations that compute those, and replaces each placeholder with a column (`#n`):
//!
//! ```text
//! As written        SELECT shop, SUM(total) + 1 FROM orders GROUP BY shop
//! Over the scan     #2, $AGGREGATE(0, #3, TRUE) + 1
//! After grouping    #0, #1 + 1
//! ```

mod aggregates;
mod as_of;
mod binder;
mod dialects;
mod expressions;
mod from;
mod grouping;
mod lost_digits;
mod over;
mod patterns;
mod queries;
mod scope;
mod select;
mod tables;
mod windows;

pub(crate) use binder::Binder;
pub(crate) use select::unique;
