//! Operators, literals and calls.

use sql_scalar::{Type, Value, interval_literal, number_literal, typed_literal};

use crate::ast::{Call, Expr, ExprKind, Frame, Order, Window};
use crate::error::{Position, Result};
use crate::lexer::Kind;
use crate::parser::{DEFAULT_PATH, Parser, is_reserved};

/// Maximum depth of an expression's tree. Each operator of a chain such as `a + b + c` adds a level.
const DEPTH_MAX: usize = 128;

/// Binary operators from the weakest to the strongest. As in Flink, `||` is as strong as `*`.
const ARITHMETIC: [&[&str]; 2] = [&["+", "-"], &["*", "/", "%", "||"]];

fn bounded(expr: Expr) -> Result<Expr> {
    if expr.depth > DEPTH_MAX {
        return expr
            .at
            .fail(format!("the expression has more than {DEPTH_MAX} levels; group its terms in parentheses"));
    }
    Ok(expr)
}

fn literal(at: Position, value: Value, ty: Type) -> Expr {
    Expr::new(at, ExprKind::Literal(sql_scalar::Expr::literal(value, ty)))
}

fn negated(is_negated: bool, expr: Expr) -> Expr {
    if is_negated { Expr::call(expr.at, "NOT", vec![expr]) } else { expr }
}

impl Parser {
    pub fn expr(&mut self) -> Result<Expr> {
        self.nested(|parser| parser.chain("OR", |parser| parser.chain("AND", Self::negation)))
    }

    fn chain(&mut self, operator: &str, operand: fn(&mut Self) -> Result<Expr>) -> Result<Expr> {
        let mut operands = vec![operand(self)?];
        let at = self.at();
        while self.eat(operator) {
            operands.push(operand(self)?);
        }
        bounded(if operands.len() == 1 { operands.remove(0) } else { Expr::call(at, operator, operands) })
    }

    fn negation(&mut self) -> Result<Expr> {
        if self.eat("NOT") {
            return Ok(negated(true, self.nested(Self::negation)?));
        }
        let mut left = self.predicate()?;
        loop {
            let at = self.at();
            left = bounded(if let Some(operator) = self.eat_any(&["=", "<>", "!=", "<=", ">=", "<", ">"]) {
                for quantifier in ["ANY (", "SOME (", "ALL ("] {
                    self.refuse(quantifier, "use IN or EXISTS, or compare with the subquery's MIN or MAX")?;
                }
                Expr::call(at, if operator == "!=" { "<>" } else { operator }, vec![left, self.predicate()?])
            } else if self.eat("IS") {
                self.test(at, left)?
            } else {
                return Ok(left);
            })?;
        }
    }

    fn test(&mut self, at: Position, value: Expr) -> Result<Expr> {
        let is_not = self.eat("NOT");
        Ok(match self.expect_any(&["NULL", "UNKNOWN", "TRUE", "FALSE", "DISTINCT FROM", "JSON"])? {
            "NULL" | "UNKNOWN" => Expr::call(at, if is_not { "IS NOT NULL" } else { "IS NULL" }, vec![value]),
            "DISTINCT FROM" => negated(!is_not, Expr::call(at, "IS NOT DISTINCT FROM", vec![value, self.predicate()?])),
            "JSON" => negated(is_not, self.is_json(at, value)),
            truth => negated(is_not, Expr::call(at, &format!("IS {truth}"), vec![value])),
        })
    }

    fn predicate(&mut self) -> Result<Expr> {
        let value = self.operand()?;
        let at = self.at();
        if self.eat("OVERLAPS") {
            return self.overlaps(at, &value);
        }
        let operators = ["IN", "BETWEEN", "LIKE", "SIMILAR TO"];
        self.refuse("ILIKE", "write LOWER(text) LIKE pattern")?;
        let is_not = self.eat("NOT");
        let operator = if is_not { Some(self.expect_any(&operators)?) } else { self.eat_any(&operators) };
        let test = match operator {
            None => return Ok(value),
            Some("IN") if self.sees_subquery() => Expr::new(at, ExprKind::In(value.into(), self.subquery()?.into())),
            Some("IN") => Expr::call(at, "IN", [value].into_iter().chain(self.enclosed(Self::expr)?).collect()),
            Some("BETWEEN") => {
                let is_symmetric = self.eat_any(&["SYMMETRIC", "ASYMMETRIC"]) == Some("SYMMETRIC");
                let low = self.operand()?;
                self.expect("AND")?;
                let name = if is_symmetric { "BETWEEN SYMMETRIC" } else { "BETWEEN" };
                Expr::call(at, name, vec![value, low, self.operand()?])
            }
            Some(operator) => {
                let mut arguments = vec![value, self.operand()?];
                arguments.extend(self.clause("ESCAPE", Self::operand)?);
                Expr::call(at, operator, arguments)
            }
        };
        Ok(negated(is_not, test))
    }

