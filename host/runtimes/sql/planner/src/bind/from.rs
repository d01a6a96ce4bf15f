//! The tables and joins of `FROM`.

use sql_operators::joins::JoinKind;
use sql_scalar::{Expr, Type, call};
use sql_syntax::ast::{self, Constraint, Name, Options, Relation, RelationKind};
use sql_syntax::{Position, Result};

use super::as_of::join_as_of;
use super::binder::{Binder, Level};
use super::scope::{Content, Named, Scope, check_unique, renamed};
use super::windows::{self, assign_windows};
use crate::catalog::{Bound, Object};
use crate::error::unknown;
use crate::exprs::{SUBQUERY, all, conjuncts, renumber, truth};
use crate::plan::{Op, Rel, Subquery, SubqueryKind, filter_with_subqueries, join, make, project, with_join_keys};

/// Applies a relation's alias and column list.
fn aliased(scope: Scope, relation: &Relation) -> Result<Scope> {
    let Some(alias) = &relation.alias else { return Ok(scope) };
    let (names, exprs) = scope.columns(None).map(|named| (named.name.clone(), named.expr.clone())).unzip();
    let contents = scope.columns(None).map(|named| named.content);
    Ok(Scope::new(Some(&alias.text), &renamed(names, &relation.columns)?, exprs).with_contents(contents))
}

fn scoped(bound: Bound, table: Option<&str>) -> (Rel, Scope) {
    let scope = Scope::new(table, &bound.names, bound.rel.all_columns());
    let scope = scope.with_contents((0..bound.rel.width()).map(|column| Content::of(&bound.rel, column)));
    (bound.rel, scope)
}

