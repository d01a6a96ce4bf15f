//! The syntax tree. Names without quotes are in lower case.

use millrace_postgres_calls::Command;

pub enum Statement {
    /// With `Select` or `Declare`.
    Query(Box<Query>, Command),
    Show(String),
    Command(Command),
}

pub struct Query {
    pub with: Vec<CommonTable>,
    pub body: Body,
    pub order: Vec<Order<Expr>>,
    pub limit: Option<Expr>,
    pub offset: Option<Expr>,
}

pub struct CommonTable {
    pub alias: Alias,
    pub query: Query,
    pub is_recursive: bool,
}

pub enum Body {
    Select(Box<Select>),
    Values(Vec<Vec<Expr>>),
    Nested(Box<Query>),
    Set { operator: SetOperator, is_all: bool, sides: Box<[Self; 2]> },
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum SetOperator {
    Union,
    Intersect,
    Except,
}

#[derive(Default)]
pub struct Select {
    /// Empty for all columns.
    pub distinct: Option<Vec<Expr>>,
    pub items: Vec<(Expr, Option<String>)>,
    pub from: Option<Relation>,
    pub filter: Option<Expr>,
    pub groups: Vec<Expr>,
    pub having: Option<Expr>,
    pub windows: Vec<(String, Window<Expr>)>,
}

#[derive(Clone, PartialEq)]
pub struct Order<E> {
    pub expr: E,
    pub is_descending: bool,
    pub nulls_first: bool,
}

pub struct Alias {
    pub name: String,
    pub columns: Vec<String>,
}

pub enum Relation {
    Table { at: usize, name: Vec<String>, alias: Option<Alias> },
    Query { query: Box<Query>, alias: Option<Alias>, is_lateral: bool },
    Function { call: Expr, alias: Option<Alias>, has_ordinality: bool },
    Join { kind: JoinKind, sides: Box<[Self; 2]>, on: Option<Expr>, using: Vec<String> },
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum JoinKind {
    Inner,
    Left,
    Right,
    Full,
}

pub struct Expr {
    pub at: usize,
    pub kind: Kind,
}

pub enum Kind {
    Null,
    Bool(bool),
    Number(String),
    String(String),
    /// Counts from 0.
    Parameter(usize),
    Name(Vec<String>),
    Star(Option<Vec<String>>),
    /// A symbol, or words such as `and`, `is null` and `between`.
    Operator(String, Vec<Expr>),
    Quantified {
        operator: String,
        is_all: bool,
        sides: Box<[Expr; 2]>,
    },
    Call(Box<Call>),
    Cast(Box<Expr>, TypeName),
    Case {
        operand: Option<Box<Expr>>,
        arms: Vec<[Expr; 2]>,
        otherwise: Option<Box<Expr>>,
    },
    Subquery(SubqueryKind, Box<Query>),
    Array(Vec<Expr>),
    Row(Vec<Expr>),
    Field(Box<Expr>, String),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum SubqueryKind {
    Scalar,
    Exists,
    Array,
}

#[derive(Default)]
pub struct Call {
    pub name: String,
    pub arguments: Vec<Expr>,
    pub is_distinct: bool,
    pub order: Vec<Order<Expr>>,
    pub is_within_group: bool,
    pub filter: Option<Expr>,
    pub over: Option<Over>,
}

pub enum Over {
    Named(String),
    Window(Window<Expr>),
}

#[derive(Clone, PartialEq)]
pub struct Window<E> {
    pub partition: Vec<E>,
    pub order: Vec<Order<E>>,
    pub frame: Frame,
}

/// Its bounds are offsets from the current row; `None` is unbounded.
#[derive(Clone, Copy, PartialEq)]
pub struct Frame {
    pub start: Option<i32>,
    pub end: Option<i32>,
    /// Whether the current row stands for all that sort alike.
    pub has_peers: bool,
}

pub struct TypeName {
    /// As in `pg_type`.
    pub name: String,
    pub modifiers: Vec<i32>,
    pub is_array: bool,
}

impl Expr {
    pub fn operator(at: usize, name: &str, operands: Vec<Self>) -> Self {
        Self { at, kind: Kind::Operator(name.to_owned(), operands) }
    }

    pub fn call(at: usize, name: &str, arguments: Vec<Self>) -> Self {
        Self { at, kind: Kind::Call(Call { name: name.to_owned(), arguments, ..Call::default() }.into()) }
    }
}

impl Order<Expr> {
    /// Returns the same order of something else.
    pub fn of<E>(&self, expr: E) -> Order<E> {
        Order { expr, is_descending: self.is_descending, nulls_first: self.nulls_first }
    }
}
