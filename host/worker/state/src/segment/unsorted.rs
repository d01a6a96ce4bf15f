//! Sorts the unsorted blocks of a state, so that a cursor can read them like other blocks.

use bytes::Bytes;
use millrace_types::KeyGroupRange;
use millrace_wire::BatchView;

use super::error::SegmentFault;
use super::footer::Block;
use super::reader::Segment;
use crate::address::Space;
use crate::limits::StateLimits;
use crate::store::arena::Run;
use crate::store::batches::Batches;

/// The changes in the unsorted blocks of one state. Yields a sorted block for each key group that has any, in order.
#[derive(Debug)]
pub(super) struct Unsorted {
    /// The first unsorted block, whose offset errors name.
    first: Block,
    space: Space,
    slots: std::iter::Enumerate<std::vec::IntoIter<Run>>,
}

impl Unsorted {
    /// Reads and checks the blocks, and keeps the changes of the segment's key groups.
    pub(super) fn read(segment: &Segment, first: Block, later: &[Block]) -> Result<Self, SegmentFault> {
        let (source, range, max_parallelism) = (&*segment.source, segment.key_groups, segment.footer.max_parallelism);
        let all = Space::Keyed { range: KeyGroupRange::of_subtask(0, 1, max_parallelism), max_parallelism };
        // As with sorted blocks, the backend applies its own limits when it restores the entries.
        let limits = StateLimits { entry_bytes_max: u32::MAX, ..StateLimits::default() };
        let mut batches = Batches::default();
        for block in std::iter::once(&first).chain(later) {
            let batch =
                BatchView::parse(block.read(source)?).ok().filter(|batch| batch.len() == block.entries as usize);
            let changes = batch.and_then(|batch| Batches::check(&batch, all, &limits).ok().flatten());
            let reason = "its contents cannot be decoded as state updates";
            batches.append(&changes.ok_or(SegmentFault::Malformed { part: "block", offset: block.offset, reason })?);
        }
        let space = Space::Keyed { range, max_parallelism };
        let mut runs = Vec::new();
        for changes in batches.by_slot(space) {
            let mut run = Run::default();
            changes.copy_to(&mut run);
            runs.push(run);
        }
        Ok(Self { first, space, slots: runs.into_iter().enumerate() })
    }
}

impl Iterator for Unsorted {
    type Item = (Block, Bytes);

    fn next(&mut self) -> Option<(Block, Bytes)> {
        let (slot, run) = self.slots.find(|(_, run)| run.changes().next().is_some())?;
        let entries = run.sorted();
        let mut bytes = Vec::with_capacity(entries.iter().map(|entry| entry.bytes.len()).sum());
        entries.iter().for_each(|entry| bytes.extend_from_slice(entry.bytes));
        let section = (self.first.section.0, self.space.group(slot).0);
        Some((Block { section, entries: entries.len() as u32, ..self.first }, bytes.into()))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use millrace_wire::{BatchBuilder, BatchFlags, Change};

    use super::*;
    use crate::address::state_key;
    use crate::segment::{SegmentInput, SegmentState, SegmentWriter, Stamp};

    /// Writes a change as an unsorted block with a valid checksum, and reads it.
    fn write_and_read(key: &[u8], change: Change<'_>) -> Result<bool, String> {
        let mut batch = BatchBuilder::new(BatchFlags { timestamped: false, keyed: true });
        batch.push_change(key, change);
        let mut bytes = Vec::new();
        let mut sink = |chunk: Bytes| {
            bytes.extend_from_slice(&chunk);
            Ok(())
        };
        let states = vec![SegmentState { name: "state".to_owned(), expires: false }];
        let key_groups = KeyGroupRange { start: 0, end: 7 };
        let mut writer = SegmentWriter::new(Stamp { key_groups, max_parallelism: 8, base: false, states }, &mut sink);
        writer.push_batch(0, &batch.finish_view()).unwrap();
        writer.finish().unwrap();
        let segment =
            Segment::open(SegmentInput { source: std::sync::Arc::new(Bytes::from(bytes)), key_groups }, 8).unwrap();
        Unsorted::read(&segment, segment.footer.blocks[0], &[])
            .map(|mut blocks| blocks.next().is_some())
            .map_err(|error| error.to_string())
    }

    #[test]
    fn rows_that_cannot_be_restored_are_refused_not_skipped() {
        let key = state_key(b"key", &[]);
        assert_eq!(write_and_read(&key, Change::Delete), Ok(true));
        for (key, change) in [(&key[..], Change::Append(b"more")), (&key[..5], Change::Delete)] {
            let error = write_and_read(key, change).unwrap_err();
            assert!(error.contains("cannot be decoded as state updates"), "{error}");
        }
    }
}
