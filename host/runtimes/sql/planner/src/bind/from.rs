//! Binds the `FROM` clause: tables, views, subqueries, table functions and joins.

use sql_operators::joins::JoinKind;
use sql_scalar::{Expr, Type, call};
use sql_syntax::ast::{self, Constraint, Name, Options, Relation, RelationKind};
use sql_syntax::{Position, Result};

use super::as_of::join_as_of;
use super::binder::Binder;
use super::scope::{Content, Scope, ScopeColumn, check_unique, renamed};
use super::windows::{self, assign_windows};
use crate::catalog::{Bound, Object};
use crate::error::unknown;
use crate::exprs::{SUBQUERY, all, conjuncts, truth};
use crate::plan::{Op, Rel, Subquery, SubqueryKind, filter_with_subqueries, join, make, project, with_join_keys};

/// Applies a relation's alias and column list.
fn aliased(scope: Scope, relation: &Relation) -> Result<Scope> {
    let Some(alias) = &relation.alias else { return Ok(scope) };
    let (names, exprs) = scope.columns(None).map(|column| (column.name.clone(), column.expr.clone())).unzip();
    let contents = scope.columns(None).map(|column| column.content);
    Ok(Scope::new(Some(&alias.text), &renamed(names, &relation.columns)?, exprs).with_contents(contents))
}

/// Returns a query's relation, and a scope in which `table` qualifies its columns.
fn scoped(bound: Bound, table: Option<&str>) -> (Rel, Scope) {
    let scope = Scope::new(table, &bound.names, bound.rel.all_columns());
    let scope = scope.with_contents((0..bound.rel.width()).map(|column| Content::of(&bound.rel, column)));
    (bound.rel, scope)
}

/// Rejects a right or full join whose right side depends on the left row.
fn check_dependent_join(at: Position, kind: JoinKind) -> Result<()> {
    if matches!(kind, JoinKind::Right | JoinKind::Full) {
        return at
            .fail("this join type does not allow its right side to refer to its left side; use JOIN or LEFT JOIN");
    }
    Ok(())
}

/// Returns the condition of `USING`, and puts one merged column for each name at the start of the join's scope.
fn join_using(scope: &mut Scope, [left, right]: &[Scope; 2], kind: JoinKind, names: Vec<Name>) -> Result<Expr> {
    let mut conditions = Vec::new();
    for (position, Name { text: name, at }) in names.into_iter().enumerate() {
        let path = std::slice::from_ref(&name);
        let Some(left) = left.find(at, path)? else { return left.missing(at, path) };
        let Some(right) = right.find(at, path)? else { return right.missing(at, path) };
        conditions.push(at.locate(call("=", vec![left.clone(), right.clone()]))?);

        // Unlike COALESCE, the left column itself remains a time attribute.
        let can_use_left = matches!(kind, JoinKind::Inner | JoinKind::Left) && left.ty == right.ty;
        let expr = if can_use_left { left } else { at.locate(call("COALESCE", vec![left, right]))? };

        scope.require_qualifier(path);
        scope.0.insert(
            position,
            ScopeColumn { table: None, name, expr, needs_qualifier: false, content: Content::Unknown },
        );
    }
    Ok(all(conditions))
}

