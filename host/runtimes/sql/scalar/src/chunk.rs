//! The rows that an expression is evaluated for.

use millrace::raw::allocated_bytes;
use millrace::{Error, Result};

use crate::builder::Builder;
use crate::column::Column;
use crate::value::Value;

/// How much memory all results of a chunk may take, unless that is a single change.
const RESULTS_BYTES_MAX: usize = 8 << 20;

/// Some rows of some columns. The values of the other rows mean nothing.
#[derive(Clone, Copy)]
pub struct Chunk<'a> {
    pub columns: &'a [Column],
    /// In ascending order.
    pub rows: &'a [usize],
    /// The size of the heap at which evaluation fails: results may fit into memory one by one, but not together.
    pub allocated_bytes_max: usize,
}

impl<'a> Chunk<'a> {
    pub fn new(columns: &'a [Column], rows: &'a [usize]) -> Self {
        Self { columns, rows, allocated_bytes_max: allocated_bytes() + RESULTS_BYTES_MAX }
    }

    /// Returns the length of a column that has all rows.
    #[inline]
    pub(crate) fn end(self) -> usize {
        self.rows.last().map_or(0, |last| last + 1)
    }

    #[inline(always)]
    pub(crate) fn compute(self, mut value_of: impl FnMut(usize) -> Result<Value>) -> Result<Column> {
        let mut results = Builder::new(self.end());
        for &row in self.rows {
            let value = value_of(row)?;
            if value.owns_memory() && allocated_bytes() > self.allocated_bytes_max && self.rows.len() > 2 {
                return Err(Error::msg("the chunk is too large"));
            }
            results.set(row, &value);
            value.discard();
        }
        results.finish(self.end())
    }

    /// Returns the rows that pass a test, without a branch that depends on it.
    #[inline(always)]
    pub(crate) fn filter(self, mut passes: impl FnMut(usize) -> bool) -> Vec<usize> {
        let mut passed = self.rows.to_vec();
        let mut count = 0;
        let mut test = |row: usize| {
            passed[count] = row;
            count += usize::from(passes(row));
        };
        // Each turn of a loop checks whether the guest has to yield.
        let (fours, rest) = self.rows.as_chunks();
        for &[first, second, third, fourth] in fours {
            test(first);
            test(second);
            test(third);
            test(fourth);
        }
        rest.iter().for_each(|row| test(*row));
        passed.truncate(count);
        passed
    }

    /// Returns the rows for which a condition is true, or else the others.
    #[inline(never)]
    pub(crate) fn select(self, truths: &Column, wanted: bool) -> Vec<usize> {
        let tags = &truths.tags()[..self.end()];
        let words = &truths.words()[..self.end()];
        self.filter(|row| tags[row] as u8 & words[row] as u8 & 1 == u8::from(wanted))
    }
}
