//! Keys packed into words, and a fast hash for in-memory tables. The host assigns key groups with its own hash.

use std::hash::{Hash, Hasher};

use crate::batch::{Words, pack_front, packed_count, short_word};

const MULTIPLIER: u64 = 0x9E37_79B9_7F4A_7C15;
/// Replaces the length byte if a key is too long to pack.
const LONG: u64 = 0xff << 56;

/// A short key as words, or a stand-in for a longer one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Packed(Words);

impl Packed {
    /// Packs a key. Equal words imply equal keys only for short keys. Long keys also need a byte comparison.
    #[inline]
    pub fn new(key: &[u8]) -> Self {
        Self::front(key.len(), key)
    }

    /// Packs the first `length` bytes as a key. Readable bytes after the key make packing cheaper.
    #[inline(always)]
    pub fn front(length: usize, from_key_on: &[u8]) -> Self {
        Self(match pack_front(from_key_on, length) {
            Some(words) => words,
            None => pack_long(from_key_on.get(..length).unwrap_or(from_key_on)),
        })
    }

    /// Returns the words of a key that is not long.
    #[inline]
    pub fn words(&self) -> &Words {
        &self.0
    }

    /// Returns whether both are the same short key, without branches.
    #[inline(always)]
    pub fn is_short_key(&self, other: &Self) -> bool {
        let ([a, b, c], [x, y, z]) = (self.0, other.0);
        (a ^ x) | (b ^ y) | (c ^ z) == 0 && c != LONG
    }

    /// Returns whether the key is too long to pack.
    #[inline]
    pub fn is_long(self) -> bool {
        self.0[2] == LONG
    }

    /// Returns the length of the key, in bytes.
    #[inline]
    pub fn key_len(self) -> usize {
        if self.is_long() { self.0[1] as usize } else { packed_count(&self.0) }
    }

    /// Calls a function with the bytes of a key that is not long.
    #[inline]
    pub fn with_bytes<R>(self, look: impl FnOnce(&[u8]) -> R) -> R {
        let mut bytes = [0; 24];
        for (place, word) in bytes.as_chunks_mut::<8>().0.iter_mut().zip(self.0) {
            *place = word.to_le_bytes();
        }
        look(bytes.get(..packed_count(&self.0)).unwrap_or_default())
    }

    /// Returns the hash of the key.
    #[inline]
    pub fn hash(self) -> u64 {
        self.hash_of(0)
    }

    /// Hashes the key together with a table number, because many tables may contain the same key.
    #[inline]
    pub fn hash_of(self, table: u32) -> u64 {
        let [a, b, c] = self.0;
        // The three multiplications are independent, so the processor can overlap them.
        let hash = (a ^ u64::from(table).wrapping_mul(MULTIPLIER)).wrapping_mul(MULTIPLIER)
            ^ b.wrapping_mul(0xBF58_476D_1CE4_E5B9).rotate_left(21)
            ^ c.wrapping_mul(0x94D0_49BB_1331_11EB).rotate_left(42);
        // The index uses the upper half, which has to depend on all bits.
        (hash ^ hash >> 32).wrapping_mul(MULTIPLIER)
    }
}

/// Returns a hash whose upper bits suit a cache. It is too weak for a table, where collisions add up.
#[inline]
pub(crate) fn hash_value(value: &impl Hash) -> u64 {
    let mut hasher = WordHasher(0);
    value.hash(&mut hasher);
    hasher.finish()
}

struct WordHasher(u64);

impl Hasher for WordHasher {
    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        self.0 = mix(self.0, if bytes.len() <= 8 { short_word(bytes) } else { hash_bytes(bytes) });
    }

    #[inline]
    fn finish(&self) -> u64 {
        self.0
    }
}

#[inline]
fn mix(hash: u64, word: u64) -> u64 {
    (hash.rotate_left(5) ^ word).wrapping_mul(MULTIPLIER)
}

/// Returns the stand-in for a key that is too long to pack.
#[cold]
#[inline(never)]
fn pack_long(key: &[u8]) -> Words {
    [hash_bytes(key), key.len() as u64, LONG]
}

#[inline]
fn hash_bytes(bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks::<8>();
    let mut hash = bytes.len() as u64;
    for word in words {
        hash = mix(hash, u64::from_le_bytes(*word));
    }
    mix(hash, short_word(rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_that_differ_have_different_words() {
        let bytes = [7u8; 40];
        let mut packed: Vec<Packed> = (0..24).map(|length| Packed::new(&bytes[..length])).collect();
        for length in [1, 8, 9, 16, 17, 23] {
            for at in 0..length {
                let mut other = bytes[..length].to_vec();
                other[at] = 8;
                packed.push(Packed::new(&other));
            }
        }
        packed[15].with_bytes(|unpacked| assert_eq!(unpacked, &bytes[..15]));
        packed[23].with_bytes(|unpacked| assert_eq!(unpacked, &bytes[..23]));
        for (index, one) in packed.iter().enumerate() {
            assert!(!one.is_long() && !packed[..index].contains(one));
        }
        assert!(Packed::new(&bytes[..24]).is_long() && Packed::new(&bytes).is_long());
        assert_ne!(Packed::new(&bytes[..24]).hash(), Packed::new(&bytes[..25]).hash());
    }
}
