//! Queries and their `FROM`.

use super::ast::{Alias, Body, CommonTable, Expr, JoinKind, Kind, Order, Query, Relation, Select, SetOperator};
use super::parser::Parser;
use crate::error::{Result, SYNTAX, fail};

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

fn product(left: Relation, right: Relation) -> Relation {
    Relation::Join { kind: JoinKind::Inner, sides: [left, right].into(), on: None, using: Vec::new() }
}

/// The clauses around a query in parentheses are its own: `(… LIMIT 1) ORDER BY a` sorts first.
fn flattened(outer: Query) -> Result<Query> {
    let clauses = |it: &Query| [!it.with.is_empty(), !it.order.is_empty(), it.limit.is_some(), it.offset.is_some()];
    let around = clauses(&outer);
    let Body::Nested(mut inner) = outer.body else { return Ok(outer) };
    if around.into_iter().zip(clauses(&inner)).any(|(outside, inside)| outside && inside) {
        return fail(SYNTAX, "a query has WITH, ORDER BY, LIMIT or OFFSET both inside and outside of its parentheses");
    }
    inner.with.extend(outer.with);
    inner.order.extend(outer.order);
    Ok(Query { limit: inner.limit.or(outer.limit), offset: inner.offset.or(outer.offset), ..*inner })
}

impl Parser {
    pub fn sees_query(&self, ahead: usize) -> bool {
        ["select", "with", "table"].iter().any(|word| self.is(ahead, word))
            || (self.is(ahead, "values") && self.is(ahead + 1, "("))
    }

    pub fn query(&mut self) -> Result<Query> {
        self.nested(|parser| {
            let mut with = parser.list_after("with recursive", Self::common_table)?;
            with.iter_mut().for_each(|table| table.is_recursive = true);
            with.extend(parser.list_after("with", Self::common_table)?);
            let body = parser
                .set_operations(&[("union", SetOperator::Union), ("except", SetOperator::Except)], |parser| {
                    parser.set_operations(&[("intersect", SetOperator::Intersect)], Self::body)
                })?;
            let order = parser.order_by()?;
            let mut limit = parser.limit()?;
            let offset = parser.clause("offset", Self::expr)?;
            parser.eat_any(&["rows", "row"]);
            if limit.is_none() {
                limit = parser.limit()?;
            }
            parser.refuse(&["for update", "for share", "for key share", "for no key update"])?;
            flattened(Query { with, body, order, limit, offset })
        })
    }

    fn limit(&mut self) -> Result<Option<Expr>> {
        match self.eat_any(&["limit all", "limit", "fetch first", "fetch next"]) {
            None => Ok(None),
            Some("limit all") => Ok(Some(Expr { at: self.at(), kind: Kind::Null })),
            Some("limit") => self.expr().map(Some),
            Some(_) => {
                let one = Expr { at: self.at(), kind: Kind::Number("1".to_owned()) };
                let count = if self.is(1, "only") { one } else { self.expr()? };
                self.eat_any(&["rows", "row"]);
                self.expect("only").map(|()| Some(count))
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
                let items = vec![(Expr { at: self.at(), kind: Kind::Star(None) }, None)];
                Body::Select(Select { items, from: Some(self.relation()?), ..Select::default() }.into())
            }
            None => Body::Nested(self.enclosed(Self::query)?.into()),
        })
    }

    fn select(&mut self) -> Result<Select> {
        let item = |parser: &mut Self| {
            Ok((parser.expr()?, (parser.eat("as") || parser.sees_name()).then(|| parser.label()).transpose()?))
        };
        let group =
            |parser: &mut Self| parser.refuse(&["rollup (", "cube (", "grouping sets"]).and_then(|()| parser.expr());
        let window = |parser: &mut Self| Ok((parser.name()?, parser.expect("as").and_then(|()| parser.window())?));
        Ok(Select {
            distinct: match self.eat_any(&["distinct on", "distinct", "all"]) {
                Some("distinct on") => Some(self.enclosed_list(Self::expr)?),
                Some("distinct") => Some(Vec::new()),
                _ => None,
            },
            items: if self.sees("from") { Vec::new() } else { self.separated(",", item)? },
            from: self.nested(|parser| parser.list_after("from", Self::joins))?.into_iter().reduce(product),
            filter: self.clause("where", Self::expr)?,
            groups: self.list_after("group by", group)?,
            having: self.clause("having", Self::expr)?,
            windows: self.list_after("window", window)?,
        })
    }

    fn joins(&mut self) -> Result<Relation> {
        let mut left = self.relation()?;
        loop {
            self.refuse(&["natural", "tablesample"])?;
            if self.eat("cross join") {
                left = product(left, self.relation()?);
                continue;
            }
            let Some((_, kind)) = JOINS.into_iter().find(|(words, _)| self.eat(words)) else { return Ok(left) };
            let sides = [left, self.joins()?].into();
            let on = self.clause("on", Self::expr)?;
            let using = if on.is_some() {
                Vec::new()
            } else {
                self.expect("using").and_then(|()| self.enclosed_list(Self::name))?
            };
            left = Relation::Join { kind, sides, on, using };
        }
    }

    fn alias(&mut self) -> Result<Alias> {
        Ok(Alias {
            name: self.name()?,
            columns: if self.sees("(") { self.enclosed_list(Self::name)? } else { Vec::new() },
        })
    }

    fn optional_alias(&mut self) -> Result<Option<Alias>> {
        (self.eat("as") || self.sees_name()).then(|| self.alias()).transpose()
    }

    fn relation(&mut self) -> Result<Relation> {
        self.deepen()?;
        let is_lateral = self.eat_any(&["lateral", "only"]) == Some("lateral");
        match (0..).take_while(|ahead| self.is(*ahead, "(")).count() {
            0 => {}
            parentheses if self.sees_query(parentheses) => {
                return Ok(Relation::Query {
                    query: self.enclosed(Self::query)?.into(),
                    alias: self.optional_alias()?,
                    is_lateral,
                });
            }
            _ => return self.enclosed(Self::joins),
        }
        Ok(match self.named()? {
            Expr { at, kind: Kind::Name(name) } => Relation::Table { at, name, alias: self.optional_alias()? },
            call => {
                Relation::Function { call, has_ordinality: self.eat("with ordinality"), alias: self.optional_alias()? }
            }
        })
    }
}
