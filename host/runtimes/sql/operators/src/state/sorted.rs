//! A keyed state with a sorted map for each scope.
//!
//! Most maps are small, and are one cached value: the host then keeps and finds one entry instead of many. A map that outgrows
//! its value moves to a second state, and stays there until it is empty.

use std::borrow::Cow;
use std::ops::Range;
use std::rc::Rc;

use millrace::Result;
use millrace::runtime::StateKind;

use super::backend::{Cache, Scope, States};
use super::entry::Entry;
use super::packed::{self, extent, place_at, places};
use super::paged::{PageCursor, PagedState};
use super::table::{Slot, Table, fill};
use crate::codec::Record;

/// The value that stands for a large map. A packed map is longer.
const LARGE: &[u8] = &[0];

#[inline(always)]
fn is_large(map: &[u8]) -> bool {
    map.len() == LARGE.len()
}

#[inline(always)]
fn two_parts<'a>(value: &[&'a [u8]]) -> [&'a [u8]; 2] {
    debug_assert!(value.len() <= 2);
    [value.first().copied().unwrap_or_default(), value.get(1).copied().unwrap_or_default()]
}

/// Without a loop over the parts, those of a constant length take one store each.
#[inline(always)]
fn write_entry(out: &mut [u8], [header, key, first, second]: [&[u8]; 4]) {
    let out = fill(out, header);
    let out = fill(out, key);
    let out = fill(out, first);
    fill(out, second);
}

/// A position in a scope. Entries that it has passed may be changed while it is in use.
pub(crate) struct Cursor<'a>(Position<'a>);

enum Position<'a> {
    Empty,
    /// A copy of the rest of the map, and where its next entry begins.
    Small(Rc<Vec<u8>>, usize),
    Large(PageCursor<'a>),
}

impl Cursor<'_> {
    pub fn may_have_entries(&self) -> bool {
        !matches!(self.0, Position::Empty)
    }

    pub fn is_large(&self) -> bool {
        matches!(self.0, Position::Large(_))
    }
}

pub(crate) struct SortedState {
    maps: Table,
    large: PagedState,
    /// The last copy of a small map. Its memory serves the next one, unless it is still in use.
    spare: Rc<Vec<u8>>,
}

/// Copies a small map, or a part of it.
#[inline]
fn copy(bytes: &[u8], spare: &mut Rc<Vec<u8>>) -> Rc<Vec<u8>> {
    match Rc::get_mut(spare) {
        Some(buffer) => {
            buffer.clear();
            millrace::raw::append(buffer, bytes);
        }
        None => *spare = Rc::new(bytes.to_vec()),
    }
    Rc::clone(spare)
}

impl SortedState {
    /// Declares a state whose entries may expire.
    pub fn new(states: &mut States<'_, '_>, name: &str) -> Self {
        Self::declare(states, name, true)
    }

    pub fn declare(states: &mut States<'_, '_>, name: &str, may_expire: bool) -> Self {
        let mut maps = Table::on(states.declare(name, StateKind::Keyed, may_expire));
        maps.on_load = |stored, bytes| if bytes == LARGE { Ok(()) } else { packed::check(stored, bytes) };
        let large = PagedState::on(states.declare(&format!("{name}-large"), StateKind::Keyed, may_expire));
        Self { maps, large, spare: Rc::default() }
    }

    pub fn expires(&self) -> bool {
        self.maps.expires()
    }

    /// Reads the small maps of many keys with one call of the host.
    pub fn prefetch(&mut self, keys: &[&[u8]]) -> Result<()> {
        self.maps.prefetch(keys)
    }

    /// Sets an entry to the concatenation of `value`, which has at most two parts.
    pub fn put(&mut self, scope: Scope<'_>, key: &[u8], value: &[&[u8]]) -> Result<()> {
        let slot = self.maps.slot(scope, &[])?;
        if self.expires() {
            self.drop_expired(slot);
        }
        let map = self.maps.get(slot);
        let old = packed::find(map, key);
        let has_room = !is_large(map) && (!old.is_empty() || !packed::is_full(map));
        if has_room && let Some(header) = packed::header(map.len() - old.len(), key, value, self.maps.backend.expiry())
        {
            let [first, second] = two_parts(value);
            self.maps.splice(slot, old, &[&header, key, first, second]);
        } else {
            self.put_large(scope, slot, key, value);
        }
        Ok(())
    }

