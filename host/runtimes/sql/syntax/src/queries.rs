//! `SELECT`, `VALUES` and set operations.

use crate::ast::{Body, Expr, ExprKind, Item, Name, Query, Select, SetOperator, View};
use crate::error::Result;
use crate::lexer::Kind;
use crate::parser::{NESTING_MAX, Parser};

const GROUPING_SETS_MAX: usize = 256;

type Sets = Vec<Vec<Expr>>;

impl Parser {
    /// Returns whether a query in parentheses comes next, rather than an expression or a join that begins with one.
    pub fn sees_subquery(&self) -> bool {
        let opened = (0..NESTING_MAX).take_while(|ahead| self.sees_at(*ahead, "(")).count();
        if opened == 0 || !["SELECT", "WITH", "VALUES"].iter().any(|word| self.sees_at(opened, word)) {
            return false;
        }
        let mut level = opened;
        let mut lowest = opened;
        let mut ahead = opened;
        while lowest > 1 && self.peek(ahead).kind != Kind::End {
            level = level + usize::from(self.sees_at(ahead, "(")) - usize::from(self.sees_at(ahead, ")"));
            ahead += 1;
            if level < lowest {
                lowest = level;
                if ![")", "UNION", "EXCEPT", "INTERSECT", "ORDER", "LIMIT"].iter().any(|word| self.sees_at(ahead, word))
                {
                    return false;
                }
            }
        }
        true
    }

    pub fn subquery(&mut self) -> Result<Query> {
        self.expect("(")?;
        let query = self.query()?;
        self.expect(")")?;
        Ok(query)
    }

    pub fn query(&mut self) -> Result<Query> {
        self.nested(|parser| {
            let at = parser.at();
            parser.refuse("WITH RECURSIVE", "a streaming job cannot contain cycles")?;
            let with = parser.list_clause("WITH", |parser| {
                let name = parser.name()?;
                let columns = parser.column_names()?;
                parser.expect("AS")?;
                Ok(View { name, columns, query: parser.subquery()? })
            })?;
            let body = parser.set_operations(&["UNION", "EXCEPT"], |parser| {
                parser.set_operations(&["INTERSECT"], Self::simple_body)
            })?;
            let order = parser.list_clause("ORDER BY", Self::order)?;
            let mut limit = parser.clause("LIMIT", Self::count)?;
            let offset = parser.clause("OFFSET", Self::count)?.unwrap_or(0);
            parser.eat_any(&["ROWS", "ROW"]);
            if limit.is_none() && parser.eat_any(&["FETCH FIRST", "FETCH NEXT"]).is_some() {
                limit = Some(if parser.peek(0).kind == Kind::Number { parser.count()? } else { 1 });
                parser.expect_any(&["ROWS ONLY", "ROW ONLY"])?;
            }
            Ok(Query { at, with, body, order, offset, limit })
        })
    }

    pub fn column_names(&mut self) -> Result<Vec<Name>> {
        if self.sees("(") && !self.sees_subquery() { self.enclosed(Self::name) } else { Ok(Vec::new()) }
    }

    fn set_operations(&mut self, words: &[&'static str], operand: fn(&mut Self) -> Result<Body>) -> Result<Body> {
        let mut left = operand(self)?;
        loop {
            let at = self.at();
            let operator = match self.eat_any(words) {
                None => return Ok(left),
                Some("UNION") => SetOperator::Union,
                Some("EXCEPT") => SetOperator::Except,
                Some(_) => SetOperator::Intersect,
            };
            let is_all = self.eat_any(&["ALL", "DISTINCT"]) == Some("ALL");
            let right = operand(self)?;
            if let Body::Set { operator: SetOperator::Union, is_all: was_all, inputs, .. } = &mut left
                && operator == SetOperator::Union
                && *was_all == is_all
            {
                inputs.push(right);
            } else {
                self.descend()?;
                left = Body::Set { at, operator, is_all, inputs: vec![left, right] };
            }
        }
    }

    fn simple_body(&mut self) -> Result<Body> {
        let at = self.at();
        if self.sees("(") {
            return Ok(Body::Nested(self.subquery()?.into()));
        }
        if self.eat("VALUES") {
            return Ok(Body::Values(self.list(Self::expr)?));
        }
        if self.eat("TABLE") {
            let items = vec![Item { expr: Expr::new(at, ExprKind::Star(Vec::new())), alias: None }];
            return Ok(Body::Select(Box::new(Select { at, items, from: Some(self.named()?), ..Select::default() })));
        }
        self.expect("SELECT")?;
        self.query_hints()?;
        Ok(Body::Select(Box::new(Select {
            at,
            is_distinct: self.eat_any(&["DISTINCT", "ALL"]) == Some("DISTINCT"),
            items: self.list(|parser| Ok(Item { expr: parser.expr()?, alias: parser.alias()? }))?,
            from: self.clause("FROM", Self::joins)?,
            filter: self.clause("WHERE", Self::expr)?,
            groups: self.clause("GROUP BY", Self::groups)?,
            having: self.clause("HAVING", Self::expr)?,
            windows: self.list_clause("WINDOW", |parser| {
                let name = parser.name()?;
                parser.expect("AS")?;
                Ok((name, parser.window()?))
            })?,
            qualify: self.clause("QUALIFY", Self::expr)?,
        })))
    }

    pub fn alias(&mut self) -> Result<Option<Name>> {
        (self.eat("AS") || self.sees_name()).then(|| self.name()).transpose()
    }

    fn groups(&mut self) -> Result<Sets> {
        self.list(Self::grouping)?.iter().try_fold(vec![Vec::new()], |sets, more| self.product(&sets, more))
    }

    fn product(&self, left: &Sets, right: &Sets) -> Result<Sets> {
        self.check_sets(left.len() * right.len())?;
        Ok(left.iter().flat_map(|left| right.iter().map(|right| [&left[..], right].concat())).collect())
    }

    fn check_sets(&self, count: usize) -> Result<()> {
        if count > GROUPING_SETS_MAX {
            return self
                .at()
                .fail(format!("there are more than {GROUPING_SETS_MAX} grouping sets; list those you need"));
        }
        Ok(())
    }

    fn grouping(&mut self) -> Result<Sets> {
        let keys = |parser: &mut Self| Ok(parser.expr()?.row_values().to_vec());
        if self.eat("GROUPING SETS") {
            Ok(self.nested(|parser| parser.enclosed(Self::grouping))?.concat())
        } else if self.eat("ROLLUP") {
            let levels = self.enclosed(keys)?;
            self.check_sets(levels.len())?;
            Ok((0..=levels.len()).rev().map(|count| levels[..count].concat()).collect())
        } else if self.eat("CUBE") {
            let mut sides = self.enclosed(keys)?.into_iter();
            sides.try_fold(vec![Vec::new()], |sets, side| self.product(&sets, &vec![side, Vec::new()]))
        } else if self.sees("ROW (") {
            Ok(vec![vec![self.expr()?]])
        } else {
            Ok(vec![keys(self)?])
        }
    }
}
