//! Sorts the unsorted blocks of a state, so that a cursor can read them like other blocks.

use bytes::Bytes;
use millrace_types::KeyGroupRange;
use millrace_wire::BatchView;

use super::error::SegmentFault;
use super::footer::Block;
use super::source::SegmentSource;
use crate::address::Space;
use crate::limits::StateLimits;
use crate::store::arena::{Arena, Run};
use crate::store::batches::Batches;

/// The changes in the unsorted blocks of one state. Yields a sorted block for each key group that has any, in order.
#[derive(Debug)]
pub(super) struct Unsorted {
    /// The first unsorted block, whose offset errors name.
    first: Block,
    space: Space,
    slots: std::iter::Enumerate<std::vec::IntoIter<Arena>>,
}

impl Unsorted {
    /// Reads and checks the blocks, and keeps the changes of some key groups.
    pub(super) fn read(
        source: &impl SegmentSource,
        first: Block,
        later: impl Iterator<Item = Block>,
        range: KeyGroupRange,
        max_parallelism: u32,
    ) -> Result<Self, SegmentFault> {
        let all = Space::Keyed { range: KeyGroupRange::of_subtask(0, 1, max_parallelism), max_parallelism };
        // As with sorted blocks, the backend applies its own limits when it restores the entries.
        let limits = StateLimits { entry_bytes_max: u32::MAX, ..StateLimits::default() };
        let mut batches = Batches::default();
        for block in std::iter::once(first).chain(later) {
            let batch =
                BatchView::parse(block.read(source)?).ok().filter(|batch| batch.len() == block.entries as usize);
            let changes = batch.and_then(|batch| Batches::check(&batch, all, &limits).ok().flatten());
            let reason = "it is not a batch of sets and deletes";
            batches.append(&changes.ok_or(SegmentFault::Malformed { part: "block", offset: block.offset, reason })?);
        }
        let space = Space::Keyed { range, max_parallelism };
        Ok(Self { first, space, slots: batches.by_slot(space).into_iter().enumerate() })
    }
}

impl Iterator for Unsorted {
    type Item = (Block, Bytes);

    fn next(&mut self) -> Option<(Block, Bytes)> {
        let (slot, changes) = self.slots.find(|(_, changes)| !changes.is_empty())?;
        let run = Run::new(changes);
        let entries = run.sorted();
        let mut bytes = Vec::with_capacity(entries.iter().map(|entry| entry.bytes.len()).sum());
        entries.iter().for_each(|entry| bytes.extend_from_slice(entry.bytes));
        let section = (self.first.section.0, self.space.group(slot).0);
        Some((Block { section, entries: entries.len() as u32, ..self.first }, bytes.into()))
    }
}
