//! Parses expressions by precedence climbing.

use super::ast::{Expr, Kind, SubqueryKind};
use super::lexer::TokenKind;
use super::parser::Parser;
use crate::error::{Result, unsupported, with_offset};

/// The protocol counts parameters in 16 bits.
const PARAMETERS_MAX: usize = u16::MAX as usize;

/// PostgreSQL's operator precedence, from lowest to highest.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub enum Precedence {
    None,
    Or,
    And,
    Not,
    Is,
    Comparison,
    Like,
    /// Any operator without a level of its own, such as `||` or `->`.
    Other,
    Sum,
    Product,
    Power,
    Zone,
    Collation,
    Sign,
    Postfix,
}

fn negate_if(is_negated: bool, expr: Expr) -> Expr {
    if is_negated { Expr::operator(expr.offset, "not", vec![expr]) } else { expr }
}

impl Parser {
    pub fn expr(&mut self) -> Result<Expr> {
        self.expr_above(Precedence::None)
    }

    /// Parses an expression whose operators all bind more tightly than `minimum`.
    pub fn expr_above(&mut self, minimum: Precedence) -> Result<Expr> {
        self.nested(|parser| {
            let mut left = parser.prefixed()?;
            loop {
                let precedence = parser.precedence();
                if precedence <= minimum {
                    break;
                }
                parser.deepen()?;
                left = parser.infix(left, precedence)?;

                // Comparisons are not associative: `a = b = c` is an error.
                if precedence == Precedence::Comparison && parser.precedence() == precedence {
                    return parser.unexpected();
                }
            }
            Ok(left)
        })
    }

    /// Returns the precedence of the next token as an infix or postfix operator.
    fn precedence(&self) -> Precedence {
        let token = self.peek(0);
        match token.text.as_str() {
            _ if matches!(token.kind, TokenKind::String | TokenKind::QuotedName) => Precedence::None,
            "or" => Precedence::Or,
            "and" => Precedence::And,
            "is" | "isnull" | "notnull" => Precedence::Is,
            "=" | "<>" | "<" | "<=" | ">" | ">=" => Precedence::Comparison,
            "not" | "between" | "in" | "like" | "ilike" | "similar" => Precedence::Like,
            "+" | "-" => Precedence::Sum,
            "*" | "/" | "%" => Precedence::Product,
            "^" => Precedence::Power,
            "at" if self.is(1, "time") => Precedence::Zone,
            "collate" => Precedence::Collation,
            "::" | "[" => Precedence::Postfix,
            _ if token.kind == TokenKind::Operator || self.next_is("operator (") => Precedence::Other,
            _ => Precedence::None,
        }
    }

    /// Parses the operator after `left`, and its remaining operands.
    fn infix(&mut self, left: Expr, precedence: Precedence) -> Result<Expr> {
        let offset = self.offset();
        match precedence {
            Precedence::Or | Precedence::And => {
                let word = if precedence == Precedence::Or { "or" } else { "and" };

                // A chain becomes one node, so that its length does not count against the depth limit.
                let mut operands = vec![left];
                while self.eat(word) {
                    operands.push(self.expr_above(precedence)?);
                }
                Ok(Expr::operator(offset, word, operands))
            }
            Precedence::Is => self.is_predicate(left),
            Precedence::Like => self.predicate(left),
            Precedence::Zone => {
                self.expect("at time zone")?;
                Ok(Expr::call(offset, "timezone", vec![self.expr_above(precedence)?, left]))
            }
            Precedence::Collation => {
                self.eat_any(&["collate pg_catalog .", "collate"]);
                match self.label()?.as_str() {
                    "default" => Ok(Expr::operator(offset, "collate", vec![left])),
                    _ => with_offset(offset, unsupported("collations; text sorts by its code points")),
                }
            }
            Precedence::Postfix if self.eat("::") => {
                Ok(Expr { offset, kind: Kind::Cast(left.into(), self.type_name()?) })
            }
            Precedence::Postfix => {
                self.expect("[")?;
                let index = self.expr()?;
                self.expect("]")?;
                Ok(Expr::operator(offset, "[]", vec![left, index]))
            }
            _ => {
                let is_qualified = self.eat("operator ( pg_catalog .");
                let Some(operator) = self.take(TokenKind::Operator) else { return self.unexpected() };
                if is_qualified {
                    self.expect(")")?;
                }
                self.right_side(offset, operator, left, precedence)
            }
        }
    }

    /// Parses the right operand of a binary operator, which may be `ANY (...)` or `ALL (...)`.
    fn right_side(&mut self, offset: usize, operator: String, left: Expr, precedence: Precedence) -> Result<Expr> {
        let kind = match self.eat_any(&["any", "some", "all"]) {
            Some(word) => {
                Kind::Quantified { operator, is_all: word == "all", sides: [left, self.parenthesized()?].into() }
            }
            None => Kind::Operator(operator, vec![left, self.expr_above(precedence)?]),
        };
        Ok(Expr { offset, kind })
    }

