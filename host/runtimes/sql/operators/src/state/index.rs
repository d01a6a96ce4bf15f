//! Finds the entries of an arena by their hash, with open addressing.

use std::hint::select_unpredictable;

const WORDS_MIN: usize = 16;
/// About 19 of 20 words are this close to the place where their search begins.
const NEARBY_WORDS: usize = 3;

/// Each word is 0, or a hash in its upper half and an address in its lower one. The upper bits of the hash choose the place.
#[derive(Default)]
pub(super) struct Index {
    words: Vec<u64>,
    len: usize,
}

#[inline(always)]
fn word(hash: u32, address: u32) -> u64 {
    u64::from(hash | 1) << 32 | u64::from(address)
}

impl Index {
    pub fn bytes(&self) -> usize {
        size_of_val(&self.words[..])
    }

    #[inline(always)]
    fn home(&self, word: u64) -> usize {
        (((word >> 32) * self.words.len() as u64) >> 32) as usize
    }

    #[inline(always)]
    fn after(&self, place: usize) -> usize {
        (place + 1) & (self.words.len() - 1)
    }

    /// Returns the first address with this hash that passes a test.
    #[inline(always)]
    pub fn find(&self, hash: u32, is_it: impl Fn(u32) -> bool) -> Option<u32> {
        let wanted = word(hash, 0);
        let mut place = self.home(wanted);
        loop {
            let found = self.words.get(place).copied().filter(|word| *word != 0)?;
            if found >> 32 == wanted >> 32 && is_it(found as u32) {
                return Some(found as u32);
            }
            place = self.after(place);
        }
    }

    /// Returns something that depends on where a search begins, without a branch on it.
    #[inline(always)]
    pub fn touch(&self, hash: u32) -> u64 {
        self.words.get(self.home(word(hash, 0))).copied().unwrap_or(0)
    }

    /// Returns the likely address of a hash, or 0. It does not branch on the words, so the cache misses of many calls overlap.
    #[inline(always)]
    pub fn guess(&self, hash: u32) -> u32 {
        let wanted = word(hash, 0);
        let Some(nearby) = self.words[self.home(wanted)..].first_chunk::<NEARBY_WORDS>() else { return 0 };
        nearby.iter().fold(0, |guess, found| select_unpredictable(found >> 32 == wanted >> 32, *found as u32, guess))
    }

    /// Returns the place of a word, or the free one where it belongs.
    #[inline(always)]
    fn place_of(&self, word: u64) -> usize {
        let mut place = self.home(word);
        while self.words[place] != word && self.words[place] != 0 {
            place = self.after(place);
        }
        place
    }

    #[inline]
    pub fn insert(&mut self, hash: u32, address: u32) {
        self.len += 1;
        if 2 * self.len > self.words.len() {
            self.resize((2 * self.words.len()).max(WORDS_MIN));
        }
        let place = self.place_of(word(hash, address));
        self.words[place] = word(hash, address);
    }

    /// Returns the free place for a hash, unless the index has that hash or would have to grow.
    #[inline(always)]
    pub fn vacancy(&self, hash: u32) -> Option<usize> {
        if 2 * self.len >= self.words.len() {
            return None;
        }

        let wanted = word(hash, 0);
        let mut place = self.home(wanted);
        while self.words[place] != 0 {
            if self.words[place] >> 32 == wanted >> 32 {
                return None;
            }
            place = self.after(place);
        }
        Some(place)
    }

    /// Fills the place that [`Self::vacancy`] has just returned.
    #[inline(always)]
    pub fn occupy(&mut self, place: usize, hash: u32, address: u32) {
        self.words[place] = word(hash, address);
        self.len += 1;
    }

    #[inline]
    pub fn replace(&mut self, hash: u32, old: u32, new: u32) {
        let place = self.place_of(word(hash, old));
        self.words[place] = word(hash, new);
    }

    /// Moves later words up, so that no search stops at the gap.
    pub fn remove(&mut self, hash: u32, address: u32) {
        let mask = self.words.len() - 1;
        let mut gap = self.place_of(word(hash, address));
        let mut next = self.after(gap);
        while self.words[next] != 0 {
            if next.wrapping_sub(self.home(self.words[next])) & mask >= next.wrapping_sub(gap) & mask {
                self.words[gap] = self.words[next];
                gap = next;
            }
            next = self.after(next);
        }
        self.words[gap] = 0;
        self.len -= 1;
    }

    /// Gives memory back after many removals.
    pub fn shrink(&mut self) {
        if self.len == 0 {
            self.words = Vec::new();
        } else if 8 * self.len < self.words.len() {
            self.resize((3 * self.len).next_power_of_two().max(WORDS_MIN));
        }
    }

    #[inline(never)]
    fn resize(&mut self, size: usize) {
        let mut old = std::mem::replace(&mut self.words, vec![0; size]);

        // Half of the places are free, so the processor would mispredict a branch that skips them.
        let mut count = 0;
        for place in 0..old.len() {
            let word = old[place];
            old[count] = word;
            count += usize::from(word != 0);
        }

        for &word in &old[..count] {
            let place = self.place_of(word);
            self.words[place] = word;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::keys::hash;

    #[test]
    fn a_grown_index_finds_all_addresses_and_guesses_most() {
        let hash_of = |address: u32| hash(0, &address.to_le_bytes()) as u32;
        let mut index = Index::default();
        assert_eq!(index.guess(hash_of(1)), 0);

        for address in 1..=1000 {
            index.insert(hash_of(address), address);
        }
        assert!((1..=1000).all(|address| index.find(hash_of(address), |found| found == address).is_some()));
        assert!((1..=1000).filter(|address| index.guess(hash_of(*address)) == *address).count() > 900);
        assert!((1001..2000).all(|address| index.guess(hash_of(address)) == 0));
    }
}
