//! Looks up the keys of a whole batch in steps: their hashes, their places in the index, their entries, and the host's values.

use millrace::Result;

use super::{SMALL_BYTES, Slot, Table};
use crate::codec::Record;
use crate::state::backend::Scope;
use crate::state::preload::preload;

/// The values that an operator gets at once, in bytes.
const COPIED_BYTES_MAX: usize = 8 << 20;
const LINE_BYTES: usize = 64;
/// If none of this many first keys is cached, a batch probably consists of new keys.
const SAMPLED_KEYS: usize = 16;

/// State keys that are loaded together.
#[derive(Default)]
pub(crate) struct Names {
    bytes: Vec<u8>,
    /// Where the key, the prefix and the rest of each end.
    ends: Vec<[usize; 3]>,
    hashes: Vec<u32>,
}

impl Names {
    pub fn len(&self) -> usize {
        self.ends.len()
    }

    #[inline(always)]
    pub fn push(&mut self, scope: Scope<'_>, append_rest: impl FnOnce(&mut Vec<u8>)) {
        let [key, prefix] = [scope.key, scope.prefix].map(|part| {
            millrace::raw::append(&mut self.bytes, part);
            self.bytes.len()
        });
        append_rest(&mut self.bytes);
        self.ends.push([key, prefix, self.bytes.len()]);
    }
}

#[inline(always)]
fn parts<'a>(bytes: &'a [u8], ends: &'a [[usize; 3]]) -> impl Iterator<Item = (Scope<'a>, &'a [u8])> {
    let mut start = 0;
    ends.iter().map(move |&[key, prefix, end]| {
        let scope = Scope { key: &bytes[std::mem::replace(&mut start, end)..key], prefix: &bytes[key..prefix] };
        (scope, &bytes[prefix..end])
    })
}

impl Table {
    /// Reads the places of many keys in steps, so that the processor waits for their memory at the same time.
    /// Returns the likely address of each key or 0, or nothing if the table is small or the keys seem to be new.
    #[inline(never)]
    fn warm(&self, hashes: &[u32]) -> Vec<u32> {
        if hashes.len() <= 1 || self.arena.bytes <= SMALL_BYTES {
            return Vec::new();
        }

        self.preload_places(hashes);
        if hashes.iter().take(SAMPLED_KEYS).all(|hash| self.index.guess(*hash) == 0) {
            return Vec::new();
        }

        let addresses: Vec<u32> = hashes.iter().map(|hash| self.index.guess(*hash)).collect();
        let first_lines = |address: &u32| {
            // The address 0 may be in a block that was freed, which is empty.
            let entry = self.arena.get(*address);
            [entry.first().unwrap_or(&0), entry.get(LINE_BYTES).unwrap_or(&0)]
        };
        let lines: Vec<[&u8; 2]> = addresses.iter().map(first_lines).collect();
        preload(&lines, |[first, second]| u64::from(**first ^ **second));
        addresses
    }

    /// Reads the places of hashes in the index, and in the filter of evicted keys.
    #[inline(never)]
    pub(in crate::state) fn preload_places(&self, hashes: &[u32]) {
        preload(hashes, |hash| self.index.touch(*hash));
        if !self.evicted.is_empty() {
            preload(hashes, |hash| self.evicted.touch(*hash));
        }
    }

    /// Loads the values of keys that may be asked for one by one.
    pub fn prefetch(&mut self, keys: &[&[u8]]) -> Result<()> {
        let may_miss = self.is_new != Some(true) || !self.evicted.is_empty();
        if may_miss || self.arena.bytes > SMALL_BYTES {
            let hashes: Vec<_> = keys.iter().map(|key| Scope::of(key).hash(&[])).collect();
            self.warm(&hashes);
            for (key, hash) in keys.iter().zip(hashes).filter(|_| may_miss) {
                if self.may_be_stored(hash) {
                    self.reserve(Scope::of(key), &[]);
                }
            }
        }
        self.load()
    }

