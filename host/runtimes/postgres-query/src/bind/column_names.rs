//! PostgreSQL's rules for naming an output column that has no alias.

use crate::syntax::ast::{Body, Expr, Kind, SubqueryKind};

const UNNAMED: &str = "?column?";

enum Name<'a> {
    /// Survives an enclosing cast or `CASE`: `price::text` is named `price`.
    Strong(&'a str),
    /// Is replaced by an enclosing cast or `CASE`: `1::int8::text` is named `text`.
    Weak(&'a str),
}

/// Returns the name of the column that an expression produces.
pub fn column_name(expr: &Expr) -> &str {
    let (Name::Strong(name) | Name::Weak(name)) = derive_name(expr);
    name
}

fn derive_name(expr: &Expr) -> Name<'_> {
    match &expr.kind {
        Kind::Name(parts) => Name::Strong(parts.last().map_or(UNNAMED, String::as_str)),
        Kind::Star(_) => Name::Strong("*"),
        Kind::Field(_, name) => Name::Strong(name),
        Kind::Call(call) => Name::Strong(&call.name),
        Kind::Cast(operand, to) => match derive_name(operand) {
            strong @ Name::Strong(_) => strong,
            Name::Weak(_) => Name::Weak(&to.name),
        },
        Kind::Case { otherwise, .. } => match otherwise.as_deref().map(derive_name) {
            Some(strong @ Name::Strong(_)) => strong,
            _ => Name::Weak("case"),
        },
        Kind::Operator(name, operands) if name == "[]" || name == "collate" => derive_name(&operands[0]),
        Kind::Array(_) | Kind::Subquery(SubqueryKind::Array, _) => Name::Strong("array"),
        Kind::Subquery(SubqueryKind::Exists, _) => Name::Strong("exists"),
        Kind::Subquery(SubqueryKind::Scalar, query) => Name::Strong(first_column_name(&query.body)),
        _ => Name::Weak(UNNAMED),
    }
}

fn first_column_name(body: &Body) -> &str {
    match body {
        Body::Select(select) => match select.items.first() {
            Some((_, Some(alias))) => alias,
            Some((expr, None)) => column_name(expr),
            None => UNNAMED,
        },
        Body::Values(_) => "column1",
        Body::Nested(query) => first_column_name(&query.body),
        Body::Set { sides, .. } => first_column_name(&sides[0]),
    }
}
