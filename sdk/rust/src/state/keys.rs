//! The cached keys of an operator. Each has a slot, which all of the operator's states share.
//!
//! Key look-ups are the most frequent work of a keyed operator, and with many keys, cache misses dominate their cost.
//! So a look-up reads only the index and the packed key. Each step of a look-up runs for many keys at once, so
//! that their cache misses overlap.

use std::rc::Rc;

use super::backing::Backing;
use super::hash::Packed;
use super::index::Index;
use crate::batch::Rows;
use crate::data::{Data, DecodeError};

/// Approximate size of a slot besides its key and values, in bytes.
const SLOT_BYTES: usize = 64;

/// Number of keys of a batch that are looked up together: one for each bit of a word.
const LOOKED_UP_TOGETHER: usize = 64;

/// A key to look up.
#[derive(Clone, Copy)]
struct Wanted {
    packed: Packed,
    hash: u64,
}

/// Packs the keys of the next rows. Returns their number.
#[inline(never)]
fn pack_keys(rows: &mut Rows<'_>, keys: &mut [Wanted; LOOKED_UP_TOGETHER]) -> usize {
    let count = rows.len().min(LOOKED_UP_TOGETHER);
    for (place, (length, onwards)) in keys.iter_mut().zip(rows.take_keys(count)) {
        let packed = Packed::front(length, onwards);
        *place = Wanted { packed, hash: packed.hash() };
    }
    count
}

/// Keys and their slots.
pub(crate) struct KeyTable<K> {
    index: Index,
    /// Stores the keys' bytes, by slot.
    backing: Rc<Backing>,
    /// These two vectors are indexed by slot: the eviction clock's reference bit, and the decoded key (`None` for a
    /// free slot).
    is_used: Vec<bool>,
    keys: Vec<Option<K>>,
    free: Vec<u32>,
    weight: usize,
    hand: usize,
    /// The keys that are being looked up together.
    wanted: Box<[Wanted; LOOKED_UP_TOGETHER]>,
}

impl<K: Data> KeyTable<K> {
    pub fn new(backing: Rc<Backing>) -> Self {
        Self {
            index: Index::new(),
            backing,
            is_used: Vec::new(),
            keys: Vec::new(),
            free: Vec::new(),
            weight: 0,
            hand: 0,
            wanted: Box::new([Wanted { packed: Packed::new(&[]), hash: 0 }; LOOKED_UP_TOGETHER]),
        }
    }

    /// Appends the slots of the keys of the next rows to `slots`, and creates missing slots. Returns whether there were
    /// any rows.
    pub fn slots_of(&mut self, rows: &mut Rows<'_>, slots: &mut Vec<u32>) -> Result<bool, DecodeError> {
        let first = rows.clone();
        let count = pack_keys(rows, &mut self.wanted);
        let known = slots.len();
        slots.resize(known + count, 0);
        let slots = &mut slots[known..];
        let mut missed = self.look_up(slots);
        while missed != 0 {
            let at = missed.trailing_zeros() as usize;
            let Wanted { packed, hash } = self.wanted[at];
            slots[at] = self.slot_of(|| first.ahead(at).key, packed, hash)?;
            missed &= missed - 1;
        }
        Ok(count > 0)
    }

    /// Finds the slots of short keys that the index finds at the first try. Returns a bit mask of the keys not found.
    // Like `pack_keys`, this is a separate leaf function so that the loop variables stay in registers. The first loop
    // has no branches, so the processor loads the data of many keys at once.
    #[inline(never)]
    fn look_up(&mut self, slots: &mut [u32]) -> u64 {
        for (slot, wanted) in slots.iter_mut().zip(&*self.wanted) {
            *slot = self.index.first(wanted.hash);
        }
        let known = self.backing.packed();
        let is_used = &mut self.is_used[..known.len()];
        let mut missed = 0;
        for (slot, wanted) in slots.iter().zip(&*self.wanted).rev() {
            missed = missed << 1 | 1;
            if let Some(packed) = known.get(*slot as usize) {
                let is_found = packed.is_short_key(&wanted.packed);
                is_used[*slot as usize] |= is_found;
                missed ^= u64::from(is_found);
            }
        }
        missed
    }

    /// Returns the slot of a key, and creates it if needed.
    pub fn slot(&mut self, key: &[u8]) -> Result<u32, DecodeError> {
        let packed = Packed::new(key);
        self.slot_of(|| key, packed, packed.hash())
    }

