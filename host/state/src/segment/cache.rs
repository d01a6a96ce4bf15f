//! The nodes that a backend has read last.

use std::cell::RefCell;

use hashbrown::DefaultHashBuilder;
use lru::LruCache;

use super::error::SegmentFault;
use super::node::{Link, Node};
use super::reader::Segment;

/// Memory for a node besides its bytes.
const NODE_OVERHEAD_BYTES: usize = 192;

/// Leaves may use all free memory, but push out inner nodes only up to this fraction of it. An inner node serves many
/// more keys, and the guest caches the hot values anyway.
const LEAF_SHARE_DIVISOR: usize = 8;

struct Nodes {
    /// By segment and offset.
    nodes: LruCache<(u64, u64), Node, DefaultHashBuilder>,
    bytes: usize,
}

pub(crate) struct NodeCache {
    /// The inner nodes, then the leaves.
    kinds: RefCell<[Nodes; 2]>,
    bytes_max: usize,
}

impl NodeCache {
    pub fn new(bytes_max: usize) -> Self {
        let empty = || Nodes { nodes: LruCache::unbounded_with_hasher(DefaultHashBuilder::default()), bytes: 0 };
        Self { kinds: RefCell::new([empty(), empty()]), bytes_max }
    }

    pub fn contains(&self, segment: &Segment, link: Link) -> bool {
        self.kinds.borrow().iter().any(|kind| kind.nodes.contains(&(segment.id, link.offset)))
    }

    pub fn load(&self, segment: &Segment, link: Link) -> Result<Node, SegmentFault> {
        let (key, [inner, leaves]) = ((segment.id, link.offset), &mut *self.kinds.borrow_mut());
        if let Some(node) = inner.nodes.get(&key).or_else(|| leaves.nodes.get(&key)) {
            return Ok(node.clone());
        }
        let node = Node::parse(segment.read(link.offset, link.len.into())?, link)?;
        let kind = if node.height == 0 { &mut *leaves } else { &mut *inner };
        kind.bytes += node.byte_len() + NODE_OVERHEAD_BYTES;
        kind.nodes.put(key, node.clone());
        while inner.bytes + leaves.bytes > self.bytes_max {
            let kind = if leaves.bytes > self.bytes_max / LEAF_SHARE_DIVISOR { &mut *leaves } else { &mut *inner };
            let Some((_, oldest)) = kind.nodes.pop_lru() else { break };
            kind.bytes -= oldest.byte_len() + NODE_OVERHEAD_BYTES;
        }
        Ok(node)
    }
}
