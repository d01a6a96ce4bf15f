//! A state with a sorted map of any size for each scope. The cache has some pages of a map, or all.
//!
//! A change within a page waits for a flush, so an entry that is soon deleted never reaches the host. Any other change goes to the
//! host at once, and needs no read. No scope that is read in order may be the beginning of another one.

use std::rc::Rc;

use hashbrown::HashTable;
use millrace::Result;
use millrace::batch::BatchReader;

use super::backend::{Backend, Cache, GROWTH_BYTES_MAX, Scope};
use super::entry::{Entry, Place};
use super::keys::{compare, wide};
use super::page::{Cached, Page};

/// An eviction frees this part of the cache.
const EVICTED_DIVISOR: usize = 32;
/// Reading a page costs about as much as reading this many single entries.
const GETS_PER_PAGE: u32 = 32;

struct Map {
    /// The beginning of its state keys.
    scope: Vec<u8>,
    hash: u32,
    /// In the order of their keys. There may be gaps between them.
    pages: Vec<Page>,
    /// A read of an entry mostly comes before its change, so this page is tried first.
    recent: usize,
}

impl Map {
    fn overhead(&self) -> usize {
        2 * size_of::<Self>() + self.scope.len()
    }

    /// Returns the page that a key belongs in, or where that page would be.
    #[inline]
    fn page_of(&self, key: &[u8]) -> Result<usize, usize> {
        let begins_before = |page: &Page| page.above.as_ref().is_none_or(|above| compare(above, key).is_lt());
        let reaches = |page: &usize| self.pages[*page].upto.as_ref().is_none_or(|upto| compare(key, upto).is_le());
        if self.pages.get(self.recent).is_some_and(begins_before) && reaches(&self.recent) {
            return Ok(self.recent);
        }
        let is_last = self.pages.last().is_some_and(begins_before);
        let count = if is_last { self.pages.len() } else { self.pages.partition_point(begins_before) };
        count.checked_sub(1).filter(reaches).ok_or(count)
    }

    /// Like [`Self::page_of`], for the keys right after a key, or for the first keys.
    #[inline]
    fn page_after(&self, after: Option<&[u8]>) -> Result<usize, usize> {
        let Some(key) = after else {
            return if self.pages.first().is_some_and(|first| first.above.is_none()) { Ok(0) } else { Err(0) };
        };
        let count =
            self.pages.partition_point(|page| page.above.as_ref().is_none_or(|above| compare(above, key).is_le()));
        let reaches = |page: &usize| self.pages[*page].upto.as_ref().is_none_or(|upto| compare(key, upto).is_lt());
        count.checked_sub(1).filter(reaches).ok_or(count)
    }

    /// Returns whether a page begins where the one before it ends.
    fn is_joined(&self, page: usize) -> bool {
        page > 0 && self.pages.get(page).is_some_and(|upper| self.pages[page - 1].upto == upper.above)
    }

    fn is_complete(&self) -> bool {
        self.page_after(None).is_ok()
            && self.pages.last().is_some_and(|last| last.upto.is_none())
            && (1..self.pages.len()).all(|page| self.is_joined(page))
    }
}

/// Where an entry is: its map, its page, and its position.
type Location = [usize; 3];

/// A position in a scope. Entries that it has passed may be changed while it is in use.
pub(crate) struct PageCursor<'a> {
    scope: Scope<'a>,
    after: Option<Vec<u8>>,
    /// The place of the last entry, which holds while the cache has this version.
    last: Option<(Location, u64)>,
}

pub(crate) struct PagedState {
    pub(super) backend: Backend,
    maps: Vec<Map>,
    index: HashTable<usize>,
    /// The map that was used last, and the one at which eviction goes on.
    recent: usize,
    hand: usize,
    version: u64,
    bytes: usize,
    bytes_max: usize,
    single_gets: u32,
    scratch: Vec<u8>,
}