    /// Reads an expression without comparisons and logic.
    pub fn operand(&mut self) -> Result<Expr> {
        self.arithmetic(0)
    }

    fn arithmetic(&mut self, level: usize) -> Result<Expr> {
        let Some(operators) = ARITHMETIC.get(level) else { return self.signed() };
        let mut left = self.arithmetic(level + 1)?;
        loop {
            let at = self.at();
            let Some(operator) = self.eat_any(operators) else { return Ok(left) };
            left = bounded(Expr::call(at, operator, vec![left, self.arithmetic(level + 1)?]))?;
        }
    }

    fn signed(&mut self) -> Result<Expr> {
        let at = self.at();
        match self.eat_any(&["-", "+"]) {
            Some("-") if self.peek(0).kind == Kind::Number => {
                let number = number_literal(&format!("-{}", self.take().text));
                return Ok(Expr::new(at, ExprKind::Literal(at.locate(number)?)));
            }
            Some("-") => return Ok(Expr::call(at, "NEGATE", vec![self.nested(Self::signed)?])),
            Some(_) => return self.nested(Self::signed),
            None => {}
        }
        let mut value = self.primary()?;
        loop {
            self.refuse("::", "write CAST(value AS type)")?;
            value = bounded(if self.eat("[") {
                let index = self.expr()?;
                self.expect("]")?;
                Expr::call(at, "ITEM", vec![value, index])
            } else if self.eat(".") {
                Expr::new(at, ExprKind::Field(value.into(), self.name()?))
            } else {
                return Ok(value);
            })?;
        }
    }

    fn primary(&mut self) -> Result<Expr> {
        let at = self.at();
        if let Some(literal) = self.literal()? {
            return Ok(Expr::new(at, ExprKind::Literal(literal)));
        }
        if self.sees_subquery() {
            return Ok(Expr::new(at, ExprKind::Scalar(self.subquery()?.into())));
        }
        if self.eat("EXISTS") {
            return Ok(Expr::new(at, ExprKind::Exists(self.subquery()?.into())));
        }
        if self.sees("(") {
            let mut values = self.enclosed(Self::expr)?;
            return Ok(if values.len() == 1 { values.remove(0) } else { Expr::call(at, "ROW", values) });
        }
        if self.eat("CASE") {
            return self.case(at);
        }
        // With one row for each match, both mean the same.
        if self.peek(1).kind == Kind::Word && self.sees_at(2, "(") && !is_reserved(&self.peek(1).text) {
            self.eat_any(&["FINAL", "RUNNING"]);
        }
        if let Some(special) = self.special_form()? {
            return Ok(special);
        }
        if (self.sees_name() || self.sees("LEFT") || self.sees("RIGHT")) && self.sees_at(1, "(") {
            return self.function();
        }
        if !self.sees_name() && !self.sees("*") {
            return self.expected("an expression");
        }
        for name in DEFAULT_PATH {
            if self.peek(0).text == name && self.sees_at(1, ".") && self.sees_at(3, ".") {
                self.take();
                self.take();
            }
        }
        let mut path = Vec::new();
        while !self.eat("*") {
            path.push(self.name()?.text);
            if !self.eat(".") {
                return Ok(Expr::new(at, ExprKind::Path(path)));
            }
        }
        Ok(Expr::new(at, ExprKind::Star(path)))
    }

    fn literal(&mut self) -> Result<Option<sql_scalar::Expr>> {
        let at = self.at();
        let parsed = if self.peek(0).kind == Kind::Number {
            number_literal(&self.take().text)
        } else if self.peek(0).kind == Kind::String {
            Ok(sql_scalar::string_literal(&self.take().text))
        } else if let Some(truth) = self.eat_any(&["TRUE", "FALSE"]) {
            Ok(sql_scalar::Expr::literal(Value::Bool(truth == "TRUE"), Type::Boolean))
        } else if let Some(word) = self.eat_any(&["NULL", "UNKNOWN"]) {
            Ok(sql_scalar::Expr::literal(Value::Null, if word == "NULL" { Type::Null } else { Type::Boolean }))
        } else if self.eat("INTERVAL") {
            let sign = self.eat_any(&["-", "+"]).unwrap_or_default();
            let text = if self.peek(0).kind == Kind::Number { self.take() } else { self.string()? }.text;
            let from = self.interval_unit()?;
            interval_literal(&format!("{sign}{text}"), from, self.clause("TO", Self::interval_unit)?)
        } else if self.peek(1).kind == Kind::String
            && let Some(keyword) = self.eat_any(&["DATE", "TIME", "TIMESTAMP", "TIMESTAMP_LTZ", "X"])
        {
            typed_literal(keyword, &self.take().text)
        } else {
            return Ok(None);
        };
        at.locate(parsed).map(Some)
    }

