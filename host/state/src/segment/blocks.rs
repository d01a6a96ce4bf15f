//! Reads the entries of a segment, one after the other.

use std::ops::Range;

use bytes::Bytes;
use millrace_types::{KeyGroup, KeyGroupRange, key_head};

use super::error::{SegmentError, SegmentFault};
use super::footer::{Block, Footer};
use super::source::{SegmentInput, SegmentSource};
use super::unsorted::Unsorted;
use super::{Entry, Section, SegmentState};

const OUT_OF_ORDER: &str = "its entries are out of order";

/// Walks over the entries of some key groups, in order.
#[derive(Debug)]
pub(crate) struct Cursor<S> {
    source: S,
    states: Vec<SegmentState>,
    /// The unread blocks, in reverse order.
    blocks: Vec<Block>,
    /// The key groups to visit.
    range: KeyGroupRange,
    max_parallelism: u32,
    /// The rest of the current state, if its blocks are unsorted.
    unsorted: Option<Unsorted>,
    block: Option<Block>,
    bytes: Bytes,
    /// The current entry's range in the block.
    entry: Range<usize>,
    /// The first bytes of the current key, which decide most comparisons.
    head: u128,
    /// Number of entries after the current entry in the block.
    left: u32,
}

impl<S: SegmentSource> Cursor<S> {
    /// Opens a segment before its first entry. The cursor visits only key groups in both `key_groups` and the input.
    pub(crate) fn open(
        input: SegmentInput<S>,
        key_groups: KeyGroupRange,
        max_parallelism: u32,
    ) -> Result<Self, SegmentError> {
        let SegmentInput { source, key_groups: own } = input;
        let blame = |fault: SegmentFault| fault.of(source.name());
        let Footer { max_parallelism: found, states, mut blocks, .. } = Footer::read(&source).map_err(blame)?;
        if found != max_parallelism {
            return Err(blame(SegmentFault::MaxParallelism { found, expected: max_parallelism }));
        }
        let range = KeyGroupRange { start: key_groups.start.max(own.start), end: key_groups.end.min(own.end) };
        blocks.retain(|block| {
            if block.is_unsorted() { range.start <= range.end } else { range.contains(KeyGroup(block.section.1)) }
        });
        blocks.reverse();
        Ok(Self {
            source,
            states,
            blocks,
            range,
            max_parallelism,
            unsorted: None,
            block: None,
            bytes: Bytes::new(),
            entry: 0..0,
            head: 0,
            left: 0,
        })
    }

    pub(crate) fn states(&self) -> &[SegmentState] {
        &self.states
    }

    /// Moves to the next entry; returns false if there is none.
    pub(crate) fn advance(&mut self) -> Result<bool, SegmentError> {
        self.step().map_err(|fault| fault.of(self.source.name()))
    }

    fn step(&mut self) -> Result<bool, SegmentFault> {
        if self.left == 0 {
            let Some((block, bytes)) = self.next_block()? else {
                self.block = None;
                self.entry = 0..0;
                return Ok(false);
            };
            let continues = self.section() == Some(block.section);
            let last_key = self.key().filter(|_| continues).map(<[u8]>::to_vec);
            self.bytes = bytes;
            self.entry = 0..0;
            self.left = block.entries;
            self.block = Some(block);
            self.read_entry()?;
            if last_key.as_deref() >= self.key() {
                return Err(self.malformed(OUT_OF_ORDER));
            }
        } else {
            self.read_entry()?;
        }
        self.left -= 1;
        if self.left == 0 && self.entry.end != self.bytes.len() {
            return Err(self.malformed("it has bytes after its last entry"));
        }
        Ok(true)
    }

    /// Returns the next sorted block, with its bytes.
    fn next_block(&mut self) -> Result<Option<(Block, Bytes)>, SegmentFault> {
        loop {
            if let Some(sorted) = self.unsorted.as_mut().and_then(Iterator::next) {
                return Ok(Some(sorted));
            }
            let Some(block) = self.blocks.pop() else { return Ok(None) };
            if !block.is_unsorted() {
                return Ok(Some((block, block.read(&self.source)?)));
            }
            let later = std::iter::from_fn(|| self.blocks.pop_if(|later| later.section == block.section));
            self.unsorted = Some(Unsorted::read(&self.source, block, later, self.range, self.max_parallelism)?);
        }
    }

    /// Moves to the next entry of the block, and checks that it comes after the current one.
    #[inline(always)]
    fn read_entry(&mut self) -> Result<(), SegmentFault> {
        let at = self.entry.end;
        let next = Entry::parse(self.bytes.get(at..).unwrap_or_default()).map_err(|reason| self.malformed(reason))?;
        let head = key_head(next.key());
        if head <= self.head && self.key() >= Some(next.key()) {
            return Err(self.malformed(OUT_OF_ORDER));
        }
        self.entry = at..at + next.bytes.len();
        self.head = head;
        Ok(())
    }

    fn malformed(&self, reason: &'static str) -> SegmentFault {
        let offset = self.block.map_or(0, |block| block.offset);
        SegmentFault::Malformed { part: "block", offset, reason }
    }

    /// Returns the section of the current entry, if there is a current entry.
    pub(crate) fn section(&self) -> Option<Section> {
        self.block.map(|block| block.section)
    }

    /// Returns the current entry.
    #[inline]
    pub(crate) fn entry(&self) -> Option<Entry<'_>> {
        Entry::parse(self.bytes.get(self.entry.clone())?).ok()
    }

    /// Returns the key of the current entry.
    pub(crate) fn key(&self) -> Option<&[u8]> {
        self.entry().map(Entry::key)
    }

    /// Returns the [`key_head`] of the current entry.
    pub(crate) fn head(&self) -> u128 {
        self.head
    }
}
