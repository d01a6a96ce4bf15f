//! `FROM`.

use super::binder::{Binder, Calls, Names, Query, Scope, Table, common_modifier, find_column, slots_of};
use crate::context::row_type;
use crate::error::{Result, fail, located, unsupported};
use crate::plan::{Expr, ExprKind, Operator, Plan};
use crate::syntax::ast::{self, Alias, JoinKind, Kind, Relation};
use crate::values::types::{NO_MODIFIER, Type};
use crate::{catalog, pushdown};

pub fn renamed(mut query: Query, Alias { name, columns }: &Alias) -> Result<Query> {
    if columns.len() > query.columns.len() {
        return fail("42P10", format!("table \"{name}\" has fewer columns than its alias names"));
    }
    query.columns.iter_mut().zip(columns).for_each(|((own, _), name)| own.clone_from(name));
    Ok(query)
}

impl<'a> Binder<'a> {
    pub fn relation(&mut self, relation: &'a Relation) -> Result<(Plan, Names)> {
        let mut schema = None;
        let (query, name, alias) = match relation {
            Relation::Join { kind, sides, on, using } => return self.join(*kind, sides, on.as_ref(), using),
            Relation::Table { at, name, alias } => {
                let (query, found_in) = located(*at, self.named_relation(name))?;
                schema = found_in.filter(|_| alias.is_none());
                (query, name.last(), alias)
            }
            Relation::Query { query, alias, is_lateral } => {
                let beside =
                    self.scopes.iter().rev().take_while(|scope| !is_lateral && matches!(scope, Scope::Lateral(_)));
                (self.outside(self.scopes.len() - beside.count(), |binder| binder.query(query))?, None, alias)
            }
            Relation::Function { call, alias, has_ordinality } => {
                let Kind::Call(function) = &call.kind else {
                    return located(call.at, unsupported("this expression in FROM"));
                };
                let query = match function.name.as_str() {
                    name @ catalog::KEYWORDS => self.named_relation(&[name.to_owned()])?.0,
                    name => {
                        self.function_rows(call, alias.as_ref().map_or(name, |alias| &alias.name), *has_ordinality)?
                    }
                };
                (query, Some(&function.name), alias)
            }
        };
        let key = match query.plan.operator {
            Operator::Scan { table, .. } => self.machine.context.tables[table].key.as_slice(),
            _ => &[],
        };
        let key =
            query.columns.iter().filter(|(name, _)| key.contains(name)).map(|(_, column)| column.clone()).collect();
        let Query { plan, columns } = alias.iter().try_fold(query, renamed)?;
        let name = alias.as_ref().map(|alias| &alias.name).or(name).cloned().unwrap_or_default();
        Ok((plan, Names { tables: vec![Table { name, schema, columns: columns.clone(), key }], columns }))
    }

    /// Also returns its schema, unless it is a table of `WITH`.
    fn named_relation(&mut self, parts: &[String]) -> Result<(Query, Option<String>)> {
        let context = self.machine.context;
        let (schema, name) = match parts {
            [name] => (None, name),
            [.., schema, name] if parts.len() == 2 || parts[0] == context.request.database => {
                (Some(schema.as_str()), name)
            }
            _ => return unsupported("tables of other databases"),
        };
        if schema.is_none()
            && let Some(query) = self.common_table(name)?
        {
            return Ok((query, None));
        }
        let system_schema = schema.unwrap_or("pg_catalog");
        if let Some(catalog::Relation { columns, rows }) = catalog::relation(system_schema, name, context)? {
            let columns: Vec<_> =
                columns.into_iter().map(|(name, of)| (name.to_owned(), self.new_column(of, NO_MODIFIER))).collect();
            let plan = Plan::leaf(Operator::Rows(Expr::constant(rows, Type::AnyArray)), slots_of(&columns));
            return Ok((Query { plan, columns }, Some(system_schema.to_owned())));
        }
        let Some(table) =
            context.tables.iter().position(|it| it.name == *name && matches!(schema, None | Some("public")))
        else {
            let meant = context.tables.iter().find(|table| table.name.eq_ignore_ascii_case(name));
            let hint = meant
                .map_or("the PostgreSQL port serves only stored and materialized tables".to_owned(), |it| {
                    format!("write \"{}\"", it.name)
                });
            return fail("42P01", format!("relation \"{}\" does not exist; {hint}", parts.join(".")));
        };
        self.stored_tables.insert(table);
        let row_type = row_type(&context.tables[table])?;
        let fields = row_type.fields().iter().map(|field| (field.name.clone(), Type::of_stored(&field.of.kind)));
        let columns: Vec<_> = fields.map(|(name, (of, modifier))| (name, self.new_column(of, modifier))).collect();
        let slots = slots_of(&columns);
        slots.iter().for_each(|slot| self.machine.is_used[*slot] = false);
        Ok((Query { plan: Plan::leaf(Operator::Scan { table, row_type }, slots), columns }, Some("public".to_owned())))
    }

