//! What all joins share: their kinds, and a left and a right row side by side.

use std::ops::Range;

use millrace::Result;
use sql_scalar::{Evaluator, Expr, Settings, Value};

use crate::codec;
use crate::steps::Output;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JoinKind {
    Inner,
    Left,
    Right,
    Full,
    /// The left rows that have a match.
    Semi,
    /// The left rows that have none.
    Anti,
    /// The left rows, each with a column that says whether it has a match.
    Mark,
}

impl JoinKind {
    pub fn emits_pairs(self) -> bool {
        matches!(self, Self::Inner | Self::Left | Self::Right | Self::Full)
    }

    /// Returns whether the result has the rows of a side that have no match.
    pub fn keeps_unmatched(self, side: usize) -> bool {
        if side == 0 {
            matches!(self, Self::Left | Self::Full | Self::Anti | Self::Mark)
        } else {
            matches!(self, Self::Right | Self::Full)
        }
    }

    pub(super) fn counts_matches(self, side: usize) -> bool {
        self.keeps_unmatched(side) || self == Self::Semi && side == 0
    }
}

#[derive(Clone)]
pub struct Join {
    pub kind: JoinKind,
    pub widths: [usize; 2],
    pub takes_deletes: [bool; 2],
    /// The unique key of a side whose sender may forget rows.
    pub forgotten_keys: [Option<Vec<usize>>; 2],
    /// Whether a side has a unique key, and whether it has at most one row for each key of the join.
    pub has_key: [bool; 2],
    pub is_unique: [bool; 2],
    /// Whether a side has the same rows for ever, which therefore do not expire.
    pub is_constant: [bool; 2],
    /// What has to hold besides equal keys, on both rows.
    pub condition: Option<Expr>,
    pub settings: Settings,
}

pub(super) struct Pair {
    pub kind: JoinKind,
    pub values: Vec<Value>,
    sides: [Range<usize>; 2],
    condition: Option<Evaluator>,
    scratch: Vec<Value>,
}

impl Pair {
    pub fn new(join: &Join) -> Result<Self> {
        let [left, right] = join.widths;
        Ok(Self {
            kind: join.kind,
            values: vec![Value::Null; left + right],
            sides: [0..left, left..left + right],
            condition: join
                .condition
                .as_ref()
                .map(|condition| Evaluator::new(condition, &join.settings))
                .transpose()?,
            scratch: Vec::new(),
        })
    }

    /// Takes the condition of an inner join, for the output to test.
    pub fn take_inner_condition(&mut self) -> Option<Evaluator> {
        self.condition.take_if(|_| self.kind == JoinKind::Inner)
    }

    pub fn columns(&self, side: usize) -> Range<usize> {
        self.sides[side].clone()
    }

    pub fn side(&self, side: usize) -> &[Value] {
        &self.values[self.sides[side].clone()]
    }

    pub fn set_values(&mut self, side: usize, row: &[Value]) {
        self.values[self.sides[side].clone()].clone_from_slice(row);
    }

    pub fn set(&mut self, side: usize, row: &[u8]) -> Result<()> {
        codec::overwrite(row, &mut self.values[self.sides[side].clone()])
    }

    pub fn matches(&self) -> Result<bool> {
        self.condition.as_ref().map_or(Ok(true), |condition| condition.is_true(&self.values))
    }

    /// Returns the row of the result that stands for one side's row alone, if there is one.
    #[inline]
    pub fn single(&mut self, side: usize, has_match: bool) -> Option<&[Value]> {
        let is_emitted = match self.kind {
            JoinKind::Semi | JoinKind::Mark if has_match => side == 0,
            kind => !has_match && kind.keeps_unmatched(side),
        };
        is_emitted.then(|| self.padded(side, has_match))
    }

    fn padded(&mut self, side: usize, has_match: bool) -> &[Value] {
        self.scratch.clear();
        self.scratch.resize(self.sides[side].start, Value::Null);
        self.scratch.extend_from_slice(&self.values[self.sides[side].clone()]);
        match self.kind {
            JoinKind::Semi | JoinKind::Anti => {}
            JoinKind::Mark => self.scratch.push(Value::Bool(has_match)),
            _ => self.scratch.resize(self.values.len(), Value::Null),
        }
        &self.scratch
    }
}

/// Emits a change of the side `own` beside a row of the other side, without decoding them first.
#[inline]
pub(super) fn push_joined(own: usize, change: [Option<&[u8]>; 2], other: &[u8], output: &mut Output) -> Result<()> {
    output.push_with(change, |row, out| {
        let [left, right] = if own == 0 { [row, other] } else { [other, row] };
        out.encoded(left)?;
        out.encoded(right)
    })
}
