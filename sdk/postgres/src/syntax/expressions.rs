//! Operators and their operands.

use super::ast::{Expr, Kind, SubqueryKind};
use super::lexer::TokenKind;
use super::parser::Parser;
use crate::error::{Result, located, unsupported};

/// The protocol counts parameters in 16 bits.
const PARAMETERS_MAX: usize = u16::MAX as usize;

/// How tightly an operator binds.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub enum Level {
    None,
    Or,
    And,
    Not,
    Is,
    Comparison,
    Like,
    Other,
    Sum,
    Product,
    Power,
    Zone,
    Collation,
    Sign,
    Postfix,
}

fn negated(is_negated: bool, expr: Expr) -> Expr {
    if is_negated { Expr::operator(expr.at, "not", vec![expr]) } else { expr }
}

impl Parser {
    pub fn expr(&mut self) -> Result<Expr> {
        self.expr_above(Level::None)
    }

    pub fn expr_above(&mut self, least: Level) -> Result<Expr> {
        self.nested(|parser| {
            let mut left = parser.prefixed()?;
            while let Some(level) = Some(parser.level()).filter(|level| *level > least) {
                parser.deepen()?;
                left = parser.infix(left, level)?;
                if level == Level::Comparison && parser.level() == level {
                    return parser.unexpected();
                }
            }
            Ok(left)
        })
    }

    fn level(&self) -> Level {
        let token = self.peek(0);
        match token.text.as_str() {
            _ if matches!(token.kind, TokenKind::String | TokenKind::QuotedName) => Level::None,
            "or" => Level::Or,
            "and" => Level::And,
            "is" | "isnull" | "notnull" => Level::Is,
            "=" | "<>" | "<" | "<=" | ">" | ">=" => Level::Comparison,
            "not" | "between" | "in" | "like" | "ilike" | "similar" => Level::Like,
            "+" | "-" => Level::Sum,
            "*" | "/" | "%" => Level::Product,
            "^" => Level::Power,
            "at" if self.is(1, "time") => Level::Zone,
            "collate" => Level::Collation,
            "::" | "[" => Level::Postfix,
            _ if token.kind == TokenKind::Operator || self.sees("operator (") => Level::Other,
            _ => Level::None,
        }
    }

    fn infix(&mut self, left: Expr, level: Level) -> Result<Expr> {
        let at = self.at();
        match level {
            Level::Or | Level::And => {
                let word = if level == Level::Or { "or" } else { "and" };
                let mut operands = vec![left];
                while self.eat(word) {
                    operands.push(self.expr_above(level)?);
                }
                Ok(Expr::operator(at, word, operands))
            }
            Level::Is => self.test(left),
            Level::Like => self.predicate(left),
            Level::Zone => {
                self.expect("at time zone")?;
                Ok(Expr::call(at, "timezone", vec![self.expr_above(level)?, left]))
            }
            Level::Collation => {
                self.eat_any(&["collate pg_catalog .", "collate"]);
                match self.label()?.as_str() {
                    "default" => Ok(Expr::operator(at, "collate", vec![left])),
                    _ => located(at, unsupported("collations; text sorts by its code points")),
                }
            }
            Level::Postfix if self.eat("::") => Ok(Expr { at, kind: Kind::Cast(left.into(), self.type_name()?) }),
            Level::Postfix => {
                self.expect("[")?;
                let index = self.expr()?;
                self.expect("]").map(|()| Expr::operator(at, "[]", vec![left, index]))
            }
            _ => {
                let is_qualified = self.eat("operator ( pg_catalog .");
                let Some(operator) = self.take(TokenKind::Operator) else { return self.unexpected() };
                if is_qualified {
                    self.expect(")")?;
                }
                self.right_side(at, operator, left, level)
            }
        }
    }

    fn right_side(&mut self, at: usize, operator: String, left: Expr, level: Level) -> Result<Expr> {
        let kind = match self.eat_any(&["any", "some", "all"]) {
            Some(word) => {
                Kind::Quantified { operator, is_all: word == "all", sides: [left, self.parenthesized()?].into() }
            }
            None => Kind::Operator(operator, vec![left, self.expr_above(level)?]),
        };
        Ok(Expr { at, kind })
    }

    fn test(&mut self, left: Expr) -> Result<Expr> {
        let at = self.at();
        let verb = self.eat_any(&["is not", "is", "isnull", "notnull"]);
        let is_negated = matches!(verb, Some("is not" | "notnull"));
        if matches!(verb, Some("isnull" | "notnull")) || self.eat("null") {
            return Ok(negated(is_negated, Expr::operator(at, "is null", vec![left])));
        }
        match self.eat_any(&["true", "false", "unknown", "distinct from"]) {
            // `NOT` keeps a null, and takes only a boolean.
            Some("unknown") => Ok(negated(is_negated, Expr::operator(at, "is null", vec![negated(true, left)]))),
            Some("distinct from") => {
                Ok(negated(!is_negated, Expr::operator(at, "is", vec![left, self.expr_above(Level::Is)?])))
            }
            Some(word) => Ok(negated(
                is_negated,
                Expr::operator(at, "is", vec![left, Expr { at, kind: Kind::Bool(word == "true") }]),
            )),
            None => self.unexpected(),
        }
    }

