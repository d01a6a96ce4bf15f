//! Typed expressions over the columns of a row.

use std::rc::Rc;

use crate::types::Type;
use crate::value::Value;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Expr {
    pub kind: ExprKind,
    pub ty: Type,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExprKind {
    Column(usize),
    Literal(Value),
    /// A function or an operator, by its name in upper case. The arguments are already cast to the types that it takes.
    Call(Rc<str>, Vec<Expr>),
}

impl Expr {
    pub fn column(index: usize, ty: Type) -> Self {
        Self { kind: ExprKind::Column(index), ty }
    }

    pub fn literal(value: Value, ty: Type) -> Self {
        Self { kind: ExprKind::Literal(value), ty }
    }

    /// Creates a call whose types are known to be right.
    pub fn call(name: &str, arguments: Vec<Self>, ty: Type) -> Self {
        Self { kind: ExprKind::Call(name.into(), arguments), ty }
    }

    /// Returns the columns that it reads, as often as it names them.
    pub fn columns(&self) -> Vec<usize> {
        match &self.kind {
            ExprKind::Column(column) => vec![*column],
            ExprKind::Literal(_) => Vec::new(),
            ExprKind::Call(_, arguments) => arguments.iter().flat_map(Self::columns).collect(),
        }
    }

    pub fn as_column(&self) -> Option<usize> {
        if let ExprKind::Column(index) = self.kind { Some(index) } else { None }
    }

    pub fn as_literal(&self) -> Option<&Value> {
        if let ExprKind::Literal(value) = &self.kind { Some(value) } else { None }
    }

    pub fn as_call(&self) -> Option<(&str, &[Self])> {
        if let ExprKind::Call(name, arguments) = &self.kind { Some((name, arguments)) } else { None }
    }
}
