//! Finds the slot of a key by its hash.
//!
//! With many keys, cache misses dominate look-ups. So a bucket has a one-byte tag for each of its keys, and the tags of
//! all buckets are stored apart from the slots. They fit into the processor's cache, and one vector instruction
//! searches a bucket. Removing a key touches only tags.
//!
//! A key whose home bucket is full goes to the next one with room. Each bucket counts the keys that passed it, so a
//! search knows when to stop, and a removal leaves no tombstone.

use crate::batch::Vector;

/// Number of ways of a bucket, each of which holds one key. The byte after their tags is the overflow count.
const WAYS: usize = Vector::BYTES - 1;

/// The index grows beyond this many keys per bucket. About one bucket in twenty overflows then.
const LOAD_MAX: usize = 10;

/// The tag of a free way.
const FREE: u8 = 0;

/// No slot, or no position.
const NONE: u32 = u32::MAX;

/// The tags and the overflow count of a bucket. A count that has reached its maximum stays there.
#[derive(Clone)]
#[repr(align(16))]
struct Tags([u8; WAYS + 1]);

/// The slots of a bucket, in one cache line. The last one is always [`NONE`].
#[derive(Clone)]
#[repr(align(64))]
struct Slots([u32; WAYS + 1]);

impl Tags {
    const EMPTY: Self = Self([FREE; WAYS + 1]);

    /// Returns a bit mask of the ways that have a tag.
    #[inline(always)]
    fn matches(&self, tag: u8) -> u32 {
        u32::from(Vector::load(&self.0).equal_to(tag)) & ((1 << WAYS) - 1)
    }

    #[inline(always)]
    fn overflow(&mut self) -> &mut u8 {
        &mut self.0[WAYS]
    }
}

impl Slots {
    const EMPTY: Self = Self([NONE; WAYS + 1]);
}

/// Returns the first way of a mask; `WAYS` if there is none.
#[inline(always)]
fn first_way(matches: u32) -> usize {
    (matches | 1 << WAYS).trailing_zeros() as usize
}

/// What the index knows about a slot.
#[derive(Clone, Copy)]
struct Entry {
    /// The upper half of the key's hash.
    hash: u32,
    /// Its bucket times 16, plus its way.
    position: u32,
}

/// Maps hashes to slots. The number of buckets is a power of two.
pub(crate) struct Index {
    tags: Vec<Tags>,
    slots: Vec<Slots>,
    /// By slot.
    entries: Vec<Entry>,
    len: usize,
}

#[inline(always)]
fn upper_half(hash: u64) -> u32 {
    (hash >> 32) as u32
}

#[inline(always)]
fn tag_of(hash: u32) -> u8 {
    ((hash >> 24) as u8).max(FREE + 1)
}

impl Index {
    pub fn new() -> Self {
        Self { tags: vec![Tags::EMPTY], slots: vec![Slots::EMPTY], entries: Vec::new(), len: 0 }
    }

    #[inline(always)]
    fn bucket(&self, number: usize) -> usize {
        number & (self.tags.len() - 1)
    }

    /// Returns the most likely slot of a hash, without branches. It may be another key's, or `u32::MAX`.
    #[inline(always)]
    pub fn first(&self, hash: u64) -> u32 {
        let hash = upper_half(hash);
        let bucket = self.bucket(hash as usize);
        // A miss reads the bucket's slots too, which fetches the cache line that `insert` is about to write.
        self.slots[bucket].0[first_way(self.tags[bucket].matches(tag_of(hash)))]
    }

    /// Returns the slot of a hash that satisfies `is_slot`.
    #[inline(always)]
    pub fn find(&self, hash: u64, mut is_slot: impl FnMut(u32) -> bool) -> Option<u32> {
        let hash = upper_half(hash);
        for step in 0..self.tags.len() {
            let bucket = self.bucket((hash as usize).wrapping_add(step));
            let tags = &self.tags[bucket];
            let mut found = tags.matches(tag_of(hash));
            while found != 0 {
                let slot = self.slots[bucket].0[first_way(found)];
                if is_slot(slot) {
                    return Some(slot);
                }
                found &= found - 1;
            }
            if tags.0[WAYS] == 0 {
                break;
            }
        }
        None
    }

