//! A keyed state whose values are bytes, cached in a flat table. Only changed entries go to the host: at a flush, or when they
//! are evicted.
//!
//! An operator first reserves the slots of a whole batch, and then loads them with one call of the host. An empty value stands
//! for none.

mod eviction;
mod loading;

use std::ops::Range;

use millrace::Result;
use millrace::raw::overwrite;
use millrace::runtime::StateKind;

use super::arena::{Arena, HEADER_BYTES, Word, read, write};
use super::backend::{Backend, Scope, States, Stored};
use super::filter::Filter;
use super::index::Index;
use super::retired::Retired;
pub(crate) use loading::Names;

const CHANGED: u32 = 1;
const STORED: u32 = 2;
const USED: u32 = 4;
const MOVED: u32 = 8;
/// Its value was removed, and it counts as garbage.
const EMPTIED: u32 = 16;
const VISITED: u32 = 32;
const TAG_SHIFT: u32 = 8;

/// A new entry has room for a value as long as the last first one, up to this.
const FIRST_ROOM_MAX: usize = 512;
/// A smaller table is in the processor's cache anyway, and its garbage is not worth collecting.
const SMALL_BYTES: usize = 512 * 1024;

/// The place of a value in the cache. It is valid until the operator returns.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Slot(pub(super) u32);

pub(crate) struct Table {
    pub(super) backend: Backend,
    arena: Arena,
    index: Index,
    /// Where an entry's key begins. With a time to live, its expiry is before that.
    key_offset: usize,
    /// Whether each record loads the value of its key, which can be of any size.
    pub is_by_key: bool,
    /// Checks a value of the host, and may change it in place.
    pub(super) on_load: fn(&Stored<'_>, &mut [u8]) -> Result<()>,
    /// The entries that are reserved, but not loaded.
    missing: Vec<u32>,
    retired: Retired,
    /// Whether the state was empty when the instance started; `None` until the host was asked.
    is_new: Option<bool>,
    /// What a new state has besides its cache.
    evicted: Filter,
    has_hit: bool,
    first_room: usize,
    garbage_bytes: usize,
    /// What was evicted since the last flush, in bytes.
    evicted_bytes: usize,
    /// The tags of the entries that an eviction has moved, and their new slots.
    pub(super) moved: Vec<(usize, Slot)>,
}

/// Overwrites the beginning of `out`, and returns the rest.
#[inline(always)]
pub(super) fn fill<'a>(out: &'a mut [u8], part: &[u8]) -> &'a mut [u8] {
    let (front, rest) = out.split_at_mut(part.len());
    overwrite(front, part);
    rest
}

impl Table {
    pub fn new(states: &mut States<'_, '_>, name: &str) -> Self {
        Self::on(states.declare(name, StateKind::Keyed, true))
    }

    pub fn on(backend: Backend) -> Self {
        Self {
            key_offset: HEADER_BYTES + if backend.expires() { size_of::<i64>() } else { 0 },
            backend,
            arena: Arena::default(),
            index: Index::default(),
            is_by_key: false,
            on_load: |_, _| Ok(()),
            missing: Vec::new(),
            retired: Retired::default(),
            is_new: None,
            evicted: Filter::default(),
            has_hit: false,
            first_room: 0,
            garbage_bytes: 0,
            evicted_bytes: 0,
            moved: Vec::new(),
        }
    }

    #[inline(always)]
    fn value_offset(&self, entry: &[u8]) -> usize {
        self.key_offset + read(entry, Word::KeyLen) as usize
    }

    #[inline(always)]
    fn key_at(&self, address: u32) -> &[u8] {
        let entry = self.arena.get(address);
        &entry[self.key_offset..self.value_offset(entry)]
    }

    /// A value that outgrows its room moves, and leaves its new address behind.
    #[inline(always)]
    fn address(&self, Slot(address): Slot) -> u32 {
        if read(self.arena.get(address), Word::Flags) & MOVED == 0 { address } else { self.follow(address) }
    }

    #[cold]
    #[inline(never)]
    fn follow(&self, mut address: u32) -> u32 {
        while read(self.arena.get(address), Word::Flags) & MOVED != 0 {
            address = read(self.arena.get(address), Word::ValueLen);
        }
        address
    }

