//! Writes segments.

use millrace_types::{KeyGroupRange, TimerClock};
use millrace_wire::BatchView;
use xxhash_rust::xxh3::xxh3_64;

use super::error::SegmentError;
use super::floors::Floors;
use super::footer::{Block, Footer, SegmentState};
use super::output::{Output, SegmentSink};
use super::tree_builder::TreeBuilder;
use super::{Entry, FOOTER_BYTES_MAX, MAGIC, UNSORTED, VERSION, filter};
use crate::address::{append_address, without_sub_key};
use crate::expiry::expiry_of;

/// The size of a whole segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SegmentSummary {
    /// Its length, in bytes.
    pub bytes: u64,
    /// Number of entries, deletes and timers included.
    pub entries: u64,
}

/// What is known of a segment before its entries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Stamp {
    pub(crate) key_groups: KeyGroupRange,
    pub(crate) max_parallelism: u32,
    pub(crate) base: bool,
    /// In the order of their names.
    pub(crate) states: Vec<SegmentState>,
}

/// Writes a segment whose entries come in order: state by state, then the timers, clock by clock.
pub(crate) struct SegmentWriter<'a> {
    out: Output<'a>,
    footer: Footer,
    tree: TreeBuilder,
    /// The position of the tree among the footer's roots.
    root: usize,
    skipped: u16,
}

impl<'a> SegmentWriter<'a> {
    pub(crate) fn new(stamp: Stamp, sink: &'a mut SegmentSink<'a>) -> Self {
        let Stamp { key_groups, max_parallelism, base, states } = stamp;
        let footer = Footer { key_groups, ..Footer::new(max_parallelism, base, states) };
        let out = Output::new(sink, [&MAGIC[..], &VERSION.to_le_bytes()].concat());
        Self { out, footer, tree: TreeBuilder::default(), root: 0, skipped: 0 }
    }

    /// Appends an entry of a state; `None`: a delete.
    #[inline]
    pub(crate) fn push(&mut self, state: usize, address: &[u8], value: Option<&[u8]>) -> Result<(), SegmentError> {
        self.begin_entry(state, value.is_none())?;
        if self.footer.states[state].expires
            && let Some(expiry) = value.and_then(expiry_of)
        {
            let counts = &mut self.footer.counts;
            (counts.expiring, counts.last_expiry) = (counts.expiring + 1, counts.last_expiry.max(expiry));
        }
        let shared = without_sub_key(address).unwrap_or(address);
        self.tree.admit(filter::hash(shared), (shared.len() < address.len()).then(|| filter::hash(address)));
        self.tree.push(address, value, &mut self.out)
    }

    /// Appends the entries of a state in one key group.
    pub(crate) fn push_all(&mut self, state: usize, group: u16, entries: &[Entry<'_>]) -> Result<(), SegmentError> {
        let mut address = Vec::new();
        entries.iter().try_for_each(|entry| {
            address.clear();
            append_address(group, entry.key(), &mut address);
            self.push(state, &address, entry.value())
        })
    }

    /// Appends a batch of changes as an unsorted block.
    pub(crate) fn push_batch(&mut self, state: usize, batch: &BatchView) -> Result<(), SegmentError> {
        let bytes = batch.as_bytes();
        self.footer.counts.entries += batch.len() as u64;
        self.footer.blocks.push(Block {
            section: (state as u32, UNSORTED),
            offset: self.out.offset(),
            len: bytes.len() as u32,
            entries: batch.len() as u32,
            checksum: xxh3_64(bytes),
        });
        self.out.append(bytes)
    }

    #[inline]
    pub(crate) fn push_timer(&mut self, clock: TimerClock, timer: &[u8], is_set: bool) -> Result<(), SegmentError> {
        self.begin_entry(self.footer.states.len() + clock as usize, !is_set)?;
        self.tree.push(timer, is_set.then_some(&[]), &mut self.out)
    }

    /// Notes that a merge has left out an entry. The sink hears of many, so that it can pause or end the merge.
    #[inline]
    pub(crate) fn skip(&mut self) -> Result<(), SegmentError> {
        self.skipped = self.skipped.wrapping_add(1);
        if self.skipped == 0 { self.out.send_nothing() } else { Ok(()) }
    }

    /// Ends the timers of earlier segments below these floors, by clock. `fired` is about their number.
    pub(crate) fn set_floors(&mut self, floors: [Floors; 2], fired: u64) {
        (self.footer.floors, self.footer.counts.fired) = (floors, fired);
    }

    #[inline(always)]
    fn begin_entry(&mut self, root: usize, is_delete: bool) -> Result<(), SegmentError> {
        debug_assert!(root >= self.root, "entries come in order");
        if root != self.root {
            self.end_tree()?;
            self.root = root;
        }
        self.footer.counts.entries += 1;
        self.footer.counts.deletes += u64::from(is_delete);
        Ok(())
    }

    fn end_tree(&mut self) -> Result<(), SegmentError> {
        self.footer.roots[self.root] = std::mem::take(&mut self.tree).finish(&mut self.out)?;
        Ok(())
    }

    pub(crate) fn finish(mut self) -> Result<SegmentSummary, SegmentError> {
        self.end_tree()?;
        if self.footer.floors.iter().map(Floors::byte_len).sum::<u64>() > FOOTER_BYTES_MAX / 2 {
            return Err(SegmentError::unwritten("the timer keys are too long for the state file's footer"));
        }
        let footer = self.footer.encode(self.out.offset());
        self.out.chunk.extend_from_slice(&footer);
        self.out.flush()?;
        Ok(SegmentSummary { bytes: self.out.offset(), entries: self.footer.counts.entries })
    }
}