    /// Parses `IS [NOT] ...`. In the tree, the operator `is` means `IS NOT DISTINCT FROM`.
    fn is_predicate(&mut self, left: Expr) -> Result<Expr> {
        let offset = self.offset();
        let keyword = self.eat_any(&["is not", "is", "isnull", "notnull"]);
        let mut is_negated = matches!(keyword, Some("is not" | "notnull"));

        let predicate = if matches!(keyword, Some("isnull" | "notnull")) || self.eat("null") {
            Expr::operator(offset, "is null", vec![left])
        } else if self.eat("unknown") {
            // `(NOT x) IS NULL` has the same value as `x IS NULL`, but requires `x` to be a boolean.
            Expr::operator(offset, "is null", vec![Expr::operator(left.offset, "not", vec![left])])
        } else if self.eat("distinct from") {
            is_negated = !is_negated;
            Expr::operator(offset, "is", vec![left, self.expr_above(Precedence::Is)?])
        } else if let Some(word) = self.eat_any(&["true", "false"]) {
            Expr::operator(offset, "is", vec![left, Expr { offset, kind: Kind::Bool(word == "true") }])
        } else {
            return self.unexpected();
        };
        Ok(negate_if(is_negated, predicate))
    }

    /// Parses `[NOT] BETWEEN`, `IN`, `LIKE` and `ILIKE`.
    fn predicate(&mut self, left: Expr) -> Result<Expr> {
        let offset = self.offset();
        let is_negated = self.eat("not");
        self.reject(&["similar to", "between symmetric"])?;
        let kind = match self.eat_any(&["between", "in", "like", "ilike"]) {
            None => return self.unexpected(),
            Some("between") => {
                let low = self.expr_above(Precedence::Like)?;
                self.expect("and")?;
                Kind::Operator("between".to_owned(), vec![left, low, self.expr_above(Precedence::Like)?])
            }
            Some("in") => {
                let mut items =
                    if self.starts_query(1) { vec![self.parenthesized()?] } else { self.enclosed_list(Self::expr)? };
                items.insert(0, left);
                Kind::Operator("in".to_owned(), items)
            }
            Some(word) => {
                let operator = match (word, is_negated) {
                    ("like", false) => "~~",
                    ("like", true) => "!~~",
                    (_, false) => "~~*",
                    (_, true) => "!~~*",
                };
                let mut like = self.right_side(offset, operator.to_owned(), left, Precedence::Like)?;
                if let Kind::Operator(_, operands) = &mut like.kind {
                    operands.extend(self.clause("escape", |parser| parser.expr_above(Precedence::Like))?);
                }
                return Ok(like);
            }
        };
        Ok(negate_if(is_negated, Expr { offset, kind }))
    }

    /// Parses an operand with its prefix operators.
    fn prefixed(&mut self) -> Result<Expr> {
        let offset = self.offset();
        let Some(operator) = self.eat_any(&["not", "-", "+"]) else { return self.primary() };
        let precedence = if operator == "not" { Precedence::Not } else { Precedence::Sign };
        let operand = self.expr_above(precedence)?;

        // The sign becomes part of a literal, because -2147483648 is an `int4` and 2147483648 is not.
        if operator == "-"
            && let Kind::Number(digits) = &operand.kind
        {
            let digits = match digits.strip_prefix('-') {
                Some(positive) => positive.to_owned(),
                None => format!("-{digits}"),
            };
            return Ok(Expr { offset, kind: Kind::Number(digits) });
        }
        Ok(Expr::operator(offset, operator, vec![operand]))
    }

    fn subquery(&mut self, kind: SubqueryKind) -> Result<Kind> {
        Ok(Kind::Subquery(kind, self.enclosed(Self::query)?.into()))
    }

    /// Parses a scalar subquery, a row, a field selection or a plain expression in parentheses.
    fn parenthesized(&mut self) -> Result<Expr> {
        let offset = self.offset();
        if self.starts_query(1) {
            return Ok(Expr { offset, kind: self.subquery(SubqueryKind::Scalar)? });
        }

        Ok(match <[Expr; 1]>::try_from(self.enclosed_list(Self::expr)?) {
            Ok([only]) if self.eat(".") => Expr { offset, kind: Kind::Field(only.into(), self.label()?) },
            Ok([only]) => only,
            Err(items) => Expr { offset, kind: Kind::Row(items) },
        })
    }

    fn primary(&mut self) -> Result<Expr> {
        let offset = self.offset();
        let kind = if let Some(digits) = self.take(TokenKind::Number) {
            Kind::Number(digits)
        } else if let Some(text) = self.take(TokenKind::String) {
            Kind::String(text)
        } else if let Some(digits) = self.take(TokenKind::Parameter) {
            match digits.parse() {
                Ok(number @ 1..=PARAMETERS_MAX) => Kind::Parameter(number - 1),
                _ => return self.unexpected(),
            }
        } else if self.next_is("(") {
            return self.parenthesized();
        } else if self.next_is("exists (") {
            self.expect("exists")?;
            self.subquery(SubqueryKind::Exists)?
        } else {
            match self.eat_any(&["*", "null", "true", "false", "case", "cast", "array [ ]", "array [", "array"]) {
                None => return self.identifier_expr(),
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
                    self.expect("]")?;
                    Kind::Array(items)
                }
                Some("array") => self.subquery(SubqueryKind::Array)?,
                Some(word) => Kind::Bool(word == "true"),
            }
        };
        Ok(Expr { offset, kind })
    }

    fn case(&mut self) -> Result<Kind> {
        let operand = if self.next_is("when") { None } else { Some(self.expr()?.into()) };
        self.expect("when")?;
        let arms = self.separated("when", |parser| {
            let condition = parser.expr()?;
            parser.expect("then")?;
            Ok([condition, parser.expr()?])
        })?;

        let otherwise = self.clause("else", Self::expr)?.map(Box::new);
        self.expect("end")?;
        Ok(Kind::Case { operand, arms, otherwise })
    }
}