    /// Returns a slot that stays valid until its value moves again.
    #[inline(always)]
    pub(super) fn current(&self, slot: Slot) -> Slot {
        Slot(self.address(slot))
    }

    /// Sets and clears flags, and returns the earlier ones.
    #[inline(always)]
    fn change_flags(&mut self, address: u32, set: u32, cleared: u32) -> u32 {
        let entry = self.arena.get_mut(address);
        let flags = read(entry, Word::Flags);
        write(entry, Word::Flags, flags & !cleared | set);
        flags
    }

    #[inline(always)]
    fn look_up(&mut self, scope: Scope<'_>, rest: &[u8], hash: u32) -> Option<Slot> {
        let address = self.index.find(
            hash,
            #[inline(always)]
            |address| scope.is_in(rest, self.key_at(address)),
        )?;
        Some(self.hit(address))
    }

    /// Notes that a look-up has found an entry.
    #[inline(always)]
    fn hit(&mut self, address: u32) -> Slot {
        self.has_hit = true;
        if !self.arena.is_young(address) {
            self.change_flags(address, USED, 0);
        }
        if self.has_expired(Slot(address)) {
            write(self.arena.get_mut(address), Word::ValueLen, 0);
        }
        Slot(address)
    }

    /// A value must always be addressed with the same split between the scope and the rest.
    pub fn reserve(&mut self, scope: Scope<'_>, rest: &[u8]) -> Slot {
        self.reserve_hashed(scope, rest, scope.hash(rest))
    }

    #[inline(always)]
    fn reserve_hashed(&mut self, scope: Scope<'_>, rest: &[u8], hash: u32) -> Slot {
        self.look_up(scope, rest, hash).unwrap_or_else(|| self.insert(scope, rest, hash))
    }

    #[inline]
    fn may_be_stored(&self, hash: u32) -> bool {
        self.is_new != Some(true) || self.evicted.may_contain(hash)
    }

    #[inline(never)]
    fn insert(&mut self, scope: Scope<'_>, rest: &[u8], hash: u32) -> Slot {
        let key_len = 4 + scope.key.len() + scope.prefix.len() + rest.len();
        let (address, entry) = self.arena.add(self.key_offset + key_len + self.first_room);
        write(entry, Word::Hash, hash);
        write(entry, Word::KeyLen, key_len as u32);

        let out = fill(&mut entry[self.key_offset..], &(scope.key.len() as u32).to_le_bytes());
        let out = fill(out, scope.key);
        if !scope.prefix.is_empty() || !rest.is_empty() {
            fill(fill(out, scope.prefix), rest);
        }

        self.set_expiry(address, i64::MAX);
        self.index.insert(hash, address);
        if self.may_be_stored(hash) {
            self.missing.push(address);
        }
        Slot(address)
    }

    /// Returns whether [`Self::create`] may be called. A restored state cannot tell which keys are new.
    pub(super) fn can_create(&self) -> bool {
        self.is_new == Some(true) && !self.expires()
    }

    /// Adds a value that is not empty for the caller to fill, if the hash alone shows that its key is new.
    #[inline(always)]
    pub(super) fn create(&mut self, key: &[u8], hash: u32, len: usize) -> Option<&mut [u8]> {
        debug_assert!(self.can_create() && len > 0);
        let place = self.index.vacancy(hash)?;
        if self.evicted.may_contain(hash) {
            return None;
        }

        let key_len = 4 + key.len();
        let (address, _) = self.arena.add(HEADER_BYTES + key_len + len);
        self.index.occupy(place, hash, address);
        self.backend.progress.value_bytes_max.update(|most| most.max(len));

        let entry = self.arena.change(address, true);
        write(entry, Word::Flags, CHANGED);
        write(entry, Word::Hash, hash);
        write(entry, Word::KeyLen, key_len as u32);
        write(entry, Word::ValueLen, len as u32);
        let out = fill(&mut entry[HEADER_BYTES..], &(key.len() as u32).to_le_bytes());
        Some(&mut fill(out, key)[..len])
    }

