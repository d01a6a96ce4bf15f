//! A node of a segment's tree: sorted entries that are searched without being decoded.
//!
//! ```text
//! 1     height: 0 for a leaf
//! 1     width of an offset: 2 or 4
//! 1     length of the prefix that all keys share
//! 4     number of entries
//! 4     their length
//! …     the prefix
//! …     two offsets for each entry: twice the end of its key, plus 1 for a delete; the end of its value
//! …     the entries: the rest of the key, then the value
//! …     a filter of all keys below, if the height is 1 and the tree is a state's
//! ```
//!
//! An inner node has the last key of each child, with a [`Link`] as its value.

use std::cmp::Ordering;

use bytes::{Buf, Bytes};
use millrace_types::RECORD_BYTES_MAX;
use xxhash_rust::xxh3::xxh3_64;

use super::error::SegmentFault;
use super::filter;
use crate::search::compare;

const HEADER_BYTES: usize = 11;

/// An inner node may have two keys of the greatest length.
const NODE_BYTES_MAX: u32 = 3 * RECORD_BYTES_MAX;

/// Every inner node but the last of its height has at least two children.
const HEIGHT_MAX: u8 = 32;

/// Where a node is: its offset (8 bytes), length (4) and xxh3_64 (8).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Link {
    pub offset: u64,
    pub len: u32,
    pub checksum: u64,
}

impl Link {
    pub const BYTES: usize = 20;

    pub fn encode(self) -> Vec<u8> {
        [&self.offset.to_le_bytes()[..], &self.len.to_le_bytes(), &self.checksum.to_le_bytes()].concat()
    }

