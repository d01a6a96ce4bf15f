//! Collects the changes that an operator makes one by one in columns, and passes them to its steps in chunks.

use std::ops::Range;

use millrace::Result;
use millrace::batch::Rows;
use sql_scalar::{Builder, Change, Chunk, ChunkBuilder, Evaluator, Value};
use sql_tables::Decoder;

use super::calc::Filter;
use super::changes::{Changes, End, Kind, Receiver, Receivers};
use crate::codec::{self, damaged};
use crate::remote::Answered;
use crate::skipping::Skipper;
use crate::state::are_equal;

pub(crate) struct Output {
    receivers: Receivers,
    pub passes_unchanged: bool,
    /// The columns that the steps read, if they do not read all.
    pub(super) read: Option<Vec<usize>>,
    chunk: ChunkBuilder,
    kinds: Vec<Kind>,
    /// The numbers from 0.
    positions: Vec<usize>,
}

/// Sets the columns of a row from the left.
pub(crate) struct RowWriter<'a> {
    chunk: &'a mut ChunkBuilder,
    column: usize,
}

impl RowWriter<'_> {
    #[inline(always)]
    fn next(&mut self) -> (usize, &mut Builder) {
        self.column += 1;
        (self.chunk.rows, self.chunk.column(self.column - 1))
    }

    #[inline(always)]
    pub fn value(&mut self, value: &Value) {
        let (row, column) = self.next();
        column.set(row, value);
    }

    pub fn values(&mut self, values: &[Value]) {
        values.iter().for_each(|value| self.value(value));
    }

    /// Sets the first columns to those of the row this far back, and returns `false` if that was in an earlier chunk.
    pub fn repeat(&mut self, distance: usize, columns: usize) -> bool {
        let row = self.chunk.rows;
        let Some(earlier) = row.checked_sub(distance) else { return false };
        self.chunk.columns(columns)[..columns].iter_mut().for_each(|column| column.repeat(earlier, row));
        self.column = columns;
        true
    }

    /// Returns the number of columns that are set.
    pub fn width(&self) -> usize {
        self.column
    }

    pub fn encoded(&mut self, bytes: &[u8]) -> Result<()> {
        self.decode(bytes)
    }

    #[inline(always)]
    fn decode(&mut self, mut bytes: &[u8]) -> Result<()> {
        let mut writer = RowWriter { chunk: self.chunk, column: self.column };
        while !bytes.is_empty() {
            let (row, column) = writer.next();
            codec::take_cell(&mut bytes, column, row).ok_or_else(damaged)?;
        }
        self.column = writer.column;
        Ok(())
    }
}

impl Output {
    pub(super) fn new(receivers: Receivers, passes_unchanged: bool) -> Self {
        let chunk = ChunkBuilder::default();
        Self { receivers, passes_unchanged, read: None, chunk, kinds: Vec::new(), positions: Vec::new() }
    }

    /// Drops the rows that do not meet a condition, before the steps see them.
    pub fn add_filter(&mut self, condition: Evaluator, skipper: Skipper) {
        self.receivers = vec![Box::new(Filter { condition, skipper, next: std::mem::take(&mut self.receivers) })];
    }

    pub fn reads(&self, column: usize) -> bool {
        self.read.as_ref().is_none_or(|read| read.contains(&column))
    }

    /// Passes a change on, unless it changes nothing.
    #[inline]
    pub fn push(&mut self, Change { before, after }: Change<'_>) -> Result<()> {
        if before == after && !self.passes_unchanged {
            return Ok(());
        }
        self.push_with([before, after], |row, out| {
            out.values(row);
            Ok(())
        })
    }

    /// Returns whether a change of encoded rows need not be passed on.
    #[inline]
    pub fn drops(&self, before: Option<&[u8]>, after: Option<&[u8]>) -> bool {
        !self.passes_unchanged && before.zip(after).is_some_and(|(before, after)| are_equal(before, after))
    }

    /// Like [`Self::push`] for encoded rows, each of which is followed by the values of `rest`.
    pub fn push_encoded(&mut self, before: Option<&[u8]>, after: Option<&[u8]>, rest: &[Value]) -> Result<()> {
        if self.drops(before, after) {
            return Ok(());
        }
        self.push_with([before, after], |row, out| out.encoded(row).map(|()| out.values(rest)))
    }

