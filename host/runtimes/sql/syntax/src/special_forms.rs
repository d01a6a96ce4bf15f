//! Functions with a syntax of their own. Their keywords become string arguments.

use crate::ast::{Expr, ExprKind};
use crate::error::{Position, Result};
use crate::parser::Parser;

/// Reads what stands between a function's parentheses.
type Arguments = fn(&mut Parser) -> Result<Vec<Expr>>;

const FORMS: [(&str, Arguments); 15] = [
    ("EXTRACT", Parser::extract_arguments),
    ("FLOOR", Parser::floor_arguments),
    ("CEIL", Parser::floor_arguments),
    ("CEILING", Parser::floor_arguments),
    ("TIMESTAMPADD", Parser::arguments_after_unit),
    ("TIMESTAMPDIFF", Parser::arguments_after_unit),
    ("TRIM", Parser::trim_arguments),
    ("SUBSTRING", |parser| parser.separated_by(&["FROM", "FOR"])),
    ("POSITION", |parser| parser.separated_by(&["IN", "FROM"])),
    ("OVERLAY", |parser| parser.separated_by(&["PLACING", "FROM", "FOR"])),
    ("JSON_EXISTS", Parser::json_exists_arguments),
    ("JSON_VALUE", Parser::json_value_arguments),
    ("JSON_QUERY", Parser::json_query_arguments),
    ("JSON_OBJECT", Parser::json_object_arguments),
    ("JSON_ARRAY", Parser::json_array_arguments),
];

const WITHOUT_PARENTHESES: [&str; 6] =
    ["CURRENT_DATE", "CURRENT_TIME", "CURRENT_TIMESTAMP", "LOCALTIME", "LOCALTIMESTAMP", "PI"];

const UNITS: &str = "MILLENNIUM CENTURY DECADE YEAR ISOYEAR QUARTER MONTH WEEK DAY DOY DAYOFYEAR DOW DAYOFWEEK ISODOW HOUR \
    MINUTE SECOND MILLISECOND MICROSECOND NANOSECOND EPOCH";

impl Parser {
    pub fn special_form(&mut self) -> Result<Option<Expr>> {
        let at = self.at();
        if let Some(start) = self.eat_any(&["CAST (", "TRY_CAST ("]) {
            let value = self.expr()?.into();
            self.expect("AS")?;
            let to = self.data_type()?;
            self.expect(")")?;
            return Ok(Some(Expr::new(at, ExprKind::Cast { value, to, is_try: start != "CAST (" })));
        }
        if let Some(start) = self.eat_any(&["ARRAY [", "MAP ["]) {
            let values = self.list(Self::expr)?;
            self.expect("]")?;
            return Ok(Some(Expr::call(at, start.trim_end_matches(" ["), values)));
        }
        if self.sees_at(1, "(") {
            let Some((name, read)) = FORMS.iter().find(|(name, _)| self.eat(name)) else { return Ok(None) };
            self.expect("(")?;
            let arguments = self.nested(read)?;
            self.expect(")")?;
            return Ok(Some(Expr::call(at, name, arguments)));
        }
        let name = if self.sees_at(1, ".") { None } else { self.eat_any(&WITHOUT_PARENTHESES) };
        Ok(name.map(|name| Expr::call(at, name, Vec::new())))
    }

    /// Reads operands with these keywords, or with commas, between them.
    fn separated_by(&mut self, keywords: &[&str]) -> Result<Vec<Expr>> {
        let mut arguments = vec![self.operand()?];
        while keywords.get(arguments.len() - 1).is_some_and(|keyword| self.eat(keyword)) || self.eat(",") {
            arguments.push(self.operand()?);
        }
        Ok(arguments)
    }

    fn time_unit(&mut self) -> Result<Expr> {
        let at = self.at();
        match UNITS.split(' ').find(|unit| self.eat(unit) || self.eat(&format!("SQL_TSI_{unit}"))) {
            Some(unit) => Ok(Expr::text(at, unit)),
            None => self.expected("a unit without quotes, such as YEAR, MONTH, DAY, HOUR, MINUTE or SECOND"),
        }
    }

    fn extract_arguments(&mut self) -> Result<Vec<Expr>> {
        let unit = self.time_unit()?;
        self.expect("FROM")?;
        Ok(vec![unit, self.operand()?])
    }

    fn floor_arguments(&mut self) -> Result<Vec<Expr>> {
        let mut arguments = vec![self.operand()?];
        arguments.extend(self.clause("TO", Self::time_unit)?);
        Ok(arguments)
    }

    fn arguments_after_unit(&mut self) -> Result<Vec<Expr>> {
        let mut arguments = vec![self.time_unit()?];
        arguments.extend(self.list_clause(",", Self::operand)?);
        Ok(arguments)
    }

    fn trim_arguments(&mut self) -> Result<Vec<Expr>> {
        let at = self.at();
        let side = Expr::text(at, self.eat_any(&["BOTH", "LEADING", "TRAILING"]).unwrap_or("BOTH"));
        let first = if self.sees("FROM") { Expr::text(at, " ") } else { self.operand()? };
        Ok(if self.eat("FROM") { vec![side, first, self.operand()?] } else { vec![side, Expr::text(at, " "), first] })
    }

    /// Reads what follows `(start, end) OVERLAPS`.
    pub fn overlaps(&mut self, at: Position, first: &Expr) -> Result<Expr> {
        let second = self.operand()?;
        if first.row_values().len() != 2 || second.row_values().len() != 2 {
            return at.fail("OVERLAPS compares two periods; write each as (start, end) or (start, interval)");
        }
        Ok(Expr::call(at, "OVERLAPS", [first.row_values(), second.row_values()].concat()))
    }

    /// Reads what follows `IS JSON`.
    pub fn is_json(&mut self, at: Position, value: Expr) -> Expr {
        let kind = self.eat_any(&["VALUE", "SCALAR", "ARRAY", "OBJECT"]).unwrap_or("VALUE");
        Expr::call(at, "IS JSON", vec![value, Expr::text(at, kind)])
    }
}
