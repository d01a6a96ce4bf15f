//! The slices of a key that has too many for one value, as when a backfill holds back the watermark.
//!
//! Each slice of such a key is a value of its own, and an index has their ends in order. The operator takes out the few
//! slices that a row or a window needs, works on them like on those of any other key, and puts them back.
//!
//! The key's own value is then a header: the end for which its timer is set, the number of its slices, and the size of those
//! that were used last. A value with a slice is always longer than that.

use std::ops::RangeInclusive;

use millrace::Result;
use sql_scalar::Value;

use super::function::increase;
use super::slices::Slices;
use crate::codec::int;
use crate::sort_key::{leading_int, of_int};
use crate::state::{Cache, Scope, Slot, SortedState, States, ValueState};

const TIMER: usize = 0;
const COUNT: usize = 1;
const SIZE: usize = 2;
const HEADER_WIDTH: usize = 3;

#[inline]
pub(super) fn is_header(value: &[Value]) -> bool {
    value.len() == HEADER_WIDTH
}

pub(super) fn count(header: &[Value]) -> usize {
    int(&header[COUNT]) as usize
}

pub(super) fn size(header: &[Value]) -> usize {
    int(&header[SIZE]) as usize
}

pub(super) struct Spilled {
    slices: ValueState,
    ends: SortedState,
    stride: usize,
    /// The slices that are taken out, in the layout of [`Slices`].
    taken: Vec<Value>,
    /// The ends that they had then, and their slots.
    origins: Vec<(i64, Slot)>,
}

impl Spilled {
    pub fn new(states: &mut States<'_, '_>, stride: usize) -> Self {
        Self {
            slices: ValueState::new(states, "slices"),
            ends: SortedState::new(states, "slice-ends"),
            stride,
            taken: Vec::new(),
            origins: Vec::new(),
        }
    }

    /// Moves all slices out of a key's value, which becomes a header.
    pub fn spill(&mut self, key: &[u8], value: &mut Vec<Value>) -> Result<()> {
        self.taken = std::mem::replace(value, vec![Value::Null; HEADER_WIDTH]);
        self.put_back(key, value, 0)?;
        self.taken = Vec::new();
        Ok(())
    }

    /// Reverses [`Self::spill`].
    pub fn gather(&mut self, key: &[u8], header: &mut Vec<Value>) -> Result<()> {
        self.take(key, header, i64::MIN..=i64::MAX)?;
        *header = std::mem::take(&mut self.taken);
        self.origins.clear();
        self.ends.clear(Scope::of(key))
    }

    /// Takes out the slices with these ends. A range of several ends is extended up to the end of a slice.
    pub fn take(&mut self, key: &[u8], header: &[Value], ends: RangeInclusive<i64>) -> Result<Slices<'_>> {
        let scope = Scope::of(key);
        let (first, last) = ends.into_inner();
        if first == last {
            self.origins.push((first, self.slices.reserve(scope, &of_int(first))));
        } else {
            let after = first.checked_sub(1).map(of_int);
            let mut cursor = self.ends.seek(scope, after.as_ref().map(|end| &end[..]))?;
            while let Some(entry) = self.ends.next(&mut cursor)? {
                let end = leading_int(entry.key());
                self.origins.push((end, self.slices.reserve(scope, entry.key())));
                if end >= last {
                    break;
                }
            }
        }
        self.slices.load()?;
        self.origins.retain(|(_, slot)| !self.slices.get(*slot).is_empty());

        self.taken.push(header[TIMER].clone());
        for (_, slot) in &self.origins {
            self.taken.append(self.slices.get_mut(*slot));
        }
        Ok(Slices { values: &mut self.taken, stride: self.stride })
    }

    /// Stores the slices that were taken out. Meanwhile some may have been added, merged or removed.
    pub fn put_back(&mut self, key: &[u8], header: &mut [Value], size: usize) -> Result<()> {
        let scope = Scope::of(key);
        header[TIMER] = std::mem::take(&mut self.taken[TIMER]);
        header[SIZE] = Value::Int(size as i64);
        let slices = self.taken[1..].chunks_mut(self.stride);
        increase(&mut header[COUNT], slices.len() as i64 - self.origins.len() as i64);

        for slice in slices {
            let end = int(&slice[1]);
            let slot = if let Ok(position) = self.origins.binary_search_by_key(&end, |(end, _)| *end) {
                self.origins[position].1
            } else {
                self.ends.put(scope, &of_int(end), &[])?;
                self.slices.slot(scope, &of_int(end))?
            };
            self.slices.get_mut(slot).extend(slice.iter_mut().map(std::mem::take));
        }
        self.taken.clear();

        for (end, slot) in self.origins.drain(..) {
            if self.slices.get(slot).is_empty() {
                self.ends.delete(scope, &of_int(end))?;
            }
        }
        Ok(())
    }

    pub fn caches(&mut self) -> [&mut dyn Cache; 2] {
        [&mut self.slices, &mut self.ends]
    }
}
