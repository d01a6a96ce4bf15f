//! Loops over the words of columns, for the common operators.
//!
//! A kernel is a short cut. It returns `None` for whatever is unusual, and the function's body then computes the chunk, or says
//! what is wrong. `tests/it/extremes.rs` compares both.

use crate::chunk::Chunk;
use crate::column::{Column, Tag};

/// Gets the columns of a call's arguments.
pub type Kernel = Box<dyn Fn(&[Column], Chunk<'_>) -> Option<Column>>;

/// The tags of the first argument, of the last one, and of the result.
pub type Tags = [Tag; 3];

pub const INTS: Tags = [Tag::Int; 3];

#[inline(always)]
pub fn float(word: i64) -> f64 {
    f64::from_bits(word as u64)
}

#[inline(always)]
pub fn float_word(number: f64) -> i64 {
    number.to_bits() as i64
}

/// Returns the first and the last argument, and the tags of a result that is null if one of them is.
#[inline(never)]
fn operands(inputs: &[Column], rows: usize, [first, last, result]: Tags) -> Option<([&[i64]; 2], Vec<Tag>)> {
    let a = inputs.first().filter(|column| column.has_only(first))?;
    let b = inputs.last().filter(|column| column.has_only(last))?;
    let tag = |(a, b): (&Tag, &Tag)| if (*a == Tag::Null) | (*b == Tag::Null) { Tag::Null } else { result };
    Some(([&a.words()[..rows], &b.words()[..rows]], a.tags()[..rows].iter().zip(b.tags()).map(tag).collect()))
}

/// For a cheap operation that takes any words. It runs on the rows that are not selected too, with vector instructions.
#[inline(always)]
pub fn on_all_rows(inputs: &[Column], chunk: Chunk<'_>, tags: Tags, body: impl Fn(i64, i64) -> i64) -> Option<Column> {
    let ([a, b], tags) = operands(inputs, chunk.end(), tags)?;
    Some(Column::of_words(tags, a.iter().zip(b).map(|(a, b)| body(*a, *b)).collect()))
}

#[inline(always)]
pub fn on_selected_rows(
    inputs: &[Column],
    chunk: Chunk<'_>,
    tags: Tags,
    mut body: impl FnMut(i64, i64) -> Option<i64>,
) -> Option<Column> {
    let ([a, b], tags) = operands(inputs, chunk.end(), tags)?;
    let mut words = vec![0; a.len()];
    for &row in chunk.rows {
        if tags[row] != Tag::Null {
            words[row] = body(a[row], b[row])?;
        }
    }
    Some(Column::of_words(tags, words))
}

/// For a test that gets a row's tag and word, and is never null.
#[inline(always)]
pub fn test_all_rows(input: &Column, chunk: Chunk<'_>, test: impl Fn(Tag, i64) -> bool) -> Column {
    let rows = input.tags()[..chunk.end()].iter().zip(input.words());
    Column::of_words(vec![Tag::Bool; chunk.end()], rows.map(|(tag, word)| test(*tag, *word).into()).collect())
}