    #[inline]
    pub fn load(&mut self) -> Result<()> {
        if self.missing.is_empty() { Ok(()) } else { self.load_missing() }
    }

    /// Asks the host whether the state is empty, unless that is known.
    fn check_if_new(&mut self) -> Result<()> {
        if self.is_new.is_none() {
            self.is_new = Some(true);
            self.backend.scan(&[], None, &mut |_, _| self.is_new = Some(false))?;
            // The host writes faster to a state that is never read.
            if self.is_new == Some(true) {
                self.missing.clear();
            }
        }
        Ok(())
    }

    fn load_missing(&mut self) -> Result<()> {
        self.check_if_new()?;
        let missing = std::mem::take(&mut self.missing);
        let mut next = 0;
        while next < missing.len() {
            let Self { backend, arena, key_offset, .. } = self;
            let key = |address: &u32| {
                let entry = arena.get(*address);
                &entry[*key_offset..][..read(entry, Word::KeyLen) as usize]
            };
            let answer = backend.get(missing[next..].iter().map(key));
            for row in millrace::batch::BatchReader::new(&answer)?.rows() {
                let slot = Slot(missing[next]);
                next += 1;
                let Some(stored) = self.backend.live(row.payload)? else { continue };
                let on_load = self.on_load;
                let address = self.resize(slot.0, 0, stored.value.len());
                self.change_flags(address, STORED, 0);
                self.set_expiry(address, stored.expiry);
                let value = self.value_mut(address);
                overwrite(value, stored.value);
                on_load(&stored, value)?;
            }
        }
        Ok(())
    }

    /// Returns `true` once, until [`Self::end_visit`].
    #[inline]
    pub fn begin_visit(&mut self, slot: Slot) -> bool {
        self.change_flags(self.address(slot), VISITED, 0) & VISITED == 0
    }

    #[inline]
    pub fn end_visit(&mut self, slot: Slot) {
        self.change_flags(self.address(slot), 0, VISITED);
    }

    /// Returns the owner's tag. An entry whose tag is not 0 is never evicted.
    #[inline(always)]
    pub(super) fn tag(&self, slot: Slot) -> usize {
        (read(self.arena.get(self.address(slot)), Word::Flags) >> TAG_SHIFT) as usize
    }

    #[inline(always)]
    pub(super) fn set_tag(&mut self, slot: Slot, tag: usize) {
        assert!(
            tag >> (u32::BITS - TAG_SHIFT) == 0,
            "a tag has 24 bits, and more decoded values do not fit into memory"
        );
        self.change_flags(self.address(slot), (tag as u32) << TAG_SHIFT, u32::MAX << TAG_SHIFT);
    }

    #[inline(always)]
    pub fn get(&self, slot: Slot) -> &[u8] {
        let entry = self.arena.get(self.address(slot));
        &entry[self.value_offset(entry)..][..read(entry, Word::ValueLen) as usize]
    }

    #[inline(always)]
    fn value_mut(&mut self, address: u32) -> &mut [u8] {
        let offset = self.value_offset(self.arena.get(address));
        let entry = self.arena.get_mut(address);
        let len = read(entry, Word::ValueLen) as usize;
        &mut entry[offset..][..len]
    }

    /// Sets the length of a value, keeps its first bytes, and returns the entry's address.
    #[inline(never)]
    fn resize(&mut self, mut address: u32, kept: usize, len: usize) -> u32 {
        let entry = self.arena.get(address);
        let offset = self.value_offset(entry);
        let size = read(entry, Word::Size) as usize;
        let is_first = read(entry, Word::ValueLen) == 0;
        if is_first && len > 0 {
            self.first_room = len.min(FIRST_ROOM_MAX);
        }
        let was_emptied = self.change_flags(address, 0, EMPTIED) & EMPTIED != 0;
        self.garbage_bytes -= if was_emptied { size } else { 0 };
        if offset + len > size {
            self.backend.progress.value_bytes_max.update(|most| most.max(len));
            // A value that has grown is likely to grow again.
            address = self.relocate(address, offset + kept, offset + len + if is_first { 0 } else { len / 2 });
        } else if len == 0 {
            self.change_flags(address, EMPTIED, 0);
            self.garbage_bytes += size;
        }
        write(self.arena.get_mut(address), Word::ValueLen, len as u32);
        address
    }

