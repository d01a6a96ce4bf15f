//! The splits that a source subtask reads, and the per-split watermarks of its downstream operators.

use std::collections::BTreeMap;

use crate::graph::{Partitioning, StreamGraph};

/// The watermarks that an operator has emitted for the splits being read.
#[derive(Debug, Default)]
pub(super) struct SplitWatermarks {
    current: u32,
    splits: BTreeMap<u32, i64>,
}

impl SplitWatermarks {
    /// Switches to a split, from which the next records come. Returns its watermark so far.
    pub fn turn(&mut self, split: u32) -> i64 {
        self.current = split;
        *self.splits.entry(split).or_insert(i64::MIN)
    }

    /// Returns the splits being read, the current one last.
    pub fn in_turn(&self) -> Vec<u32> {
        let mut splits: Vec<u32> = self.splits.keys().copied().collect();
        splits.sort_by_key(|split| *split == self.current);
        splits
    }

    /// Records an emitted watermark. Returns the operator's combined watermark: the minimum over its splits, except at
    /// the end of all input.
    pub fn emitted(&mut self, timestamp: i64) -> i64 {
        if let Some(watermark) = self.splits.get_mut(&self.current) {
            *watermark = timestamp.max(*watermark);
        }
        if timestamp == i64::MAX { timestamp } else { self.least().unwrap_or(timestamp) }
    }

    /// Ends a split. Returns the lowest watermark of the others.
    pub fn end(&mut self, split: u32) -> Option<i64> {
        self.splits.remove(&split);
        self.least()
    }

    fn least(&self) -> Option<i64> {
        self.splits.values().copied().min()
    }
}

/// Returns the watermark generators that receive a source's records within the source's subtask.
pub(super) fn generators_behind(graph: &StreamGraph, source: u32) -> Vec<u32> {
    let mut reached = vec![source];
    let mut at = 0;
    while let Some(node) = reached.get(at).copied() {
        let edges = graph.edges.iter().filter(|edge| edge.source == node && edge.partitioning == Partitioning::Forward);
        reached.extend(edges.map(|edge| edge.target));
        at += 1;
    }
    reached.sort_unstable();
    reached.dedup();
    reached.retain(|node| graph.nodes[*node as usize].generates_watermarks);
    reached
}