    /// Returns `None` unless the node ends before the offset `end`.
    #[inline]
    pub fn decode(mut bytes: &[u8], end: u64) -> Option<Self> {
        let (offset, len) = (bytes.try_get_u64_le().ok()?, bytes.try_get_u32_le().ok()?);
        let is_valid = len <= NODE_BYTES_MAX && offset.checked_add(len.into())? <= end;
        is_valid.then_some(Self { offset, len, checksum: bytes.try_get_u64_le().ok()? })
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Node {
    bytes: Bytes,
    pub offset: u64,
    pub height: u8,
    is_wide: bool,
    pub len: usize,
    offsets_at: usize,
    entries_at: usize,
    filter_at: usize,
}

impl Node {
    pub fn parse(bytes: Bytes, link: Link) -> Result<Self, SegmentFault> {
        let (Link { offset, checksum: expected, .. }, found) = (link, xxh3_64(&bytes));
        if found != expected {
            return Err(SegmentFault::Checksum { part: "block", offset, expected, found });
        }
        let malformed = SegmentFault::Malformed { part: "block", offset, reason: "its header is invalid" };
        let Some([height @ ..=HEIGHT_MAX, width @ (2 | 4), prefix, counts @ ..]) =
            bytes.first_chunk::<HEADER_BYTES>().copied()
        else {
            return Err(malformed);
        };
        let mut counts = &counts[..];
        let (len, offsets_at) = (counts.get_u32_le() as usize, HEADER_BYTES + usize::from(prefix));
        let entries_at = offsets_at + 2 * usize::from(width) * len;
        let filter_at = entries_at + counts.get_u32_le() as usize;
        if len == 0 || filter_at > bytes.len() {
            return Err(malformed);
        }
        Ok(Self { bytes, offset, height, is_wide: width == 4, len, offsets_at, entries_at, filter_at })
    }

    pub fn byte_len(&self) -> usize {
        self.bytes.len()
    }

    pub fn malformed(&self, reason: &'static str) -> SegmentFault {
        SegmentFault::Malformed { part: "block", offset: self.offset, reason }
    }

    #[inline(always)]
    fn end(&self, number: usize) -> usize {
        if self.is_wide {
            self.bytes[self.offsets_at + 4 * number..].first_chunk().map_or(0, |end| u32::from_le_bytes(*end) as usize)
        } else {
            self.bytes[self.offsets_at + 2 * number..].first_chunk().map_or(0, |end| u16::from_le_bytes(*end).into())
        }
    }

    #[inline(always)]
    fn part(&self, start: usize, end: usize) -> &[u8] {
        self.bytes.get(self.entries_at + start..self.entries_at + end).unwrap_or_default()
    }

    #[inline(always)]
    pub fn prefix(&self) -> &[u8] {
        &self.bytes[HEADER_BYTES..self.offsets_at]
    }

    /// Returns an entry's key without the prefix.
    #[inline(always)]
    pub fn suffix(&self, at: usize) -> &[u8] {
        self.part(if at == 0 { 0 } else { self.end(2 * at - 1) }, self.end(2 * at) / 2)
    }

    /// Returns an entry's value; `None`: it is a delete.
    #[inline(always)]
    pub fn value(&self, at: usize) -> Option<&[u8]> {
        let key_end = self.end(2 * at);
        key_end.is_multiple_of(2).then(|| self.part(key_end / 2, self.end(2 * at + 1)))
    }

    #[inline]
    pub fn child(&self, at: usize) -> Result<Link, SegmentFault> {
        let link = self.value(at).and_then(|link| Link::decode(link, self.offset));
        link.ok_or_else(|| self.malformed("it has an invalid link"))
    }

    /// Returns whether some entries share bytes, so that a copy of them all could be much longer than the node.
    pub fn has_overlaps(&self) -> bool {
        let mut start = 0;
        (0..self.len).any(|at| {
            let end = self.end(2 * at + 1);
            !(std::mem::replace(&mut start, end)..=end).contains(&(self.end(2 * at) / 2))
        })
    }

    /// Checks the height, which limits the depth of a tree.
    pub fn check_below(&self, parent_height: u8) -> Result<(), SegmentFault> {
        if self.height < parent_height {
            Ok(())
        } else {
            Err(self.malformed("its tree level is not below its parent's"))
        }
    }

    #[inline]
    pub fn may_contain(&self, hash: u64) -> bool {
        filter::may_contain(&self.bytes[self.filter_at..], hash)
    }

    /// Brings the part of the filter that decides about a hash into the processor's cache.
    #[inline]
    pub fn preload_filter(&self, hash: u64) {
        filter::preload(&self.bytes[self.filter_at..], hash);
    }

    /// Searches the entries from `first` on, like a slice's `binary_search`. Tries the first two before the others,
    /// since keys are looked up in order, and are often neighbours.
    #[inline]
    pub fn search(&self, key: &[u8], first: usize) -> Result<usize, usize> {
        let (prefix, suffix) = key.split_at(self.prefix().len().min(key.len()));
        match compare(prefix, self.prefix()) {
            Ordering::Less => return Err(first),
            Ordering::Equal => {}
            Ordering::Greater => return Err(self.len),
        }
        let (mut low, mut high) = (first, self.len);
        while low < high {
            let middle = if first > 0 && low < first + 2 { low } else { low.midpoint(high) };
            match compare(self.suffix(middle), suffix) {
                Ordering::Less => low = middle + 1,
                Ordering::Equal => return Ok(middle),
                Ordering::Greater => high = middle,
            }
        }
        Err(low)
    }
}

/// The entries of a node that is not written yet.
#[derive(Debug, Default)]
pub(super) struct NodeBuilder {
    bytes: Vec<u8>,
    /// The two offsets of each entry, as if there were no prefix.
    ends: Vec<(usize, usize)>,
    last_at: usize,
}

impl NodeBuilder {
    #[inline]
    pub fn push(&mut self, key: &[u8], value: Option<&[u8]>) {
        self.last_at = self.bytes.len();
        self.bytes.extend_from_slice(key);
        self.bytes.extend_from_slice(value.unwrap_or_default());
        self.ends.push((2 * (self.last_at + key.len()) + usize::from(value.is_none()), self.bytes.len()));
    }

    pub fn len(&self) -> usize {
        self.ends.len()
    }

    pub fn byte_len(&self) -> usize {
        self.bytes.len()
    }

    /// Appends the node, which must have entries, and empties the builder. Returns the last key.
    pub fn finish(&mut self, height: u8, hashes: &[u64], out: &mut Vec<u8>) -> Vec<u8> {
        let Self { bytes, ends, last_at } = self;
        let (first, last) = (&bytes[..ends[0].0 / 2], bytes[*last_at..ends[ends.len() - 1].0 / 2].to_vec());
        let shared = first.iter().zip(&last).take(u8::MAX.into()).take_while(|(one, other)| one == other).count();
        let entries_bytes = bytes.len() - shared * ends.len();
        let is_wide = entries_bytes > usize::from(u16::MAX / 2);
        out.extend_from_slice(&[height, if is_wide { 4 } else { 2 }, shared as u8]);
        out.extend_from_slice(&(ends.len() as u32).to_le_bytes());
        out.extend_from_slice(&(entries_bytes as u32).to_le_bytes());
        out.extend_from_slice(&first[..shared]);
        for (count, (key_end, end)) in (1..).zip(&*ends) {
            let (key_end, end) = ((key_end - 2 * count * shared) as u64, (end - count * shared) as u64);
            if is_wide {
                out.extend_from_slice(&(key_end | end << 32).to_le_bytes());
            } else {
                out.extend_from_slice(&((key_end | end << 16) as u32).to_le_bytes());
            }
        }
        let mut start = 0;
        for (_, end) in ends.drain(..) {
            out.extend_from_slice(&bytes[start + shared..end]);
            start = end;
        }
        filter::encode(hashes, out);
        bytes.clear();
        last
    }
}
