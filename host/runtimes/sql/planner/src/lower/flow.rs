//! The result of lowering a relation: where in the graph its rows are emitted, and what is known about them.

use std::collections::BTreeSet;

use sql_scalar::{Expr, Type};
use sql_syntax::Position;

use super::changes::{Changes, Sender};
use super::encoding::{Digest, digest};

/// A place in the graph that emits rows, and to which further steps or edges can be attached.
#[derive(Clone, Copy)]
pub(super) struct Tail {
    pub node: usize,
    /// `None` stands for the node's head.
    pub step: Option<usize>,
}

/// A column of a flow.
#[derive(Clone)]
pub(super) struct Field {
    /// Shown by `EXPLAIN`. A sink also uses it to recognise columns that are copied unchanged.
    pub name: String,
    pub ty: Type,
    /// Identifies how the column's values are computed.
    pub digest: Digest,
}

/// A stream of rows in the graph.
#[derive(Clone)]
pub(crate) struct Flow {
    /// Where the rows are emitted. Only a union has several tails.
    pub(super) tails: Vec<Tail>,
    pub(super) fields: Vec<Field>,
    /// Identifies which rows the flow has, regardless of its columns. A filter changes it, and a projection does not.
    pub(super) rows: Digest,
    /// The position in the script of the first operation that updates or deletes rows. `None` if the flow is
    /// append-only.
    pub(super) updates: Option<Position>,
    /// A unique key: each of its values has at most one row at any time, whose changes all come from one subtask.
    pub(super) key: Option<Vec<usize>>,
    /// Whether the key was derived through a join. Release 0.3 did not know such keys, so they must not affect uids.
    pub(super) is_key_derived: bool,
    /// The number of trailing columns that only carry the key. They are not part of the digest.
    pub(super) hidden: usize,
    pub(super) changes: Changes,
}

impl Flow {
    /// Returns the output of a node's head, as an append-only flow without a key.
    pub(super) fn of_head(node: usize, fields: Vec<Field>, rows: Digest) -> Self {
        let tails = vec![Tail { node, step: None }];
        Self {
            tails,
            fields,
            rows,
            updates: None,
            key: None,
            is_key_derived: false,
            hidden: 0,
            changes: Changes::default(),
        }
    }

    /// Returns the unique key, if it may be used to choose and partition operators.
    pub(super) fn stated_key(&self) -> Option<&Vec<usize>> {
        if self.is_key_derived { None } else { self.key.as_ref() }
    }

    /// Returns whether the unique key consists of exactly these columns, in any order.
    pub(super) fn has_key(&self, columns: &[usize]) -> bool {
        self.key.as_ref().is_some_and(|key| BTreeSet::from_iter(key) == BTreeSet::from_iter(columns))
    }

    /// Returns the unique key, if it can be inserted twice without a delete because the sender's state has expired.
    pub(super) fn forgotten_key(&self) -> Option<Vec<usize>> {
        let may_forget = self.is_updating() && self.changes.sender != Sender::Database;
        if may_forget { self.key.clone() } else { None }
    }

    pub(super) fn is_updating(&self) -> bool {
        self.updates.is_some()
    }

    pub(super) fn width(&self) -> usize {
        self.fields.len()
    }

    pub(super) fn column(&self, position: usize) -> Expr {
        Expr::column(position, self.fields[position].ty.clone())
    }

    pub(super) fn all_columns(&self) -> Vec<Expr> {
        (0..self.width()).map(|position| self.column(position)).collect()
    }

    /// Identifies the rows and their columns. It is part of the uid of each stateful operator that reads this flow.
    pub(super) fn digest(&self) -> Digest {
        let visible = &self.fields[..self.width() - self.hidden];
        let columns: Vec<Digest> = visible.iter().map(|field| field.digest).collect();
        digest(&(self.rows, self.is_updating(), columns))
    }

    /// Derives the digests of the rows and of all columns from the digest of the operator that emits them.
    pub(super) fn derived(mut self, rows: Digest) -> Self {
        self.rows = rows;
        for (position, field) in self.fields.iter_mut().enumerate() {
            field.digest = digest(&(rows, position));
        }
        self
    }

    /// Lists the names of some columns, for `EXPLAIN`.
    pub(super) fn names(&self, columns: impl IntoIterator<Item = usize>) -> String {
        columns.into_iter().map(|column| self.fields[column].name.as_str()).collect::<Vec<_>>().join(", ")
    }

    /// Returns the `UNION ALL` of flows. It needs no node, because whatever follows is attached to every tail.
    pub(super) fn union(mut flows: Vec<Self>) -> Self {
        if flows.len() == 1 {
            return flows.remove(0);
        }

        let mut fields = flows[0].fields.clone();
        for (position, field) in fields.iter_mut().enumerate() {
            field.digest = digest(&flows.iter().map(|flow| flow.fields[position].digest).collect::<Vec<_>>());
        }

        Self {
            tails: flows.iter().flat_map(|flow| flow.tails.clone()).collect(),
            fields,
            rows: digest(&flows.iter().map(|flow| flow.rows).collect::<Vec<_>>()),
            updates: flows.iter().find_map(|flow| flow.updates),
            key: None,
            is_key_derived: false,
            hidden: 0,
            changes: Changes::union(flows.iter().filter(|flow| flow.is_updating()).map(|flow| &flow.changes)),
        }
    }
}

/// Returns a column whose digest [`Flow::derived`] sets.
pub(super) fn new_field(name: &str, ty: &Type) -> Field {
    Field { name: name.to_owned(), ty: ty.clone(), digest: 0 }
}

/// A flow that has only some of a relation's columns, because the others were pruned.
pub(super) struct Partial {
    pub flow: Flow,
    /// The relation's column at each position of the flow. The flow may have further columns at its end.
    pub columns: Vec<usize>,
}

impl Partial {
    /// Marks a position that holds none of the relation's columns, such as a computed join key.
    pub const NONE: usize = usize::MAX;

    /// Turns an expression on the relation's columns into one on the flow's columns.
    pub fn rewrite(&self, expr: &Expr) -> Expr {
        on_columns(expr, &self.columns)
    }
}

/// Rewrites an expression for rows that have only these columns. With `[2, 5]`, column 5 becomes column 1.
pub(super) fn on_columns(expr: &Expr, columns: &[usize]) -> Expr {
    crate::exprs::renumber(expr, &|column| columns.iter().take_while(|known| **known != column).count())
}
