//! The chunks of changes that steps pass to each other.

use millrace::{Error, Result};
use sql_scalar::{Chunk, Column};

use crate::skipping::{FailedRow, Skipper, is_blank};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Insert,
    Delete,
    /// A delete that forms an update with the next row, unless a filter has removed that one.
    Replaced,
}

#[derive(Clone, Copy)]
pub(super) struct Changes<'a> {
    pub chunk: Chunk<'a>,
    /// For each row of the columns.
    pub kinds: &'a [Kind],
}

/// The rows before and after a change.
pub(super) type Rows = [Option<usize>; 2];

impl<'a> Changes<'a> {
    #[inline(always)]
    pub fn iter(self) -> impl Iterator<Item = Rows> + 'a {
        let mut rest = self.chunk.rows;
        std::iter::from_fn(
            #[inline(always)]
            move || {
                let row = *rest.split_off_first()?;
                Some(match self.kinds[row] {
                    Kind::Insert => [None, Some(row)],
                    Kind::Replaced if rest.first() == Some(&(row + 1)) => [Some(row), rest.split_off_first().copied()],
                    _ => [Some(row), None],
                })
            },
        )
    }

    /// Calls `push` with each change as a chunk of its own. Steps do that when a chunk's expressions fail, since its results
    /// may only have been too large.
    pub fn one_by_one(self, mut push: impl FnMut(Changes<'_>) -> Result<()>) -> Result<()> {
        self.iter().try_for_each(|rows| {
            let rows: Vec<usize> = rows.into_iter().flatten().collect();
            push(Changes { chunk: Chunk { rows: &rows, ..self.chunk }, ..self })
        })
    }

    /// Handles the error of a step's own expressions: retries smaller parts, and leaves out a single row if it may.
    #[cold]
    pub fn retry(self, error: Error, skipper: &Skipper, push: &mut dyn FnMut(Changes<'_>) -> Result<()>) -> Result<()> {
        if self.has_several() {
            return self.one_by_one(push);
        }

        let is_update = self.chunk.rows.len() > 1;
        if is_update && skipper.is_active() {
            let mut halves = self.chunk.rows.chunks(1);
            return halves.try_for_each(|rows| push(Changes { chunk: Chunk { rows, ..self.chunk }, ..self }));
        }
        skipper.leave_out(error)
    }

    /// Returns whether this is a single row that has to delete its key if it is skipped.
    pub fn deletes_key(self, failed_row: &FailedRow) -> bool {
        let &[row] = self.chunk.rows else { return false };
        match failed_row {
            FailedRow::LeftOut => false,
            FailedRow::Deleted => true,
            FailedRow::DeletedIfBlank(columns) => {
                self.kinds[row] != Kind::Insert
                    && columns.iter().all(|at| is_blank(&self.chunk.columns[*at].value(row)))
            }
        }
    }

    #[cold]
    pub fn send_as_deletes(self, next: &mut Receivers) -> Result<()> {
        next.receive(Changes { kinds: &vec![Kind::Delete; self.kinds.len()], ..self })
    }

    /// Also looks at the rows that are not selected, so that the loop is vectorised.
    pub fn has_only_inserts(self) -> bool {
        !self.kinds.iter().fold(false, |any, kind| any | (*kind != Kind::Insert))
    }

    pub fn has_several(self) -> bool {
        self.iter().nth(1).is_some()
    }
}

pub(super) fn are_equal(columns: &[Column], one: usize, other: usize) -> bool {
    columns.iter().all(|column| column.are_equal(one, other))
}

/// The point that a node has reached. At each, all that steps hold is sent.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    OfCall,
    OfInput,
    /// From now on, the host wants only the earliest time of each batch.
    BeforePreviews,
}

pub(super) trait Receiver {
    fn receive(&mut self, changes: Changes<'_>) -> Result<()>;
    fn end(&mut self, end: End);
}

pub(super) type Receivers = Vec<Box<dyn Receiver>>;

impl Receiver for Receivers {
    fn receive(&mut self, changes: Changes<'_>) -> Result<()> {
        self.iter_mut().try_for_each(|receiver| receiver.receive(changes))
    }

    fn end(&mut self, end: End) {
        self.iter_mut().for_each(|receiver| receiver.end(end));
    }
}