    fn interval_unit(&mut self) -> Result<&'static str> {
        let mut units = ["YEAR", "QUARTER", "MONTH", "WEEK", "DAY", "HOUR", "MINUTE", "SECOND"].into_iter();
        let Some(unit) = units.find(|unit| self.eat(unit) || self.eat(&format!("{unit}S"))) else {
            return self.expected(
                "a unit from SECOND to YEAR after the quotes, as in INTERVAL '5' MINUTE or INTERVAL '0.5' SECOND",
            );
        };
        if self.sees("(") {
            self.enclosed(Self::count)?;
        }
        Ok(unit)
    }

    /// With a subject, the call is `CASE OF`: the subject comes first, and each `WHEN` is a row of values.
    fn case(&mut self, at: Position) -> Result<Expr> {
        let has_subject = !self.sees("WHEN");
        let mut arguments = if has_subject { vec![self.expr()?] } else { Vec::new() };
        self.expect("WHEN")?;
        loop {
            arguments.push(if has_subject { Expr::call(at, "ROW", self.list(Self::expr)?) } else { self.expr()? });
            self.expect("THEN")?;
            arguments.push(self.expr()?);
            if !self.eat("WHEN") {
                break;
            }
        }
        arguments.push(self.clause("ELSE", Self::expr)?.unwrap_or_else(|| literal(at, Value::Null, Type::Null)));
        self.expect("END")?;
        Ok(Expr::call(at, if has_subject { "CASE OF" } else { "CASE" }, arguments))
    }

    fn function(&mut self) -> Result<Expr> {
        let name = self.take();
        let mut call = Call { name: name.text.to_uppercase(), ..Call::default() };
        self.expect("(")?;
        call.is_distinct = self.eat_any(&["DISTINCT", "ALL"]) == Some("DISTINCT");
        call.arguments = match call.name.as_str() {
            "JSON_ARRAYAGG" => vec![Expr::call(name.at, "JSON_ARRAY", self.json_array_arguments()?)],
            "JSON_OBJECTAGG" => vec![Expr::call(name.at, "JSON_OBJECT", self.json_object_arguments()?)],
            _ if self.sees(")") => Vec::new(),
            _ => self.list(Self::expr)?,
        };
        self.refuse("ORDER BY", "an aggregate processes rows in arrival order, so sort its result with ARRAY_SORT")?;
        let treatments = ["IGNORE NULLS", "RESPECT NULLS"];
        let inside = self.eat_any(&treatments);
        self.expect(")")?;
        let treatment = inside.or_else(|| self.eat_any(&treatments));
        if treatment.is_some() && call.name != "ARRAY_AGG" {
            return name.at.fail("only ARRAY_AGG takes IGNORE NULLS or RESPECT NULLS; leave it out");
        }
        call.ignores_nulls = treatment == Some("IGNORE NULLS");
        self.refuse(
            "WITHIN GROUP",
            "use PERCENTILE(value, fraction) for a percentile, or ARRAY_SORT(ARRAY_AGG(value)) for a sorted list",
        )?;
        call.filter = self.clause("FILTER ( WHERE", Self::expr)?;
        if call.filter.is_some() {
            self.expect(")")?;
        }
        call.over = self.clause("OVER", |parser| parser.nested(Self::window))?;
        Ok(Expr::new(name.at, ExprKind::Call(call.into())))
    }

    pub fn window(&mut self) -> Result<Window> {
        if !self.eat("(") {
            return Ok(Window { base: Some(self.name()?), ..Window::default() });
        }
        let has_base = self.sees_name() && !["PARTITION", "ROWS", "RANGE"].iter().any(|word| self.sees(word));
        let window = Window {
            base: has_base.then(|| self.take()),
            partition: self.list_clause("PARTITION BY", Self::expr)?,
            order: self.list_clause("ORDER BY", Self::order)?,
            frame: self.eat_any(&["ROWS", "RANGE"]).map(|unit| self.frame(unit == "ROWS")).transpose()?,
        };
        self.expect(")")?;
        Ok(window)
    }

    fn frame(&mut self, is_rows: bool) -> Result<Frame> {
        let has_end = self.eat("BETWEEN");
        let preceding = if self.eat("CURRENT ROW") {
            Some(literal(self.at(), Value::Int(0), if is_rows { Type::Int } else { Type::DayTimeInterval }))
        } else {
            let distance = if self.eat("UNBOUNDED") { None } else { Some(self.operand()?) };
            self.expect("PRECEDING")?;
            distance
        };
        if has_end && !self.eat("AND CURRENT ROW") {
            return self.at().fail("the frame of an OVER window must end with AND CURRENT ROW");
        }
        Ok(Frame { is_rows, preceding })
    }

    pub fn order(&mut self) -> Result<Order> {
        let expr = self.expr()?;
        let is_descending = self.eat_any(&["ASC", "DESC"]) == Some("DESC");
        let nulls = self.eat_any(&["NULLS FIRST", "NULLS LAST"]);
        Ok(Order { expr, is_descending, nulls_first: nulls.map_or(!is_descending, |nulls| nulls == "NULLS FIRST") })
    }
}
