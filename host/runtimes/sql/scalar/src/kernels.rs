//! Loops over the words of columns, for the common operators.
//!
//! A kernel is a short cut. It returns `None` for whatever is unusual, and the function's body then computes the chunk, or says
//! what is wrong. `tests/it/extremes.rs` compares both.

use std::ops::Range;

use crate::builder::Builder;
use crate::chunk::Chunk;
use crate::column::{Cell, Column, Tag, spare_words, text_word};
use crate::span::Span;

/// Gets the columns of a call's arguments.
pub type Kernel = Box<dyn Fn(&[Column], Chunk<'_>) -> Option<Column>>;

/// The tags of the first argument, of the last one, and of the result.
pub type Tags = [Tag; 3];

pub const INTS: Tags = [Tag::Int; 3];

/// The rows of one iteration. Each iteration checks whether the guest has to yield, which costs more than most operations, and
/// the host does not unroll the loops of a module as large as this one.
pub const BLOCK_ROWS: usize = 8;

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
    let mut words = spare_words(a.len());
    let (blocks, rest) = words[..a.len()].as_chunks_mut::<BLOCK_ROWS>();
    let (a_blocks, a_rest) = a.as_chunks::<BLOCK_ROWS>();
    let (b_blocks, b_rest) = b.as_chunks::<BLOCK_ROWS>();

    for ((block, &a), &b) in blocks.iter_mut().zip(a_blocks).zip(b_blocks) {
        for (row, word) in block.iter_mut().enumerate() {
            *word = body(a[row], b[row]);
        }
    }
    for ((word, a), b) in rest.iter_mut().zip(a_rest).zip(b_rest) {
        *word = body(*a, *b);
    }
    Some(Column::of_words(tags, words))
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

/// For a function whose result is a part of its only varying argument, or null. The result shares that argument's text.
#[inline(always)]
pub fn on_parts(
    inputs: &[Column],
    chunk: Chunk<'_>,
    part: impl Fn(Span<'_>) -> Option<Range<usize>>,
) -> Option<Column> {
    let [input] = inputs else { return None };
    let ([given, _], mut tags) = operands(inputs, chunk.end(), [Tag::Text; 3])?;
    // The rows that are not selected become empty strings.
    let mut words = vec![0; given.len()];
    for &row in chunk.rows {
        match (tags[row] == Tag::Text).then(|| part(input.text(given[row]))).flatten() {
            Some(part) => words[row] = text_word(given[row] as u32 as usize + part.start, part.len()),
            None => tags[row] = Tag::Null,
        }
    }
    Some(input.with_words(tags, words))
}

/// For a function that maps each byte of strings in ASCII, eight at a time.
#[inline(always)]
pub fn on_ascii(inputs: &[Column], chunk: Chunk<'_>, map: impl Fn(u64) -> u64) -> Option<Column> {
    const BYTES_MAX: usize = 4 * Span::BLOCK_BYTES;
    let input = inputs.first().filter(|input| input.has_only(Tag::Text))?;
    let mut results = Builder::new(chunk.end());
    let mut mapped = [[0; 8]; BYTES_MAX / 8];
    for &row in chunk.rows {
        let Cell::Text(text) = input.cell(row) else { continue };
        for (at, out) in mapped.get_mut(..text.len().div_ceil(8))?.iter_mut().enumerate() {
            let own = !u64::MAX.unbounded_shl(8 * (text.len() - 8 * at) as u32);
            let word = Some(u64::from_le_bytes(text.block(8 * at)) & own).filter(|word| word & bytes(0x80) == 0)?;
            *out = map(word).to_le_bytes();
        }
        results.set_text(row, Span::new(mapped.as_flattened(), text.len()));
    }
    results.finish(chunk.end()).ok()
}

/// Returns a word with this value in each byte.
#[inline(always)]
pub const fn bytes(byte: u8) -> u64 {
    u64::from_le_bytes([byte; 8])
}