impl Binder<'_> {
    pub fn named(&mut self, name: &Name, hint: &Options) -> Result<Bound> {
        let view = match self.named_queries.iter().rfind(|(known, _)| *known == name.text) {
            Some((_, query)) => query,
            None => match self.catalog.object(name)? {
                Object::Table(table) => {
                    let bound = Binder::new(self.catalog).scan(name.at, table, hint)?;
                    return self.as_seen(name, bound);
                }
                Object::View(view) => view,
            },
        };
        if hint.is_empty() {
            Ok(view.clone())
        } else {
            name.at.fail("the OPTIONS hint cannot be applied to a view; put it on the underlying table")
        }
    }

    /// As in Flink, a view keeps the columns that its tables had at its creation, and their order.
    fn as_seen(&mut self, name: &Name, table: Bound) -> Result<Bound> {
        self.read_columns.insert(name.text.clone(), table.names.clone());
        let Some(seen) =
            self.earlier_columns.and_then(|tables| tables.get(&name.text)).filter(|seen| **seen != table.names)
        else {
            return Ok(table);
        };
        let find = |column: &String| {
            Some((column.clone(), table.rel.column(table.names.iter().position(|own| own == column)?)))
        };
        let (names, exprs) = seen.iter().filter_map(find).unzip();
        Ok(Bound::new(project(table.rel.clone(), exprs)?, names))
    }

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
                let unit = make(at, Op::Unit, Vec::new())?;
                return self.join(at, ast::JoinKind::Inner, unit, Scope::default(), relation, &Constraint::None);
            }
            RelationKind::Window { function, input, partition, time, intervals } => {
                let (input, mut scope) = self.relation(input)?;
                if let Some(named) = scope.0.iter().find(|named| windows::COLUMNS.contains(&named.name.as_str())) {
                    return at.fail(format!(
                        "the window function adds a column {}, but its input already has one; rename or omit the \
                             input's column",
                        named.name
                    ));
                }
                let column = self.restricted(&scope, time, &[])?;
                let window = windows::window(at, function, &column, &self.plain_exprs(&scope, intervals)?)?;
                let rel = assign_windows(time.at, input, window, &column, self.plain_exprs(&scope, partition)?)?;
                scope.0.extend(
                    Scope::new(
                        None,
                        &windows::COLUMNS.map(str::to_owned),
                        rel.all_columns().split_off(rel.width() - 3),
                    )
                    .0,
                );
                (rel, scope)
            }
            RelationKind::Match(input, clause) => {
                let (input, scope) = self.relation(input)?;
                scoped(Binder::new(self.catalog).match_recognize(at, input, &scope, clause)?, None)
            }
        };
        Ok((rel, aliased(scope, relation)?))
    }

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
        let width = left.width();
        let shifted = |scope: Scope| scope.map(&|expr| renumber(expr, &|column| column + width));
        let allowed: &[&str] = if kind == JoinKind::Inner { &[SUBQUERY] } else { &[] };
        let one_sided =
            || at.fail("this join type does not allow its right side to refer to its left side; use JOIN or LEFT JOIN");
        if let Some((collection, names)) = self.collection(&scope, right)? {
            let unnest = |outer| make(at, Op::Unnest { collection: collection.clone(), outer }, vec![left.clone()]);
            let inner = unnest(None)?;
            let own = aliased(Scope::new(None, &names, inner.all_columns().split_off(width)), right)?;
            let (scope, condition) = self.constraint(right.at, &[scope, own], kind, constraint, allowed)?;
            return match kind {
                JoinKind::Inner => Ok((filter_with_subqueries(inner, &condition, &self.subqueries)?, scope)),
                JoinKind::Left => Ok((unnest(Some(condition))?, scope)),
                _ => one_sided(),
            };
        }
        if let RelationKind::Named { name, options, as_of: Some(time) } = &*right.kind {
            if kind.keeps_unmatched(1) {
                return one_sided();
            }
            let bound_time = self.restricted(&scope, time, &[])?;
            let (rel, own) = scoped(self.named(name, options)?, Some(&name.text));
            let (scope, condition) =
                self.constraint(right.at, &[scope, shifted(aliased(own, right)?)], kind, constraint, &[])?;
            return Ok((join_as_of(time.at, kind, [left, rel], &bound_time, &condition)?, scope));
        }
        let is_lateral = matches!(&*right.kind, RelationKind::Lateral(_));
        self.levels.extend(is_lateral.then(|| Level { scope: scope.clone(), captured: Vec::new() }));
        let (rel, own) = self.relation(right)?;
        let captured = self.levels.pop_if(|_| is_lateral).map(|level| level.captured).unwrap_or_default();
        let allowed = if captured.is_empty() { allowed } else { &[] };
        let (scope, condition) = self.constraint(right.at, &[scope, shifted(own)], kind, constraint, allowed)?;
        if !captured.is_empty() {
            let subquery = Subquery { at: right.at, kind: SubqueryKind::Lateral, rel };
            return if kind.keeps_unmatched(1) {
                one_sided()
            } else {
                Ok((subquery.join_lateral(left, &captured, kind, &condition)?, scope))
            };
        }
        let pairs = join(at, JoinKind::Inner, [left.clone(), rel.clone()], Vec::new())?;
        let condition = self.with_join_keys(&pairs, condition);
        let joined = match kind {
            JoinKind::Inner => filter_with_subqueries(pairs, &condition, &self.subqueries),
            _ => join(at, kind, [left, rel], conjuncts(&condition)),
        };
        Ok((joined?, scope))
    }

    pub(super) fn with_join_keys(&self, rel: &Rel, condition: Expr) -> Expr {
        if self.catalog.keeps_conditions { condition } else { with_join_keys(rel, condition) }
    }

    /// Binds `UNNEST` or a table function, and returns its value and the names of its columns.
    fn collection(&mut self, scope: &Scope, relation: &Relation) -> Result<Option<(Expr, Vec<String>)>> {
        let value = match &*relation.kind {
            RelationKind::Unnest { collection, .. } => self.restricted(scope, collection, &[])?,
            RelationKind::Function { name, arguments } => {
                let declared = self.catalog.function_names();
                let declared = declared.iter().map(String::as_str);
                let missing = || {
                    name.at.error(unknown(
                        "table function",
                        &name.text,
                        declared.chain(["TUMBLE", "HOP", "CUMULATE", "SESSION"]),
                    ))
                };
                let function = self.catalog.function(&name.text).ok_or_else(missing)?;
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

    /// Returns the scope behind a join, and its condition.
    fn constraint(
        &mut self,
        at: Position,
        sides: &[Scope; 2],
        kind: JoinKind,
        constraint: &Constraint,
        allowed: &[&str],
    ) -> Result<(Scope, Expr)> {
        let [left, right] = sides;
        if let Some(table) =
            right.0.iter().filter_map(|named| named.table.as_deref()).find(|table| left.has_table(table))
        {
            return at.fail(format!("two tables have the name '{table}'; give one of them an alias with AS"));
        }
        let mut scope = Scope([&left.0[..], &right.0].concat());
        let shared = match constraint {
            Constraint::None => return Ok((scope, truth(true))),
            Constraint::On(condition) => {
                return self.condition(&scope, condition, allowed).map(|condition| (scope, condition));
            }
            Constraint::Using(names) => check_unique("column", names).map(|()| names.clone())?,
            Constraint::Natural => {
                let shared =
                    left.columns(None).filter(|named| right.columns(None).any(|other| other.name == named.name));
                shared.inspect(|_| self.implicit += 1).map(|named| Name { text: named.name.clone(), at }).collect()
            }
        };
        let mut conditions = Vec::new();
        for (position, Name { text: name, at }) in shared.into_iter().enumerate() {
            let path = std::slice::from_ref(&name);
            let pair = sides.iter().map(|side| side.find(at, path)?.map_or_else(|| side.missing(at, path), Ok));
            let pair = pair.collect::<Result<Vec<_>>>()?;
            conditions.push(at.locate(call("=", pair.clone()))?);
            let is_left = !kind.keeps_unmatched(1) && pair[0].ty == pair[1].ty;
            let expr = if is_left { pair[0].clone() } else { at.locate(call("COALESCE", pair))? };
            scope.0.iter_mut().for_each(|named| named.needs_table |= named.name == name);
            scope.0.insert(position, Named { table: None, name, expr, needs_table: false, content: Content::Unknown });
        }
        Ok((scope, all(conditions)))
    }
}
