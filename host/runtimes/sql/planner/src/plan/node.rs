//! Relations and their operations. An operation's expressions are on the columns of its inputs, side by side.

use std::rc::Rc;

use sql_operators::aggregates::{Assigner, Function};
use sql_operators::joins::JoinKind;
use sql_operators::ordering::{Frame, Pattern};
use sql_scalar::{Expr, Type};
use sql_syntax::Position;

use super::table::Scan;

pub(crate) type Rel = Rc<Node>;

pub(crate) struct Node {
    pub op: Op,
    pub inputs: Vec<Rel>,
    pub at: Position,
    pub columns: Vec<Column>,
    /// Whether rows may be updated or deleted.
    pub is_updating: bool,
    /// Whether it refers to a column of an enclosing query.
    pub is_correlated: bool,
    /// The number of nodes and terms, and of levels, with each use of a view counted.
    pub size: usize,
    pub depth: usize,
}

#[derive(Clone)]
pub(crate) struct Column {
    pub ty: Type,
    pub role: Role,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Plain,
    /// The watermark holds for this column.
    EventTime,
    ProcessingTime,
    /// The row comes before the watermark closes this window.
    WindowStart(Window),
    WindowEnd(Window),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Window {
    pub assigner: Assigner,
    /// Whether its bounds are in the session's time zone.
    pub is_zoned: bool,
}

#[derive(Clone)]
pub(crate) enum Op {
    /// One row without columns.
    Unit,
    Scan(Rc<Scan>),
    /// The current rows of a scan that has changes and this primary key.
    Normalize(Vec<usize>),
    Filter(Vec<Expr>),
    Project(Vec<Expr>),
    /// One row for each projection.
    Expand(Vec<Vec<Expr>>),
    /// Appends each element's fields and position. `outer` is the condition of a left join, on the result.
    Unnest {
        collection: Expr,
        outer: Option<Expr>,
    },
    Repeat(Expr),
    /// Appends the start, end and time of each window.
    Window {
        window: Window,
        time: usize,
        partition: Vec<Expr>,
    },
    /// Gives the keys and the calls; with a window and its time column, also the window's start, end and time.
    Aggregate {
        keys: Vec<Expr>,
        calls: Vec<AggregateCall>,
        window: Option<(Window, usize)>,
    },
    Join {
        kind: JoinKind,
        conditions: Vec<Expr>,
        mode: JoinMode,
    },
    /// Appends the row's number.
    Rank(Rank),
    /// Appends the calls.
    Over {
        partition: Vec<Expr>,
        order: Vec<Order>,
        frame: Frame,
        calls: Vec<AggregateCall>,
    },
    /// Gives the partition and the pattern's references. The first of these is the time of the last row.
    Match {
        partition: Vec<Expr>,
        order: Vec<Order>,
        pattern: Pattern,
    },
    Union,
    /// Holds back a subquery's result while it has several rows. The columns are its value, its count, and the keys.
    SingleRow,
}

#[derive(Clone)]
pub(crate) enum JoinMode {
    Plain,
    /// The right input has all versions of its rows. `key` is on its columns alone.
    Temporal {
        times: [usize; 2],
        key: Vec<Expr>,
    },
    /// The right input is a scan.
    Lookup,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AggregateCall {
    pub function: Function,
    pub argument: Expr,
    pub filter: Expr,
    pub is_distinct: bool,
    pub ty: Type,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Order {
    pub expr: Expr,
    pub is_descending: bool,
    pub nulls_first: bool,
}

#[derive(Debug, Clone)]
pub(crate) struct Rank {
    pub partition: Vec<Expr>,
    pub order: Vec<Order>,
    /// The numbers that pass. Without `last`, `first` is 1.
    pub first: i64,
    pub last: Option<i64>,
}

impl Op {
    pub fn exprs(&self) -> Vec<&Expr> {
        let (own, order, calls): (Vec<&Expr>, &[Order], &[AggregateCall]) = match self {
            Self::Unit | Self::Scan(_) | Self::Normalize(_) | Self::Union | Self::SingleRow => return Vec::new(),
            Self::Filter(exprs)
            | Self::Project(exprs)
            | Self::Window { partition: exprs, .. }
            | Self::Join { conditions: exprs, .. } => {
                return exprs.iter().collect();
            }
            Self::Expand(rows) => return rows.iter().flatten().collect(),
            Self::Unnest { collection, outer } => return outer.iter().chain([collection]).collect(),
            Self::Repeat(count) => return vec![count],
            Self::Aggregate { keys, calls, .. } => (keys.iter().collect(), &[], calls),
            Self::Rank(rank) => (rank.partition.iter().collect(), &rank.order, &[]),
            Self::Over { partition, order, calls, .. } => (partition.iter().collect(), order, calls),
            Self::Match { partition, order, .. } => (partition.iter().collect(), order, &[]),
        };
        let arguments = calls.iter().flat_map(|call| [&call.argument, &call.filter]);
        own.into_iter().chain(order.iter().map(|key| &key.expr)).chain(arguments).collect()
    }
}

impl Node {
    pub fn width(&self) -> usize {
        self.columns.len()
    }

    pub fn column(&self, position: usize) -> Expr {
        Expr::column(position, self.columns[position].ty.clone())
    }

    pub fn all_columns(&self) -> Vec<Expr> {
        (0..self.width()).map(|position| self.column(position)).collect()
    }

    pub fn role_of(&self, expr: &Expr) -> Role {
        match (expr.as_column(), expr.as_call()) {
            (Some(column), _) => self.columns[column].role,
            (_, Some(("PROCTIME", _))) => Role::ProcessingTime,
            _ => Role::Plain,
        }
    }

    /// Returns the window whose start and end are among the keys, and the position of its end there.
    pub fn window_in(&self, keys: &[Expr]) -> Option<(Window, usize)> {
        keys.iter().enumerate().find_map(|(position, key)| {
            let Role::WindowEnd(window) = self.role_of(key) else { return None };
            keys.iter().any(|key| self.role_of(key) == Role::WindowStart(window)).then_some((window, position))
        })
    }
}
