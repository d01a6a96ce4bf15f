//! Hashes and compares short keys by words. Wasm's `memcmp` is a call that goes byte by byte.

use std::cmp::Ordering;

/// Returns a word that tells apart all keys of one length below eight, or else the last eight bytes.
#[inline(always)]
fn last_word(key: &[u8]) -> u64 {
    if let Some(last) = key.last_chunk() {
        u64::from_le_bytes(*last)
    } else if let (Some(first), Some(last)) = (key.first_chunk(), key.last_chunk()) {
        u64::from(u32::from_le_bytes(*first)) << 32 | u64::from(u32::from_le_bytes(*last))
    } else {
        key.iter().fold(0, |word, byte| word << 8 | u64::from(*byte))
    }
}

#[inline(always)]
fn words(key: &[u8]) -> impl Iterator<Item = u64> {
    key.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word))
}

#[inline(always)]
pub(crate) fn hash(seed: u64, key: &[u8]) -> u64 {
    let mix = |hash: u64, word: u64| {
        let product = (hash ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        product ^ product >> 32
    };
    if key.is_empty() { seed } else { mix(words(key).fold(mix(seed, last_word(key)), mix), key.len() as u64) }
}

/// Spreads a hash over all bits, since `hashbrown` uses the upper ones too.
#[inline(always)]
pub(crate) fn wide(hash: u32) -> u64 {
    u64::from(hash) << 32 | u64::from(hash)
}

#[inline(always)]
pub(crate) fn are_equal(a: &[u8], b: &[u8]) -> bool {
    a.len() == b.len()
        && last_word(a) == last_word(b)
        && (a.len() <= size_of::<u64>() || words(a).zip(words(b)).all(|(a, b)| a == b))
}

#[inline(always)]
pub(crate) fn compare(a: &[u8], b: &[u8]) -> Ordering {
    match (a.first_chunk(), b.first_chunk()) {
        (Some(one), Some(other)) if one != other => order_of(u64::from_le_bytes(*one), u64::from_le_bytes(*other)),
        (Some(_), Some(_)) => compare_long(a, b),
        _ => a.cmp(b),
    }
}

/// Compares two different words by their bytes.
#[inline(always)]
fn order_of(one: u64, other: u64) -> Ordering {
    let shift = (one ^ other).trailing_zeros() & !7;
    ((one >> shift) as u8).cmp(&((other >> shift) as u8))
}

#[inline]
fn compare_long(a: &[u8], b: &[u8]) -> Ordering {
    let shared = a.len().min(b.len());
    let differing = words(a).zip(words(b)).find(|(a, b)| a != b);
    let (one, other) = differing.unwrap_or_else(|| (last_word(&a[..shared]), last_word(&b[..shared])));
    if one == other { a.len().cmp(&b.len()) } else { order_of(one, other) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_of_all_lengths_compare_like_slices() {
        let key = |length, at, byte| (0..length).map(|index| if index == at { byte } else { 9 }).collect::<Vec<u8>>();
        let keys: Vec<_> = (0..26)
            .flat_map(|length| (0..=length).flat_map(move |at| [0, 200].map(|byte| key(length, at, byte))))
            .collect();
        for a in &keys {
            for b in &keys {
                assert_eq!(
                    (compare(a, b), are_equal(a, b), hash(1, a) == hash(1, b)),
                    (a.cmp(b), a == b, a == b),
                    "{a:?} {b:?}"
                );
            }
        }
    }
}
