//! The plan of a query.
//!
//! Each column of a statement has a slot of its own. An operator fills its slots with one row at a time, and expressions read
//! them. So a subquery reads the row of its outer query as it reads its own, and a condition can move without a change.

use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap};
use std::rc::Rc;

use millrace_formats::typed::RowType;

use crate::functions::aggregates::Function;
use crate::functions::overload::Body;
use crate::syntax::ast::{JoinKind, Order, SetOperator, SubqueryKind, Window};
use crate::values::types::{NO_MODIFIER, Type};
use crate::values::value::Value;

pub type Slot = usize;
pub type Slots = BTreeSet<Slot>;
pub type WindowCall = (Window<Expr>, Aggregate);
pub type Row = Vec<Value>;

#[derive(Clone, PartialEq)]
pub struct Expr {
    pub kind: ExprKind,
    pub operands: Vec<Self>,
    pub of: Type,
    pub modifier: i32,
}

#[derive(Clone, PartialEq)]
pub enum ExprKind {
    Constant(Constant),
    /// Only in a statement that is described.
    Parameter(usize),
    Column(Slot),
    Call(Callee),
    Cast,
    /// The text in which a client gets the value. For a boolean it is not that of a cast.
    Output,
    /// Whether it holds if the left value is less, equal or greater.
    Compare([bool; 3]),
    NotDistinct,
    Not,
    And,
    Or,
    /// Conditions and results in turns, and then the default.
    Case,
    Coalesce,
    /// A value and an array. A test of two slots follows, which get the value and each element.
    Quantified {
        slots: [Slot; 2],
        is_all: bool,
    },
    /// A value and a sorted array.
    Member,
    /// Its operands are the columns that it reads of outer queries.
    Subquery(Rc<Subquery>),
}

pub const EQUAL: ExprKind = ExprKind::Compare([false, true, false]);

#[derive(Clone)]
pub struct Constant(pub Value);

/// 1.0 and 1.00 are equal values, but give other results.
impl PartialEq for Constant {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0 && format!("{:?}", self.0) == format!("{:?}", other.0)
    }
}

#[derive(Clone)]
pub struct Callee {
    pub name: String,
    pub body: Body,
    pub takes_nulls: bool,
}

impl PartialEq for Callee {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

pub struct Subquery {
    pub kind: SubqueryKind,
    pub plan: Plan,
    pub column: Expr,
    /// By the values of the outer columns.
    pub results: RefCell<HashMap<Row, Value>>,
}

impl PartialEq for Subquery {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
    }
}

#[derive(Clone, PartialEq)]
pub struct Aggregate {
    pub function: Function,
    pub arguments: Vec<Expr>,
    pub is_distinct: bool,
    pub order: Vec<Order<Expr>>,
    pub filter: Option<Expr>,
    pub result: Type,
}

pub struct Plan {
    pub operator: Operator,
    pub inputs: Vec<Self>,
    /// Those that it fills itself.
    pub slots: Vec<Slot>,
}

pub enum Operator {
    Scan {
        table: usize,
        row_type: RowType,
    },
    Values(Vec<Vec<Expr>>),
    /// An array of rows, each an array.
    Rows(Expr),
    /// Gives each input row the elements of arrays side by side, and in a further slot their position.
    Expand(Vec<Expr>),
    Filter(Vec<Expr>),
    Project(Vec<Expr>),
    Join(Join),
    /// The slots of the input get the first row of each group, so that the keys can be computed again.
    Aggregate {
        keys: Vec<Expr>,
        calls: Vec<Aggregate>,
    },
    Window(Box<WindowCall>),
    Sort {
        order: Vec<Order<Expr>>,
        needed: Option<usize>,
    },
    Distinct(Vec<Expr>),
    Limit {
        offset: usize,
        count: Option<usize>,
    },
    /// A recursive union runs its right side on the newest rows, which it puts into one more slot.
    Set {
        operator: SetOperator,
        is_all: bool,
        is_recursive: bool,
        columns: [Vec<Expr>; 2],
    },
}

