//! The state of the binder, and the resolution of column names across nested queries.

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

/// The number of the `GROUPING` placeholder that stands for `GROUP_ID()`.
pub(super) const GROUP_ID: usize = 1;

/// The functions that require `OVER`.
pub(super) const OVER_ONLY: [&str; 8] =
    ["ROW_NUMBER", "RANK", "DENSE_RANK", "PERCENT_RANK", "CUME_DIST", "NTILE", "LAG", "LEAD"];

/// What an `AGGREGATE` placeholder computes. The placeholder's arguments are the value and the filter.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Aggregate {
    pub function: Function,
    pub is_distinct: bool,
}

impl Aggregate {
    /// Converts a placeholder of this aggregate into a call for the plan.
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

/// What an `OVER` placeholder computes. Its arguments are the value, the filter, the sort keys and the partition keys.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Over {
    /// `None` is `ROW_NUMBER`.
    pub aggregate: Option<Aggregate>,
    pub frame: Frame,
    /// One for each sort key.
    pub directions: Vec<Direction>,
}

/// A sort key without its expression.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Direction {
    pub is_descending: bool,
    pub nulls_first: bool,
}

/// A query around the subquery that is being bound.
pub(super) struct OuterScope {
    pub scope: Scope,
    /// The values that the subquery has referred to. `OUTER` placeholders hold positions in this list.
    pub captured: Vec<Expr>,
}

/// Binds one statement.
pub(crate) struct Binder<'a> {
    pub(super) catalog: &'a Catalog,
    /// The common table expressions in scope, the innermost last.
    pub(super) named_queries: Vec<(String, Bound)>,
    /// The `WINDOW` clause of the current `SELECT`.
    pub(super) named_windows: Vec<(Name, ast::Window)>,
    /// The enclosing queries, the innermost last.
    pub(super) outer_scopes: Vec<OuterScope>,

    // The lists that the numbers of placeholders refer to.
    pub(super) subqueries: Vec<Subquery>,
    pub(super) aggregates: Vec<Aggregate>,
    pub(super) overs: Vec<Over>,
    pub(super) group_windows: Vec<Window>,

    /// Inside `MATCH_RECOGNIZE`, the time attribute of its `ORDER BY`.
    pub(super) pattern_time: Option<Expr>,
    /// While `ALTER TABLE` rebinds a view: the columns that each table had when the view was created.
    pub(crate) original_columns: Option<&'a BTreeMap<String, Vec<String>>>,
    /// The tables that the statement has read, with the names of their columns.
    pub(crate) read_columns: BTreeMap<String, Vec<String>>,
    /// Counts the columns resolved through `*`, `NATURAL` or an enclosing query. If the count differs when a view is
    /// rebound, `ALTER TABLE` has changed the view's meaning without causing an error.
    pub(crate) implicit_columns: usize,
}

impl<'a> Binder<'a> {
    pub fn new(catalog: &'a Catalog) -> Self {
        Self {
            catalog,
            named_queries: Vec::new(),
            named_windows: Vec::new(),
            outer_scopes: Vec::new(),
            subqueries: Vec::new(),
            aggregates: Vec::new(),
            overs: Vec::new(),
            group_windows: Vec::new(),
            pattern_time: None,
            original_columns: None,
            read_columns: BTreeMap::new(),
            implicit_columns: 0,
        }
    }

    /// Resolves a column name in `scope`, or else in the nearest enclosing query that has it.
    pub(super) fn resolve(&mut self, scope: &Scope, at: Position, path: &[String]) -> Result<Expr> {
        if let Some(local) = scope.find(at, path)? {
            return Ok(local);
        }

        for depth in (0..self.outer_scopes.len()).rev() {
            let Some(mut value) = self.outer_scopes[depth].scope.find(at, path)? else { continue };
            self.implicit_columns += 1;

            // As with nested closures, every subquery in between captures the value and passes it on.
            for outer in &mut self.outer_scopes[depth..] {
                let ty = value.ty.clone();
                value = placeholder(OUTER, intern(&mut outer.captured, value), Vec::new(), ty);
            }
            return Ok(value);
        }
        scope.missing(at, path)
    }

    /// Runs `bind` with `scope` as the enclosing query, and also returns the values of that scope that it has used.
    pub(super) fn capturing<T>(
        &mut self,
        scope: &Scope,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<(T, Vec<Expr>)> {
        self.outer_scopes.push(OuterScope { scope: scope.clone(), captured: Vec::new() });
        let bound = bind(self);

        // Leave the scope even after an error, because ORDER BY and QUALIFY retry with another scope.
        let captured = self.outer_scopes.pop().map(|outer| outer.captured).unwrap_or_default();
        Ok((bound?, captured))
    }
}
