//! The values of many rows, in flat arrays. A column is shared, so a filter or a projection copies nothing.
//!
//! Each row has a tag and a word. Mostly all rows that are not null have one tag, and [kernels](crate::kernels) then work on the
//! words alone. A single value that has no word, such as a decimal beyond 64 bits, sends only its chunk the slow way.

use std::cell::RefCell;
use std::rc::Rc;

use arcstr::ArcStr;

use crate::span::Span;
use crate::value::Value;

/// The rows of a full chunk, and one more so that an update stays together.
pub(crate) const CHUNK_ROOM: usize = 513;
const SPARE_MAX: usize = 128;

/// What a row's word is. Each tag is a bit of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Tag {
    Null = 0,
    Bool = 1,
    Int = 2,
    /// A timestamp without a fraction of a millisecond.
    Millis = 4,
    Float = 8,
    /// Where a string begins in the column's text, and in the upper half its length.
    Text = 16,
    /// A row whose fields are in columns of their own.
    Row = 32,
    /// A position among the other values. A long string can be one.
    Other = 64,
}

/// A value that needs no memory of its own.
#[derive(Clone, Copy)]
pub enum Cell<'a> {
    Null,
    Bool(bool),
    Int(i64),
    Millis(i64),
    Float(f64),
    Text(Span<'a>),
    /// Only [`Column::value`] has it.
    Other,
}

pub(crate) struct Arrays {
    pub tags: Vec<Tag>,
    pub words: Vec<i64>,
    pub text: ArcStr,
    pub others: Vec<Value>,
    /// They are null in each row that has another tag than [`Tag::Row`].
    pub fields: Vec<Column>,
}

thread_local! {
    /// The arrays of dropped columns. A builder takes them in exchange for its own, and so copies nothing.
    static SPARE: RefCell<Vec<(Vec<Tag>, Vec<i64>)>> = const { RefCell::new(Vec::new()) };
}

impl Drop for Arrays {
    fn drop(&mut self) {
        if self.words.capacity() == CHUNK_ROOM {
            let arrays = (std::mem::take(&mut self.tags), std::mem::take(&mut self.words));
            _ = SPARE.try_with(|spare| {
                let mut spare = spare.borrow_mut();
                if spare.len() < SPARE_MAX {
                    spare.push(arrays);
                }
            });
        }
    }
}

/// Returns arrays for a whole chunk, whose rows are null.
pub(crate) fn null_arrays() -> (Vec<Tag>, Vec<i64>) {
    let (mut tags, mut words) = SPARE.with_borrow_mut(Vec::pop).unwrap_or_default();
    tags.clear();
    tags.resize(CHUNK_ROOM, Tag::Null);
    words.resize(CHUNK_ROOM, 0);
    (tags, words)
}

/// Returns at least this many words, for the caller to overwrite.
#[inline(never)]
pub(crate) fn spare_words(rows: usize) -> Vec<i64> {
    if !(CHUNK_ROOM / 4..=CHUNK_ROOM).contains(&rows) {
        return vec![0; rows];
    }
    let (_, mut words) = SPARE.with_borrow_mut(Vec::pop).unwrap_or_default();
    words.resize(CHUNK_ROOM, 0);
    words
}

#[derive(Clone)]
pub struct Column {
    arrays: Rc<Arrays>,
    /// The tags that occur.
    tags: u8,
}

#[inline(always)]
pub(crate) fn text_word(start: usize, len: usize) -> i64 {
    (len as i64) << 32 | start as i64
}

impl Column {
    pub(crate) fn new(arrays: Arrays) -> Self {
        Self { tags: arrays.tags.iter().fold(0, |all, tag| all | *tag as u8), arrays: Rc::new(arrays) }
    }

    pub(crate) fn of_words(tags: Vec<Tag>, words: Vec<i64>) -> Self {
        Self::new(Arrays { tags, words, text: ArcStr::new(), others: Vec::new(), fields: Vec::new() })
    }

    /// Returns other parts of this column's text.
    pub(crate) fn with_words(&self, tags: Vec<Tag>, words: Vec<i64>) -> Self {
        Self::new(Arrays { tags, words, text: self.arrays.text.clone(), others: Vec::new(), fields: Vec::new() })
    }

    /// Returns this many copies of the first row, which is not a `ROW`.
    pub(crate) fn repeated(&self, rows: usize) -> Self {
        let Arrays { tags, words, text, others, .. } = &*self.arrays;
        let text = text.clone();
        let others = others.clone();
        Self::new(Arrays { tags: vec![tags[0]; rows], words: vec![words[0]; rows], text, others, fields: Vec::new() })
    }

