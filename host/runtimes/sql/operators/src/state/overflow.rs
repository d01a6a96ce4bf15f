//! The part of a list that is too long for one value of the state. Only the values at the end that is read stay there.
//!
//! Each value is stored under its place in the order. To find a value's copies, an index has a queue of places under its
//! hash: the entry of the hash alone has the queue's bounds.

use std::ops::Range;
use std::rc::Rc;

use millrace::Result;
use sql_scalar::Value;
use xxhash_rust::xxh3::xxh3_128;

use super::backend::{Cache, Progress, Scope, States};
use super::sorted::SortedState;
use crate::codec::{self, damaged, take};
use crate::sort_key::of_int;

/// The number of values that stay in a list.
pub(crate) const KEPT_MAX: usize = 16;

type Hash = [u8; 16];

pub(crate) struct Overflow {
    values: SortedState,
    places: SortedState,
    progress: Rc<Progress>,
}

fn encoded(value: &Value) -> (Vec<u8>, Hash) {
    let mut bytes = Vec::new();
    codec::encode(std::slice::from_ref(value), &mut bytes);
    let hash = xxh3_128(&bytes).to_le_bytes();
    (bytes, hash)
}

fn copy_key(hash: &Hash, copy: i64) -> Vec<u8> {
    [&hash[..], &of_int(copy)].concat()
}

impl Overflow {
    pub fn new(states: &mut States<'_, '_>, name: &str, may_expire: bool) -> Self {
        let [values, places] =
            ["overflow", "places"].map(|part| SortedState::declare(states, &format!("{name}-{part}"), may_expire));
        Self { values, places, progress: Rc::clone(&states.progress) }
    }

    pub fn is_empty(&mut self, scope: Scope<'_>) -> Result<bool> {
        Ok(self.values.first(scope)?.is_none())
    }

    fn copies(&mut self, scope: Scope<'_>, hash: &Hash) -> Result<Range<i64>> {
        let Some(entry) = self.places.get(scope, hash)? else { return Ok(0..0) };
        let mut bounds = entry.value();
        let mut bound = || take(&mut bounds).map(i64::from_le_bytes).ok_or_else(damaged);
        Ok(bound()?..bound()?)
    }

    fn set_copies(&mut self, scope: Scope<'_>, hash: &Hash, copies: &Range<i64>) -> Result<()> {
        match copies.is_empty() {
            true => self.places.delete(scope, hash),
            false => self.places.put(scope, hash, &[&copies.start.to_le_bytes(), &copies.end.to_le_bytes()]),
        }
    }

    /// Adds a value that is newer than the others. `newest_first` is the order of [`Self::pop`], and the same for a scope.
    pub fn push(&mut self, scope: Scope<'_>, value: &Value, newest_first: bool) -> Result<()> {
        let (bytes, hash) = encoded(value);
        let place = of_int(self.progress.next_sequence() * if newest_first { -1 } else { 1 });
        let copies = self.copies(scope, &hash)?;
        self.values.put(scope, &place, &[&bytes])?;
        self.places.put(scope, &copy_key(&hash, copies.end), &[&place])?;
        self.set_copies(scope, &hash, &(copies.start..copies.end + 1))
    }

    /// Removes the oldest copy of a value, and returns whether there was one.
    pub fn remove(&mut self, scope: Scope<'_>, value: &Value) -> Result<bool> {
        if self.is_empty(scope)? { Ok(false) } else { self.remove_copy(scope, &encoded(value).1, false) }
    }

    pub fn pop(&mut self, scope: Scope<'_>, newest_first: bool) -> Result<Option<Value>> {
        let Some(first) = self.values.first(scope)? else { return Ok(None) };
        self.remove_copy(scope, &xxh3_128(first.value()).to_le_bytes(), newest_first)?;
        self.values.delete(scope, first.key())?;
        Ok(codec::to_row(first.value())?.pop())
    }

    fn remove_copy(&mut self, scope: Scope<'_>, hash: &Hash, is_newest: bool) -> Result<bool> {
        let mut copies = self.copies(scope, hash)?;
        let mut place = None;
        // The oldest copies may have expired.
        while place.is_none()
            && let Some(copy) = if is_newest { copies.next_back() } else { copies.next() }
        {
            let key = copy_key(hash, copy);
            place = self.places.get(scope, &key)?;
            self.places.delete(scope, &key)?;
        }
        self.set_copies(scope, hash, &copies)?;
        place.as_ref().map(|place| self.values.delete(scope, place.value())).transpose()?;
        Ok(place.is_some())
    }

    /// After a change of a list whose last value is read: takes its oldest values, or gives one back if it is empty.
    #[inline]
    pub fn balance(&mut self, scope: Scope<'_>, list: &mut Vec<Value>) -> Result<()> {
        if list.is_empty() {
            list.extend(self.pop(scope, true)?);
        }
        list.drain(..list.len().saturating_sub(KEPT_MAX)).try_for_each(|value| self.push(scope, &value, true))
    }

    pub fn clear(&mut self, scope: Scope<'_>) -> Result<()> {
        self.values.clear(scope)?;
        self.places.clear(scope)
    }
}

impl Cache for Overflow {
    fn flush(&mut self) {
        self.values.flush();
        self.places.flush();
    }

    fn bytes(&self) -> usize {
        self.values.bytes() + self.places.bytes()
    }

    fn evict_part(&mut self) {
        if self.values.bytes() > self.places.bytes() { self.values.evict_part() } else { self.places.evict_part() }
    }

    fn tidy(&mut self) {
        self.values.tidy();
        self.places.tidy();
    }
}
