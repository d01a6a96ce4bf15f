//! The syntax tree.

use std::collections::BTreeMap;

pub use millrace_sql_catalog::ObjectKind;
use sql_scalar::{Field, Type};

use crate::error::Position;

#[derive(Clone)]
pub struct Name {
    pub text: String,
    pub at: Position,
}

pub enum Statement {
    CreateTable {
        table: Box<TableDefinition>,
        on_conflict: OnConflict,
        query: Option<Box<Query>>,
        has_data: bool,
    },
    AlterTable {
        name: Name,
        if_exists: bool,
        change: Alteration,
    },
    /// It says what holds anyway, such as `USE default_database`.
    NoEffect,
    CreateView {
        view: Box<View>,
        on_conflict: OnConflict,
        /// The text after its name.
        written: String,
    },
    CreateFunction {
        function: Function,
        on_conflict: OnConflict,
        /// The text after its name.
        written: String,
    },
    CreateMaterialized {
        table: Box<MaterializedTable>,
        on_conflict: OnConflict,
    },
    AlterMaterialized {
        name: Name,
        change: MaterializedChange,
    },
    UseCatalog {
        is_persistent: bool,
    },
    Drop {
        kind: ObjectKind,
        name: Name,
        if_exists: bool,
    },
    Set(Name, String),
    Reset(Option<Name>),
    Inserts(Vec<Insert>),
    Query(Box<Query>),
    Explain(Box<Statement>),
    Show(ObjectKind),
    ShowCreate(ObjectKind, Name),
    ShowCatalogs {
        only_current: bool,
    },
    ShowSettings,
    Describe(Name),
}

/// A statement, and the bytes of its text without the semicolon.
pub struct Located {
    pub at: Position,
    pub end: usize,
    pub statement: Statement,
    pub is_temporary: bool,
}

pub struct MaterializedTable {
    pub name: Name,
    pub primary_key: Vec<Name>,
    /// Whether a changed query waits for `SWAP`.
    pub is_held: bool,
    /// Whether its sources use the declared slots, groups and client ids, instead of their own.
    pub uses_declared_names: bool,
    /// Whether conditions on the current time are tested again as time passes.
    pub has_temporal_filters: bool,
    pub freshness_ms: Option<u64>,
    /// The text between its name and `AS`.
    pub head: String,
    /// The part of `head` with the key, the comment and the options.
    pub attributes: String,
    pub query: WrittenQuery,
}

pub struct WrittenQuery {
    pub query: Query,
    pub text: String,
}

pub enum MaterializedChange {
    Suspend,
    Resume(Options),
    Swap,
    Refresh,
    Freshness { ms: u64, written: String },
    Query(Box<WrittenQuery>),
}

pub enum Alteration {
    /// `ADD` or `MODIFY`: the new parts as a table, and the places of those columns that have one.
    Elements {
        are_new: bool,
        parts: Box<TableDefinition>,
        places: Vec<(Name, ColumnPlace)>,
    },
    DropColumns(Vec<Name>),
    DropPrimaryKey,
    DropWatermark,
    RenameColumn(Name, Name),
    Rename(Name),
    Set(Options),
    Reset(Vec<Name>),
    Distribution,
}

