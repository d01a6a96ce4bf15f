//! Tracks the segments of an operator's keyed state, and chooses which of them to merge.
//!
//! Invariants:
//! - The segments together always contain everything that was sealed, even if checkpoints in between failed.
//! - A merged segment replaces exactly its inputs. Segments that were added during the merge stay after it. If a base
//!   has replaced some of the inputs, the merged segment is discarded.

use millrace_types::KeyGroupRange;

/// A durable segment, and the caller's handle to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChainSegment<H> {
    /// Locates the segment's bytes.
    pub handle: H,
    /// Readers use only the entries of these key groups.
    pub key_groups: KeyGroupRange,
    /// Its length, in bytes.
    pub bytes: u64,
}

/// When segments are merged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MergePolicy {
    /// Maximum number of segments after the base that are left unmerged.
    pub changes_max: usize,
    /// Changes that outgrow the base trigger a merge only if they also exceed this size, in bytes.
    pub small_bytes: u64,
    /// Maximum number of segments in one merge.
    pub inputs_max: usize,
}

impl MergePolicy {
    /// Returns the policy of a TaskManager that reads at most `inputs_max` segments at once.
    pub fn new(inputs_max: usize) -> Self {
        Self { changes_max: 8, small_bytes: 1024 * 1024, inputs_max }
    }
}

/// A merge in progress.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MergeTicket<H> {
    /// The segments to merge, in order: at most [`MergePolicy::inputs_max`].
    pub segments: Vec<ChainSegment<H>>,
    /// Whether the result is a base: no segment comes before it.
    pub base: bool,
    numbers: Vec<u64>,
}

/// The segments of one operator's subtask.
#[derive(Debug, Clone)]
pub struct SegmentChain<H> {
    key_groups: KeyGroupRange,
    /// The segments, each with a number that is unique in the chain.
    segments: Vec<(u64, ChainSegment<H>)>,
    next_number: u64,
    merging: bool,
}

impl<H: Clone> SegmentChain<H> {
    /// Returns an empty chain for the key groups of a subtask.
    pub fn new(key_groups: KeyGroupRange) -> Self {
        Self { key_groups, segments: Vec::new(), next_number: 0, merging: false }
    }

    /// Returns the initial chain of a restored subtask. It holds, in order, the segments of each earlier subtask that
    /// owned some of `key_groups`. Each segment is restricted to `key_groups`.
    pub fn restored(key_groups: KeyGroupRange, earlier: impl IntoIterator<Item = Vec<ChainSegment<H>>>) -> Self {
        let mut chain = Self::new(key_groups);
        for segment in earlier.into_iter().flatten() {
            if let Some(key_groups) = segment.key_groups.intersection(key_groups) {
                chain.append(ChainSegment { key_groups, ..segment });
            }
        }
        chain
    }

    /// Adds a segment that was sealed after all others. A base replaces all segments before it.
    pub fn push(&mut self, handle: H, bytes: u64, base: bool) {
        if base {
            self.segments.clear();
        }
        self.append(ChainSegment { handle, key_groups: self.key_groups, bytes });
    }

    fn append(&mut self, segment: ChainSegment<H>) {
        self.segments.push((self.next_number, segment));
        self.next_number += 1;
    }

    /// Returns the segments in order. A checkpoint refers to this list.
    pub fn segments(&self) -> impl ExactSizeIterator<Item = &ChainSegment<H>> {
        self.segments.iter().map(|(_, segment)| segment)
    }

    /// Returns the size of all segments together, in bytes.
    pub fn total_bytes(&self) -> u64 {
        self.segments().map(|segment| segment.bytes).sum()
    }

    /// Starts a merge if one is worthwhile. Only one runs at a time: call [`Self::end_merge`] even if it fails.
    pub fn begin_merge(&mut self, policy: &MergePolicy) -> Option<MergeTicket<H>> {
        let (_, base) = self.segments.first()?;
        if self.merging || self.segments.len() < 2 {
            return None;
        }
        let changes_bytes = self.total_bytes() - base.bytes;
        let large = changes_bytes > base.bytes.max(policy.small_bytes);
        if !large && self.segments.len() - 1 <= policy.changes_max {
            return None;
        }
        // If the changes are many but small compared with the base, the merge leaves out the base.
        let with_base = large || base.bytes <= policy.small_bytes || self.segments.len() < 3;
        let first = usize::from(!with_base);
        let chosen = self.segments.iter().skip(first).take(policy.inputs_max);
        let (numbers, segments) = chosen.cloned().unzip();
        self.merging = true;
        Some(MergeTicket { segments, base: with_base, numbers })
    }

    /// Ends a merge, and replaces its inputs by `result`: the merged segment's handle and length in bytes. Pass `None`
    /// if the merge failed; the inputs then stay. Returns false if the result is not used.
    pub fn end_merge(&mut self, ticket: &MergeTicket<H>, result: Option<(H, u64)>) -> bool {
        self.merging = false;
        let Some((handle, bytes)) = result else { return false };
        let at = self.segments.iter().position(|(number, _)| Some(number) == ticket.numbers.first());
        let Some(at) = at else { return false };
        let end = at + ticket.numbers.len();
        let same = self.segments.get(at..end).is_some_and(|run| run.iter().map(|(n, _)| n).eq(&ticket.numbers));
        if !same {
            return false;
        }
        let segment = ChainSegment { handle, key_groups: self.key_groups, bytes };
        self.segments.splice(at..end, [(self.next_number, segment)]);
        self.next_number += 1;
        true
    }
}
