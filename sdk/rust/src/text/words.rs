//! The words of a text.
//!
//! The iterator builds a white-space bit mask for 64 bytes at a time. A word then costs a few instructions, whatever
//! its length. A loop over the word's bytes would end in an unpredictable branch.

use super::Text;
use crate::batch::{Vector, pack_front, short_word};

/// Number of bytes scanned for white space at once: one per bit of the mask.
const BLOCK_BYTES: usize = 64;

/// The words of a text, in order.
#[derive(Debug, Clone)]
pub(super) struct Words<'a> {
    text: &'a str,
    /// The text's bytes, followed by any readable padding.
    bytes: &'a [u8],
    /// The offset of the current block.
    block: usize,
    /// A mask of the block's white space and of positions past the text's end. Bit 0 is the block's first byte.
    spaces: u64,
    /// A mask of the block's non-space bytes that the iterator has not returned yet.
    letters: u64,
}

impl<'a> Words<'a> {
    #[inline]
    pub fn new(text: &'a Text) -> Self {
        let spaces = spaces(text.with_spare(), text.len());
        Self { text, bytes: text.with_spare(), block: 0, spaces, letters: !spaces }
    }

    /// Advances to the next block. Returns whether there is one.
    #[inline(always)]
    fn advance(&mut self) -> bool {
        let next = self.block + BLOCK_BYTES;
        if next >= self.text.len() {
            self.letters = 0;
            return false;
        }
        self.block = next;
        self.spaces = spaces(&self.bytes[next..], self.text.len() - next);
        self.letters = !self.spaces;
        true
    }

    /// Returns the end of a word that reaches the end of the block.
    #[inline(always)]
    fn end_in_later_block(&mut self) -> usize {
        while self.advance() {
            if self.spaces != 0 {
                let end = self.spaces.trailing_zeros();
                self.letters &= u64::MAX << end;
                return self.block + end as usize;
            }
        }
        self.text.len()
    }
}

impl Iterator for Words<'_> {
    type Item = Text;

    #[inline]
    fn next(&mut self) -> Option<Text> {
        while self.letters == 0 {
            if !self.advance() {
                return None;
            }
        }
        let first = self.letters.trailing_zeros();
        let start = self.block + first as usize;
        let spaces = self.spaces & u64::MAX << first;
        let end = if spaces == 0 {
            self.end_in_later_block()
        } else {
            let end = spaces.trailing_zeros();
            self.letters &= u64::MAX << end;
            self.block + end as usize
        };
        // Splitting UTF-8 at ASCII white space yields valid UTF-8.
        Some(match pack_front(self.bytes.get(start..)?, end - start) {
            Some(words) => Text::short(words),
            None => Text::long(self.text.get(start..end)?),
        })
    }
}

/// Returns a bit mask of the first 64 bytes that marks white space and positions past the end. `readable` holds the
/// text's `length` bytes, followed by any readable padding.
#[inline(never)]
fn spaces(readable: &[u8], length: usize) -> u64 {
    let part = |at: usize| {
        let rest = readable.get(at..).unwrap_or_default();
        let found = match rest.first_chunk() {
            Some(bytes) => Vector::load(bytes).white_space(),
            None if at < length => spaces_of_few(rest),
            None => 0,
        };
        u64::from(found) << at
    };
    let missing = if length < BLOCK_BYTES { u64::MAX << length } else { 0 };
    part(0) | part(16) | part(32) | part(48) | missing
}

/// Returns the white-space mask when fewer than 16 bytes are readable.
#[inline(never)]
fn spaces_of_few(bytes: &[u8]) -> u16 {
    let words = u128::from(short_word(bytes)) | u128::from(short_word(bytes.get(8..).unwrap_or_default())) << 64;
    Vector::load(&words.to_le_bytes()).white_space()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_what_white_space_parts() {
        let pieces =
            ["", " ", "a", "word", "\t", "\n ", "東京", "\u{1}", "\x0c\r", "  ", "seventeen-letters", "\u{a0}"];
        let long = "a word that is longer than a block of sixty-four bytes".replace(' ', "_") + "_and_some_more";
        let mut random = 1u64;
        for _ in 0..20_000 {
            let mut text = String::new();
            let mut next = || {
                random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
                (random >> 33) as usize
            };
            for _ in 0..next() % 40 {
                match next() % 16 {
                    0 => text.push_str(&long),
                    1..6 => text.push(' '),
                    _ => text.push_str(pieces[next() % pieces.len()]),
                }
            }
            let found: Vec<String> = Words::new(&Text::from(text.as_str())).map(String::from).collect();
            assert_eq!(found, text.split_ascii_whitespace().collect::<Vec<_>>(), "{text:?}");
        }
    }
}
