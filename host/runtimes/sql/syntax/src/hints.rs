//! Hints. As in Flink, one that is unknown has no effect. Those that would change the result are refused.

use crate::ast::Options;
use crate::error::Result;
use crate::lexer::Kind;
use crate::parser::Parser;

impl Parser {
    /// Reads a table's hints, and returns its `OPTIONS`.
    pub fn table_hints(&mut self) -> Result<Options> {
        let mut options = Vec::new();
        let mut has_more = self.eat("/*+");
        while has_more {
            if options.is_empty() && self.eat("OPTIONS") {
                options = self.options()?;
            } else {
                self.other_hint()?;
            }
            has_more = self.expect_any(&[",", "*/"])? == ",";
        }
        Ok(options)
    }

    /// Reads the hints after `SELECT`.
    pub fn query_hints(&mut self) -> Result<()> {
        let mut has_more = self.eat("/*+");
        while has_more {
            self.other_hint()?;
            has_more = self.expect_any(&[",", "*/"])? == ",";
        }
        Ok(())
    }

    fn other_hint(&mut self) -> Result<()> {
        self.refuse("OPTIONS", "write this hint only once per table, directly after the table's name")?;
        self.refuse(
            "STATE_TTL",
            "use a statement such as SET 'table.exec.state.ttl' = '1 h', which applies to all operators of a query",
        )?;
        let name = self.name()?;
        let is_lookup = name.text.eq_ignore_ascii_case("LOOKUP");
        if !self.eat("(") {
            return Ok(());
        }
        while !self.eat(")") {
            if self.peek(0).kind == Kind::End || self.sees("*/") {
                return self.expected("')'");
            }
            // A misspelled OPTIONS must not pass in silence.
            if self.sees("=") && !is_lookup {
                return name.at.fail(format!("there is no hint {} with options; did you mean OPTIONS?", name.text));
            }
            let word = self.take();
            if is_lookup && word.text == "retry-predicate" {
                return word.at.fail(
                    "retrying a lookup that finds no row is not supported; use an event-time temporal join instead",
                );
            }
        }
        Ok(())
    }
}
