//! Checks calls, folds constants, and compiles expressions.

use millrace::{Error, Result};

use crate::ambient::COUNTED;
use crate::chunk::Chunk;
use crate::column::Column;
use crate::counts::{self, Counter};
use crate::expr::{Expr, ExprKind};
use crate::function::keyword;
use crate::functions::{self, is_volatile};
use crate::node::Node;
use crate::settings::Settings;
use crate::shared::SharedCalls;
use crate::site::{Context, Outcome, Site};
use crate::types::Type;
use crate::value::Value;

pub struct Evaluator(Node);

impl Evaluator {
    pub fn new(expr: &Expr, settings: &Settings) -> Result<Self> {
        Self::sharing(expr, settings, &SharedCalls::default())
    }

    pub fn sharing(expr: &Expr, settings: &Settings, shared: &SharedCalls) -> Result<Self> {
        compile(expr, settings, shared).map(Self).map_err(Error::msg)
    }

    #[inline]
    pub fn eval(&self, row: &[Value]) -> Result<Value> {
        self.0.eval(row)
    }

    /// Fails also if the results are too large to hold together. The caller can then try single rows.
    pub fn eval_chunk(&self, chunk: Chunk<'_>) -> Result<Column> {
        self.0.eval_chunk(chunk)
    }

    /// Returns the rows for which a condition is true. Fails as [`Self::eval_chunk`] does.
    pub fn select(&self, chunk: Chunk<'_>) -> Result<Vec<usize>> {
        self.0.select(chunk)
    }

    #[inline]
    pub fn is_true(&self, row: &[Value]) -> Result<bool> {
        Ok(self.0.truth(row)? == Some(true))
    }
}

/// Checks the types of a call, and inserts the casts that it needs.
pub fn call(name: &str, mut arguments: Vec<Expr>) -> Result<Expr, String> {
    let name = name.to_ascii_uppercase();
    let name = if name == "UNIX_TIMESTAMP" && arguments.is_empty() { "CURRENT UNIX_TIMESTAMP" } else { &name };
    let function = functions::find(name)?;
    function.check(name, &mut arguments)?;
    if name == "="
        && let Some(equalities) = field_by_field(&arguments[0], &arguments[1])
    {
        return call("AND", equalities?);
    }
    let ty = (function.typing)(&mut arguments).map_err(|reason| format!("{name}: {reason}"))?;
    // A first call finds the faults of constant patterns and units while the planner still knows their position.
    let stand_in = |argument: &Expr| argument.as_literal().cloned().map_or(Node::Column(0), Node::Constant);
    build(name, &arguments, arguments.iter().map(stand_in).collect(), &ty, &Settings::default())?;
    Ok(Expr::call(name, arguments, ty))
}

/// `(a, b) = (c, d)` means `a = c AND b = d`, whereas in a column of rows a null field equals a null field.
fn field_by_field(left: &Expr, right: &Expr) -> Option<Outcome<Vec<Expr>>> {
    let fields = |row: &Expr| match (&row.kind, &row.ty) {
        (ExprKind::Call(name, fields), _) if &**name == "ROW" => Some(fields.clone()),
        (ExprKind::Literal(Value::List(values)), Type::Row(fields)) => Some(
            values
                .iter()
                .zip(fields.iter())
                .map(|(value, field)| Expr::literal(value.clone(), field.ty.clone()))
                .collect(),
        ),
        _ => None,
    };
    let left = fields(left)?;
    let right = fields(right).filter(|right| right.len() == left.len())?;
    Some(left.into_iter().zip(right).map(|(a, b)| call("=", vec![a, b])).collect())
}

/// Replaces a call on constants with its result. One that fails stays, since no row may ever reach it.
pub fn fold(expr: Expr, settings: &Settings) -> Expr {
    if is_constant(&expr)
        && let Ok(Node::Constant(value)) = compile(&expr, settings, &SharedCalls::default())
    {
        return Expr::literal(value, expr.ty);
    }
    expr
}

fn is_constant(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Column(_) => false,
        ExprKind::Literal(_) => true,
        // A constructor of JSON must stay visible: within another one, its result is not quoted.
        ExprKind::Call(name, _) if name.starts_with('$') || is_volatile(name) => false,
        ExprKind::Call(name, arguments) => !functions::builds_json(name) && arguments.iter().all(is_constant),
    }
}

fn compile(expr: &Expr, settings: &Settings, shared: &SharedCalls) -> Outcome<Node> {
    let (name, arguments) = match &expr.kind {
        ExprKind::Column(column) => return Ok(Node::Column(*column)),
        ExprKind::Literal(value) => return Ok(Node::Constant(value.clone())),
        ExprKind::Call(name, arguments) => (name, arguments),
    };
    if let ("$FAIL", [message]) = (&**name, arguments.as_slice()) {
        // The planner's own checks at run time.
        let message = keyword(message).to_owned();
        return Ok(Node::unary(Node::Constant(Value::Null), move |_| Err(Error::msg(&message))));
    }
    if let (COUNTED, [condition]) = (&**name, arguments.as_slice()) {
        return Ok(Node::unary(compile(condition, settings, shared)?, |truth| {
            if !truth.is_true() {
                counts::count(Counter::NullRows, "");
            }
            Ok(truth.clone())
        }));
    }
    let mut nodes = Vec::with_capacity(arguments.len());
    for argument in arguments {
        nodes.push(compile(argument, settings, shared)?);
    }
    let is_constant = nodes.iter().all(|node| node.constant().is_some()) && !is_volatile(name);
    let node = build(name, arguments, nodes, &expr.ty, settings)?;
    Ok(if is_constant { node.eval(&[]).map_or(node, Node::Constant) } else { shared.share(expr, node) })
}

fn build(name: &str, arguments: &[Expr], nodes: Vec<Node>, result: &Type, settings: &Settings) -> Outcome<Node> {
    let types = arguments.iter().map(|argument| argument.ty.clone()).collect();
    let context = Context { name: name.into(), types, result: result.clone(), settings: settings.clone() };
    functions::find(name)?.build(Site { context, nodes }).map_err(|reason| format!("{name}: {reason}"))
}
