//! What begins with a name: columns, calls, and literals with a type.

use super::ast::{Call, Expr, Frame, Kind, Over, TypeName, Window};
use super::expressions::Level;
use super::lexer::TokenKind;
use super::parser::Parser;
use crate::error::{Result, fail, located, unsupported};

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
    pub fn type_name(&mut self) -> Result<TypeName> {
        let standard = TYPE_NAMES.iter().find(|(words, _)| self.eat(words));
        self.eat("pg_catalog .");
        let mut name = standard.map_or_else(|| self.name(), |(_, name)| Ok((*name).to_owned()))?;
        let modifiers = if self.sees("(") { self.enclosed_list(Self::integer)? } else { Vec::new() };
        if self.eat_any(&["with time zone", "without time zone"]) == Some("with time zone") {
            name += "tz";
        }
        if name == "interval" {
            self.refuse(&INTERVAL_FIELDS)?;
        }
        Ok(TypeName { name, modifiers, is_array: self.eat("[ ]") })
    }

    fn typed_literal(&mut self) -> Result<Option<Kind>> {
        let start = self.next;
        let at = self.at();
        let Some((of, mut text)) = self.type_name().ok().and_then(|of| Some((of, self.take(TokenKind::String)?)))
        else {
            self.next = start;
            return Ok(None);
        };
        if of.name == "interval"
            && let Some(field) = self.eat_any(&INTERVAL_FIELDS)
        {
            if text.parse::<i32>().is_err() {
                return located(at, unsupported("this field after an interval; write it as in interval '90 minutes'"));
            }
            text.extend([" ", field]);
        }
        Ok(Some(Kind::Cast(Expr { at, kind: Kind::String(text) }.into(), of)))
    }

    pub fn named(&mut self) -> Result<Expr> {
        let at = self.at();
        if !self.is(1, "(")
            && let Some(name) = self.eat_any(&WITHOUT_PARENTHESES)
        {
            return Ok(Expr::call(at, name, Vec::new()));
        }
        if let Some(kind) = self.typed_literal()? {
            return Ok(Expr { at, kind });
        }
        let mut parts = vec![if self.is(1, "(") { self.label()? } else { self.name()? }];
        while self.eat(".") {
            if self.eat("*") {
                return Ok(Expr { at, kind: Kind::Star(Some(parts)) });
            }
            parts.push(self.label()?);
        }
        if !self.sees("(") {
            return Ok(Expr { at, kind: Kind::Name(parts) });
        }
        if parts.len() == 2 && matches!(parts[0].as_str(), "pg_catalog" | "information_schema") {
            parts.remove(0);
        }
        let mut call = Call { name: parts.join("."), ..Call::default() };
        self.enclosed(|parser| parser.arguments(&mut call))?;
        if self.eat("within group") {
            call.order = self.enclosed(Self::order_by)?;
            call.is_within_group = true;
        }
        if self.eat("filter") {
            call.filter = Some(self.enclosed(|parser| parser.expect("where").and_then(|()| parser.expr()))?);
        }
        if self.eat("over") {
            call.over = Some(if self.sees("(") { Over::Window(self.window()?) } else { Over::Named(self.name()?) });
        }
        Ok(Expr { at, kind: Kind::Call(call.into()) })
    }

    fn arguments(&mut self, call: &mut Call) -> Result<()> {
        let at = self.at();
        match call.name.as_str() {
            _ if self.sees(")") => {}
            "extract" => {
                let field = self.take(TokenKind::String).map_or_else(|| self.label(), Ok)?;
                self.expect("from")?;
                call.arguments = vec![Expr { at, kind: Kind::String(field) }, self.expr()?];
            }
            "position" => {
                let part = self.expr_above(Level::Like)?;
                self.expect("in")?;
                call.arguments = vec![self.expr()?, part];
            }
            "trim" => {
                call.name = match self.eat_any(&["leading", "trailing", "both"]) {
                    Some("leading") => "ltrim",
                    Some("trailing") => "rtrim",
                    _ => "btrim",
                }
                .to_owned();
                self.eat("from");
                call.arguments = self.separated(",", Self::expr)?;
                call.arguments.splice(..0, self.clause("from", Self::expr)?);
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

    pub fn window(&mut self) -> Result<Window<Expr>> {
        self.enclosed(|parser| {
            let partition = parser.list_after("partition by", Self::expr)?;
            let order = parser.order_by()?;
            let mut frame = Frame { start: None, end: Some(0), has_peers: true };
            if let Some(unit) = parser.eat_any(&["rows", "range"]) {
                frame.has_peers = unit == "range";
                let has_end = parser.eat("between");
                frame.start = parser.bound("unbounded preceding", frame.has_peers)?;
                if has_end {
                    parser.expect("and")?;
                    frame.end = parser.bound("unbounded following", frame.has_peers)?;
                }
            }
            if frame.start.zip(frame.end).is_some_and(|(start, end)| start.signum() > end.signum()) {
                return fail("42P20", "a frame cannot end before it starts");
            }
            Ok(Window { partition, order, frame })
        })
    }

    fn bound(&mut self, unbounded: &str, is_range: bool) -> Result<Option<i32>> {
        if self.eat(unbounded) {
            return Ok(None);
        }
        if self.eat("current row") {
            return Ok(Some(0));
        }
        if is_range {
            return located(self.at(), unsupported("RANGE frames with an offset; use ROWS"));
        }
        let rows = self.integer()?;
        if self.eat("preceding") { Ok(Some(-rows)) } else { self.expect("following").map(|()| Some(rows)) }
    }
}