    /// Like [`Self::slot`], for a packed key. Needs the key's bytes only if the key is long or new.
    #[inline(never)]
    fn slot_of<'a>(&mut self, key: impl Fn() -> &'a [u8], packed: Packed, hash: u64) -> Result<u32, DecodeError> {
        let is_key = |slot: u32| {
            let known = self.packed(slot);
            known.is_short_key(&packed) || (known == packed && self.backing.with_key(slot, |bytes| bytes == key()))
        };
        let Some(slot) = self.index.find(hash, is_key) else { return self.insert(packed, key()) };
        self.is_used[slot as usize] = true;
        Ok(slot)
    }

    #[inline(always)]
    fn insert(&mut self, packed: Packed, bytes: &[u8]) -> Result<u32, DecodeError> {
        let key = Some(K::from_bytes(bytes)?);
        self.weight += SLOT_BYTES + size_of::<K>() + bytes.len();
        let slot = self.free.pop().unwrap_or_else(|| {
            self.is_used.push(true);
            self.keys.push(None);
            self.keys.len() as u32 - 1
        });
        let at = slot as usize;
        self.is_used[at] = true;
        self.backing.set_key(slot, packed, bytes);
        self.keys[at] = key;
        self.index.insert(packed.hash(), slot);
        Ok(slot)
    }

    /// Returns the key of a slot that is in use, as words.
    #[inline]
    pub fn packed(&self, slot: u32) -> Packed {
        self.backing.packed()[slot as usize]
    }

    /// Returns the key of a slot that is in use.
    pub fn key(&self, slot: u32) -> Option<&K> {
        self.keys.get(slot as usize)?.as_ref()
    }

    /// Returns the number of slots, used and free.
    pub fn capacity(&self) -> usize {
        self.keys.len()
    }

    /// Returns the number of keys.
    pub fn len(&self) -> usize {
        self.keys.len() - self.free.len()
    }

    /// Returns the approximate size of the keys, in bytes.
    pub fn weight(&self) -> usize {
        self.weight
    }

    /// Forgets the keys of these slots.
    pub fn remove_all(&mut self, slots: &[u32]) {
        slots.iter().for_each(|slot| self.remove(*slot));
    }

    #[inline]
    fn remove(&mut self, slot: u32) {
        let packed = self.packed(slot);
        if packed.is_long() {
            self.backing.set_long_key(slot, &[]);
        }
        self.index.remove(slot);
        self.weight -= SLOT_BYTES + size_of::<K>() + packed.key_len();
        self.keys[slot as usize] = None;
        self.free.push(slot);
    }

    /// Advances the eviction clock to the next slot. Returns the slot if its key was not used since the last sweep.
    pub fn advance_hand(&mut self) -> Option<u32> {
        let slot = self.hand;
        self.hand = if slot + 1 < self.keys.len() { slot + 1 } else { 0 };
        let was_used = std::mem::replace(self.is_used.get_mut(slot)?, false);
        (self.keys[slot].is_some() && !was_used).then_some(slot as u32)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::testing::host::ToyHost;

    fn table<K: Data>() -> KeyTable<K> {
        KeyTable::new(Backing::new(Rc::new(ToyHost::new(128))))
    }

    #[test]
    fn keys_of_any_length_keep_their_slots_until_they_are_removed() {
        let mut table = table::<Vec<u8>>();
        let key = |n: usize| vec![n as u8; n % 40].to_bytes();
        let slots: Vec<u32> = (0..200).map(|n| table.slot(&key(n)).unwrap()).collect();
        // Five of the inserted keys are empty and share one slot.
        assert_eq!(table.len(), 196);
        for (n, slot) in slots.iter().enumerate() {
            assert_eq!(table.slot(&key(n)), Ok(*slot));
            table.backing.with_key(*slot, |bytes| assert_eq!(bytes, key(n)));
            assert_eq!(table.key(*slot), Some(&vec![n as u8; n % 40]));
        }
        table.remove(slots[7]);
        assert_eq!((table.len(), table.key(slots[7])), (195, None));
        assert_eq!(table.slot(&key(999)), Ok(slots[7]));
    }

    #[test]
    fn the_hand_passes_keys_that_were_used() {
        let mut table = table::<u8>();
        let slots: Vec<u32> = (0..4u8).map(|n| table.slot(&[n]).unwrap()).collect();
        assert_eq!((0..4).map(|_| table.advance_hand()).collect::<Vec<_>>(), [None; 4]);
        table.slot(&[2]).unwrap();
        let found: Vec<Option<u32>> = (0..4).map(|_| table.advance_hand()).collect();
        assert_eq!(found, [Some(slots[0]), Some(slots[1]), None, Some(slots[3])]);
    }

    #[test]
    fn keys_of_a_batch_get_the_slots_that_each_would_get() {
        use crate::batch::{BatchReader, BatchWriter};
        let key = |n: u64| vec![(n % 61) as u8; n as usize % 31].to_bytes();
        let mut batch = BatchWriter::new(false, true);
        (0..1000).for_each(|n| batch.row(0, &key(n * n), &[]));
        let mut together = table::<Vec<u8>>();
        let mut alone = table::<Vec<u8>>();
        let mut slots = Vec::new();
        let mut rows = BatchReader::new(batch.finish()).unwrap().rows();
        while together.slots_of(&mut rows, &mut slots).unwrap() {}
        assert_eq!(slots, (0..1000).map(|n| alone.slot(&key(n * n)).unwrap()).collect::<Vec<_>>());
        assert_eq!(together.len(), alone.len());
    }

    #[test]
    fn keys_that_do_not_decode_are_refused() {
        assert!(table::<u32>().slot(&[1, 2]).is_err());
    }
}