impl Binder<'_> {
    /// Binds the name of a common table expression, or else of a table or view in the catalog.
    pub fn named(&mut self, name: &Name, hint: &Options) -> Result<Bound> {
        let view = match self.named_queries.iter().rfind(|(known, _)| *known == name.text) {
            Some((_, query)) => query,
            None => match self.catalog.object(name)? {
                Object::Table(table) => {
                    let bound = Binder::new(self.catalog).scan(name.at, table, hint)?;
                    return self.with_original_columns(name, bound);
                }
                Object::View(view) => view,
            },
        };

        if !hint.is_empty() {
            return name.at.fail("the OPTIONS hint cannot be applied to a view; put it on the underlying table");
        }
        Ok(view.clone())
    }

    /// Records a table's columns. When a view is rebound after `ALTER TABLE`, also restricts the table to the columns
    /// that it had when the view was created, in their order at that time, as Flink does.
    fn with_original_columns(&mut self, name: &Name, table: Bound) -> Result<Bound> {
        self.read_columns.insert(name.text.clone(), table.names.clone());
        let Some(original) = self.original_columns.and_then(|tables| tables.get(&name.text)) else { return Ok(table) };

        let mut names = Vec::new();
        let mut exprs = Vec::new();
        for column in original {
            if let Some(position) = table.names.iter().position(|current| current == column) {
                names.push(column.clone());
                exprs.push(table.rel.column(position));
            }
        }
        Ok(Bound::new(project(table.rel, exprs)?, names))
    }

    /// Binds an item of `FROM`, and returns its plan and the names that it brings into scope.
    pub(super) fn relation(&mut self, relation: &Relation) -> Result<(Rel, Scope)> {
        let at = relation.at;
        let (rel, scope) = match &*relation.kind {
            RelationKind::Named { as_of: Some(time), .. } => {
                return time.at.fail("FOR SYSTEM_TIME AS OF is allowed only on the right side of a JOIN");
            }
            RelationKind::Named { name, options, .. } => scoped(self.named(name, options)?, Some(&name.text)),
            RelationKind::Query(query) | RelationKind::Lateral(query) => scoped(self.query(query)?, None),
            RelationKind::Join { kind, left, right, constraint } => {
                let (left, scope) = self.relation(left)?;
                self.join(at, *kind, left, scope, right, constraint)?
            }
            RelationKind::Unnest { .. } | RelationKind::Function { .. } => {
                // With nothing on its left, it is joined with a single empty row.
                let unit = make(at, Op::Unit, Vec::new())?;
                return self.join(at, ast::JoinKind::Inner, unit, Scope::default(), relation, &Constraint::None);
            }
            RelationKind::Window { function, input, partition, time, intervals } => {
                let (input, mut scope) = self.relation(input)?;
                if let Some(column) = scope.0.iter().find(|column| windows::COLUMNS.contains(&column.name.as_str())) {
                    return at.fail(format!(
                        "the window function adds a column {}, but its input already has one; rename or omit the \
                             input's column",
                        column.name
                    ));
                }

                let column = self.expr_allowing(&scope, time, &[])?;
                let window = windows::window(at, function, &column, &self.plain_exprs(&scope, intervals)?)?;
                let rel = assign_windows(time.at, input, window, &column, self.plain_exprs(&scope, partition)?)?;

                let window_scope =
                    Scope::new(None, &windows::COLUMNS.map(str::to_owned), windows::window_columns(&rel));
                scope.0.extend(window_scope.0);
                (rel, scope)
            }
            RelationKind::Match(input, clause) => {
                let (input, scope) = self.relation(input)?;
                scoped(Binder::new(self.catalog).match_recognize(at, input, &scope, clause)?, None)
            }
        };
        Ok((rel, aliased(scope, relation)?))
    }

    /// Binds the right side of a join and its constraint. `scope` is that of `left`.
    fn join(
        &mut self,
        at: Position,
        kind: ast::JoinKind,
        left: Rel,
        scope: Scope,
        right: &Relation,
        constraint: &Constraint,
    ) -> Result<(Rel, Scope)> {
        let kind = match kind {
            ast::JoinKind::Inner => JoinKind::Inner,
            ast::JoinKind::Left => JoinKind::Left,
            ast::JoinKind::Right => JoinKind::Right,
            ast::JoinKind::Full => JoinKind::Full,
        };
        let left_width = left.width();
        // An inner join's ON clause is a filter, so it may contain subqueries.
        let allowed: &[&str] = if kind == JoinKind::Inner { &[SUBQUERY] } else { &[] };

        // UNNEST or a table function, which expands each left row and needs no join operator.
        if let Some((collection, names)) = self.collection(&scope, right)? {
            let unnest = |outer| make(at, Op::Unnest { collection: collection.clone(), outer }, vec![left.clone()]);
            let unnested = unnest(None)?;
            let right_scope = aliased(Scope::new(None, &names, unnested.columns_from(left_width)), right)?;
            let (scope, condition) = self.constraint(right.at, &[scope, right_scope], kind, constraint, allowed)?;

            check_dependent_join(at, kind)?;
            if kind == JoinKind::Left {
                return Ok((unnest(Some(condition))?, scope));
            }
            return Ok((filter_with_subqueries(unnested, &condition, &self.subqueries)?, scope));
        }

        // A temporal join or a lookup join.
        if let RelationKind::Named { name, options, as_of: Some(time) } = &*right.kind {
            check_dependent_join(at, kind)?;
            let bound_time = self.expr_allowing(&scope, time, &[])?;
            let (right_rel, right_scope) = scoped(self.named(name, options)?, Some(&name.text));
            let sides = [scope, aliased(right_scope, right)?.shifted(left_width)];
            let (scope, condition) = self.constraint(right.at, &sides, kind, constraint, &[])?;
            return Ok((join_as_of(time.at, kind, [left, right_rel], &bound_time, &condition)?, scope));
        }

        let ((right_rel, right_scope), captured) = match &*right.kind {
            RelationKind::Lateral(_) => self.capturing(&scope, |binder| binder.relation(right))?,
            _ => (self.relation(right)?, Vec::new()),
        };
        let sides = [scope, right_scope.shifted(left_width)];

        // A LATERAL subquery that does refer to the left side.
        if !captured.is_empty() {
            let (scope, condition) = self.constraint(right.at, &sides, kind, constraint, &[])?;
            check_dependent_join(at, kind)?;
            let subquery = Subquery { at: right.at, kind: SubqueryKind::Lateral, rel: right_rel };
            return Ok((subquery.join_lateral(left, &captured, kind, &condition)?, scope));
        }

        let (scope, condition) = self.constraint(right.at, &sides, kind, constraint, allowed)?;
        let cross_join = join(at, JoinKind::Inner, [left.clone(), right_rel.clone()], Vec::new())?;
        let condition = self.with_join_keys(&cross_join, condition);
        let joined = match kind {
            JoinKind::Inner => filter_with_subqueries(cross_join, &condition, &self.subqueries)?,
            _ => join(at, kind, [left, right_rel], conjuncts(&condition))?,
        };
        Ok((joined, scope))
    }

    /// Adds the join keys that a condition implies, unless the session has turned that off.
    pub(super) fn with_join_keys(&self, rel: &Rel, condition: Expr) -> Expr {
        if self.catalog.keeps_conditions { condition } else { with_join_keys(rel, condition) }
    }

    /// Binds `UNNEST` or a table function, and returns its value and the names of its columns.
    fn collection(&mut self, scope: &Scope, relation: &Relation) -> Result<Option<(Expr, Vec<String>)>> {
        let value = match &*relation.kind {
            RelationKind::Unnest { collection, .. } => self.expr_allowing(scope, collection, &[])?,
            RelationKind::Function { name, arguments } => {
                let Some(function) = self.catalog.function(&name.text) else {
                    let declared = self.catalog.function_names();
                    let known = declared.iter().map(String::as_str).chain(["TUMBLE", "HOP", "CUMULATE", "SESSION"]);
                    return name.at.fail(unknown("table function", &name.text, known));
                };
                let arguments = self.plain_exprs(scope, arguments)?;
                self.user_call(name.at, function, arguments, true)?
            }
            _ => return Ok(None),
        };

        let mut names = match &value.ty {
            Type::Array(element) | Type::Multiset(element) => match &**element {
                Type::Row(fields) => fields.iter().map(|field| field.name.clone()).collect(),
                _ => vec![relation.alias.as_ref().map_or("EXPR$0", |alias| &alias.text).to_owned()],
            },
            Type::Map(..) => vec!["KEY".to_owned(), "VALUE".to_owned()],
            other => return relation.at.fail(format!("UNNEST cannot take {other}; give it an ARRAY, MAP or MULTISET")),
        };
        if matches!(&*relation.kind, RelationKind::Unnest { has_ordinality: true, .. }) {
            names.push("ORDINALITY".to_owned());
        }
        Ok(Some((value, names)))
    }

    /// Binds `ON`, `USING` or `NATURAL`. Returns the scope of the join's result, and its condition.
    fn constraint(
        &mut self,
        at: Position,
        sides: &[Scope; 2],
        kind: JoinKind,
        constraint: &Constraint,
        allowed: &[&str],
    ) -> Result<(Scope, Expr)> {
        let [left, right] = sides;
        let mut right_tables = right.0.iter().filter_map(|column| column.table.as_deref());
        if let Some(table) = right_tables.find(|table| left.has_table(table)) {
            return at.fail(format!("two tables have the name '{table}'; give one of them an alias with AS"));
        }

        let mut scope = Scope([&left.0[..], &right.0].concat());
        let condition = match constraint {
            Constraint::None => truth(true),
            Constraint::On(condition) => self.condition(&scope, condition, allowed)?,
            Constraint::Using(names) => {
                check_unique("column", names)?;
                join_using(&mut scope, sides, kind, names.clone())?
            }
            Constraint::Natural => {
                let common =
                    left.columns(None).filter(|column| right.columns(None).any(|other| other.name == column.name));
                let names: Vec<_> = common.map(|column| Name { text: column.name.clone(), at }).collect();
                self.implicit_columns += names.len();
                join_using(&mut scope, sides, kind, names)?
            }
        };
        Ok((scope, condition))
    }
}
