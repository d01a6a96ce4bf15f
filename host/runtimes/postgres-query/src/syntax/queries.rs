//! Parses queries and their `FROM` clauses.

use super::ast::{Alias, Body, CommonTable, Expr, JoinKind, Kind, Order, Query, Relation, Select, SetOperator, Window};
use super::parser::Parser;
use crate::error::{Result, fail, sqlstate};

const JOINS: [(&str, JoinKind); 8] = [
    ("join", JoinKind::Inner),
    ("inner join", JoinKind::Inner),
    ("left join", JoinKind::Left),
    ("left outer join", JoinKind::Left),
    ("right join", JoinKind::Right),
    ("right outer join", JoinKind::Right),
    ("full join", JoinKind::Full),
    ("full outer join", JoinKind::Full),
];

fn cross_join(left: Relation, right: Relation) -> Relation {
    Relation::Join { kind: JoinKind::Inner, sides: [left, right].into(), on: None, using: Vec::new() }
}

/// Merges the clauses around a parenthesized query into it, as PostgreSQL does. `(SELECT a FROM t LIMIT 1) ORDER BY a`
/// means `SELECT a FROM t ORDER BY a LIMIT 1`.
fn merge_nested(outer: Query) -> Result<Query> {
    let Body::Nested(mut inner) = outer.body else { return Ok(outer) };

    let has_duplicate = (!outer.with.is_empty() && !inner.with.is_empty())
        || (!outer.order.is_empty() && !inner.order.is_empty())
        || (outer.limit.is_some() && inner.limit.is_some())
        || (outer.offset.is_some() && inner.offset.is_some());
    if has_duplicate {
        return fail(
            sqlstate::SYNTAX_ERROR,
            "a query has WITH, ORDER BY, LIMIT or OFFSET both inside and outside of its parentheses",
        );
    }

    inner.with.extend(outer.with);
    inner.order.extend(outer.order);
    Ok(Query { limit: inner.limit.or(outer.limit), offset: inner.offset.or(outer.offset), ..*inner })
}

impl Parser {
    /// Returns whether a query starts at the token at this distance.
    pub fn starts_query(&self, ahead: usize) -> bool {
        ["select", "with", "table"].iter().any(|word| self.is(ahead, word))
            || (self.is(ahead, "values") && self.is(ahead + 1, "("))
    }

    /// Parses a query, from `WITH` to `LIMIT`.
    pub fn query(&mut self) -> Result<Query> {
        self.nested(|parser| {
            let mut with = parser.list_after("with recursive", Self::common_table)?;
            for table in &mut with {
                table.is_recursive = true;
            }
            with.extend(parser.list_after("with", Self::common_table)?);

            // `INTERSECT` binds more tightly than `UNION` and `EXCEPT`.
            let body = parser
                .set_operations(&[("union", SetOperator::Union), ("except", SetOperator::Except)], |parser| {
                    parser.set_operations(&[("intersect", SetOperator::Intersect)], Self::body)
                })?;
            let order = parser.order_by()?;

            // The limit may come before or after the offset.
            let mut limit = parser.limit()?;
            let offset = parser.clause("offset", Self::expr)?;
            parser.eat_any(&["rows", "row"]);
            if limit.is_none() {
                limit = parser.limit()?;
            }

            parser.reject(&["for update", "for share", "for key share", "for no key update"])?;
            merge_nested(Query { with, body, order, limit, offset })
        })
    }

    /// Parses `LIMIT n` or `FETCH FIRST [n] ROWS ONLY`.
    fn limit(&mut self) -> Result<Option<Expr>> {
        match self.eat_any(&["limit all", "limit", "fetch first", "fetch next"]) {
            None => Ok(None),
            Some("limit all") => Ok(Some(Expr { offset: self.offset(), kind: Kind::Null })),
            Some("limit") => self.expr().map(Some),
            Some(_) => {
                let one = Expr { offset: self.offset(), kind: Kind::Number("1".to_owned()) };
                let count = if self.is(1, "only") { one } else { self.expr()? };
                self.eat_any(&["rows", "row"]);
                self.expect("only")?;
                Ok(Some(count))
            }
        }
    }

    fn common_table(&mut self) -> Result<CommonTable> {
        self.deepen()?;
        let alias = self.alias()?;
        self.expect("as")?;
        self.eat_any(&["materialized", "not materialized"]);
        Ok(CommonTable { alias, query: self.enclosed(Self::query)?, is_recursive: false })
    }

    pub fn order_by(&mut self) -> Result<Vec<Order<Expr>>> {
        self.list_after("order by", |parser| {
            let expr = parser.expr()?;
            let is_descending = parser.eat_any(&["asc", "desc"]) == Some("desc");
            let nulls = parser.eat_any(&["nulls first", "nulls last"]);
            Ok(Order { expr, is_descending, nulls_first: nulls.map_or(is_descending, |words| words == "nulls first") })
        })
    }

