//! The logical plan: an immutable tree of relational operations.
//!
//! There is no separate optimiser. The binder builds the tree bottom-up with constructors such as [`filter`], [`join`]
//! and [`aggregate`], and each constructor applies its rewrites at once. Start with `node`, which defines the tree.
//!
//! | Module | Rewrite or decision |
//! | --- | --- |
//! | `build` | Derives a node's columns, its time attributes, and whether it is append-only |
//! | `pushdown` | Moves filters toward the sources and into joins |
//! | `ranks` | Turns a filter on `ROW_NUMBER()` into top-N or deduplication |
//! | `joins` | Finds join keys, and recognises interval joins and window joins |
//! | `implied` | Adds the join keys that a condition implies |
//! | `subqueries`, `decorrelate` | Turn subqueries into joins |
//! | `grouping` | Fuses a window with the aggregation above it |
//! | `clock`, `temporal_filters` | Find the uses of the current time, and let filters follow it |
//! | `pitfalls` | Finds the keys and types that are unlikely to do what the user expects |
//!
//! Invariant: operator uids are derived from the plan. A rewrite that changes the plan of an existing query, even only
//! the order of its conditions, can keep that query from finding its state in a savepoint.

mod build;
mod clock;
mod decorrelate;
mod grouping;
mod implied;
mod joins;
mod node;
mod pitfalls;
mod pushdown;
mod ranks;
mod subqueries;
mod table;
mod temporal_filters;

pub(crate) use build::{make, project};
pub(crate) use clock::clock_warning;
pub(crate) use grouping::{aggregate, distinct, with_row_if_empty};
pub(crate) use implied::with_join_keys;
pub(crate) use joins::{JoinParts, Strategy};
pub(crate) use node::{AggregateCall, JoinMode, Node, Op, Order, Rank, Rel, Role, Window};
pub(crate) use pitfalls::{Pitfalls, insert_pitfalls, query_pitfalls};
pub(crate) use pushdown::{filter, join};
pub(crate) use ranks::{RankStrategy, time_order};
pub(crate) use subqueries::{Subquery, SubqueryKind, expand_subqueries, filter_with_subqueries};
pub(crate) use table::{ResolvedTable, Scan, TEXT_NUMBER_COMMENT, Watermark, resolve_paths};
pub(crate) use temporal_filters::with_temporal_filters;
