//! A Bloom filter of the keys that a cache has evicted. Most keys that a cache lacks are new, and need no read.

/// 1 MiB, which is right about 19 of 20 new keys after a million others. Later it only saves less.
const WORDS: usize = 1 << 17;

#[derive(Default)]
pub(super) struct Filter(Vec<u64>);

/// Returns a word, and three of its bits.
#[inline]
fn bits(hash: u32) -> (usize, u64) {
    let mixed = u64::from(hash).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (hash as usize / 2 % WORDS, 1 << (mixed >> 58) | 1 << (mixed >> 52 & 63) | 1 << (mixed >> 46 & 63))
}

impl Filter {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn insert(&mut self, hash: u32) {
        let (word, bits) = bits(hash);
        self.0.resize(WORDS, 0);
        self.0[word] |= bits;
    }

    /// Returns the word that decides about a hash.
    #[inline(always)]
    pub fn touch(&self, hash: u32) -> u64 {
        self.0.get(bits(hash).0).copied().unwrap_or(0)
    }

    #[inline]
    pub fn may_contain(&self, hash: u32) -> bool {
        let (word, bits) = bits(hash);
        self.0.get(word).is_some_and(|word| word & bits == bits)
    }
}
