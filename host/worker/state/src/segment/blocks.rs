//! Reads the entries that a segment has in blocks, which can only be read in full.
//!
//! An unsorted block is a batch as a guest passed it to `put`, with changes of any key groups. Its rows only set and
//! delete, and later rows win. The blocks of a state are either all sorted or all unsorted.
//!
//! Only versions 1 and 2 have sorted blocks. Each has entries of one key group and of one state or the timers, in the
//! order of their keys: a tag (0 delete, 1 set), the key and, for a set, the value, both after their length as `u32`.

use bytes::Bytes;
use millrace_types::KeyGroup;

use super::cursor::{AnyCursor, Cursor};
use super::error::{SegmentError, SegmentFault};
use super::footer::Block;
use super::reader::Segment;
use super::unsorted::Unsorted;
use super::{Entry, TIMERS};
use crate::address::append_address;
use crate::search::compare;

type Blocks<'a> = Box<dyn Iterator<Item = Result<(Block, Bytes), SegmentFault>> + 'a>;

fn blocks_of(segment: &Segment, state: u32) -> &[Block] {
    let all = &segment.footer.blocks;
    &all[all.partition_point(|block| block.section.0 < state)..all.partition_point(|block| block.section.0 <= state)]
}

fn sorted<'a>(segment: &'a Segment, blocks: &'a [Block]) -> Blocks<'a> {
    let own = blocks.iter().filter(|block| segment.key_groups.contains(KeyGroup(block.section.1)));
    Box::new(own.map(|block| Ok((*block, block.read(&*segment.source)?))))
}

/// Returns the entries of a state, by address.
pub(crate) fn of_state(segment: &Segment, state: usize) -> Result<AnyCursor<'_>, SegmentError> {
    match blocks_of(segment, state as u32) {
        [first, later @ ..] if first.is_unsorted() => {
            let unsorted = Unsorted::read(segment, *first, later).map_err(|fault| segment.blame(fault))?;
            BlockCursor::open(segment, Box::new(unsorted.map(Ok)))
        }
        blocks => BlockCursor::open(segment, sorted(segment, blocks)),
    }
}

/// Returns the timers of each key group.
pub(crate) fn of_timers(segment: &Segment) -> Result<Vec<AnyCursor<'_>>, SegmentError> {
    let groups = blocks_of(segment, TIMERS).chunk_by(|one, next| one.section == next.section);
    groups.map(|blocks| BlockCursor::open(segment, sorted(segment, blocks))).collect()
}

struct BlockCursor<'a> {
    segment: &'a Segment,
    blocks: Blocks<'a>,
    /// `None` at the end.
    block: Option<(Block, Bytes)>,
    /// Where the current entry's value begins in the block, and where the entry ends.
    value_at: Option<usize>,
    end: usize,
    key: Vec<u8>,
    last_key: Vec<u8>,
}

impl<'a> BlockCursor<'a> {
    fn open(segment: &'a Segment, blocks: Blocks<'a>) -> Result<AnyCursor<'a>, SegmentError> {
        let (key, last_key) = Default::default();
        let mut cursor = Self { segment, blocks, block: None, value_at: None, end: 0, key, last_key };
        cursor.advance()?;
        Ok(Box::new(cursor))
    }

    fn step(&mut self) -> Result<(), SegmentFault> {
        if self.block.as_ref().is_none_or(|(_, bytes)| self.end == bytes.len()) {
            (self.block, self.end) = (self.blocks.next().transpose()?, 0);
        }
        let Some((block, bytes)) = &self.block else { return Ok(()) };
        let malformed = |reason| SegmentFault::Malformed { part: "block", offset: block.offset, reason };
        let entry = Entry::parse(&bytes[self.end..]).map_err(malformed)?;
        self.end += entry.bytes.len();
        self.value_at = entry.value().map(|value| self.end - value.len());
        std::mem::swap(&mut self.key, &mut self.last_key);
        self.key.clear();
        match block.section {
            (TIMERS, _) => self.key.extend_from_slice(entry.key()),
            (_, group) => append_address(group, entry.key(), &mut self.key),
        }
        if compare(&self.key, &self.last_key).is_gt() { Ok(()) } else { Err(malformed("its entries are out of order")) }
    }
}

impl Cursor for BlockCursor<'_> {
    fn key(&self) -> Option<&[u8]> {
        self.block.is_some().then_some(&self.key)
    }

    fn value(&self) -> Option<&[u8]> {
        self.block.as_ref()?.1.get(self.value_at?..self.end)
    }

    fn advance(&mut self) -> Result<(), SegmentError> {
        self.step().map_err(|fault| self.segment.blame(fault))
    }
}