pub enum ColumnPlace {
    First,
    After(Name),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum OnConflict {
    Fail,
    Keep,
    Replace,
}

pub type Options = Vec<(Name, String)>;

#[derive(Clone)]
pub struct TableDefinition {
    pub name: Name,
    pub columns: Vec<(Name, ColumnKind)>,
    pub watermark: Option<(Name, Expr)>,
    pub primary_key: Vec<Name>,
    pub partition_keys: Vec<Name>,
    pub options: Options,
    /// The table after `LIKE`, and the parts of it that are excluded.
    pub like: Option<(Name, Vec<&'static str>)>,
    pub comment: Option<String>,
    /// The text after the name of each column, without `PRIMARY KEY`, and the text of the watermark's expression.
    pub column_texts: BTreeMap<String, String>,
    pub watermark_text: String,
}

#[derive(Clone)]
pub enum ColumnKind {
    Stored {
        ty: Type,
        is_required: bool,
        has_required_parts: bool,
        has_bare_decimal: bool,
        metadata: Option<String>,
        is_virtual: bool,
    },
    Computed(Expr),
}

#[derive(Clone)]
pub struct View {
    pub name: Name,
    pub columns: Vec<Name>,
    pub query: Query,
}

pub struct Function {
    pub name: Name,
    pub arguments: Vec<Type>,
    pub returns: Returns,
    /// `COMPONENT.NAME`.
    pub target: Name,
}

pub enum Returns {
    Scalar(Type),
    Table(Vec<Field>),
}

pub struct Insert {
    pub table: Name,
    pub options: Options,
    /// The columns of `PARTITION`, with their values if those are static.
    pub partition: Vec<(Name, Option<Expr>)>,
    pub columns: Vec<Name>,
    pub query: Query,
}

#[derive(Clone)]
pub struct Query {
    pub at: Position,
    pub with: Vec<View>,
    pub body: Body,
    pub order: Vec<Order>,
    pub offset: u64,
    pub limit: Option<u64>,
}

#[derive(Clone)]
pub enum Body {
    Select(Box<Select>),
    Values(Vec<Expr>),
    Nested(Box<Query>),
    Set { at: Position, operator: SetOperator, is_all: bool, inputs: Vec<Body> },
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum SetOperator {
    Union,
    Intersect,
    Except,
}

#[derive(Clone, Default)]
pub struct Select {
    pub at: Position,
    pub is_distinct: bool,
    pub items: Vec<Item>,
    pub from: Option<Relation>,
    pub filter: Option<Expr>,
    /// The grouping sets; a plain `GROUP BY` has one.
    pub groups: Option<Vec<Vec<Expr>>>,
    pub having: Option<Expr>,
    pub windows: Vec<(Name, Window)>,
    pub qualify: Option<Expr>,
}

#[derive(Clone)]
pub struct Item {
    pub expr: Expr,
    pub alias: Option<Name>,
}

#[derive(Clone)]
pub struct Order {
    pub expr: Expr,
    pub is_descending: bool,
    pub nulls_first: bool,
}

#[derive(Clone)]
pub struct Relation {
    pub at: Position,
    pub kind: Box<RelationKind>,
    pub alias: Option<Name>,
    pub columns: Vec<Name>,
}

#[derive(Clone)]
pub enum RelationKind {
    Named { name: Name, options: Options, as_of: Option<Expr> },
    Query(Query),
    Lateral(Query),
    Join { kind: JoinKind, left: Relation, right: Relation, constraint: Constraint },
    Unnest { collection: Expr, has_ordinality: bool },
    Function { name: Name, arguments: Vec<Expr> },
    Window { function: &'static str, input: Relation, partition: Vec<Expr>, time: Expr, intervals: Vec<Expr> },
    Match(Relation, Match),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum JoinKind {
    Inner,
    Left,
    Right,
    Full,
}

#[derive(Clone)]
pub enum Constraint {
    None,
    On(Expr),
    Using(Vec<Name>),
    Natural,
}

#[derive(Clone)]
pub struct Match {
    pub partition: Vec<Expr>,
    pub order: Vec<Order>,
    pub measures: Vec<(Name, Expr)>,
    pub skip: Skip,
    pub pattern: Vec<Term>,
    pub within: Option<Expr>,
    pub definitions: Vec<(Name, Expr)>,
}

#[derive(Clone)]
pub enum Skip {
    PastLastRow,
    ToNextRow,
    ToFirst(Name),
    ToLast(Name),
}

#[derive(Clone)]
pub struct Term {
    pub variable: Name,
    pub min: u64,
    pub max: Option<u64>,
    pub is_reluctant: bool,
}

#[derive(Clone)]
pub struct Expr {
    pub at: Position,
    pub kind: ExprKind,
    pub(crate) depth: usize,
}

#[derive(Clone)]
pub enum ExprKind {
    /// Names with dots between them.
    Path(Vec<String>),
    /// `*`, after a path that may be empty.
    Star(Vec<String>),
    Literal(sql_scalar::Expr),
    Field(Box<Expr>, Name),
    Cast {
        value: Box<Expr>,
        to: Type,
        is_try: bool,
    },
    /// A function or an operator.
    Call(Box<Call>),
    Scalar(Box<Query>),
    Exists(Box<Query>),
    In(Box<Expr>, Box<Query>),
}

#[derive(Clone, Default)]
pub struct Call {
    /// In upper case.
    pub name: String,
    pub arguments: Vec<Expr>,
    pub is_distinct: bool,
    pub ignores_nulls: bool,
    pub filter: Option<Expr>,
    pub over: Option<Window>,
}

#[derive(Clone, Default)]
pub struct Window {
    /// A window of the `WINDOW` clause.
    pub base: Option<Name>,
    pub partition: Vec<Expr>,
    pub order: Vec<Order>,
    pub frame: Option<Frame>,
}

/// A frame that ends with the current row.
#[derive(Clone)]
pub struct Frame {
    pub is_rows: bool,
    /// `None` is `UNBOUNDED`.
    pub preceding: Option<Expr>,
}

impl TableDefinition {
    pub fn empty(name: Name) -> Self {
        Self {
            name,
            columns: Vec::new(),
            watermark: None,
            primary_key: Vec::new(),
            partition_keys: Vec::new(),
            options: Vec::new(),
            like: None,
            comment: None,
            column_texts: BTreeMap::new(),
            watermark_text: String::new(),
        }
    }
}

impl Expr {
    pub fn new(at: Position, kind: ExprKind) -> Self {
        let mut expr = Self { at, kind, depth: 0 };
        expr.depth = 1 + expr.children().iter().map(|child| child.depth).max().unwrap_or(0);
        expr
    }

    pub fn call(at: Position, name: &str, arguments: Vec<Self>) -> Self {
        Self::new(at, ExprKind::Call(Box::new(Call { name: name.to_owned(), arguments, ..Call::default() })))
    }

    pub fn text(at: Position, text: &str) -> Self {
        Self::new(at, ExprKind::Literal(sql_scalar::string_literal(text)))
    }

    pub fn as_call(&self) -> Option<&Call> {
        if let ExprKind::Call(call) = &self.kind { Some(call) } else { None }
    }

    /// Returns the values of a row constructor, or else the expression itself.
    pub fn row_values(&self) -> &[Self] {
        self.as_call().filter(|call| call.name == "ROW").map_or(std::slice::from_ref(self), |call| &call.arguments)
    }

    /// Returns the direct parts, without those in subqueries.
    pub fn children(&self) -> Vec<&Self> {
        match &self.kind {
            ExprKind::Field(value, _) | ExprKind::Cast { value, .. } | ExprKind::In(value, _) => vec![value],
            ExprKind::Call(call) => {
                let over = call.over.iter();
                let keys = over.flat_map(|over| over.partition.iter().chain(over.order.iter().map(|key| &key.expr)));
                call.arguments.iter().chain(&call.filter).chain(keys).collect()
            }
            _ => Vec::new(),
        }
    }
}