    /// Adds a slot that is not in the index. Slots should be numbered densely.
    #[inline(always)]
    pub fn insert(&mut self, hash: u64, slot: u32) {
        if self.len == LOAD_MAX * self.tags.len() || slot as usize >= self.entries.len() {
            self.make_room(slot);
        }
        self.put(upper_half(hash), slot);
        self.len += 1;
    }

    #[cold]
    #[inline(never)]
    fn make_room(&mut self, slot: u32) {
        if self.len == LOAD_MAX * self.tags.len() {
            self.tags = vec![Tags::EMPTY; 2 * self.tags.len()];
            self.slots = vec![Slots::EMPTY; 2 * self.slots.len()];
            for known in 0..self.entries.len() {
                let Entry { hash, position } = self.entries[known];
                if position != NONE {
                    self.put(hash, known as u32);
                }
            }
        }
        let entries = (LOAD_MAX * self.tags.len()).max(slot as usize + 1);
        self.entries.resize(entries.max(self.entries.len()), Entry { hash: 0, position: NONE });
    }

    #[inline(always)]
    fn put(&mut self, hash: u32, slot: u32) {
        let mut bucket = self.bucket(hash as usize);
        while self.tags[bucket].matches(FREE) == 0 {
            let overflow = self.tags[bucket].overflow();
            *overflow = overflow.saturating_add(1);
            bucket = self.bucket(bucket + 1);
        }
        let way = first_way(self.tags[bucket].matches(FREE));
        self.tags[bucket].0[way] = tag_of(hash);
        self.slots[bucket].0[way] = slot;
        self.entries[slot as usize] = Entry { hash, position: (bucket * (WAYS + 1) + way) as u32 };
    }

    /// Removes a slot, if it is in the index.
    #[inline(always)]
    pub fn remove(&mut self, slot: u32) {
        let Some(entry) = self.entries.get_mut(slot as usize).filter(|entry| entry.position != NONE) else { return };
        let position = std::mem::replace(&mut entry.position, NONE) as usize;
        let hash = entry.hash;
        let holder = position / (WAYS + 1);
        self.tags[holder].0[position % (WAYS + 1)] = FREE;
        self.len -= 1;
        let mut bucket = self.bucket(hash as usize);
        while bucket != holder {
            let overflow = self.tags[bucket].overflow();
            *overflow -= u8::from(*overflow != u8::MAX);
            bucket = self.bucket(bucket + 1);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    /// Returns hashes that share few home buckets and few tags, one of which would mark a free way.
    fn hash_of(slot: u32) -> u64 {
        u64::from(slot % 7) << 56 | u64::from(slot % 5) << 32
    }

    fn find(index: &Index, slot: u32) -> Option<u32> {
        index.find(hash_of(slot), |found| found == slot)
    }

    proptest! {
        #[test]
        fn slots_are_found_until_they_are_removed(changes in vec((0..200_u32, any::<bool>()), 0..600)) {
            let mut index = Index::new();
            let mut model = BTreeSet::new();
            for (slot, inserts) in changes {
                if !inserts {
                    model.remove(&slot);
                    index.remove(slot);
                } else if model.insert(slot) {
                    index.insert(hash_of(slot), slot);
                }
            }
            prop_assert_eq!((0..200).filter_map(|slot| find(&index, slot)).collect::<BTreeSet<_>>(), model);
            (0..200).for_each(|slot| index.remove(slot));
            prop_assert!(index.len == 0 && index.tags.iter().all(|tags| tags.0 == [0; WAYS + 1]));
        }
    }

    #[test]
    fn more_collisions_than_a_bucket_can_count_lose_no_slot() {
        let slots = || (0..1000).map(|number| number * 35);
        let mut index = Index::new();
        slots().for_each(|slot| index.insert(hash_of(slot), slot));
        slots().take(900).for_each(|slot| index.remove(slot));
        assert!(slots().filter_map(|slot| find(&index, slot)).eq(slots().skip(900)));
    }

    #[test]
    fn slots_with_other_tags_are_ruled_out_without_their_keys() {
        let mut index = Index::new();
        assert_eq!(index.first(0), u32::MAX);
        index.insert(3 << 56, 9);
        assert_eq!((index.first(3 << 56), index.first(4 << 56)), (9, u32::MAX));
        assert_eq!(index.find(4 << 56, |_| true), None);
    }
}
