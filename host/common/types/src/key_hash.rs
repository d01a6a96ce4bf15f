//! Hashes a key that lies within a larger buffer, such as a batch.
//!
//! It is `xxh3_64`, which uses different algorithms for different lengths. A processor cannot predict the length of the
//! next key, and a misprediction costs more than the hash. Most keys have 4 to 16 bytes. For these keys, both
//! algorithms run and one result is selected.
//!
//! Source: `XXH3_len_4to8_64b` and `XXH3_len_9to16_64b` of <https://github.com/Cyan4973/xxHash>, with seed 0.

use std::hint::select_unpredictable;
use std::ops::RangeInclusive;

use xxhash_rust::xxh3::xxh3_64;

/// The key lengths that are hashed without a branch.
const SHORT: RangeInclusive<usize> = 4..=16;

// The parts of the algorithm's secret that both variants use, with their words combined in advance.
const SECRET_TO_8: u64 = 0xc73a_b174_c5ec_d5a2;
const SECRET_TO_16: [u64; 2] = [0x6782_737b_ea42_39b9, 0xaf56_bc3b_0996_523a];

const PRIME_TO_8: u64 = 0x9fb2_1c65_1e98_df25;
const PRIME_TO_16: u64 = 0x1656_6791_9e37_79f9;

/// Returns the `xxh3_64` of `bytes[at..at + len]`.
///
/// # Panics
/// If the range is out of bounds.
#[inline]
pub(crate) fn hash_amid(bytes: &[u8], at: usize, len: usize) -> u64 {
    short_hash_amid(bytes, at, len).unwrap_or_else(|| xxh3_64(&bytes[at..at + len]))
}

/// Hashes a key of 4 to 16 bytes. Reads the eight bytes from the key's start and the eight bytes up to its end. Returns
/// `None` for other lengths, or if a read would leave `bytes`.
#[inline(always)]
fn short_hash_amid(bytes: &[u8], at: usize, len: usize) -> Option<u64> {
    if !SHORT.contains(&len) {
        return None;
    }
    let word = |at: usize| bytes.get(at..)?.first_chunk().copied().map(u64::from_le_bytes);
    let first = word(at)?;
    let last = word((at + len).checked_sub(8)?)?;
    Some(select_unpredictable(len > 8, to_16(first, last, len as u64), to_8(first, last, len as u64)))
}

/// Returns the hash of 4 to 8 bytes. `first` begins with the key's first four bytes, and `last` ends with its last
/// four.
#[inline(always)]
fn to_8(first: u64, last: u64, len: u64) -> u64 {
    let mixed = (first << 32 | last >> 32) ^ SECRET_TO_8;
    let mixed = (mixed ^ mixed.rotate_left(49) ^ mixed.rotate_left(24)).wrapping_mul(PRIME_TO_8);
    let mixed = (mixed ^ (mixed >> 35).wrapping_add(len)).wrapping_mul(PRIME_TO_8);
    mixed ^ mixed >> 28
}

/// Returns the hash of 9 to 16 bytes.
#[inline(always)]
fn to_16(first: u64, last: u64, len: u64) -> u64 {
    let first = first ^ SECRET_TO_16[0];
    let last = last ^ SECRET_TO_16[1];
    let product = u128::from(first) * u128::from(last);
    let folded = product as u64 ^ (product >> 64) as u64;
    let mixed = len.wrapping_add(first.swap_bytes()).wrapping_add(last).wrapping_add(folded);
    let mixed = (mixed ^ mixed >> 37).wrapping_mul(PRIME_TO_16);
    mixed ^ mixed >> 32
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn it_is_xxh3_wherever_the_key_stands(
            bytes in proptest::collection::vec(any::<u8>(), 0..60),
            at in any::<prop::sample::Index>(),
            len in 0..24_usize,
        ) {
            let at = at.index(bytes.len() + 1);
            let len = len.min(bytes.len() - at);
            prop_assert_eq!(hash_amid(&bytes, at, len), xxh3_64(&bytes[at..at + len]));
        }
    }
}
