//! Turns the conditions of a query into the option `filter` of the file source.
//!
//! Invariant: the filter holds for every row for which a use of the table has all its conditions true.

use serde_json::{Value as Json, json};
use sql_scalar::{Expr, Type, Value};

use crate::dialect::Dialect;
use crate::table::Table;
use crate::{text, times};

/// Limits of a filter, which is a part of the job's graph.
const DEPTH_MAX: usize = 16;
const BYTES_MAX: usize = 16 * 1024;

pub fn filter(table: &Table, uses: &[Vec<Expr>]) -> Option<Json> {
    let any = joined("or", uses.iter().map(|conditions| joined("and", conditions.iter().map(|it| of(table, it, 0)))));
    any.filter(|filter| filter.to_string().len() <= BYTES_MAX)
}

/// A part that is `None` may hold for any row.
fn joined(operator: &str, parts: impl Iterator<Item = Option<Json>>) -> Option<Json> {
    let mut parts: Vec<_> = if operator == "or" { parts.collect::<Option<_>>()? } else { parts.flatten().collect() };
    if parts.len() < 2 {
        return parts.pop();
    }
    parts.insert(0, operator.into());
    Some(parts.into())
}

fn of(table: &Table, condition: &Expr, depth: usize) -> Option<Json> {
    let (name, arguments) = condition.as_call().filter(|_| depth < DEPTH_MAX)?;
    let compare = |operator: &str, operand: &Expr, literal: &Expr| {
        let column = table.columns.get(column(operand)?)?;
        let (own, other) = (&column.ty, &literal.ty);
        let is_same_time = times::is_temporal(own) && std::mem::discriminant(own) == std::mem::discriminant(other);
        let is_exact = own == other
            || own.is_integer() && other.is_integer()
            || own.is_string() && other.is_string()
            || is_same_time && times::precision(other) <= times::precision(own);
        let value = literal.as_literal().filter(|value| is_exact && !value.is_null() && !text::is_nested(own))?;
        let mut written = Vec::new();
        text::write(value, other, Dialect::TYPED, &mut written);
        // Such a comparison ignores trailing spaces, which the host does not.
        if matches!(own, Type::Char(_)) && arguments.iter().any(is_padded_literal) {
            return None;
        }
        // The host would take it for a reference to a secret.
        Some(json!([operator, column.name, text::utf8(&written).ok().filter(|text| !text.contains("${"))?]))
    };
    match (name, arguments) {
        ("AND" | "OR", _) => joined(&name.to_lowercase(), arguments.iter().map(|part| of(table, part, depth + 1))),
        ("IS NULL" | "IS NOT NULL", [operand]) => {
            Some(json!([name.to_lowercase(), table.columns.get(column(operand)?)?.name]))
        }
        ("IN", [operand, values @ ..]) => joined("or", values.iter().map(|value| compare("=", operand, value))),
        ("=" | "<>", [a, b]) => compare(name, a, b).or_else(|| compare(name, b, a)),
        ("<" | "<=", [a, b]) => compare(name, a, b).or_else(|| compare(&name.replace('<', ">"), b, a)),
        (">" | ">=", [a, b]) => compare(name, a, b).or_else(|| compare(&name.replace('>', "<"), b, a)),
        _ => None,
    }
}

fn is_padded_literal(expr: &Expr) -> bool {
    matches!(expr.as_literal(), Some(Value::Str(text)) if text.ends_with(' '))
}

/// Returns the column whose values an expression has. One for a watermark follows those of the table.
fn column(expr: &Expr) -> Option<usize> {
    let range = text::integer_range;
    let is_wider =
        |from: &Type, to: &Type| from.is_integer() && to.is_integer() && range(from).end() <= range(to).end();
    match expr.as_call() {
        Some(("CAST", [inner])) if is_wider(&inner.ty, &expr.ty) || inner.ty.is_string() && expr.ty == Type::STRING => {
            inner.as_column()
        }
        _ => expr.as_column(),
    }
}