    /// Parses a left-associative chain of set operators with equal precedence.
    fn set_operations(
        &mut self,
        operators: &[(&str, SetOperator)],
        side: fn(&mut Self) -> Result<Body>,
    ) -> Result<Body> {
        let mut left = side(self)?;
        while let Some((_, operator)) = operators.iter().find(|(word, _)| self.eat(word)) {
            self.deepen()?;
            let is_all = self.eat_any(&["all", "distinct"]) == Some("all");
            left = Body::Set { operator: *operator, is_all, sides: [left, side(self)?].into() };
        }
        Ok(left)
    }

    fn body(&mut self) -> Result<Body> {
        Ok(match self.eat_any(&["select", "values", "table"]) {
            Some("select") => Body::Select(self.select()?.into()),
            Some("values") => Body::Values(self.separated(",", |parser| parser.enclosed_list(Self::expr))?),
            Some(_) => {
                // `TABLE t` means `SELECT * FROM t`.
                let items = vec![(Expr { offset: self.offset(), kind: Kind::Star(None) }, None)];
                Body::Select(Select { items, from: Some(self.relation()?), ..Select::default() }.into())
            }
            None => Body::Nested(self.enclosed(Self::query)?.into()),
        })
    }

    fn select_item(&mut self) -> Result<(Expr, Option<String>)> {
        let expr = self.expr()?;
        let alias = if self.eat("as") || self.next_is_name() { Some(self.label()?) } else { None };
        Ok((expr, alias))
    }

    fn group_key(&mut self) -> Result<Expr> {
        self.reject(&["rollup (", "cube (", "grouping sets"])?;
        self.expr()
    }

    fn named_window(&mut self) -> Result<(String, Window<Expr>)> {
        let name = self.name()?;
        self.expect("as")?;
        Ok((name, self.window()?))
    }

    fn select(&mut self) -> Result<Select> {
        Ok(Select {
            distinct: match self.eat_any(&["distinct on", "distinct", "all"]) {
                Some("distinct on") => Some(self.enclosed_list(Self::expr)?),
                Some("distinct") => Some(Vec::new()),
                _ => None,
            },
            items: if self.next_is("from") { Vec::new() } else { self.separated(",", Self::select_item)? },
            from: self.nested(|parser| parser.list_after("from", Self::joins))?.into_iter().reduce(cross_join),
            filter: self.clause("where", Self::expr)?,
            groups: self.list_after("group by", Self::group_key)?,
            having: self.clause("having", Self::expr)?,
            windows: self.list_after("window", Self::named_window)?,
        })
    }

    /// Parses a relation and all joins that follow it.
    fn joins(&mut self) -> Result<Relation> {
        let mut left = self.relation()?;
        loop {
            self.reject(&["natural", "tablesample"])?;
            if self.eat("cross join") {
                left = cross_join(left, self.relation()?);
                continue;
            }
            let Some((_, kind)) = JOINS.into_iter().find(|(words, _)| self.eat(words)) else { return Ok(left) };
            let sides = [left, self.joins()?].into();
            let on = self.clause("on", Self::expr)?;
            let using = if on.is_some() {
                Vec::new()
            } else {
                self.expect("using")?;
                self.enclosed_list(Self::name)?
            };
            left = Relation::Join { kind, sides, on, using };
        }
    }

    fn alias(&mut self) -> Result<Alias> {
        Ok(Alias {
            name: self.name()?,
            columns: if self.next_is("(") { self.enclosed_list(Self::name)? } else { Vec::new() },
        })
    }

    fn optional_alias(&mut self) -> Result<Option<Alias>> {
        if self.eat("as") || self.next_is_name() { self.alias().map(Some) } else { Ok(None) }
    }

    fn relation(&mut self) -> Result<Relation> {
        self.deepen()?;
        let is_lateral = self.eat_any(&["lateral", "only"]) == Some("lateral");

        // Parentheses enclose either a subquery or a join. The first token inside them tells which.
        let parentheses = (0..).take_while(|ahead| self.is(*ahead, "(")).count();
        if parentheses > 0 {
            if !self.starts_query(parentheses) {
                return self.enclosed(Self::joins);
            }
            let query = self.enclosed(Self::query)?.into();
            return Ok(Relation::Query { query, alias: self.optional_alias()?, is_lateral });
        }

        Ok(match self.identifier_expr()? {
            Expr { offset, kind: Kind::Name(name) } => Relation::Table { offset, name, alias: self.optional_alias()? },
            call => {
                Relation::Function { call, has_ordinality: self.eat("with ordinality"), alias: self.optional_alias()? }
            }
        })
    }
}
