//! Fills columns. A row is null until it is set.

use std::cell::RefCell;
use std::mem::discriminant;
use std::ops::Range;

use arcstr::ArcStr;
use millrace::raw::allocated_bytes;
use millrace::{Error, Result};

use crate::column::{Arrays, CHUNK_ROOM, Cell, Column, Tag, null_arrays, text_word};
use crate::span::Span;
use crate::utf8;
use crate::value::Value;

/// A longer string that is a value already is shared, not copied.
const COPIED_BYTES_MAX: usize = 4096;
/// The room for text that a builder keeps for its next column.
const KEPT_BYTES_MAX: usize = 128 * 1024;
/// A chunk ends at this number of rows, or when the instance has allocated this many bytes since it began.
const ROWS_MAX: usize = CHUNK_ROOM - 1;
const CHUNK_BYTES_MAX: usize = 1 << 20;
/// The number of constants whose columns are kept for the next chunk.
const CONSTANTS_MAX: usize = 32;

thread_local! {
    static CONSTANTS: RefCell<Vec<(Value, Column)>> = const { RefCell::new(Vec::new()) };
}

impl Column {
    pub fn of(values: &[Value]) -> Self {
        let mut builder = Builder::new(values.len());
        values.iter().enumerate().for_each(|(row, value)| builder.set(row, value));
        builder.finish(values.len()).unwrap_or_else(|_| unreachable!("strings are UTF-8"))
    }

    /// Returns a column with at least this many rows.
    pub(crate) fn constant(value: &Value, rows: usize) -> Self {
        let make = |rows| Self::of(std::slice::from_ref(value)).repeated(rows);
        let is_short = matches!(value, Value::Str(text) if text.len() <= Span::BLOCK_BYTES);
        if !(ROWS_MAX / 4..=CHUNK_ROOM).contains(&rows) || value.owns_memory() && !is_short {
            return make(rows);
        }
        CONSTANTS.with_borrow_mut(|known| {
            let is_it = |other: &Value| discriminant(other) == discriminant(value) && other == value;
            let position = known.iter().position(|(other, _)| is_it(other)).unwrap_or_else(|| {
                known.truncate(CONSTANTS_MAX - 1);
                known.insert(0, (value.clone(), make(CHUNK_ROOM)));
                0
            });
            known[position].1.clone()
        })
    }
}

pub struct Builder {
    tags: Vec<Tag>,
    words: Vec<i64>,
    text: Vec<u8>,
    /// If set, it stands for `text`.
    shared_text: Option<ArcStr>,
    others: Vec<Value>,
    fields: Vec<Self>,
}

impl Builder {
    pub fn new(rows: usize) -> Self {
        Self {
            tags: vec![Tag::Null; rows],
            words: vec![0; rows],
            text: Vec::new(),
            shared_text: None,
            others: Vec::new(),
            fields: Vec::new(),
        }
    }

    /// Sets a row to a word that is its whole value.
    #[inline(always)]
    pub fn set_word(&mut self, row: usize, tag: Tag, word: i64) {
        self.tags[row] = tag;
        self.words[row] = word;
    }

    #[inline(always)]
    pub fn set_int(&mut self, row: usize, number: i64) {
        self.set_word(row, Tag::Int, number);
    }

    /// Makes some rows integers, and returns them for the caller to set.
    #[inline]
    pub fn ints_mut(&mut self, rows: Range<usize>) -> &mut [i64] {
        self.words_mut(rows, Tag::Int)
    }

    /// Gives some rows a tag, and returns their words for the caller to set.
    #[inline]
    pub fn words_mut(&mut self, rows: Range<usize>, tag: Tag) -> &mut [i64] {
        self.tags[rows.clone()].fill(tag);
        &mut self.words[rows]
    }

    /// Sets the rows from `first` on to strings that lie back to back. `bounds` has the start of each, and the last one's end.
    pub fn set_texts(&mut self, first: usize, bounds: &[u32], text: &[u8]) {
        let [start, ends @ .., end] = bounds else { return };
        let count = ends.len() + 1;
        let own_start = self.text.len();
        self.text.extend_from_slice(&text[*start as usize..*end as usize]);

        for (word, pair) in self.words_mut(first..first + count, Tag::Text).iter_mut().zip(bounds.windows(2)) {
            *word = text_word(own_start + (pair[0] - start) as usize, (pair[1] - pair[0]) as usize);
        }
    }

    /// [`Self::finish`] checks that the bytes are UTF-8.
    #[inline(always)]
    pub fn set_text(&mut self, row: usize, text: Span<'_>) {
        self.set_word(row, Tag::Text, text_word(self.text.len(), text.len()));
        text.append_to(&mut self.text);
    }

    /// Makes all strings of the column parts of one text, which [`Self::set_part`] chooses.
    pub fn share_text(&mut self, text: &crate::Text) {
        self.shared_text = Some(text.parent().clone());
    }

    #[inline(always)]
    pub fn set_part(&mut self, row: usize, part: Range<usize>) {
        self.set_word(row, Tag::Text, text_word(part.start, part.end - part.start));
    }

    /// Makes a row a `ROW`, and returns the builders of its fields.
    #[inline(always)]
    pub fn set_fields(&mut self, row: usize, count: usize) -> &mut [Self] {
        self.tags[row] = Tag::Row;
        self.fields(count)
    }

    #[inline(always)]
    pub fn fields(&mut self, count: usize) -> &mut [Self] {
        if self.fields.len() < count {
            add_builders(&mut self.fields, count, self.tags.len());
        }
        &mut self.fields
    }

    pub fn tags(&self) -> &[Tag] {
        &self.tags
    }