    fn function_rows(&mut self, call: &'a ast::Expr, name: &str, has_ordinality: bool) -> Result<Query> {
        let allowed = Calls { sets: Some(Vec::new()), ..Calls::default() };
        let (value, calls) = self.with_calls(allowed, |binder| binder.expr(call))?;
        let mut columns = vec![(name.to_owned(), self.new_column(value.of, value.modifier))];
        columns.extend(has_ordinality.then(|| ("ordinality".to_owned(), self.new_column(Type::Int8, NO_MODIFIER))));
        let plan = match calls.sets.unwrap_or_default().pop() {
            None => {
                Plan::leaf(Operator::Values(vec![vec![value, Expr::constant(1_i64, Type::Int8)]]), slots_of(&columns))
            }
            Some((array, slot)) if value.as_column() == Some(slot) => {
                Plan::unit().then(Operator::Expand(vec![array]), slots_of(&columns))
            }
            Some(_) => return unsupported("nested set-returning functions"),
        };
        Ok(Query { plan, columns })
    }

    fn join(
        &mut self,
        kind: JoinKind,
        sides: &'a [Relation; 2],
        on: Option<&'a ast::Expr>,
        using: &[String],
    ) -> Result<(Plan, Names)> {
        let (left_plan, left) = self.relation(&sides[0])?;
        let (right_plan, right) = self.within(Scope::Lateral(left.clone()), |binder| binder.relation(&sides[1]))?;
        if matches!(kind, JoinKind::Right | JoinKind::Full) && !right_plan.free().is_disjoint(&left_plan.outputs()) {
            return fail("42P10", "a join with LATERAL must be an inner or a left one");
        }
        if let Some(Table { name, .. }) =
            right.tables.iter().find(|it| left.tables.iter().any(|other| other.name == it.name))
        {
            return fail("42712", format!("table name \"{name}\" specified more than once"));
        }
        let mut columns = Vec::new();
        let mut conditions = Vec::new();
        for name in using {
            let Some(pair) = find_column(&left.columns, name)?.zip(find_column(&right.columns, name)?) else {
                return fail("42703", format!("column \"{name}\" of USING is not in both tables"));
            };
            let pair = <[&Expr; 2]>::from(pair).map(|column| self.used(column.clone()));
            conditions.push(self.binary("=", pair[0].clone(), pair[1].clone())?);
            let kinds = pair.each_ref().map(|column| (column.of, column.modifier));
            let (mut pair, of) = self.unified(pair.into())?;
            let modifier = common_modifier(&pair);
            let merged = match kind {
                JoinKind::Full => Expr::new(ExprKind::Coalesce, pair, of),
                JoinKind::Inner if kinds.map(|it| it == (of, modifier)) == [false, true] => pair.remove(1),
                _ => pair.remove((kind == JoinKind::Right).into()),
            };
            columns.push((name.clone(), Expr { modifier, ..merged }));
        }
        columns.extend(left.columns.into_iter().chain(right.columns).filter(|(name, _)| !using.contains(name)));
        let names = Names { tables: [left.tables, right.tables].concat(), columns };
        if let Some(on) = on {
            let beside = self.scopes.iter().rev().take_while(|scope| matches!(scope, Scope::Lateral(_))).count();
            let bind = |binder: &mut Self| binder.within(Scope::Select(names.clone()), |binder| binder.condition(on));
            conditions.push(self.outside(self.scopes.len() - beside, bind)?);
        }
        let condition = Expr::new(ExprKind::And, conditions, Type::Bool);
        Ok((pushdown::join(kind, [left_plan, right_plan], Some(condition)), names))
    }
}
