//! Finds the slot of a key by its hash: open addressing with linear probing.
//!
//! With many keys, cache misses dominate look-ups. So an entry is a single word, with enough of the hash to rule out
//! most other keys without reading them. Callers can also prefetch the home buckets of many hashes.

/// Holds the upper half of the hash, and the slot plus one. 0 marks an empty bucket.
type Entry = u64;

const EMPTY: Entry = 0;
/// Minimum number of buckets.
const PLACES_MIN: usize = 16;

#[inline]
fn entry(hash: u64, slot: u32) -> Entry {
    hash & !0xffff_ffff | u64::from(slot + 1)
}

#[inline]
fn slot_of(entry: Entry) -> u32 {
    (entry as u32).wrapping_sub(1)
}

/// Maps hashes to slots. The number of buckets is a power of two, and at most half of them are in use.
pub(crate) struct Index {
    places: Vec<Entry>,
    taken: usize,
}

impl Index {
    pub fn new() -> Self {
        Self { places: vec![EMPTY; PLACES_MIN], taken: 0 }
    }

    /// Returns the home bucket of a hash or an entry. Entries contain the hash bits, so moving them needs no key.
    #[inline]
    fn place_of(&self, hash: u64) -> usize {
        (hash >> 32) as usize & (self.places.len() - 1)
    }

    fn next(&self, place: usize) -> usize {
        (place + 1) & (self.places.len() - 1)
    }

    /// Returns the slot in a hash's home bucket, which may be another key's; `u32::MAX` if the bucket is empty.
    #[inline]
    pub fn first(&self, hash: u64) -> u32 {
        slot_of(self.places[self.place_of(hash)])
    }

    /// Returns the slot of a hash that satisfies `is_slot`.
    #[inline(always)]
    pub fn find(&self, hash: u64, mut is_slot: impl FnMut(u32) -> bool) -> Option<u32> {
        let mut place = self.place_of(hash);
        loop {
            let entry = self.places[place];
            if entry == EMPTY {
                return None;
            }
            if (entry ^ hash) >> 32 == 0 && is_slot(slot_of(entry)) {
                return Some(slot_of(entry));
            }
            place = self.next(place);
        }
    }

    /// Adds a slot that is not in the index.
    #[inline]
    pub fn insert(&mut self, hash: u64, slot: u32) {
        if 2 * (self.taken + 1) > self.places.len() {
            self.grow();
        }
        self.put(entry(hash, slot));
        self.taken += 1;
    }

    #[cold]
    fn grow(&mut self) {
        let twice = vec![EMPTY; 2 * self.places.len()];
        for old in std::mem::replace(&mut self.places, twice).into_iter().filter(|old| *old != EMPTY) {
            self.put(old);
        }
    }

    #[inline]
    fn put(&mut self, entry: Entry) {
        let mut place = self.place_of(entry);
        while self.places[place] != EMPTY {
            place = self.next(place);
        }
        self.places[place] = entry;
    }

    /// Removes a slot.
    #[inline]
    pub fn remove(&mut self, hash: u64, slot: u32) {
        let mut place = self.place_of(hash);
        while self.places[place] != entry(hash, slot) {
            if self.places[place] == EMPTY {
                return;
            }
            place = self.next(place);
        }
        self.places[place] = EMPTY;
        self.taken -= 1;
        // The removed entry may have displaced those after it.
        let mut next = self.next(place);
        while self.places[next] != EMPTY {
            let moved = std::mem::replace(&mut self.places[next], EMPTY);
            self.put(moved);
            next = self.next(next);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns hashes that often share a home bucket or are equal.
    fn hash_of(slot: u32) -> u64 {
        u64::from(slot % 7) << 40 | u64::from(slot % 5) << 32
    }

    #[test]
    fn slots_are_found_until_they_are_removed() {
        let mut index = Index::new();
        for slot in 0..100 {
            index.insert(hash_of(slot), slot);
        }
        let find = |index: &Index, slot| index.find(hash_of(slot), |found| found == slot);
        assert!((0..100).all(|slot| find(&index, slot) == Some(slot)));
        for removed in (0..100).step_by(3) {
            index.remove(hash_of(removed), removed);
            index.remove(hash_of(removed), removed);
            for slot in 0..100 {
                let is_there = slot > removed || slot % 3 != 0;
                assert_eq!(find(&index, slot), is_there.then_some(slot), "{slot} after the removal of {removed}");
            }
        }
        assert_eq!(index.taken, 66);
    }

    #[test]
    fn slots_of_other_hashes_are_ruled_out_without_their_keys() {
        let mut index = Index::new();
        assert_eq!(index.first(0), u32::MAX);
        index.insert(3 << 40, 9);
        assert_eq!(index.first(4 << 40), 9);
        assert_eq!(index.find(4 << 40, |_| true), None);
    }
}
