//! What is known while one statement is bound.

use std::collections::BTreeMap;

use sql_operators::aggregates::Function;
use sql_operators::ordering::Frame;
use sql_scalar::Expr;
use sql_syntax::ast::{self, Name};
use sql_syntax::{Position, Result};

use super::scope::Scope;
use crate::catalog::{Bound, Catalog};
use crate::exprs::{OUTER, intern, placeholder};
use crate::plan::{AggregateCall, Subquery, Window};

/// The number of the placeholder `GROUPING` that counts the earlier sets with the same keys.
pub(super) const GROUP_ID: usize = 1;

/// The functions that only `OVER` has.
pub(super) const OVER_ONLY: [&str; 8] =
    ["ROW_NUMBER", "RANK", "DENSE_RANK", "PERCENT_RANK", "CUME_DIST", "NTILE", "LAG", "LEAD"];

/// The kind of an aggregate's placeholder, whose arguments are its value and its filter.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Aggregate {
    pub function: Function,
    pub is_distinct: bool,
}

impl Aggregate {
    pub fn call(self, placeholder: &Expr, arguments: &[Expr]) -> AggregateCall {
        let Self { function, is_distinct } = self;
        AggregateCall {
            function,
            argument: arguments[0].clone(),
            filter: arguments[1].clone(),
            is_distinct,
            ty: placeholder.ty.clone(),
        }
    }
}

/// The kind of a window function's placeholder. Its arguments are those of an aggregate, the sort keys, and the partition.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Over {
    /// `None` is `ROW_NUMBER`.
    pub aggregate: Option<Aggregate>,
    pub frame: Frame,
    /// Whether each sort key descends, and whether it has nulls first.
    pub directions: Vec<[bool; 2]>,
}

/// A query around the subquery that is being bound.
pub(super) struct Level {
    pub scope: Scope,
    pub captured: Vec<Expr>,
}

pub(crate) struct Binder<'a> {
    pub(super) catalog: &'a Catalog,
    /// The queries of `WITH`, the innermost last.
    pub(super) named_queries: Vec<(String, Bound)>,
    pub(super) named_windows: Vec<(Name, ast::Window)>,
    pub(super) levels: Vec<Level>,
    pub(super) subqueries: Vec<Subquery>,
    pub(super) aggregates: Vec<Aggregate>,
    pub(super) overs: Vec<Over>,
    pub(super) group_windows: Vec<Window>,
    /// Within `MATCH_RECOGNIZE`: the time by which it orders.
    pub(super) pattern_time: Option<Expr>,
    /// While a view is bound again: its tables as it has seen them, by their names.
    pub(crate) earlier_columns: Option<&'a BTreeMap<String, Vec<String>>>,
    /// The tables that the statement has read, with the names of their columns.
    pub(crate) read_columns: BTreeMap<String, Vec<String>>,
    /// The number of columns that `*`, `NATURAL` and the names of enclosing queries have stood for.
    pub(crate) implicit: usize,
}

impl<'a> Binder<'a> {
    pub fn new(catalog: &'a Catalog) -> Self {
        Self {
            catalog,
            named_queries: Vec::new(),
            named_windows: Vec::new(),
            levels: Vec::new(),
            subqueries: Vec::new(),
            aggregates: Vec::new(),
            overs: Vec::new(),
            group_windows: Vec::new(),
            pattern_time: None,
            earlier_columns: None,
            read_columns: BTreeMap::new(),
            implicit: 0,
        }
    }

    pub(super) fn resolve(&mut self, scope: &Scope, at: Position, path: &[String]) -> Result<Expr> {
        if let Some(own) = scope.find(at, path)? {
            return Ok(own);
        }
        for level in (0..self.levels.len()).rev() {
            if let Some(found) = self.levels[level].scope.find(at, path)? {
                self.implicit += 1;
                return Ok(self.levels[level..].iter_mut().fold(found, |expr, level| {
                    let ty = expr.ty.clone();
                    placeholder(OUTER, intern(&mut level.captured, expr), Vec::new(), ty)
                }));
            }
        }
        scope.missing(at, path)
    }
}