    fn predicate(&mut self, left: Expr) -> Result<Expr> {
        let at = self.at();
        let is_negated = self.eat("not");
        self.refuse(&["similar to", "between symmetric"])?;
        let kind = match self.eat_any(&["between", "in", "like", "ilike"]) {
            None => return self.unexpected(),
            Some("between") => {
                let low = self.expr_above(Level::Like)?;
                self.expect("and")?;
                Kind::Operator("between".to_owned(), vec![left, low, self.expr_above(Level::Like)?])
            }
            Some("in") => {
                let mut items =
                    if self.sees_query(1) { vec![self.parenthesized()?] } else { self.enclosed_list(Self::expr)? };
                items.insert(0, left);
                Kind::Operator("in".to_owned(), items)
            }
            Some(word) => {
                let operator = [if is_negated { "!~~" } else { "~~" }, if word == "ilike" { "*" } else { "" }].concat();
                let mut like = self.right_side(at, operator, left, Level::Like)?;
                if let Kind::Operator(_, operands) = &mut like.kind {
                    operands.extend(self.clause("escape", |parser| parser.expr_above(Level::Like))?);
                }
                return Ok(like);
            }
        };
        Ok(negated(is_negated, Expr { at, kind }))
    }

    fn prefixed(&mut self) -> Result<Expr> {
        let at = self.at();
        let Some(operator) = self.eat_any(&["not", "-", "+"]) else { return self.primary() };
        match self.expr_above(if operator == "not" { Level::Not } else { Level::Sign })? {
            // The sign decides whether the least integer fits its type.
            Expr { kind: Kind::Number(digits), .. } if operator == "-" => Ok(Expr {
                at,
                kind: Kind::Number(digits.strip_prefix('-').map_or_else(|| format!("-{digits}"), str::to_owned)),
            }),
            operand => Ok(Expr::operator(at, operator, vec![operand])),
        }
    }

    fn subquery(&mut self, kind: SubqueryKind) -> Result<Kind> {
        Ok(Kind::Subquery(kind, self.enclosed(Self::query)?.into()))
    }

    fn parenthesized(&mut self) -> Result<Expr> {
        let at = self.at();
        if self.sees_query(1) {
            return Ok(Expr { at, kind: self.subquery(SubqueryKind::Scalar)? });
        }
        Ok(match <[Expr; 1]>::try_from(self.enclosed_list(Self::expr)?) {
            Ok([only]) if self.eat(".") => Expr { at, kind: Kind::Field(only.into(), self.label()?) },
            Ok([only]) => only,
            Err(items) => Expr { at, kind: Kind::Row(items) },
        })
    }

    fn primary(&mut self) -> Result<Expr> {
        let at = self.at();
        let kind = if let Some(digits) = self.take(TokenKind::Number) {
            Kind::Number(digits)
        } else if let Some(text) = self.take(TokenKind::String) {
            Kind::String(text)
        } else if let Some(digits) = self.take(TokenKind::Parameter) {
            match digits.parse() {
                Ok(number @ 1..=PARAMETERS_MAX) => Kind::Parameter(number - 1),
                _ => return self.unexpected(),
            }
        } else if self.sees("(") {
            return self.parenthesized();
        } else if self.sees("exists (") && self.eat("exists") {
            self.subquery(SubqueryKind::Exists)?
        } else {
            match self.eat_any(&["*", "null", "true", "false", "case", "cast", "array [ ]", "array [", "array"]) {
                None => return self.named(),
                Some("*") => Kind::Star(None),
                Some("null") => Kind::Null,
                Some("case") => self.case()?,
                Some("cast") => self.enclosed(|parser| {
                    let operand = parser.expr()?;
                    parser.expect("as")?;
                    Ok(Kind::Cast(operand.into(), parser.type_name()?))
                })?,
                Some("array [ ]") => Kind::Array(Vec::new()),
                Some("array [") => {
                    let items = self.separated(",", Self::expr)?;
                    self.expect("]").map(|()| Kind::Array(items))?
                }
                Some("array") => self.subquery(SubqueryKind::Array)?,
                Some(word) => Kind::Bool(word == "true"),
            }
        };
        Ok(Expr { at, kind })
    }

    fn case(&mut self) -> Result<Kind> {
        let operand = if self.sees("when") { None } else { Some(self.expr()?.into()) };
        self.expect("when")?;
        let arms = self.separated("when", |parser| {
            let condition = parser.expr()?;
            parser.expect("then")?;
            Ok([condition, parser.expr()?])
        })?;
        let otherwise = self.clause("else", Self::expr)?.map(Box::new);
        self.expect("end").map(|()| Kind::Case { operand, arms, otherwise })
    }
}
