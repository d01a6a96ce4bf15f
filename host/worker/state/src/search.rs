//! Searches among sorted keys that are short and seldom in the processor's cache.

use std::cmp::Ordering;
use std::hint::black_box;

/// Size of a line of the processor's cache, in bytes.
const LINE_BYTES: usize = 64;

/// Compares like `Ord`, without the call of `memcmp`, which takes longer than the comparison of most keys.
#[inline(always)]
pub(crate) fn compare(one: &[u8], other: &[u8]) -> Ordering {
    let len = one.len().min(other.len());
    let word = |key: &[u8], at: usize| key[at..].first_chunk().map_or(0, |word| u64::from_be_bytes(*word));
    let words = |at: usize| word(one, at).cmp(&word(other, at));
    let shared = match len {
        0..8 => one[..len]
            .iter()
            .zip(other)
            .map(|(one, other)| one.cmp(other))
            .find(|it| it.is_ne())
            .unwrap_or(Ordering::Equal),
        // These words overlap.
        8..=24 => words(0).then_with(|| words((len - 8).min(8))).then_with(|| words(len - 8)),
        _ => return one.cmp(other),
    };
    shared.then(one.len().cmp(&other.len()))
}

/// Brings items into the processor's cache by reading a part of some. These cache misses overlap, while each one of a
/// binary search waits for the one before.
#[inline(always)]
pub(crate) fn preload<T>(items: &[T], part: impl Fn(&T) -> usize) {
    black_box(items.iter().step_by((LINE_BYTES / size_of::<T>()).max(1)).fold(0, |all, item| all ^ part(item)));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_of_all_lengths_compare_like_slices() {
        let stepped =
            |len, at| (0..len).map(|index| if index < at { 9 } else { 200 * u8::from(index == at) }).collect();
        let keys: Vec<Vec<u8>> = (0..28).flat_map(|len| (0..=len).map(move |at| stepped(len, at))).collect();
        for one in &keys {
            keys.iter().for_each(|other| assert_eq!(compare(one, other), one.cmp(other), "{one:?} {other:?}"));
        }
    }
}
