//! Sorts lists of slots.

/// Sorts slots and removes duplicates. Operators visit slots in this order, since their data is laid out in it.
pub(crate) fn sort_and_dedup(slots: &mut Vec<u32>) {
    // An upper bound is enough, and cheaper than the maximum.
    let words = slots.iter().fold(0, |bits, slot| bits | slot) as usize / 64 + 1;
    if words > slots.len() {
        slots.sort_unstable();
        slots.dedup();
        return;
    }
    // When a window ends, the list has a large part of all slots. A bit set then sorts it in linear time.
    let mut set = vec![0_u64; words];
    slots.drain(..).for_each(|slot| set[slot as usize / 64] |= 1 << (slot % 64));
    for (first, mut bits) in (0..).step_by(64).zip(set) {
        slots.extend((0..bits.count_ones()).map(|_| {
            let slot = first + bits.trailing_zeros();
            bits &= bits - 1;
            slot
        }));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn all_lists_are_sorted(mut slots in prop_oneof![vec(0..300_u32, 0..400), vec(any::<u32>(), 0..9)]) {
            let expected = Vec::from_iter(BTreeSet::from_iter(slots.clone()));
            sort_and_dedup(&mut slots);
            prop_assert_eq!(slots, expected);
        }
    }
}