    #[inline(never)]
    fn relocate(&mut self, old: u32, copied: usize, size: usize) -> u32 {
        let new = self.arena.add_copy(old, copied, size);
        if self.change_flags(old, MOVED, CHANGED) & CHANGED != 0 {
            self.arena.note_change(new);
        }
        let entry = self.arena.get_mut(old);
        write(entry, Word::ValueLen, new);
        self.garbage_bytes += read(entry, Word::Size) as usize;
        self.index.replace(read(entry, Word::Hash), old, new);
        new
    }

    /// Gives a value a new length and keeps its first bytes. Returns it, for the caller to set the others.
    #[inline(always)]
    pub(super) fn change(&mut self, slot: Slot, kept: usize, len: usize) -> &mut [u8] {
        let mut address = self.address(slot);
        let entry = self.arena.get(address);
        let offset = self.value_offset(entry);
        let flags = read(entry, Word::Flags);

        // Most changes neither move the entry nor affect the count of garbage.
        if len == 0 || flags & EMPTIED != 0 || offset + len > read(entry, Word::Size) as usize {
            address = self.resize(address, kept, len);
        } else if read(entry, Word::ValueLen) == 0 {
            self.first_room = len.min(FIRST_ROOM_MAX);
        }

        let entry = self.arena.change(address, flags & CHANGED == 0);
        write(entry, Word::Flags, read(entry, Word::Flags) | CHANGED);
        write(entry, Word::ValueLen, len as u32);
        &mut entry[offset..][..len]
    }

    /// Replaces a part of a value with the concatenation of `parts`, and starts its time to live again.
    pub fn splice(&mut self, slot: Slot, old: Range<usize>, parts: &[&[u8]]) {
        let len = self.get(slot).len();
        let added: usize = parts.iter().map(|part| part.len()).sum();
        let new_len = len - old.len() + added;
        self.prolong(slot);
        if old.end < len && added < old.len() {
            self.value_mut(self.address(slot)).copy_within(old.end.., old.start + added);
        }
        let value = self.change(slot, if old.end < len { len.min(new_len) } else { old.start }, new_len);
        if old.end < len && added > old.len() {
            value.copy_within(old.end..len, old.start + added);
        }
        let mut out = &mut value[old.start..];
        for part in parts {
            out = fill(out, part);
        }
    }

    /// Sets a value to the concatenation of `parts`.
    #[inline]
    pub fn set(&mut self, slot: Slot, parts: &[&[u8]]) {
        self.splice(slot, 0..self.get(slot).len(), parts);
    }

    /// Returns a value of this length to change. If it was empty, it is zeros.
    #[inline]
    pub fn get_or_zeros(&mut self, slot: Slot, len: usize) -> &mut [u8] {
        let kept = self.get(slot).len().min(len);
        self.prolong(slot);
        let value = self.change(slot, kept, len);
        value[kept..].iter_mut().for_each(|byte| *byte = 0);
        value
    }

    #[inline(always)]
    pub fn expires(&self) -> bool {
        self.backend.expires()
    }

    #[inline(always)]
    pub(super) fn has_expired(&self, slot: Slot) -> bool {
        self.expires() && !self.backend.is_live(self.expiry(slot))
    }

    #[inline]
    pub fn expiry(&self, slot: Slot) -> i64 {
        let stored = self.arena.get(self.address(slot))[HEADER_BYTES..].first_chunk().filter(|_| self.expires());
        stored.map_or(i64::MAX, |bytes| i64::from_le_bytes(*bytes))
    }

    #[inline(always)]
    fn set_expiry(&mut self, address: u32, expiry: i64) {
        if self.expires() {
            self.arena.get_mut(address)[HEADER_BYTES..][..size_of::<i64>()].copy_from_slice(&expiry.to_le_bytes());
        }
    }

    /// Starts the time to live again, of a value that is about to change.
    #[inline(always)]
    pub(super) fn prolong(&mut self, slot: Slot) {
        if self.expires() {
            self.set_expiry(self.address(slot), self.backend.expiry());
        }
    }
}
