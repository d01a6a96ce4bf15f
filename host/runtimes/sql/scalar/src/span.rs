//! Bytes that know what follows them, so that they can be read a whole block at a time.

use std::borrow::Cow;

use crate::value::Text;

#[derive(Clone, Copy)]
pub struct Span<'a> {
    onwards: &'a [u8],
    len: usize,
}

impl<'a> Span<'a> {
    /// A span of up to this length is copied as one block, if that many bytes are there.
    pub const BLOCK_BYTES: usize = 32;

    /// Returns the first `len` bytes of `onwards`.
    #[inline(always)]
    pub fn new(onwards: &'a [u8], len: usize) -> Self {
        Self { onwards, len }
    }

    #[inline(always)]
    pub fn of(bytes: &'a [u8]) -> Self {
        Self::new(bytes, bytes.len())
    }

    /// Returns a string, which is followed by the rest of the memory that it shares.
    #[inline(always)]
    pub fn of_text(text: &'a Text) -> Self {
        Self::new(&text.parent().as_bytes()[text.range().start..], text.len())
    }

    #[inline(always)]
    pub fn len(self) -> usize {
        self.len
    }

    #[inline(always)]
    pub fn is_empty(self) -> bool {
        self.len == 0
    }

    #[inline(always)]
    pub fn bytes(self) -> &'a [u8] {
        &self.onwards[..self.len]
    }

    #[inline(always)]
    pub fn part(self, start: usize, end: usize) -> Self {
        Self::new(&self.onwards[start..], end - start)
    }

    /// Returns the bytes at a position. Those beyond the span's end mean nothing.
    #[inline(always)]
    pub fn block<const N: usize>(self, at: usize) -> [u8; N] {
        let block = self.onwards.get(at..at.wrapping_add(N)).and_then(<[u8]>::first_chunk);
        if let Some(block) = block { *block } else { padded(self.onwards, at) }
    }

    /// Returns the span's bytes and `count` more, which mean nothing. It copies only if fewer follow the span.
    #[inline(always)]
    pub fn with_padding(self, count: usize) -> Cow<'a, [u8]> {
        match self.onwards.get(..self.len + count) {
            Some(bytes) => Cow::Borrowed(bytes),
            None => Cow::Owned([self.bytes(), &vec![0; count]].concat()),
        }
    }

    #[inline(always)]
    pub fn append_to(self, out: &mut Vec<u8>) {
        match self.onwards.first_chunk::<{ Span::BLOCK_BYTES }>() {
            Some(block) if self.len <= Self::BLOCK_BYTES => {
                let end = out.len() + self.len;
                out.extend_from_slice(block);
                out.truncate(end);
            }
            _ => append(out, self.bytes()),
        }
    }
}

#[inline(never)]
fn append(out: &mut Vec<u8>, bytes: &[u8]) {
    millrace::raw::append(out, bytes);
}

#[cold]
fn padded<const N: usize>(bytes: &[u8], start: usize) -> [u8; N] {
    std::array::from_fn(|at| bytes.get(start + at).copied().unwrap_or(0))
}

impl PartialEq for Span<'_> {
    /// Wasm's `memcmp` is a call that goes byte by byte.
    #[inline(always)]
    fn eq(&self, other: &Self) -> bool {
        let difference = |at: usize| u64::from_le_bytes(self.block(at)) ^ u64::from_le_bytes(other.block(at));
        let whole = self.len & !7;
        self.len == other.len
            && (0..whole).step_by(8).all(|at| difference(at) == 0)
            && difference(whole) & !(u64::MAX << (8 * (self.len - whole))) == 0
    }
}
