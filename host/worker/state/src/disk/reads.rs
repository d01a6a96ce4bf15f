//! Reads one state from its buffer and runs.

use std::ops::Range;
use std::sync::Arc;

use millrace_types::{KeyGroup, key_head};

use super::buffer::{self, value_of};
use super::operator::BufferedState;
use crate::address::{append_address, split_address, without_sub_key};
use crate::segment::cache::NodeCache;
use crate::segment::cursor::{Cursor, Merger};
use crate::segment::lookup::{Wanted, look_up};
use crate::segment::tree_cursor::{Seek, TreeCursor};
use crate::segment::{Segment, SegmentError, filter};

/// The result of a look-up.
pub(crate) struct Values {
    bytes: Vec<u8>,
    /// For each key: `None` until an entry is found, which may be a delete.
    found: Vec<Option<Option<Range<usize>>>>,
    /// False if the look-up has stopped because the values are too long.
    pub is_complete: bool,
}

impl Values {
    pub fn iter(&self) -> impl Iterator<Item = Option<&[u8]>> {
        self.found.iter().map(|found| Some(&self.bytes[found.clone()??]))
    }

    pub fn byte_len(&self) -> usize {
        self.bytes.len()
    }

    fn add(&mut self, position: usize, value: Option<&[u8]>, bytes_max: usize) -> bool {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(value.unwrap_or_default());
        self.found[position] = Some(value.map(|_| start..self.bytes.len()));
        self.is_complete = start <= bytes_max;
        self.is_complete
    }
}

pub(crate) struct StateReader<'a> {
    pub(super) state: &'a BufferedState,
    pub(super) segments: Arc<[Segment]>,
    pub(super) cache: &'a NodeCache,
    /// The key group of slot 0.
    pub(super) first_group: u16,
}

impl StateReader<'_> {
    /// Looks up state keys, each with its slot. Stops at the next value after `bytes_max`.
    pub fn get(&self, keys: &[(usize, &[u8])], bytes_max: usize) -> Result<Values, SegmentError> {
        let mut addresses = Vec::new();
        keys.iter().for_each(|(slot, key)| append_address(self.first_group + *slot as u16, key, &mut addresses));
        let mut values = Values { bytes: Vec::new(), found: vec![None; keys.len()], is_complete: true };
        let (mut sorted, mut rest) = (Vec::with_capacity(keys.len()), addresses.as_slice());
        for (position, (slot, key)) in keys.iter().enumerate() {
            let address = rest.split_off(..size_of::<u16>() + key.len()).unwrap_or_default();
            sorted.push((*slot, key_head(key), address, position));
        }
        sorted.sort_unstable();
        let mut wanted = Vec::with_capacity(keys.len());
        for (slot, _, address, position) in sorted {
            match self.state.slots[slot].get(address) {
                Some(change) if values.add(position, value_of(change), bytes_max) => {}
                Some(_) => return Ok(values),
                None => wanted.push(Wanted { address, hash: filter::hash(address), position }),
            }
        }
        for segment in self.segments.iter().rev() {
            let Some(root) = segment.root_of(&self.state.described.name) else { continue };
            let before = |group: u16| wanted.partition_point(|key| split_address(key.address).0 < group);
            let own = &wanted[before(segment.key_groups.start)..before(segment.key_groups.end + 1)];
            let looked_up =
                look_up(segment, root, self.cache, own, |position, value| values.add(position, value, bytes_max));
            wanted.retain(|key| values.found[key.position].is_none());
            if !looked_up.map_err(|fault| segment.blame(fault))? || wanted.is_empty() {
                break;
            }
        }
        Ok(values)
    }

    /// Visits the entries of a slot whose keys begin with `prefix` and are at least `from`, in order. Returns false as
    /// soon as `visit` does. `from` must not be less than `prefix`.
    pub fn scan(
        &self,
        slot: usize,
        prefix: &[u8],
        from: &[u8],
        mut visit: impl FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<bool, SegmentError> {
        let group = self.first_group + slot as u16;
        let [prefix, from] = [prefix, from].map(|key| [&group.to_be_bytes(), key].concat());
        let seek = Seek { from: &from, last_group: group, only: without_sub_key(&prefix).map(filter::hash) };
        let mut cursors = vec![buffer::cursor(&self.state.slots[slot], &from)];
        for segment in self.segments.iter().rev().filter(|segment| segment.key_groups.contains(KeyGroup(group))) {
            if let Some(root) = segment.root_of(&self.state.described.name) {
                cursors.push(Box::new(TreeCursor::new(segment, root, Some(self.cache), seek)?));
            }
        }
        let mut entries = Merger::new(cursors)?;
        while let Some(address) = entries.key().filter(|address| address.starts_with(&prefix)) {
            if entries.value().is_some_and(|value| !visit(split_address(address).1, value)) {
                return Ok(false);
            }
            entries.advance()?;
        }
        Ok(true)
    }
}

/// Copies the parts of a remote segment that its key groups have to this machine.
pub(super) fn warm(segment: &Segment) -> Result<(), SegmentError> {
    let Segment { source, footer, key_groups, .. } = segment;
    if *key_groups == footer.key_groups {
        source.warm(0..source.len());
        return Ok(());
    }
    let cache = NodeCache::new(0);
    for root in footer.roots[..footer.states.len()].iter().flatten() {
        let offset_of = |group: u16| {
            let seek = Seek { from: &group.to_be_bytes(), last_group: u16::MAX, only: None };
            TreeCursor::new(segment, *root, Some(&cache), seek).map(|cursor| cursor.offset().unwrap_or(root.offset))
        };
        source.warm(offset_of(key_groups.start)?..offset_of(key_groups.end + 1)?);
    }
    Ok(())
}