    /// Loads the map of each record's key.
    pub fn slots(&mut self, records: &[Record<'_>]) -> Result<Vec<Slot>> {
        self.maps.slots(records)
    }

    /// Like [`Self::slots`], without some of the maps that are empty.
    pub fn find_all(&mut self, records: &[Record<'_>]) -> Result<Vec<Option<Slot>>> {
        self.maps.find_all(records)
    }

    /// Returns the keys and values of a map, unless it is large.
    #[inline(always)]
    pub fn small(&self, slot: Slot) -> Option<impl Iterator<Item = (&[u8], &[u8])>> {
        let map = Some(self.maps.get(slot)).filter(|map| !is_large(map))?;
        let live = places(map).filter(|place| self.maps.backend.is_live(place.expiry));
        Some(live.map(|place| (&map[place.key.clone()], &map[place.key.end..place.end])))
    }

    /// Like [`Self::put`] for a key that is greater than all others of its scope. It does not read them.
    #[inline(always)]
    pub fn append(&mut self, scope: Scope<'_>, slot: Option<Slot>, key: &[u8], value: &[&[u8]]) -> Result<()> {
        let [first, second] = two_parts(value);
        if self.expires() {
            return self.put(scope, key, &[first, second]);
        }

        let slot = slot.map_or_else(|| self.maps.slot(scope, &[]), Ok)?;
        let map = self.maps.get(slot);
        let end = map.len();
        let Some(header) = packed::header(end, key, &[first, second], i64::MAX).filter(|_| !is_large(map)) else {
            self.put_large(scope, slot, key, &[first, second]);
            return Ok(());
        };

        let map = self.maps.change(slot, end, end + header.len() + key.len() + first.len() + second.len());
        write_entry(&mut map[end..], [&header, key, first, second]);
        Ok(())
    }

    /// Creates maps of one entry for most records with new keys, which is faster than reserving a slot and appending to it.
    /// Returns the other records, which come after those with the same key. `entry_of` returns a key and a value's two parts.
    #[inline(never)]
    pub fn create_maps<'a, 'r>(
        &mut self,
        records: &'a [Record<'r>],
        entry_of: impl Fn(&Record<'r>) -> Result<([u8; 8], [u8; 8], &'r [u8])>,
    ) -> Result<Cow<'a, [Record<'r>]>> {
        if !self.maps.can_create() {
            return Ok(Cow::Borrowed(records));
        }
        let hashes: Vec<u32> = records.iter().map(|record| Scope::of(record.key).hash(&[])).collect();
        self.maps.preload_places(&hashes);

        let mut others = Vec::with_capacity(records.len());
        for (position, (record, hash)) in records.iter().zip(hashes).enumerate() {
            let (key, first, second) = entry_of(record)?;
            let Some(header) = packed::header(0, &key, &[&first, second], i64::MAX) else {
                // A later record with the same key must not overtake this long one.
                others.extend_from_slice(&records[position..]);
                break;
            };
            match self.maps.create(record.key, hash, header.len() + key.len() + first.len() + second.len()) {
                Some(map) => write_entry(map, [&header, &key, &first, second]),
                None => others.push(*record),
            }
        }
        Ok(Cow::Owned(others))
    }

    fn drop_expired(&mut self, slot: Slot) {
        let mut start = 0;
        while let Some(place) = place_at(self.maps.get(slot), start) {
            if self.maps.backend.is_live(place.expiry) {
                start = place.end
            } else {
                self.maps.splice(slot, extent(&place), &[])
            }
        }
    }

    /// Puts an entry into a large map. A small map becomes large first.
    fn put_large(&mut self, scope: Scope<'_>, slot: Slot, key: &[u8], value: &[&[u8]]) {
        if !is_large(self.maps.get(slot)) {
            self.enlarge(scope, slot);
        } else if self.expires() {
            self.maps.set(slot, &[LARGE]);
        }
        self.large.put(scope, key, value);
    }

    #[inline(never)]
    fn enlarge(&mut self, scope: Scope<'_>, slot: Slot) {
        if self.expires() {
            // After an upgrade to a shorter time to live, a large map can expire before its entries.
            self.large.clear(scope);
        }
        self.large.begin(scope);
        let map = self.maps.get(slot);
        for place in places(map) {
            self.large.put_until(scope, &map[place.key.clone()], &[&map[place.key.end..place.end]], place.expiry);
        }
        self.maps.set(slot, &[LARGE]);
    }

    /// Starts the time to live of entries again.
    pub fn prolong(&mut self, scope: Scope<'_>, entries: &[Entry]) -> Result<()> {
        let expiry = self.large.backend.expiry();
        let mut aged = entries.iter().filter(|entry| entry.place.expiry != expiry);
        aged.try_for_each(|entry| self.put(scope, entry.key(), &[entry.value()]))
    }

    pub fn delete(&mut self, scope: Scope<'_>, key: &[u8]) -> Result<()> {
        let Some(slot) = self.maps.find(scope)? else { return Ok(()) };
        let map = self.maps.get(slot);
        if !is_large(map) {
            self.maps.splice(slot, packed::find(map, key), &[]);
            return Ok(());
        }
        self.large.delete(scope, key);
        if self.expires() {
            // The map expires by itself, and a search would have to pass its expired entries.
            self.maps.set(slot, &[LARGE]);
        } else if self.large.first(scope)?.is_none() {
            self.clear(scope)?;
        }
        Ok(())
    }

    pub fn clear(&mut self, scope: Scope<'_>) -> Result<()> {
        if let Some(slot) = self.maps.find(scope)? {
            if is_large(self.maps.get(slot)) {
                self.large.clear(scope);
            }
            self.maps.set(slot, &[]);
        }
        Ok(())
    }

