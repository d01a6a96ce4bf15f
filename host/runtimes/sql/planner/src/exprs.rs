//! Builds, searches and rewrites expressions.

use std::collections::BTreeSet;

use sql_scalar::{Expr, ExprKind, Field, Settings, Type, Value, fold, is_volatile};

/// Limits of an expression once its views and shorthands are implicit.
pub(crate) const SIZE_MAX: usize = 50_000;
pub(crate) const DEPTH_MAX: usize = 300;

pub(crate) const CURRENT_WATERMARK: &str = "CURRENT_WATERMARK";

// The planner's own calls. The first argument of each is a number that refers to a list elsewhere.
pub(crate) const USER_CALL: &str = "$CALL";
pub(crate) const OUTER: &str = "$OUTER";
pub(crate) const SUBQUERY: &str = "$SUBQUERY";
pub(crate) const AGGREGATE: &str = "$AGGREGATE";
pub(crate) const GROUPING: &str = "$GROUPING";
pub(crate) const GROUP_WINDOW: &str = "$WINDOW";
pub(crate) const OVER: &str = "$OVER";
pub(crate) const PATTERN_COLUMN: &str = "$PATTERN_COLUMN";

pub(crate) fn placeholder(name: &str, number: usize, mut arguments: Vec<Expr>, ty: Type) -> Expr {
    arguments.insert(0, int(number as i64));
    Expr::call(name, arguments, ty)
}

pub(crate) fn as_placeholder<'a>(expr: &'a Expr, name: &str) -> Option<(usize, &'a [Expr])> {
    let (number, arguments) = expr.as_call().filter(|call| call.0 == name)?.1.split_first()?;
    Some((number.as_literal()?.unscaled()? as usize, arguments))
}

pub(crate) fn int(number: i64) -> Expr {
    Expr::literal(Value::Int(number), Type::BigInt)
}

pub(crate) fn truth(value: bool) -> Expr {
    Expr::literal(Value::Bool(value), Type::Boolean)
}

pub(crate) fn null(ty: &Type) -> Expr {
    Expr::literal(Value::Null, ty.clone())
}

pub(crate) fn test(name: &str, arguments: &[&Expr]) -> Expr {
    Expr::call(name, arguments.iter().copied().cloned().collect(), Type::Boolean)
}

pub(crate) fn case(condition: Expr, then: Expr, otherwise: Expr) -> Expr {
    let ty = then.ty.clone();
    Expr::call("CASE", vec![condition, then, otherwise], ty)
}

pub(crate) fn row(values: Vec<Expr>) -> Expr {
    let fields = values.iter().enumerate().map(|(at, value)| Field { name: format!("f{at}"), ty: value.ty.clone() });
    let ty = Type::Row(fields.collect());
    Expr::call("ROW", values, ty)
}

pub(crate) fn field(row: &Expr, position: usize, ty: &Type) -> Expr {
    Expr::call("FIELD", vec![row.clone(), Expr { ty: Type::Int, ..int(position as i64) }], ty.clone())
}

pub(crate) fn all(mut conditions: Vec<Expr>) -> Expr {
    match conditions.len() {
        0 => truth(true),
        1 => conditions.remove(0),
        _ => Expr::call("AND", conditions, Type::Boolean),
    }
}

pub(crate) fn conjuncts(condition: &Expr) -> Vec<Expr> {
    match condition.as_call() {
        Some(("AND", parts)) => parts.iter().flat_map(conjuncts).collect(),
        _ if *condition == truth(true) => Vec::new(),
        _ => vec![condition.clone()],
    }
}

pub(crate) fn arguments(expr: &Expr) -> &[Expr] {
    expr.as_call().map_or(&[], |call| call.1)
}

pub(crate) fn walk<'a>(expr: &'a Expr, visit: &mut dyn FnMut(&'a Expr)) {
    arguments(expr).iter().for_each(|argument| walk(argument, visit));
    visit(expr);
}