    /// Returns how many of the first keys have values that may be loaded and copied at once. One with a tag has its copy.
    pub(in crate::state) fn affordable_keys(&self, keys: &[&[u8]]) -> usize {
        let longest = self.backend.progress.value_bytes_max.get();
        if longest.saturating_mul(keys.len()) <= COPIED_BYTES_MAX {
            return keys.len();
        }
        let mut bytes = 0;
        let is_last = |scope: Scope<'_>| {
            let hash = scope.hash(&[]);
            bytes += match self.index.find(hash, |address| scope.is_in(&[], self.key_at(address))).map(Slot) {
                Some(slot) if self.tag(slot) == 0 => self.get(slot).len(),
                None if self.may_be_stored(hash) => longest,
                _ => 0,
            };
            bytes > COPIED_BYTES_MAX
        };
        keys.iter().map(|key| Scope::of(key)).position(is_last).map_or(keys.len(), |last| last + 1)
    }

    /// Like [`Self::slot`], but takes no room for a value that is known to be absent.
    #[inline]
    pub fn find(&mut self, scope: Scope<'_>) -> Result<Option<Slot>> {
        if self.is_known_empty() { Ok(None) } else { self.find_any(scope) }
    }

    /// Returns whether neither the cache nor the host can have a value.
    #[inline]
    fn is_known_empty(&self) -> bool {
        self.arena.bytes == 0 && self.is_new == Some(true) && self.evicted.is_empty()
    }

    fn find_any(&mut self, scope: Scope<'_>) -> Result<Option<Slot>> {
        let hash = scope.hash(&[]);
        match self.look_up(scope, &[], hash) {
            None if self.may_be_stored(hash) => self.slot(scope, &[]).map(Some),
            found => Ok(found),
        }
    }

    /// Loads a single value.
    #[inline]
    pub fn slot(&mut self, scope: Scope<'_>, rest: &[u8]) -> Result<Slot> {
        let slot = self.reserve(scope, rest);
        self.load()?;
        Ok(slot)
    }

    /// Finds each record's entry at its likely address, or else with `look_up`, and loads what that has reserved.
    #[inline(always)]
    fn load_keys<T: From<Slot>>(
        &mut self,
        records: &[Record<'_>],
        look_up: impl Fn(&mut Self, Scope<'_>, u32) -> T,
    ) -> Result<Vec<T>> {
        let hashes: Vec<_> = records.iter().map(|record| Scope::of(record.key).hash(&[])).collect();
        let guesses = self.warm(&hashes);

        let mut slots = Vec::with_capacity(records.len());
        for (record, hash) in records.iter().zip(hashes) {
            let scope = Scope::of(record.key);
            let guess = guesses.get(slots.len()).copied().unwrap_or(0);
            let is_right = guess != 0 && scope.is_in(&[], self.key_at(guess));
            slots.push(if is_right { self.hit(guess).into() } else { look_up(self, scope, hash) });
        }
        self.load().map(|()| slots)
    }

    /// Loads the value of each record's key.
    pub fn slots(&mut self, records: &[Record<'_>]) -> Result<Vec<Slot>> {
        self.load_keys(
            records,
            #[inline(always)]
            |table, scope, hash| table.reserve_hashed(scope, &[], hash),
        )
    }

    /// Like [`Self::slots`], but takes no room for the values that are known to be absent.
    #[inline(never)]
    pub fn find_all(&mut self, records: &[Record<'_>]) -> Result<Vec<Option<Slot>>> {
        self.check_if_new()?;
        if self.is_known_empty() {
            return Ok(vec![None; records.len()]);
        }

        self.load_keys(
            records,
            #[inline(always)]
            |table, scope, hash| {
                table
                    .look_up(scope, &[], hash)
                    .or_else(|| table.may_be_stored(hash).then(|| table.insert(scope, &[], hash)))
            },
        )
    }

    /// Loads the values of some names, appends their slots, and empties the names.
    pub fn load_all(&mut self, Names { bytes, ends, hashes }: &mut Names, slots: &mut Vec<Slot>) -> Result<()> {
        hashes.extend(parts(bytes, ends).map(|(scope, rest)| scope.hash(rest)));
        self.warm(hashes);
        for ((scope, rest), hash) in parts(bytes, ends).zip(hashes.drain(..)) {
            slots.push(self.reserve_hashed(scope, rest, hash));
        }
        bytes.clear();
        ends.clear();
        self.load()
    }
}