    /// Returns the first live entry of a part of a small map.
    fn first_within(&mut self, slot: Slot, part: Range<usize>) -> Option<Entry> {
        let map = &self.maps.get(slot)[part];
        let place = places(map).find(|place| self.maps.backend.is_live(place.expiry))?;
        let bytes = copy(&map[extent(&place)], &mut self.spare);
        Some(Entry { place: place_at(&bytes, 0)?, bytes })
    }

    pub fn get(&mut self, scope: Scope<'_>, key: &[u8]) -> Result<Option<Entry>> {
        let Some(slot) = self.maps.find(scope)? else { return Ok(None) };
        let map = self.maps.get(slot);
        if is_large(map) {
            self.large.get_and_cache(scope, key)
        } else {
            Ok(self.first_within(slot, packed::find(map, key)))
        }
    }

    /// Returns whether a map has outgrown its value.
    pub fn is_large(&mut self, scope: Scope<'_>) -> Result<bool> {
        Ok(self.maps.find(scope)?.is_some_and(|slot| is_large(self.maps.get(slot))))
    }

    /// Returns the key at a position of a map, unless that is large.
    pub fn small_key_at(&mut self, scope: Scope<'_>, position: usize) -> Result<Option<&[u8]>> {
        let slot = self.maps.find(scope)?;
        Ok(slot.and_then(|slot| self.small(slot)?.nth(position)).map(|(key, _)| key))
    }

    pub fn first(&mut self, scope: Scope<'_>) -> Result<Option<Entry>> {
        let Some(slot) = self.maps.find(scope)? else { return Ok(None) };
        let map = self.maps.get(slot);
        if is_large(map) { self.large.first(scope) } else { Ok(self.first_within(slot, 0..map.len())) }
    }

    /// Returns a cursor before a scope's first entry, or after the key `after`.
    #[inline]
    pub fn seek<'a>(&mut self, scope: Scope<'a>, after: Option<&[u8]>) -> Result<Cursor<'a>> {
        Ok(Cursor(match self.maps.find(scope)?.map_or(&[][..], |slot| self.maps.get(slot)) {
            [] => Position::Empty,
            map if is_large(map) => Position::Large(PagedState::seek(scope, after)),
            map => Position::Small(copy(&map[after.map_or(0, |key| packed::find(map, key).end)..], &mut self.spare), 0),
        }))
    }

    #[inline(always)]
    pub fn next(&mut self, cursor: &mut Cursor<'_>) -> Result<Option<Entry>> {
        match &mut cursor.0 {
            Position::Empty => {}
            Position::Small(bytes, start) => {
                while let Some(place) = place_at(bytes, *start) {
                    *start = place.end;
                    if self.maps.backend.is_live(place.expiry) {
                        return Ok(Some(Entry { bytes: Rc::clone(bytes), place }));
                    }
                }
            }
            Position::Large(cursor) => return self.large.next(cursor),
        }
        Ok(None)
    }

    /// Removes and returns the first entry if its key is due.
    pub fn pop_if(&mut self, scope: Scope<'_>, is_due: impl FnOnce(&[u8]) -> bool) -> Result<Option<Entry>> {
        let Some(slot) = self.maps.find(scope)? else { return Ok(None) };
        let map = self.maps.get(slot);
        if is_large(map) {
            let due = self.large.first(scope)?.filter(|entry| is_due(entry.key()));
            return due.map(|entry| self.delete(scope, entry.key()).map(|()| entry)).transpose();
        }

        let first = places(map).find(|place| self.maps.backend.is_live(place.expiry));
        let Some(due) = first.filter(|place| is_due(&map[place.key.clone()])) else { return Ok(None) };
        let entry = self.first_within(slot, extent(&due));
        self.maps.splice(slot, extent(&due), &[]);
        Ok(entry)
    }

    /// Adds to the count of a key in a multiset, whose values are a count and `rest`. Returns `false` if there was
    /// nothing to subtract from.
    pub fn count(&mut self, scope: Scope<'_>, key: &[u8], weight: i64, rest: &[u8]) -> Result<bool> {
        let count = self.get(scope, key)?.map_or(0, |entry| entry.counted().0) + weight;
        match count {
            0 => self.delete(scope, key)?,
            1.. => self.put(scope, key, &[&count.to_le_bytes(), rest])?,
            _ => {}
        }
        Ok(count >= 0)
    }
}

impl Cache for SortedState {
    fn flush(&mut self) {
        self.maps.flush();
        self.large.flush();
    }

    fn bytes(&self) -> usize {
        self.maps.bytes() + self.large.bytes()
    }

    fn evict_part(&mut self) {
        if self.maps.bytes() > self.large.bytes() { self.maps.evict_part() } else { self.large.evict_part() }
    }

    fn has_only_missed(&self) -> bool {
        self.maps.has_only_missed()
    }

    fn tidy(&mut self) {
        self.maps.tidy();
        self.large.tidy();
    }
}
