//! Sorts changes by key, and keeps the last change of each key.
//!
//! State keys have many bytes in common: their length, the upper bytes of numbers, most of a timer's timestamp. So each
//! entry is represented by one word, which holds the first bytes in which keys differ and the entry's position. Words
//! are sorted without branches or memory accesses. Only entries whose words have the same bytes are compared by key.

use millrace_types::key_word;

use crate::segment::Entry;

/// The search for differing bytes covers at most this many words at the start of each key.
const WORDS_MAX: usize = 6;

/// Returns the last change of each key, in the order of the keys. `entries` are in the order in which they were made.
pub(super) fn latest_by_key<'a>(entries: &[Entry<'a>]) -> Vec<Entry<'a>> {
    let position_bits = usize::BITS - entries.len().leading_zeros();
    let shifts = (position_bits.div_ceil(8)..8).rev().map(|byte| 8 * byte);
    let places: Vec<_> = shifts.zip(differing_offsets(entries)).collect();
    let word = |(position, entry): (u64, &Entry<'_>)| {
        let key = entry.key();
        places
            .iter()
            .fold(position, |word, (shift, offset)| word | u64::from(key.get(*offset).copied().unwrap_or(0)) << shift)
    };
    let mut words: Vec<u64> = (0..).zip(entries).map(word).collect();
    words.sort_unstable();

    let entry = |word: &u64| entries[(word & !(u64::MAX << position_bits)) as usize];
    let mut latest = Vec::with_capacity(entries.len());
    for similar in words.chunk_by_mut(|one, other| (one ^ other) >> position_bits == 0) {
        if let [only] = similar {
            latest.push(entry(only));
            continue;
        }
        // The sort is stable, so the changes of a key stay in order.
        similar.sort_by_key(|word| entry(word).key());
        let keys = similar.chunk_by(|one, other| entry(one).key() == entry(other).key());
        latest.extend(keys.filter_map(<[u64]>::last).map(entry));
    }
    latest
}

/// Returns the first offsets at which keys differ, in order. Bytes after the end of a key count as zeros.
fn differing_offsets(entries: &[Entry<'_>]) -> impl Iterator<Item = usize> {
    let longest = entries.iter().map(|entry| entry.key().len()).max().unwrap_or(0);
    (0..longest).step_by(8).take(WORDS_MAX).flat_map(move |at| {
        let mut words = entries.iter().map(|entry| key_word(entry.key(), at));
        let first = words.next().unwrap_or(0);
        let differences = words.fold(0, |differences, word| differences | (word ^ first));
        (at..).zip(differences.to_be_bytes()).filter(|(_, bits)| *bits != 0).map(|(offset, _)| offset)
    })
}