pub struct Join {
    pub kind: JoinKind,
    /// Expressions that have to be equal. The second ones are of the right side alone.
    pub keys: [Vec<Expr>; 2],
    pub conditions: Vec<Expr>,
    pub is_lateral: bool,
    /// The right side, if it is the same in each run.
    pub kept: RefCell<Option<Rc<Index>>>,
}

#[derive(Default)]
pub struct Index {
    pub slots: Vec<Slot>,
    /// The values of those slots, row after row.
    pub values: Vec<Value>,
    /// The hash of each row's key and the row's number, sorted.
    pub hashes: Vec<(u64, usize)>,
}

impl Expr {
    pub fn new(kind: ExprKind, operands: Vec<Self>, of: Type) -> Self {
        Self { kind, operands, of, modifier: NO_MODIFIER }
    }

    pub fn constant(value: impl Into<Value>, of: Type) -> Self {
        Self::new(ExprKind::Constant(Constant(value.into())), Vec::new(), of)
    }

    pub fn column(slot: Slot, of: Type) -> Self {
        Self::new(ExprKind::Column(slot), Vec::new(), of)
    }

    pub fn as_constant(&self) -> Option<&Value> {
        if let ExprKind::Constant(Constant(value)) = &self.kind { Some(value) } else { None }
    }

    pub fn as_column(&self) -> Option<Slot> {
        if let ExprKind::Column(slot) = self.kind { Some(slot) } else { None }
    }

    pub fn reads(&self) -> Slots {
        let count = if matches!(self.kind, ExprKind::Quantified { .. }) { 2 } else { usize::MAX };
        self.operands.iter().take(count).flat_map(Self::reads).chain(self.as_column()).collect()
    }
}

impl Aggregate {
    pub fn exprs(&self) -> impl Iterator<Item = &Expr> {
        self.arguments.iter().chain(self.order.iter().map(|key| &key.expr)).chain(&self.filter)
    }
}

impl Operator {
    pub fn exprs(&self) -> Vec<&Expr> {
        match self {
            Self::Scan { .. } | Self::Limit { .. } => Vec::new(),
            Self::Values(rows) => rows.iter().flatten().collect(),
            Self::Rows(rows) => vec![rows],
            Self::Expand(exprs) | Self::Filter(exprs) | Self::Project(exprs) | Self::Distinct(exprs) => {
                exprs.iter().collect()
            }
            Self::Join(join) => join.keys.iter().flatten().chain(&join.conditions).collect(),
            Self::Aggregate { keys, calls } => keys.iter().chain(calls.iter().flat_map(Aggregate::exprs)).collect(),
            Self::Window(over) => {
                over.0.order.iter().map(|key| &key.expr).chain(&over.0.partition).chain(over.1.exprs()).collect()
            }
            Self::Sort { order, .. } => order.iter().map(|key| &key.expr).collect(),
            Self::Set { columns, .. } => columns.iter().flatten().collect(),
        }
    }
}

impl Plan {
    pub fn leaf(operator: Operator, slots: Vec<Slot>) -> Self {
        Self { operator, inputs: Vec::new(), slots }
    }

    /// Returns one row without columns.
    pub fn unit() -> Self {
        Self::leaf(Operator::Values(vec![Vec::new()]), Vec::new())
    }

    pub fn then(self, operator: Operator, slots: Vec<Slot>) -> Self {
        Self { operator, inputs: vec![self], slots }
    }

    /// Returns the slots that later operators can read.
    pub fn outputs(&self) -> Slots {
        let passed =
            self.inputs.iter().filter(|_| !matches!(self.operator, Operator::Project(_) | Operator::Set { .. }));
        passed.flat_map(Self::outputs).chain(self.slots.iter().copied()).collect()
    }

    /// Returns the slots that it reads, and that others fill.
    pub fn free(&self) -> Slots {
        let own = self.operator.exprs().into_iter().flat_map(Expr::reads);
        let filled: Slots = self.inputs.iter().flat_map(Self::outputs).chain(self.slots.iter().copied()).collect();
        own.chain(self.inputs.iter().flat_map(Self::free)).filter(|slot| !filled.contains(slot)).collect()
    }
}