impl PagedState {
    pub fn on(backend: Backend) -> Self {
        Self {
            backend,
            maps: Vec::new(),
            index: HashTable::new(),
            recent: 0,
            hand: 0,
            version: 0,
            bytes: 0,
            bytes_max: GROWTH_BYTES_MAX,
            single_gets: 0,
            scratch: Vec::new(),
        }
    }

    #[inline]
    fn find(&mut self, scope: Scope<'_>) -> Option<usize> {
        while self.bytes > self.bytes_max {
            self.evict_part();
        }
        let is_it = |map: &usize| self.maps.get(*map).is_some_and(|map| scope.is_in(&[], &map.scope));
        if !is_it(&self.recent) {
            self.recent = *self.index.find(wide(scope.hash(&[])), is_it)?;
        }
        Some(self.recent)
    }

    fn find_or_add(&mut self, scope: Scope<'_>) -> usize {
        self.find(scope).unwrap_or_else(|| {
            let map =
                Map { scope: scope.state_key(&[]), hash: scope.hash(&[]), pages: Vec::with_capacity(1), recent: 0 };
            self.bytes += map.overhead();
            self.index.insert_unique(wide(map.hash), self.maps.len(), |known| wide(self.maps[*known].hash));
            self.maps.push(map);
            self.maps.len() - 1
        })
    }

    fn remove_map(&mut self, position: usize) -> Map {
        let last = self.maps.len() - 1;
        if let Ok(entry) = self.index.find_entry(wide(self.maps[position].hash), |known| *known == position) {
            entry.remove();
        }
        if let Some(moved) = self.index.find_mut(wide(self.maps[last].hash), |known| *known == last) {
            *moved = position;
        }
        let map = self.maps.swap_remove(position);
        self.bytes -= map.overhead() + map.pages.iter().map(Page::size).sum::<usize>();
        self.version += 1;
        map
    }

    fn insert_page(&mut self, map: usize, position: usize, page: Page) {
        self.bytes += page.size();
        self.maps[map].pages.insert(position, page);
        self.version += 1;
    }

    /// Lets a neighbour take over the bounds of an empty page.
    fn merge_if_empty(&mut self, map: usize, page: usize) {
        let map = &mut self.maps[map];
        let joins_lower = map.is_joined(page);
        if map.pages[page].entries.is_empty() && (joins_lower || map.is_joined(page + 1)) {
            let empty = map.pages.remove(page);
            let neighbour = &mut map.pages[page - usize::from(joins_lower)];
            self.bytes -= empty.size() + neighbour.size();
            if joins_lower {
                neighbour.upto = empty.upto
            } else {
                neighbour.above = empty.above
            }
            self.bytes += neighbour.size();
        }
    }

    fn state_key(&mut self, scope: Scope<'_>, key: &[u8]) {
        self.scratch.clear();
        scope.write(key, &mut self.scratch);
    }

    /// Notes that the host has no entry of a scope.
    pub(super) fn begin(&mut self, scope: Scope<'_>) {
        self.find(scope).map(|map| self.remove_map(map));
        let map = self.find_or_add(scope);
        self.insert_page(map, 0, Page::default());
    }

    /// Sets an entry to the concatenation of `value`.
    pub fn put(&mut self, scope: Scope<'_>, key: &[u8], value: &[&[u8]]) {
        self.put_until(scope, key, value, self.backend.expiry());
    }

    pub(super) fn put_until(&mut self, scope: Scope<'_>, key: &[u8], value: &[&[u8]], expiry: i64) {
        let Some((map, position)) = self.cached_page(scope, key) else {
            self.state_key(scope, key);
            let write = |out: &mut Vec<u8>| value.iter().for_each(|part| millrace::raw::append(out, part));
            return self.backend.set(&self.scratch, expiry, write);
        };
        let page = &mut self.maps[map].pages[position];
        self.bytes -= page.size();
        let put = page.put(key, value, expiry);
        let upper = page.split(put);
        self.bytes += page.size();
        self.version += 1;
        if let Some(upper) = upper {
            self.insert_page(map, position + 1, upper);
        }
    }

