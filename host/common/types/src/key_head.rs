//! The first bytes of a key as a number, which orders most keys without a comparison of their bytes.

/// Returns the first bytes of a key as a number. If two such numbers differ, they sort like their keys. If they are
/// equal, compare the full keys.
#[inline]
pub fn key_head(key: &[u8]) -> u128 {
    u128::from(key_word(key, 0)) << 64 | u128::from(key_word(key, 8))
}

/// Returns the eight key bytes at offset `at` as a big-endian number, padded with zeros after the key's end.
#[inline(always)]
pub fn key_word(key: &[u8], at: usize) -> u64 {
    let rest = key.get(at..).unwrap_or_default();
    // Reads whole words where it can: a copy of a variable length is a function call.
    match (rest.first_chunk(), key.last_chunk()) {
        (Some(word), _) => u64::from_be_bytes(*word),
        (None, Some(last)) => u64::from_be_bytes(*last).unbounded_shl(64 - 8 * rest.len() as u32),
        (None, None) => rest.iter().rev().fold(0, |word, byte| word >> 8 | u64::from(*byte) << 56),
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn words_are_padded_with_zeros(key in vec(any::<u8>(), 0..20), at in 0..24_usize) {
            let expected = std::array::from_fn(|index| key.get(at + index).copied().unwrap_or(0));
            prop_assert_eq!(key_word(&key, at), u64::from_be_bytes(expected));
        }

        #[test]
        fn heads_are_in_the_order_of_their_keys(a in vec(0u8..3, 0..20), b in vec(0u8..3, 0..20)) {
            let heads = key_head(&a).cmp(&key_head(&b));
            prop_assert!(heads.is_eq() || heads == a.cmp(&b));
        }
    }
}