fn has_call(expr: &Expr, is_meant: &dyn Fn(&str) -> bool) -> bool {
    expr.as_call()
        .is_some_and(|(name, arguments)| is_meant(name) || arguments.iter().any(|part| has_call(part, is_meant)))
}

pub(crate) fn calls(expr: &Expr, name: &str) -> bool {
    has_call(expr, &|called| called == name)
}

pub(crate) fn has_volatile(expr: &Expr) -> bool {
    has_call(expr, &is_volatile)
}

/// Returns whether an operator can evaluate an expression itself, as often as it likes.
pub(crate) fn is_pure(expr: &Expr) -> bool {
    !has_call(expr, &|name| name == USER_CALL || name == OUTER || is_volatile(name))
}

pub(crate) fn size(expr: &Expr) -> usize {
    1 + arguments(expr).iter().map(size).sum::<usize>()
}

pub(crate) fn depth(expr: &Expr) -> usize {
    1 + arguments(expr).iter().map(depth).max().unwrap_or(0)
}

pub(crate) fn columns_in<'a>(exprs: impl IntoIterator<Item = &'a Expr>) -> BTreeSet<usize> {
    let mut columns = BTreeSet::new();
    exprs.into_iter().for_each(|expr| walk(expr, &mut |part| columns.extend(part.as_column())));
    columns
}

/// Replaces the outermost parts for which `replace` returns something.
pub(crate) fn rewrite(expr: &Expr, replace: &mut dyn FnMut(&Expr) -> Option<Expr>) -> Expr {
    replace(expr)
        .unwrap_or_else(|| with_arguments(expr, arguments(expr).iter().map(|part| rewrite(part, replace)).collect()))
}

pub(crate) fn with_arguments(expr: &Expr, arguments: Vec<Expr>) -> Expr {
    match &expr.kind {
        ExprKind::Call(name, _) => Expr { kind: ExprKind::Call(name.clone(), arguments), ty: expr.ty.clone() },
        _ => expr.clone(),
    }
}

pub(crate) fn renumber(expr: &Expr, position: &dyn Fn(usize) -> usize) -> Expr {
    rewrite(expr, &mut |part| Some(Expr::column(position(part.as_column()?), part.ty.clone())))
}

pub(crate) fn substitute(expr: &Expr, columns: &[Expr]) -> Expr {
    rewrite(expr, &mut |part| Some(columns[part.as_column()?].clone()))
}

/// Like [`substitute`], unless the result would exceed the limits.
pub(crate) fn inline(expr: &Expr, columns: &[Expr]) -> Option<Expr> {
    let mut total = 0;
    walk(expr, &mut |part| total += part.as_column().filter(|_| total <= SIZE_MAX).map_or(1, |at| size(&columns[at])));
    (total <= SIZE_MAX).then(|| substitute(expr, columns)).filter(|inlined| depth(inlined) <= DEPTH_MAX)
}

pub(crate) fn folded(expr: &Expr, settings: &Settings) -> Expr {
    let expr = with_arguments(expr, arguments(expr).iter().map(|part| folded(part, settings)).collect());
    if expr.as_call().is_some_and(|(name, _)| !name.starts_with('$')) { fold(expr, settings) } else { expr }
}

/// Returns the value of a constant integer, or of a constant interval in milliseconds.
pub(crate) fn constant(expr: &Expr) -> Option<i64> {
    let is_number = expr.ty.is_integer() || expr.ty == Type::DayTimeInterval;
    is_number.then(|| folded(expr, &Settings::default()))?.as_literal()?.unscaled()?.try_into().ok()
}

/// Returns the position of an item in a list, to which it is added if it is new.
pub(crate) fn intern<T: PartialEq>(list: &mut Vec<T>, item: T) -> usize {
    list.iter().position(|known| *known == item).unwrap_or_else(|| {
        list.push(item);
        list.len() - 1
    })
}
