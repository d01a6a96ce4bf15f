//! Reads one state of all subtasks in the files that the disk backend has written: by key, in pages, or as the
//! differences from another snapshot. Its entries have no sub-keys and do not expire.
//!
//! A page begins at an address, the first one at the empty address, and returns where the next one begins. Between pages
//! a reader holds no memory and no thread.

use std::sync::{Mutex, PoisonError};

use millrace_types::{KeyGroupRange, key_group_for_key};

use crate::address::{append_address, split_address, state_key};
use crate::merge::entries_from;
use crate::segment::cache::NodeCache;
use crate::segment::cursor::Cursor;
use crate::segment::lookup::{Wanted, look_up};
use crate::segment::{Segment, SegmentError, SegmentFault, SegmentInput, filter};

/// Memory for the nodes that look-ups have read.
const CACHE_BYTES: usize = 8 * 1024 * 1024;
/// Maximum number of keys that a page of differences compares.
const COMPARED_KEYS_MAX: usize = 4096;

/// Where the next page begins; `None` after the last one.
type Next = Option<Vec<u8>>;

pub struct StateFiles {
    /// Those of one subtask begin with the oldest. Those of different subtasks share no key group.
    segments: Vec<Segment>,
    state: String,
    max_parallelism: u32,
    cache: Mutex<NodeCache>,
}

impl StateFiles {
    pub fn open(inputs: Vec<SegmentInput>, max_parallelism: u32, state: &str) -> Result<Self, SegmentError> {
        let segments = Segment::open_all(inputs, KeyGroupRange { start: 0, end: u16::MAX }, max_parallelism)?;
        if let Some(segment) = segments.iter().find(|segment| !segment.footer.blocks.is_empty()) {
            let reason = "its entries are not in a tree";
            return Err(segment.blame(SegmentFault::Malformed { part: "file", offset: 0, reason }));
        }
        Ok(Self { segments, state: state.to_owned(), max_parallelism, cache: Mutex::new(NodeCache::new(CACHE_BYTES)) })
    }

    pub fn bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.source.len()).sum()
    }

    pub fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, SegmentError> {
        let mut address = Vec::new();
        append_address(key_group_for_key(key, self.max_parallelism.max(1)).0, &state_key(key, &[]), &mut address);
        Ok(self.values(&[address], usize::MAX)?.and_then(|mut values| values.pop()?))
    }

    /// Visits about `bytes_max` bytes of values.
    pub fn scan(&self, from: &[u8], bytes_max: usize, mut visit: impl FnMut(&[u8])) -> Result<Next, SegmentError> {
        let mut bytes = 0;
        self.walk(&self.segments.iter().collect::<Vec<_>>(), from, |address, value| {
            value.inspect(|value| visit(value));
            bytes += address.len() + value.map_or(0, <[u8]>::len);
            bytes < bytes_max
        })
    }

    /// Visits the old and the new value of some keys in which an earlier snapshot differs. Reads only the keys of the
    /// files that the two do not share. Both must have the same number of key groups.
    pub fn differences(
        &self,
        earlier: &Self,
        from: &[u8],
        bytes_max: usize,
        mut visit: impl FnMut(Option<&[u8]>, Option<&[u8]>),
    ) -> Result<Next, SegmentError> {
        let unshared: Vec<_> = earlier.segments_not_in(self).chain(self.segments_not_in(earlier)).collect();
        let mut addresses = Vec::new();
        let mut next = self.walk(&unshared, from, |address, _| {
            addresses.push(address.to_vec());
            addresses.len() < COMPARED_KEYS_MAX
        })?;
        loop {
            let bytes_max = if addresses.len() > 1 { bytes_max } else { usize::MAX };
            if let Some(old) = earlier.values(&addresses, bytes_max)?
                && let Some(new) = self.values(&addresses, bytes_max)?
            {
                let different = old.iter().zip(&new).filter(|(old, new)| old != new);
                different.for_each(|(old, new)| visit(old.as_deref(), new.as_deref()));
                return Ok(next);
            }
            next = addresses.split_off(addresses.len() / 2).into_iter().next();
        }
    }

    fn segments_not_in<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a Segment> {
        let is_same = |a: &Segment, b: &Segment| {
            a.key_groups == b.key_groups && a.source.name() == b.source.name() && a.source.blob() == b.source.blob()
        };
        self.segments.iter().filter(move |own| !other.segments.iter().any(|theirs| is_same(own, theirs)))
    }

    /// Visits entries and deletes until `visit` returns false, or a subtask's key groups end.
    fn walk(
        &self,
        segments: &[&Segment],
        from: &[u8],
        mut visit: impl FnMut(&[u8], Option<&[u8]>) -> bool,
    ) -> Result<Next, SegmentError> {
        let start = split_address(from).0;
        let Some(end) = segments.iter().map(|segment| segment.key_groups.end).filter(|end| *end >= start).min() else {
            return Ok(None);
        };
        let clipped: Vec<_> = segments.iter().filter_map(|it| it.clipped(KeyGroupRange { start, end })).collect();
        let mut entries = entries_from(&clipped, &self.state, from)?;
        let mut has_room = true;
        while let Some(address) = entries.key() {
            if !has_room {
                return Ok(Some(address.to_vec()));
            }
            has_room = visit(address, entries.value());
            entries.advance()?;
        }
        Ok(end.checked_add(1).map(|next| next.to_be_bytes().into()))
    }

    /// Looks up sorted addresses. Returns `None` if their values are longer than `bytes_max`.
    fn values(&self, addresses: &[Vec<u8>], bytes_max: usize) -> Result<Option<Vec<Option<Vec<u8>>>>, SegmentError> {
        let wanted = addresses.iter().enumerate();
        let mut wanted: Vec<_> =
            wanted.map(|(position, address)| Wanted { address, hash: filter::hash(address), position }).collect();
        let mut found = vec![None; addresses.len()];
        let mut bytes = 0;
        let cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        for segment in self.segments.iter().rev() {
            let Some(root) = segment.root_of(&self.state) else { continue };
            let before = |group: u16| wanted.partition_point(|key| split_address(key.address).0 < group);
            let own = &wanted[before(segment.key_groups.start)..before(segment.key_groups.end + 1)];
            let looked_up = look_up(segment, root, &cache, own, |position, value| {
                bytes += value.map_or(0, <[u8]>::len);
                found[position] = Some(value.map(<[u8]>::to_vec));
                bytes <= bytes_max
            });
            if !looked_up.map_err(|fault| segment.blame(fault))? {
                return Ok(None);
            }
            wanted.retain(|key| found[key.position].is_none());
        }
        Ok(Some(found.into_iter().map(Option::flatten).collect()))
    }
}
