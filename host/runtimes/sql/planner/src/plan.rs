//! The logical plan: a tree of relations, which does not depend on the session's options.

mod build;
mod decorrelate;
mod grouping;
mod implied;
mod joins;
mod node;
mod pushdown;
mod ranks;
mod subqueries;
mod table;

pub(crate) use build::{make, project};
pub(crate) use grouping::{aggregate, distinct, with_row_if_empty};
pub(crate) use implied::with_join_keys;
pub(crate) use joins::{JoinParts, Strategy};
pub(crate) use node::{AggregateCall, JoinMode, Node, Op, Order, Rank, Rel, Role, Window};
pub(crate) use pushdown::{filter, join};
pub(crate) use ranks::{RankStrategy, time_order};
pub(crate) use subqueries::{Subquery, SubqueryKind, expand_subqueries, filter_with_subqueries};
pub(crate) use table::{ResolvedTable, Scan, Watermark, resolve_paths};
