//! Parses expressions that start with an identifier: column references, function calls and typed literals.

use super::ast::{Call, Expr, Frame, Kind, Over, TypeName, Window};
use super::expressions::Precedence;
use super::lexer::TokenKind;
use super::parser::Parser;
use crate::error::{Result, fail, sqlstate, unsupported, with_offset};

/// Functions that SQL calls without parentheses.
const WITHOUT_PARENTHESES: [&str; 9] = [
    "current_catalog",
    "current_date",
    "current_role",
    "current_schema",
    "current_timestamp",
    "current_user",
    "localtimestamp",
    "session_user",
    "user",
];
const INTERVAL_FIELDS: [&str; 6] = ["year", "month", "day", "hour", "minute", "second"];

/// SQL's names of types, each with its name in `pg_type`.
const TYPE_NAMES: [(&str, &str); 13] = [
    ("bigint", "int8"),
    ("boolean", "bool"),
    ("character varying", "varchar"),
    ("character", "bpchar"),
    ("char", "bpchar"),
    ("dec", "numeric"),
    ("decimal", "numeric"),
    ("double precision", "float8"),
    ("float", "float8"),
    ("int", "int4"),
    ("integer", "int4"),
    ("real", "float4"),
    ("smallint", "int2"),
];

impl Parser {
    /// Parses a type such as `numeric(5, 2)[]` or `timestamp with time zone`.
    pub fn type_name(&mut self) -> Result<TypeName> {
        let standard = TYPE_NAMES.iter().find(|(words, _)| self.eat(words));
        self.eat("pg_catalog .");
        let mut name = match standard {
            Some((_, name)) => (*name).to_owned(),
            None => self.name()?,
        };

        let modifiers = if self.next_is("(") { self.enclosed_list(Self::integer)? } else { Vec::new() };
        if self.eat_any(&["with time zone", "without time zone"]) == Some("with time zone") {
            name += "tz";
        }

        if name == "interval" {
            self.reject(&INTERVAL_FIELDS)?;
        }
        Ok(TypeName { name, modifiers, is_array: self.eat("[ ]") })
    }

    /// Parses `date '2026-01-31'` as a cast. Backtracks if the tokens are something else.
    fn typed_literal(&mut self) -> Result<Option<Kind>> {
        let start = self.next;
        let offset = self.offset();
        let ty = self.type_name();
        let (Ok(ty), Some(mut text)) = (ty, self.take(TokenKind::String)) else {
            self.next = start;
            return Ok(None);
        };

        if ty.name == "interval"
            && let Some(field) = self.eat_any(&INTERVAL_FIELDS)
        {
            if text.parse::<i32>().is_err() {
                return with_offset(
                    offset,
                    unsupported("this field after an interval; write it as in interval '90 minutes'"),
                );
            }
            text.extend([" ", field]);
        }
        Ok(Some(Kind::Cast(Expr { offset, kind: Kind::String(text) }.into(), ty)))
    }

    /// Parses any expression that starts with an identifier.
    pub fn identifier_expr(&mut self) -> Result<Expr> {
        let offset = self.offset();
        if !self.is(1, "(")
            && let Some(name) = self.eat_any(&WITHOUT_PARENTHESES)
        {
            return Ok(Expr::call(offset, name, Vec::new()));
        }

        if let Some(kind) = self.typed_literal()? {
            return Ok(Expr { offset, kind });
        }

        let mut parts = vec![if self.is(1, "(") { self.label()? } else { self.name()? }];
        while self.eat(".") {
            if self.eat("*") {
                return Ok(Expr { offset, kind: Kind::Star(Some(parts)) });
            }
            parts.push(self.label()?);
        }

        if !self.next_is("(") {
            return Ok(Expr { offset, kind: Kind::Name(parts) });
        }

        if parts.len() == 2 && matches!(parts[0].as_str(), "pg_catalog" | "information_schema") {
            parts.remove(0);
        }

        let call = self.call(parts.join("."))?;
        Ok(Expr { offset, kind: Kind::Call(call.into()) })
    }

