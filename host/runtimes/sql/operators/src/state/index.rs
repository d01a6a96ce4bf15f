//! Finds the entries of an arena by their hash, with open addressing.

const WORDS_MIN: usize = 16;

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
        for word in std::mem::replace(&mut self.words, vec![0; size]).into_iter().filter(|word| *word != 0) {
            let place = self.place_of(word);
            self.words[place] = word;
        }
    }
}