    /// Returns whether no row has another tag, unless it is null.
    #[inline]
    pub fn has_only(&self, tag: Tag) -> bool {
        self.tags & !(tag as u8) == 0
    }

    /// Returns the rows if all are integers, and none is null.
    pub fn as_ints(&self) -> Option<&[i64]> {
        let has_nulls = || self.tags().iter().fold(Tag::Int as u8, |common, tag| common & *tag as u8) == 0;
        (self.has_only(Tag::Int) && !has_nulls()).then(|| self.words())
    }

    /// Returns whether each row's word is its whole value.
    pub(crate) fn has_only_words(&self) -> bool {
        self.tags < Tag::Text as u8
    }

    #[inline(always)]
    pub fn tags(&self) -> &[Tag] {
        &self.arrays.tags
    }

    #[inline(always)]
    pub fn words(&self) -> &[i64] {
        &self.arrays.words
    }

    #[inline(always)]
    pub fn is_null(&self, row: usize) -> bool {
        self.tags()[row] == Tag::Null
    }

    #[inline(always)]
    pub fn is_true(&self, row: usize) -> bool {
        (self.tags()[row] == Tag::Bool) & (self.words()[row] == 1)
    }

    /// Returns the string that a word of this column stands for.
    #[inline(always)]
    pub fn text(&self, word: i64) -> Span<'_> {
        Span::new(&self.arrays.text.as_bytes()[word as u32 as usize..], (word >> 32) as usize)
    }

    #[inline(always)]
    pub fn cell(&self, row: usize) -> Cell<'_> {
        let word = self.words()[row];
        match self.tags()[row] {
            Tag::Int => Cell::Int(word),
            Tag::Text => Cell::Text(self.text(word)),
            Tag::Millis => Cell::Millis(word),
            Tag::Bool => Cell::Bool(word == 1),
            Tag::Null => Cell::Null,
            Tag::Float => Cell::Float(f64::from_bits(word as u64)),
            Tag::Row | Tag::Other => Cell::Other,
        }
    }

    /// A string shares the column's text, so it must not go into state.
    #[inline(always)]
    pub fn value(&self, row: usize) -> Value {
        if self.tags()[row] == Tag::Int { Value::Int(self.words()[row]) } else { self.any_value(row) }
    }

    #[inline(never)]
    fn any_value(&self, row: usize) -> Value {
        let Arrays { tags, words, text, others, fields } = &*self.arrays;
        let word = words[row];
        match tags[row] {
            Tag::Null => Value::Null,
            Tag::Bool => Value::Bool(word == 1),
            Tag::Int => Value::Int(word),
            Tag::Millis => Value::Timestamp(word, 0),
            Tag::Float => Value::Float(f64::from_bits(word as u64)),
            Tag::Text => {
                let start = word as u32 as usize;
                Value::Str(text.substr(start..start + (word >> 32) as usize))
            }
            Tag::Row => Value::List(fields.iter().map(|field| field.value(row)).collect()),
            Tag::Other => others[word as usize].clone(),
        }
    }

    /// Returns a field of rows, if it has a column.
    pub(crate) fn field(&self, field: usize) -> Option<&Self> {
        self.arrays.fields.get(field).filter(|_| self.has_only(Tag::Row))
    }

    /// Returns whether two rows have the same value, in the order of sorting.
    #[inline(always)]
    pub fn are_equal(&self, one: usize, other: usize) -> bool {
        let words = [one, other].map(|row| self.words()[row]);
        match [one, other].map(|row| self.tags()[row]) {
            [Tag::Int, Tag::Int] | [Tag::Millis, Tag::Millis] => words[0] == words[1],
            [Tag::Text, Tag::Text] => self.text(words[0]) == self.text(words[1]),
            _ => self.have_equal_values(one, other),
        }
    }

    #[inline(never)]
    fn have_equal_values(&self, one: usize, other: usize) -> bool {
        self.value(one) == self.value(other)
    }
}

/// One row of some columns.
#[derive(Clone, Copy)]
pub struct Row<'a> {
    pub columns: &'a [Column],
    pub position: usize,
}

impl<'a> Row<'a> {
    #[inline(always)]
    pub fn cell(self, column: usize) -> Cell<'a> {
        self.columns[column].cell(self.position)
    }

    pub fn value(self, column: usize) -> Value {
        self.columns[column].value(self.position)
    }

    pub fn values(self) -> impl Iterator<Item = Value> + 'a {
        self.columns.iter().map(move |column| column.value(self.position))
    }
}