    #[inline]
    fn cached_page(&mut self, scope: Scope<'_>, key: &[u8]) -> Option<(usize, usize)> {
        let map = self.find(scope)?;
        let page = self.maps[map].page_of(key).ok()?;
        self.maps[map].pages[page].is_used = true;
        self.maps[map].recent = page;
        Some((map, page))
    }

    pub fn delete(&mut self, scope: Scope<'_>, key: &[u8]) {
        match self.cached_page(scope, key) {
            Some((map, page)) => _ = self.maps[map].pages[page].find(key).map(|at| self.remove([map, page, at])),
            None => {
                self.state_key(scope, key);
                self.backend.delete(&self.scratch);
            }
        }
    }

    fn remove(&mut self, [map, page, position]: Location) {
        let Map { scope, pages, .. } = &mut self.maps[map];
        if let Some(Cached { place, is_stored: true, .. }) = pages[page].remove(position) {
            self.scratch.clone_from(scope);
            self.scratch.extend_from_slice(&pages[page].bytes[place.key]);
            self.backend.delete(&self.scratch);
        }
        self.version += 1;
        self.merge_if_empty(map, page);
    }

    pub fn clear(&mut self, scope: Scope<'_>) {
        // Deleting by prefix would make the host sort its entries.
        let Some(map) = self.find(scope).map(|map| self.remove_map(map)).filter(Map::is_complete) else {
            self.state_key(scope, &[]);
            return self.backend.delete_all(&self.scratch);
        };
        for page in &map.pages {
            for cached in page.entries.iter().filter(|cached| cached.is_stored) {
                self.state_key(scope, &page.bytes[cached.place.key.clone()]);
                self.backend.delete(&self.scratch);
            }
        }
    }

    pub fn get(&mut self, scope: Scope<'_>, key: &[u8]) -> Result<Option<Entry>> {
        if let Some((map, page)) = self.cached_page(scope, key) {
            let page = &self.maps[map].pages[page];
            let entry = page.find(key).ok().map(|position| page.entry(position));
            return Ok(entry.filter(|entry| self.backend.is_live(entry.place.expiry)));
        }
        self.state_key(scope, key);
        let answer = self.backend.get(std::iter::once(&self.scratch[..]));
        let stored = BatchReader::new(&answer)?.rows().next().map(|row| self.backend.live(row.payload)).transpose()?;
        Ok(stored.flatten().map(|stored| Entry::new(key, &[stored.value], stored.expiry)))
    }

    /// Like [`Self::get`]. Now and then it reads a page, so that a map that is only asked for single keys comes into the cache.
    pub(super) fn get_and_cache(&mut self, scope: Scope<'_>, key: &[u8]) -> Result<Option<Entry>> {
        if self.cached_page(scope, key).is_none() {
            self.single_gets = (self.single_gets + 1) % GETS_PER_PAGE;
            if self.single_gets == 0 {
                let map = self.find_or_add(scope);
                let (Ok(gap) | Err(gap)) = self.maps[map].page_of(key);
                let after = gap.checked_sub(1).and_then(|lower| self.maps[map].pages[lower].upto.clone());
                self.read(map, gap, after)?;
            }
        }
        self.get(scope, key)
    }

    /// Reads the page after a key into a gap.
    fn read(&mut self, map: usize, gap: usize, above: Option<Vec<u8>>) -> Result<()> {
        let Map { scope, pages, .. } = &self.maps[map];
        let end = pages.get(gap).and_then(|upper| upper.above.as_ref());
        let mut page = Page { above, is_used: true, ..Page::default() };
        let mut bytes = Vec::new();
        let mut fills_gap = false;
        self.backend.scan(scope, page.above.as_deref(), &mut |key, stored| {
            fills_gap |= end.is_some_and(|end| compare(key, end).is_gt());
            if !fills_gap {
                let place = Place::append(&mut bytes, key, &[stored.value], stored.expiry);
                page.entries.push_back(Cached { place, has_changed: false, is_stored: true });
            }
        })?;
        let last = page.entries.back().filter(|_| !fills_gap).map(|last| bytes[last.place.key.clone()].to_vec());
        page.upto = last.or_else(|| end.cloned());
        page.bytes = Rc::new(bytes);
        self.insert_page(map, gap, page);
        self.merge_if_empty(map, gap);
        Ok(())
    }