    /// Parses what follows the name of a function.
    fn call(&mut self, name: String) -> Result<Call> {
        let mut call = Call { name, ..Call::default() };
        self.enclosed(|parser| parser.arguments(&mut call))?;
        if self.eat("within group") {
            call.order = self.enclosed(Self::order_by)?;
            call.is_within_group = true;
        }

        if self.eat("filter") {
            call.filter = Some(self.enclosed(|parser| parser.expect("where").and_then(|()| parser.expr()))?);
        }

        if self.eat("over") {
            call.over = Some(if self.next_is("(") { Over::Window(self.window()?) } else { Over::Named(self.name()?) });
        }
        Ok(call)
    }

    /// Parses the arguments of a call. SQL's keyword syntax is converted to ordinary arguments.
    fn arguments(&mut self, call: &mut Call) -> Result<()> {
        let offset = self.offset();
        match call.name.as_str() {
            _ if self.next_is(")") => {}
            // `extract(year FROM x)` becomes `extract('year', x)`.
            "extract" => {
                let field = self.take(TokenKind::String).map_or_else(|| self.label(), Ok)?;
                self.expect("from")?;
                call.arguments = vec![Expr { offset, kind: Kind::String(field) }, self.expr()?];
            }
            // `position(part IN text)` becomes `position(text, part)`.
            "position" => {
                let part = self.expr_above(Precedence::Like)?;
                self.expect("in")?;
                call.arguments = vec![self.expr()?, part];
            }
            // `trim(LEADING characters FROM text)` becomes `ltrim(text, characters)`.
            "trim" => {
                call.name = match self.eat_any(&["leading", "trailing", "both"]) {
                    Some("leading") => "ltrim",
                    Some("trailing") => "rtrim",
                    _ => "btrim",
                }
                .to_owned();
                self.eat("from");
                call.arguments = self.separated(",", Self::expr)?;
                if self.eat("from") {
                    call.arguments.insert(0, self.expr()?);
                }
            }
            name => {
                call.is_distinct = self.eat_any(&["distinct", "all"]) == Some("distinct");
                call.arguments = self.separated(",", Self::expr)?;
                if name == "substring" && self.eat("from") {
                    call.arguments.extend(self.separated("for", Self::expr)?);
                }
                call.order = self.order_by()?;
            }
        }
        Ok(())
    }

    /// Parses a window definition in parentheses.
    pub fn window(&mut self) -> Result<Window<Expr>> {
        self.enclosed(|parser| {
            let partition = parser.list_after("partition by", Self::expr)?;
            let order = parser.order_by()?;
            Ok(Window { partition, order, frame: parser.frame()? })
        })
    }

    fn frame(&mut self) -> Result<Frame> {
        // The default is `RANGE BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW`.
        let mut frame = Frame { start: None, end: Some(0), has_peers: true };
        let Some(unit) = self.eat_any(&["rows", "range"]) else { return Ok(frame) };
        frame.has_peers = unit == "range";

        let has_end = self.eat("between");
        frame.start = self.frame_bound("unbounded preceding", frame.has_peers)?;
        if has_end {
            self.expect("and")?;
            frame.end = self.frame_bound("unbounded following", frame.has_peers)?;
        }

        if let (Some(start), Some(end)) = (frame.start, frame.end)
            && start.signum() > end.signum()
        {
            return fail(sqlstate::WINDOWING_ERROR, "a frame cannot end before it starts");
        }
        Ok(frame)
    }

    /// Parses a frame bound, as an offset from the current row.
    fn frame_bound(&mut self, unbounded: &str, is_range: bool) -> Result<Option<i32>> {
        if self.eat(unbounded) {
            return Ok(None);
        }

        if self.eat("current row") {
            return Ok(Some(0));
        }

        if is_range {
            return with_offset(self.offset(), unsupported("RANGE frames with an offset; use ROWS"));
        }

        let rows = self.integer()?;
        if self.eat("preceding") {
            return Ok(Some(-rows));
        }

        self.expect("following")?;
        Ok(Some(rows))
    }
}
