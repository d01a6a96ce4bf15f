//! `MATCH_RECOGNIZE`.

use crate::ast::{Match, Skip, Term};
use crate::error::Result;
use crate::lexer::Kind;
use crate::parser::Parser;

const TERMS_MAX: usize = 64;

impl Parser {
    pub fn match_recognize(&mut self) -> Result<Match> {
        self.expect("(")?;
        let partition = self.list_clause("PARTITION BY", Self::expr)?;
        self.expect("ORDER BY")?;
        let order = self.list(Self::order)?;
        let measures = self.list_clause("MEASURES", |parser| {
            let expr = parser.expr()?;
            parser.expect("AS")?;
            Ok((parser.name()?, expr))
        })?;
        self.refuse("ALL ROWS PER MATCH", "use ONE ROW PER MATCH")?;
        self.eat("ONE ROW PER MATCH");
        let skip = self.clause("AFTER MATCH SKIP", Self::skip)?.unwrap_or(Skip::ToNextRow);
        self.expect("PATTERN (")?;
        let mut pattern = vec![self.term()?];
        while !self.eat(")") {
            if pattern.len() == TERMS_MAX {
                return self.at().fail(format!("a pattern has at most {TERMS_MAX} variables; use quantifiers"));
            }
            pattern.push(self.term()?);
        }
        let within = self.clause("WITHIN", Self::operand)?;
        self.expect("DEFINE")?;
        let definitions = self.list(|parser| {
            let name = parser.name()?;
            parser.expect("AS")?;
            Ok((name, parser.expr()?))
        })?;
        self.expect(")")?;
        Ok(Match { partition, order, measures, skip, pattern, within, definitions })
    }

    fn skip(&mut self) -> Result<Skip> {
        Ok(match self.expect_any(&["PAST LAST ROW", "TO NEXT ROW", "TO FIRST", "TO LAST", "TO"])? {
            "PAST LAST ROW" => Skip::PastLastRow,
            "TO NEXT ROW" => Skip::ToNextRow,
            "TO FIRST" => Skip::ToFirst(self.name()?),
            _ => Skip::ToLast(self.name()?),
        })
    }

    fn term(&mut self) -> Result<Term> {
        for symbol in ["(", "|", "^", "$"] {
            self.refuse(
                symbol,
                "PATTERN supports only a sequence of variables with quantifiers; express alternatives with OR in \
                 DEFINE",
            )?;
        }
        let variable = self.name()?;
        let (min, max) = match self.eat_any(&["*", "+", "?", "{"]) {
            None => (1, Some(1)),
            Some("*") => (0, None),
            Some("+") => (1, None),
            Some("?") => (0, Some(1)),
            Some(_) => {
                let bound =
                    |parser: &mut Self| (parser.peek(0).kind == Kind::Number).then(|| parser.count()).transpose();
                let min = bound(self)?.unwrap_or(0);
                let max = if self.eat(",") { bound(self)? } else { Some(min) };
                self.expect("}")?;
                (min, max)
            }
        };
        if max.is_some_and(|max| max < min.max(1)) {
            return variable.at.fail("a quantifier's upper bound has to be at least 1, and at least its lower bound");
        }
        Ok(Term { variable, min, max, is_reluctant: self.eat("?") })
    }
}
