//! Walks over a range of a tree.
//!
//! Invariant: the keys that a cursor shows ascend, whatever the file holds. So it visits no node twice.

use bytes::Bytes;

use super::SEQUENTIAL_READ_BYTES;
use super::cache::{NodeCache, Reuse};
use super::cursor::{Cursor, Visitor};
use super::error::{SegmentError, SegmentFault};
use super::node::{Link, Node};
use super::reader::Segment;
use crate::search::compare;

const OUT_OF_ORDER: &str = "its entries are out of order";

/// The entries that a cursor shows.
#[derive(Clone, Copy)]
pub(crate) struct Seek<'a> {
    pub from: &'a [u8],
    /// The cursor ends before a key whose first two bytes are greater.
    pub last_group: u16,
    /// The hash of the record's key that `from` begins with, if the caller wants no others. The cursor is empty if a
    /// filter rules the key out.
    pub only: Option<u64>,
}

pub(crate) struct TreeCursor<'a> {
    segment: &'a Segment,
    /// Without a cache, the cursor reads ahead into `window`, which it keeps with its offset.
    cache: Option<&'a NodeCache>,
    window: (u64, Bytes),
    /// The nodes from the root to the current entry, and the position in each. Empty at the end.
    path: Vec<(Node, usize)>,
    key: Vec<u8>,
    last_group: u16,
    /// Where the current leaf ends in the segment.
    leaf_end: u64,
}

impl<'a> TreeCursor<'a> {
    pub fn new(
        segment: &'a Segment,
        root: Link,
        cache: Option<&'a NodeCache>,
        seek: Seek<'_>,
    ) -> Result<Self, SegmentError> {
        let (window, path, key) = Default::default();
        let mut cursor = Self { segment, cache, window, path, key, last_group: seek.last_group, leaf_end: 0 };
        cursor.descend(root, seek.from, seek.only).map_err(|fault| segment.blame(fault))?;
        Ok(cursor)
    }

    /// Returns where the current entry's leaf begins in the segment.
    pub fn offset(&self) -> Option<u64> {
        self.path.last().map(|(leaf, _)| leaf.offset)
    }

    fn load(&mut self, link: Link, is_leaf: bool) -> Result<Node, SegmentFault> {
        if let Some(cache) = self.cache {
            return cache.load(self.segment, link, Reuse::Likely);
        }
        let (len, (start, window)) = (u64::from(link.len), &mut self.window);
        if link.offset < *start || link.offset + len > *start + window.len() as u64 {
            if !is_leaf {
                return Node::parse(self.segment.read(link.offset, len)?, link);
            }
            let ahead = (self.segment.source.len() - link.offset).min(SEQUENTIAL_READ_BYTES as u64);
            (*start, *window) = (link.offset, self.segment.read(link.offset, ahead.max(len))?);
        }
        let at = (link.offset - *start) as usize;
        Node::parse(window.slice(at..at + len as usize), link)
    }

    /// Moves to the first entry below a link whose key is at least `from`.
    fn descend(&mut self, mut link: Link, from: &[u8], only: Option<u64>) -> Result<(), SegmentFault> {
        loop {
            let parent_height = self.path.last().map_or(u8::MAX, |(parent, _)| parent.height);
            let node = self.load(link, parent_height == 1)?;
            node.check_below(parent_height)?;
            let passes = only.is_none_or(|hash| node.may_contain(hash));
            let (Ok(at) | Err(at)) = if passes { node.search(from, 0) } else { Err(node.len) };
            if at == node.len {
                self.path.clear();
                return Ok(());
            }
            if node.height == 0 {
                let key = [node.prefix(), node.suffix(at)].concat();
                if key <= self.key || key.as_slice() < from {
                    return Err(node.malformed(OUT_OF_ORDER));
                }
                if link.offset < self.leaf_end || (self.cache.is_none() && node.has_overlaps()) {
                    return Err(node.malformed("its entries overlap"));
                }
                (self.key, self.leaf_end) = (key, link.offset + u64::from(link.len));
                self.path.push((node, at));
                self.end_after_last_group();
                return Ok(());
            }
            link = node.child(at)?;
            self.path.push((node, at));
        }
    }

    #[inline]
    fn end_after_last_group(&mut self) {
        if self.key.first_chunk().is_none_or(|group| u16::from_be_bytes(*group) > self.last_group) {
            self.path.clear();
        }
    }

    #[inline(never)]
    fn next_leaf(&mut self) -> Result<(), SegmentFault> {
        while self.path.pop_if(|(node, at)| *at + 1 == node.len).is_some() {}
        let Some((node, at)) = self.path.last_mut() else { return Ok(()) };
        *at += 1;
        let link = node.child(*at)?;
        self.descend(link, &[], None)
    }
}

impl Cursor for TreeCursor<'_> {
    fn key(&self) -> Option<&[u8]> {
        (!self.path.is_empty()).then_some(&self.key)
    }

    fn value(&self) -> Option<&[u8]> {
        self.path.last().and_then(|(leaf, at)| leaf.value(*at))
    }

    fn take_some(&mut self, limit: Option<&[u8]>, visit: &mut Visitor<'_>) -> Result<(), SegmentError> {
        visit(&self.key, self.value());
        // Takes a whole leaf if it has one key group and ends below the limit.
        if let Some((leaf, at @ 0)) = self.path.last_mut()
            && leaf.prefix().len() >= size_of::<u16>()
            && limit.is_none_or(|limit| leaf.search(limit, leaf.len - 1) == Err(leaf.len))
        {
            let shared = leaf.prefix().len();
            let mut last = leaf.suffix(0);
            for next in 1..leaf.len {
                let suffix = leaf.suffix(next);
                if compare(suffix, std::mem::replace(&mut last, suffix)).is_le() {
                    return Err(self.segment.blame(leaf.malformed(OUT_OF_ORDER)));
                }
                self.key.truncate(shared);
                self.key.extend_from_slice(suffix);
                visit(&self.key, leaf.value(next));
            }
            *at = leaf.len - 1;
        }
        self.advance()
    }

    fn advance(&mut self) -> Result<(), SegmentError> {
        let Some((leaf, at)) = self.path.last_mut().filter(|(leaf, at)| *at + 1 < leaf.len) else {
            return self.next_leaf().map_err(|fault| self.segment.blame(fault));
        };
        *at += 1;
        let (shared, suffix) = (leaf.prefix().len(), leaf.suffix(*at));
        if compare(suffix, leaf.suffix(*at - 1)).is_le() {
            return Err(self.segment.blame(leaf.malformed(OUT_OF_ORDER)));
        }
        self.key.truncate(shared);
        self.key.extend_from_slice(suffix);
        self.end_after_last_group();
        Ok(())
    }
}
