//! The `FROM` clause.

use crate::ast::{Constraint, Expr, JoinKind, Relation, RelationKind};
use crate::error::{Position, Result};
use crate::parser::Parser;

const JOINS: [(&str, JoinKind); 8] = [
    ("JOIN", JoinKind::Inner),
    ("INNER JOIN", JoinKind::Inner),
    ("LEFT JOIN", JoinKind::Left),
    ("LEFT OUTER JOIN", JoinKind::Left),
    ("RIGHT JOIN", JoinKind::Right),
    ("RIGHT OUTER JOIN", JoinKind::Right),
    ("FULL JOIN", JoinKind::Full),
    ("FULL OUTER JOIN", JoinKind::Full),
];

/// The window functions, with the names of their intervals.
const WINDOWS: [(&str, &[&str]); 4] = [
    ("TUMBLE", &["SIZE", "OFFSET"]),
    ("HOP", &["SLIDE", "SIZE", "OFFSET"]),
    ("CUMULATE", &["STEP", "SIZE", "OFFSET"]),
    ("SESSION", &["GAP"]),
];

fn relation(at: Position, kind: RelationKind) -> Relation {
    Relation { at, kind: kind.into(), alias: None, columns: Vec::new() }
}

impl Parser {
    pub fn joins(&mut self) -> Result<Relation> {
        self.nested(|parser| {
            let mut left = parser.aliased()?;
            loop {
                let at = parser.at();
                let is_cross = parser.eat_any(&[",", "CROSS JOIN"]).is_some();
                let is_natural = !is_cross && parser.eat("NATURAL");
                let kind = match JOINS.iter().find(|(words, _)| is_cross || parser.eat(words)) {
                    Some((_, kind)) => *kind,
                    None if is_natural => return parser.expected("JOIN"),
                    None => return Ok(left),
                };
                parser.descend()?;
                let right = parser.aliased()?;
                let constraint = if is_cross {
                    Constraint::None
                } else if is_natural {
                    Constraint::Natural
                } else if parser.eat("USING") {
                    Constraint::Using(parser.enclosed(Self::name)?)
                } else {
                    parser.expect("ON")?;
                    Constraint::On(parser.expr()?)
                };
                left = relation(at, RelationKind::Join { kind, left, right, constraint });
            }
        })
    }

    fn aliased(&mut self) -> Result<Relation> {
        let mut input = self.table()?;
        if self.sees("MATCH_RECOGNIZE") {
            input = relation(self.take().at, RelationKind::Match(input, self.match_recognize()?));
        }
        // These would pass for an alias before an inner join.
        for words in ["SEMI JOIN", "ANTI JOIN", "ASOF JOIN"] {
            self.refuse(words, "use EXISTS, NOT EXISTS or FOR SYSTEM_TIME AS OF")?;
        }
        if let Some(alias) = self.alias()? {
            input.alias = Some(alias);
            input.columns = self.column_names()?;
        }
        Ok(input)
    }

    fn table(&mut self) -> Result<Relation> {
        let is_lateral = self.eat("LATERAL");
        let at = self.at();
        if self.sees_subquery() {
            let kind = if is_lateral { RelationKind::Lateral } else { RelationKind::Query };
            return Ok(relation(at, kind(self.subquery()?)));
        }
        if let Some(start) = self.eat_any(&["(", "TABLE ("]) {
            let inner = if start == "(" { self.joins()? } else { self.table_function()? };
            self.expect(")")?;
            return Ok(inner);
        }
        if self.eat("UNNEST (") {
            let collection = self.expr()?;
            self.expect(")")?;
            return Ok(relation(at, RelationKind::Unnest { collection, has_ordinality: self.eat("WITH ORDINALITY") }));
        }
        if self.sees_at(1, "(") { self.table_function() } else { self.named() }
    }

    pub fn named(&mut self) -> Result<Relation> {
        let name = self.object_name()?;
        let options = self.table_hints()?;
        let as_of = self.clause("FOR SYSTEM_TIME AS OF", Self::expr)?;
        Ok(relation(name.at, RelationKind::Named { name, options, as_of }))
    }

    fn table_function(&mut self) -> Result<Relation> {
        let at = self.at();
        let Some((function, parameters)) = WINDOWS.into_iter().find(|(name, _)| self.eat(name)) else {
            let name = self.object_name()?;
            return Ok(relation(at, RelationKind::Function { name, arguments: self.enclosed(Self::expr)? }));
        };
        let names = [&["DATA", "TIMECOL"], parameters].concat();
        let mut data = None;
        let mut exprs = vec![None; names.len()];
        self.expect("(")?;
        for next in 0.. {
            match self.parameter(&names, next)? {
                0 if data.is_none() => data = Some(self.window_data()?),
                position if position == 0 || exprs[position].is_some() => {
                    return self
                        .at()
                        .fail(format!("{function} got the argument {} twice; remove one", names[position]));
                }
                1 => {
                    self.expect("DESCRIPTOR (")?;
                    exprs[1] = Some(self.expr()?);
                    self.expect(")")?;
                }
                position => exprs[position] = Some(self.expr()?),
            }
            if self.expect_any(&[",", ")"])? == ")" {
                break;
            }
        }
        let missing = (1..names.len()).find(|at| exprs[*at].is_none() && names[*at] != "OFFSET");
        let (Some((input, partition)), None) = (data, missing) else {
            return at.fail(format!(
                "{function} is missing the argument {}; it takes {}",
                names[missing.unwrap_or(0)],
                names.join(", ")
            ));
        };
        let mut intervals: Vec<_> = exprs.into_iter().flatten().collect();
        Ok(relation(at, RelationKind::Window { function, input, partition, time: intervals.remove(0), intervals }))
    }

    /// Returns the input of a window function, and its `PARTITION BY`.
    fn window_data(&mut self) -> Result<(Relation, Vec<Expr>)> {
        let at = self.at();
        self.eat("TABLE");
        let input = if self.sees("(") { relation(at, RelationKind::Query(self.subquery()?)) } else { self.named()? };
        let keys = self.clause("PARTITION BY", Self::expr)?;
        Ok((input, keys.map(|keys| keys.row_values().to_vec()).unwrap_or_default()))
    }

    /// Returns the position of the next argument, which is `next` unless it has a name.
    fn parameter(&mut self, names: &[&str], next: usize) -> Result<usize> {
        let found = match self.sees_at(1, "=>") {
            true => names.iter().position(|name| self.peek(0).text.eq_ignore_ascii_case(name)),
            false => (next < names.len()).then_some(next),
        };
        let Some(position) = found else { return self.expected(&format!("only {}", names.join(", "))) };
        if self.sees_at(1, "=>") {
            self.take();
            self.take();
        }
        Ok(position)
    }
}
