//! The random numbers and words of one event, by SplitMix64.

use std::ops::Range;

use sql_scalar::Text;

/// The length of the texts from which strings are cut.
const TEXT_BYTES: i64 = 1 << 16;

pub(super) struct Random(u64);

impl Random {
    pub(super) fn new(seed: i64) -> Self {
        Self(seed as u64)
    }

    /// The bound must be less than 2^31.
    #[inline(always)]
    pub(super) fn below(&mut self, bound: i64) -> i64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((mixed >> 32) as i64 * bound) >> 32
    }

    #[inline(always)]
    pub(super) fn pick<'a, T>(&mut self, items: &'a [T]) -> &'a T {
        &items[self.below(items.len() as i64) as usize]
    }

    /// Returns letters of which every thirteenth is the separator, on average.
    pub(super) fn letters(&mut self, separator: Option<char>) -> Text {
        let letter = |_| match separator {
            Some(separator) if self.below(13) == 0 => separator,
            _ => char::from(b'a' + self.below(26) as u8),
        };
        (0..TEXT_BYTES).map(letter).collect::<String>().into()
    }

    /// Returns a piece of such letters, with a length from `least` to below `bound`.
    #[inline(always)]
    pub(super) fn piece(&mut self, least: i64, bound: i64) -> Range<usize> {
        let length = least + self.below(bound - least);
        let start = self.below(TEXT_BYTES - length);
        start as usize..(start + length) as usize
    }
}