    /// Returns a row's value if its tag is [`Tag::Other`].
    pub fn other(&self, row: usize) -> Option<&Value> {
        (self.tags[row] == Tag::Other).then(|| &self.others[self.words[row] as usize])
    }

    /// Makes a row null again.
    #[inline(always)]
    pub fn clear(&mut self, row: usize) {
        if std::mem::replace(&mut self.tags[row], Tag::Null) == Tag::Row {
            self.clear_fields(row);
        }
    }

    #[inline(never)]
    fn clear_fields(&mut self, row: usize) {
        self.fields.iter_mut().for_each(|field| field.clear(row));
    }

    #[inline(always)]
    pub fn set(&mut self, row: usize, value: &Value) {
        match value {
            Value::Int(number) => self.set_int(row, *number),
            Value::Timestamp(millis, 0) => self.set_word(row, Tag::Millis, *millis),
            Value::Bool(truth) => self.set_word(row, Tag::Bool, (*truth).into()),
            _ => self.set_any(row, value),
        }
    }

    #[inline(never)]
    fn set_any(&mut self, row: usize, value: &Value) {
        match value {
            Value::Null => self.tags[row] = Tag::Null,
            Value::Float(number) => self.set_word(row, Tag::Float, number.to_bits() as i64),
            Value::Str(text) if text.len() <= COPIED_BYTES_MAX => self.set_text(row, Span::of_text(text)),
            _ => {
                self.set_word(row, Tag::Other, self.others.len() as i64);
                self.others.push(value.clone());
            }
        }
    }

    /// Gives a row the value of an earlier one, which is not a `ROW`.
    #[inline(always)]
    pub fn repeat(&mut self, earlier: usize, row: usize) {
        self.set_word(row, self.tags[earlier], self.words[earlier]);
    }

    /// Copies rows of a column to the same rows of this one.
    pub(crate) fn copy(&mut self, from: &Column, rows: &[usize]) {
        if from.has_only_words() {
            let tags = from.tags();
            let words = from.words();
            return rows.iter().for_each(|&row| self.set_word(row, tags[row], words[row]));
        }
        for &row in rows {
            match from.cell(row) {
                Cell::Text(text) if text.len() <= COPIED_BYTES_MAX => self.set_text(row, text),
                _ => self.set(row, &from.value(row)),
            }
        }
    }

    /// Returns the first rows, and makes all rows null again. Fails if a string is not UTF-8.
    pub fn finish(&mut self, rows: usize) -> Result<Column> {
        let text = match &self.shared_text {
            Some(shared) => shared.clone(),
            None if self.text.is_empty() => ArcStr::new(),
            None => {
                self.text.extend_from_slice(&[0; Span::BLOCK_BYTES]);
                let damaged = || Error::msg("a string is damaged; restore the job from an earlier savepoint");
                utf8(&self.text).ok_or_else(damaged)?.into()
            }
        };
        let (tags, words) = self.take_arrays(rows);
        let arrays = Arrays {
            tags,
            words,
            text,
            others: std::mem::take(&mut self.others),
            fields: self.fields.iter_mut().map(|field| field.finish(rows)).collect::<Result<_>>()?,
        };
        self.text.clear();
        self.text.shrink_to(KEPT_BYTES_MAX);
        Ok(Column::new(arrays))
    }

    fn take_arrays(&mut self, rows: usize) -> (Vec<Tag>, Vec<i64>) {
        if self.tags.len() == CHUNK_ROOM && rows >= ROWS_MAX / 4 {
            let (mut tags, mut words) = null_arrays();
            std::mem::swap(&mut self.tags, &mut tags);
            std::mem::swap(&mut self.words, &mut words);
            tags.truncate(rows);
            return (tags, words);
        }
        let copies = (self.tags[..rows].to_vec(), self.words[..rows].to_vec());
        self.tags[..rows].fill(Tag::Null);
        copies
    }
}

#[cold]
fn add_builders(builders: &mut Vec<Builder>, count: usize, rows: usize) {
    builders.resize_with(count, || Builder::new(rows));
}

/// Fills all columns of a chunk, row by row.
#[derive(Default)]
pub struct ChunkBuilder {
    columns: Vec<Builder>,
    /// The number of complete rows, and the position of the next one.
    pub rows: usize,
    allocated_bytes_max: usize,
}

impl ChunkBuilder {
    /// Returns at least this many columns.
    #[inline(always)]
    pub fn columns(&mut self, count: usize) -> &mut [Builder] {
        if self.columns.len() < count {
            add_builders(&mut self.columns, count, CHUNK_ROOM);
        }
        if self.rows == 0 {
            self.allocated_bytes_max = allocated_bytes() + CHUNK_BYTES_MAX;
        }
        &mut self.columns
    }

    /// Returns a column, for a row that [`Self::columns`] has begun.
    #[inline(always)]
    pub fn column(&mut self, position: usize) -> &mut Builder {
        if self.columns.len() <= position {
            add_builders(&mut self.columns, position + 1, CHUNK_ROOM);
        }
        &mut self.columns[position]
    }

    /// Returns how many more rows the chunk takes.
    #[inline(always)]
    pub fn room(&self) -> usize {
        let is_large = self.rows > 0 && !self.columns.is_empty() && allocated_bytes() > self.allocated_bytes_max;
        if is_large { 0 } else { ROWS_MAX.saturating_sub(self.rows) }
    }

    /// Drops what was set in the next row.
    pub fn abandon_row(&mut self) {
        self.columns.iter_mut().for_each(|column| column.clear(self.rows));
    }

    pub fn finish(&mut self) -> Result<Vec<Column>> {
        let rows = std::mem::take(&mut self.rows);
        self.columns.iter_mut().map(|column| column.finish(rows)).collect()
    }
}