    /// Finds the first live entry after a key, or the first of all.
    fn locate(&mut self, scope: Scope<'_>, after: Option<&[u8]>) -> Result<Option<Location>> {
        let map = self.find_or_add(scope);
        let mut passed = None;
        loop {
            let after = passed.as_deref().or(after);
            let number = match self.maps[map].page_after(after) {
                Ok(number) => number,
                Err(gap) => {
                    self.read(map, gap, after.map(<[u8]>::to_vec))?;
                    continue;
                }
            };
            let page = &mut self.maps[map].pages[number];
            page.is_used = true;
            let position = after.map_or(0, |key| page.find(key).map_or_else(|next| next, |own| own + 1));
            match (page.entries.get(position), &page.upto) {
                (Some(cached), _) if self.backend.is_live(cached.place.expiry) => {
                    return Ok(Some([map, number, position]));
                }
                (Some(_), _) => self.remove([map, number, position]),
                (None, Some(upto)) => passed = Some(upto.clone()),
                (None, None) => return Ok(None),
            }
        }
    }

    /// Returns a cursor before a scope's first entry, or after the key `after`.
    pub fn seek<'a>(scope: Scope<'a>, after: Option<&[u8]>) -> PageCursor<'a> {
        PageCursor { scope, after: after.map(<[u8]>::to_vec), last: None }
    }

    #[inline]
    pub fn next(&mut self, cursor: &mut PageCursor<'_>) -> Result<Option<Entry>> {
        let neighbour =
            cursor.last.filter(|(_, version)| *version == self.version).and_then(|([map, page, last], _)| {
                let next = self.maps[map].pages[page].entries.get(last + 1)?;
                self.backend.is_live(next.place.expiry).then_some([map, page, last + 1])
            });
        let found = if neighbour.is_some() { neighbour } else { self.locate(cursor.scope, cursor.after.as_deref())? };
        let Some(location @ [map, page, position]) = found else { return Ok(None) };
        let entry = self.maps[map].pages[page].entry(position);
        let after = cursor.after.get_or_insert_default();
        after.clear();
        millrace::raw::append(after, entry.key());
        cursor.last = Some((location, self.version));
        Ok(Some(entry))
    }

    pub fn first(&mut self, scope: Scope<'_>) -> Result<Option<Entry>> {
        Ok(self.locate(scope, None)?.map(|[map, page, position]| self.maps[map].pages[page].entry(position)))
    }
}

impl Cache for PagedState {
    fn flush(&mut self) {
        for Map { scope, pages, .. } in &mut self.maps {
            pages.iter_mut().for_each(|page| page.write_back(scope, &mut self.backend));
        }
        self.backend.send();
    }

    fn bytes(&self) -> usize {
        self.bytes
    }

    fn evict_part(&mut self) {
        let goal = self.bytes - self.bytes.div_ceil(EVICTED_DIVISOR);
        self.version += 1;
        while self.bytes > goal {
            self.hand = (self.hand + 1) % self.maps.len();
            let Map { scope, pages, .. } = &mut self.maps[self.hand];
            pages.retain_mut(|page| {
                let is_kept = self.bytes <= goal || std::mem::take(&mut page.is_used);
                if !is_kept {
                    page.write_back(scope, &mut self.backend);
                    self.bytes -= page.size();
                }
                is_kept
            });
            if pages.is_empty() {
                self.remove_map(self.hand);
            }
        }
    }

    fn tidy(&mut self) {
        self.bytes_max = self.bytes + GROWTH_BYTES_MAX;
    }
}
