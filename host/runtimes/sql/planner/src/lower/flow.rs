//! The rows of a relation, at their places in the graph.

use std::collections::BTreeSet;

use sql_scalar::{Expr, Type};
use sql_syntax::Position;

use super::changes::{Changes, Sender};
use super::encoding::{Digest, digest};

/// A step of a node, or its head.
#[derive(Clone, Copy)]
pub(super) struct Tail {
    pub node: usize,
    pub step: Option<usize>,
}

#[derive(Clone)]
pub(super) struct Field {
    /// For `EXPLAIN` only.
    pub name: String,
    pub ty: Type,
    pub digest: Digest,
}

#[derive(Clone)]
pub(crate) struct Flow {
    /// A union has several.
    pub(super) tails: Vec<Tail>,
    pub(super) fields: Vec<Field>,
    /// Stands for which rows there are.
    pub(super) rows: Digest,
    /// The place of the first operation that updates or deletes rows.
    pub(super) updates: Option<Position>,
    /// Columns whose values have at most one row at any time, and whose changes come from one subtask.
    pub(super) key: Option<Vec<usize>>,
    /// Whether release 0.3 did not know this key. It then must not change the operators, whose state would be lost.
    pub(super) is_key_derived: bool,
    /// The number of last columns that only carry the key. They are no part of the digest.
    pub(super) hidden: usize,
    pub(super) changes: Changes,
}

impl Flow {
    /// Returns the inserts that a node's head emits.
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

    /// Returns the key by which operators are chosen and partitioned.
    pub(super) fn stated_key(&self) -> Option<&Vec<usize>> {
        self.key.as_ref().filter(|_| !self.is_key_derived)
    }

    pub(super) fn has_key(&self, columns: &[usize]) -> bool {
        self.key.as_ref().is_some_and(|key| BTreeSet::from_iter(key) == BTreeSet::from_iter(columns))
    }

    /// Returns the key under which a row can come again without a delete, since its sender has forgotten it.
    pub(super) fn forgotten_key(&self) -> Option<Vec<usize>> {
        self.key.clone().filter(|_| self.is_updating() && self.changes.sender != Sender::Database)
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

    pub(super) fn digest(&self) -> Digest {
        digest(&(
            self.rows,
            self.is_updating(),
            self.fields[..self.width() - self.hidden].iter().map(|field| field.digest).collect::<Vec<_>>(),
        ))
    }

    /// Makes this the output of an operation with that digest.
    pub(super) fn derived(mut self, rows: Digest) -> Self {
        self.rows = rows;
        self.fields.iter_mut().enumerate().for_each(|(position, field)| field.digest = digest(&(rows, position)));
        self
    }

    pub(super) fn names(&self, columns: impl IntoIterator<Item = usize>) -> String {
        columns.into_iter().map(|column| self.fields[column].name.as_str()).collect::<Vec<_>>().join(", ")
    }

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

/// A flow that has some of a relation's columns.
pub(super) struct Partial {
    pub flow: Flow,
    /// The relation's column at each position of the flow. It may be shorter than the flow, and may have [`Self::NONE`].
    pub columns: Vec<usize>,
}

impl Partial {
    pub const NONE: usize = usize::MAX;

    pub fn rewrite(&self, expr: &Expr) -> Expr {
        on_columns(expr, &self.columns)
    }
}

/// Rewrites an expression for rows that have only these columns.
pub(super) fn on_columns(expr: &Expr, columns: &[usize]) -> Expr {
    crate::exprs::renumber(expr, &|column| columns.iter().take_while(|known| **known != column).count())
}
