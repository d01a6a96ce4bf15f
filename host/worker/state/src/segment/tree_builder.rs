//! Builds a tree from entries that come in order, with one node of each height in memory.

use xxhash_rust::xxh3::xxh3_64;

use super::error::SegmentError;
use super::node::{Link, NodeBuilder};
use super::output::Output;

/// Length of keys and values at which a node is full, in bytes. A look-up reads and verifies whole nodes.
const NODE_BYTES: usize = 4096;

/// Number of hashes at which a node's filter is full.
const FILTERED_MAX: usize = 2048;

#[derive(Debug, Default)]
pub(super) struct TreeBuilder {
    /// By height.
    nodes: Vec<NodeBuilder>,
    /// For the filter of the next node of height 1.
    hashes: Vec<u64>,
    /// The hash that the last entries share.
    shared_hash: Option<u64>,
    written: Option<Link>,
}

impl TreeBuilder {
    /// Lets the next entry pass the filter with the hash of its record's key, and with its own if it has a sub-key.
    #[inline]
    pub fn admit(&mut self, shared: u64, own: Option<u64>) {
        if self.shared_hash.replace(shared) != Some(shared) {
            self.hashes.push(shared);
        }
        self.hashes.extend(own);
    }

    #[inline]
    pub fn push(&mut self, key: &[u8], value: Option<&[u8]>, out: &mut Output<'_>) -> Result<(), SegmentError> {
        let leaf = self.node(0);
        leaf.push(key, value);
        if leaf.byte_len() >= NODE_BYTES { self.write(0, out) } else { Ok(()) }
    }

    #[inline]
    fn node(&mut self, height: usize) -> &mut NodeBuilder {
        if self.nodes.len() == height {
            self.nodes.push(NodeBuilder::default());
        }
        &mut self.nodes[height]
    }

    /// Writes the node of a height, and the ones above that it fills.
    fn write(&mut self, height: usize, out: &mut Output<'_>) -> Result<(), SegmentError> {
        let (offset, start) = (out.offset(), out.chunk.len());
        let last =
            self.nodes[height].finish(height as u8, if height == 1 { &self.hashes } else { &[] }, &mut out.chunk);
        let link = Link { offset, len: (out.chunk.len() - start) as u32, checksum: xxh3_64(&out.chunk[start..]) };
        self.written = Some(link);
        if height == 1 {
            self.hashes.clear();
            self.shared_hash = None;
        }
        out.flush_if_full()?;
        let is_filter_full = self.hashes.len() >= FILTERED_MAX;
        let parent = self.node(height + 1);
        parent.push(&last, Some(&link.encode()));
        let is_full = parent.len() > 1 && (is_filter_full || parent.byte_len() >= NODE_BYTES);
        if is_full { self.write(height + 1, out) } else { Ok(()) }
    }

    /// Returns the root; `None` if there were no entries.
    pub fn finish(mut self, out: &mut Output<'_>) -> Result<Option<Link>, SegmentError> {
        let mut height = 0;
        while let Some(node) = self.nodes.get(height) {
            let links_only_the_root = height > 0 && height + 1 == self.nodes.len() && node.len() == 1;
            if node.len() > 0 && !links_only_the_root {
                self.write(height, out)?;
            }
            height += 1;
        }
        Ok(self.written)
    }
}
