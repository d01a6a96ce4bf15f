//! Expressions as `EXPLAIN` shows them.

use sql_scalar::{COUNTED, Expr, ExprKind, Settings, Type, write_text};

use super::flow::Field;
use crate::exprs::constant;

const EXPR_CHARS_MAX: usize = 120;

/// Puts text on one line, and replaces what exceeds `chars_max` with an ellipsis.
pub(super) fn shorten(text: &str, chars_max: usize) -> String {
    let printable = |character: char| {
        if character.is_control() { ' ' } else { character }
    };
    let mut shortened: String = text.chars().take(chars_max).map(printable).collect();
    if text.chars().nth(chars_max).is_some() {
        shortened.push('…');
    }
    shortened
}

/// Returns a short description of an expression on these fields. It need not be valid SQL.
pub(super) fn show(expr: &Expr, fields: &[Field]) -> String {
    shorten(&text(expr, fields, false), EXPR_CHARS_MAX)
}

/// With `is_operand`, an infix or postfix operation is put in parentheses.
fn text(expr: &Expr, fields: &[Field], is_operand: bool) -> String {
    let (name, arguments) = match &expr.kind {
        ExprKind::Column(column) => return fields[*column].name.clone(),
        ExprKind::Literal(value) if value.is_null() => return "NULL".to_owned(),
        ExprKind::Literal(value) => {
            let mut shown = String::new();
            write_text(value, &expr.ty, &Settings::default(), &mut shown);
            return if expr.ty.is_numeric() || expr.ty == Type::Boolean { shown } else { format!("'{shown}'") };
        }
        ExprKind::Call(name, arguments) => (&**name, &arguments[..]),
    };

    let joined = |separator: &str, is_operand| {
        let parts = arguments.iter().take(EXPR_CHARS_MAX).map(|argument| text(argument, fields, is_operand));
        parts.collect::<Vec<_>>().join(separator)
    };
    let operation = match (name, arguments) {
        ("FIELD", [row @ Expr { ty: Type::Row(own), .. }, position]) => {
            return format!("{}.{}", text(row, fields, true), own[constant(position).unwrap_or(0) as usize].name);
        }
        (COUNTED, [condition]) => return text(condition, fields, is_operand),
        ("CAST" | "TRY_CAST", _) => return format!("{name}({} AS {})", joined("", false), expr.ty),
        (_, [_]) if name.starts_with("IS ") => format!("{} {name}", joined("", true)),
        ("AND" | "OR" | "IS NOT DISTINCT FROM", _) => joined(&format!(" {name} "), true),
        (_, [_, _]) if !name.contains(char::is_alphabetic) => joined(&format!(" {name} "), true),
        _ => return format!("{name}({})", joined(", ", false)),
    };

    if is_operand { format!("({operation})") } else { operation }
}