    /// Inserts two encoded rows side by side.
    #[inline(never)]
    pub fn insert_pair(&mut self, left: &[u8], right: &[u8]) -> Result<()> {
        self.chunk.columns(0);
        let mut writer = RowWriter { chunk: &mut self.chunk, column: 0 };
        writer.decode(left)?;
        writer.decode(right)?;

        self.chunk.rows += 1;
        self.kinds.push(Kind::Insert);
        if self.chunk.room() == 0 { self.send() } else { Ok(()) }
    }

    /// Like [`Self::push`] for encoded rows, each of which is followed by a value of its own.
    #[inline]
    pub fn push_answered(&mut self, [before, after]: [Option<Answered<'_>>; 2]) -> Result<()> {
        if before == after && !self.passes_unchanged {
            return Ok(());
        }
        self.push_with([before, after], |(row, result), out| out.encoded(row).map(|()| out.value(&result)))
    }

    /// Passes on the rows before and after a change, which `write` sets. All rows of an operator have the same width.
    #[inline(always)]
    pub fn push_with<T>(
        &mut self,
        [before, after]: [Option<T>; 2],
        mut write: impl FnMut(T, &mut RowWriter<'_>) -> Result<()>,
    ) -> Result<()> {
        self.chunk.columns(0);
        let removal = if after.is_some() { Kind::Replaced } else { Kind::Delete };
        for (row, kind) in [(before, removal), (after, Kind::Insert)] {
            if let Some(row) = row {
                write(row, &mut RowWriter { chunk: &mut self.chunk, column: 0 })?;
                self.chunk.rows += 1;
                self.kinds.push(kind);
            }
        }
        if self.chunk.room() == 0 { self.send() } else { Ok(()) }
    }

    /// Returns how many changes [`Self::push_by_column`] takes now. A chunk always has room for one more update.
    pub fn room_for_changes(&self) -> usize {
        self.chunk.room().div_ceil(2).max(1)
    }

    /// Passes on several changes, each of which says whether it has a row before and after. `write` gets the positions of all
    /// those rows, and sets them.
    #[inline(always)]
    pub fn push_by_column(
        &mut self,
        changes: impl Iterator<Item = [bool; 2]>,
        write: impl FnOnce(&mut ChunkBuilder, Range<usize>) -> Result<()>,
    ) -> Result<()> {
        for change in changes {
            match change {
                [true, true] => self.kinds.extend_from_slice(&[Kind::Replaced, Kind::Insert]),
                [true, false] => self.kinds.push(Kind::Delete),
                [false, true] => self.kinds.push(Kind::Insert),
                [false, false] => {}
            }
        }

        let rows = self.chunk.rows..self.kinds.len();
        self.chunk.columns(0);
        write(&mut self.chunk, rows)?;
        self.chunk.rows = self.kinds.len();
        if self.chunk.room() == 0 { self.send() } else { Ok(()) }
    }

    /// Lets a decoder take as many records as it can.
    pub fn fill(&mut self, decoder: &mut dyn Decoder, records: &mut Rows<'_>) -> Result<()> {
        loop {
            decoder.fill(records, &mut self.chunk);
            self.kinds.resize(self.chunk.rows, Kind::Insert);
            if self.chunk.room() > 0 {
                return Ok(());
            }
            self.send()?;
        }
    }

    pub(super) fn send(&mut self) -> Result<()> {
        if self.kinds.is_empty() {
            return Ok(());
        }
        let columns = self.chunk.finish()?;
        self.positions.extend(self.positions.len()..self.kinds.len());
        let chunk = Chunk::new(&columns, &self.positions[..self.kinds.len()]);
        let sent = self.receivers.receive(Changes { chunk, kinds: &self.kinds });
        self.kinds.clear();
        sent
    }

    pub(super) fn end(&mut self, end: End) {
        self.receivers.end(end);
    }

    pub fn end_call(&mut self) -> Result<()> {
        self.send()?;
        self.end(End::OfCall);
        Ok(())
    }

    pub fn begin_previews(&mut self) {
        self.end(End::BeforePreviews);
    }

    pub fn end_input(&mut self) {
        self.end(End::OfInput);
    }
}
