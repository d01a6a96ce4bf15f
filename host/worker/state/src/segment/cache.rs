//! The nodes that a backend has read lately. Eviction gives a used node a second chance, so a hit only sets a flag.

use std::cell::{Cell, Ref, RefCell};
use std::collections::VecDeque;

use hashbrown::HashMap;

use super::error::SegmentFault;
use super::node::{Link, Node};
use super::reader::Segment;

/// Memory for a node besides its bytes.
const NODE_OVERHEAD_BYTES: usize = 192;

/// Leaves may use all free memory, but push out inner nodes only up to this fraction of it. An inner node serves many
/// more keys, and the guest caches the hot values anyway.
const LEAF_SHARE_DIVISOR: usize = 8;

/// The cache takes one in this many nodes whose reuse is unlikely. Replacing a node costs about as much as reading it.
const ADMISSION_INTERVAL: usize = 17;

/// Whether a node will soon be needed again.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reuse {
    Likely,
    Unlikely,
}

/// A segment's id and an offset.
type Place = (u64, u64);

#[derive(Default)]
struct Queue {
    /// The next to be evicted is first.
    places: VecDeque<Place>,
    bytes: usize,
}

#[derive(Default)]
pub(super) struct CachedNodes {
    /// Each with whether it was used since it joined its queue.
    nodes: HashMap<Place, (Node, Cell<bool>)>,
    inner: Queue,
    leaves: Queue,
    misses: usize,
}

impl CachedNodes {
    #[inline]
    pub fn get(&self, segment: &Segment, link: Link) -> Option<&Node> {
        let (node, is_used) = self.nodes.get(&(segment.id, link.offset))?;
        is_used.set(true);
        Some(node)
    }

    fn insert(&mut self, place: Place, node: Node, bytes_max: usize) {
        let Self { nodes, inner, leaves, .. } = self;
        let queue = if node.height == 0 { &mut *leaves } else { &mut *inner };
        queue.bytes += node.byte_len() + NODE_OVERHEAD_BYTES;
        queue.places.push_back(place);
        nodes.insert(place, (node, Cell::new(false)));
        while inner.bytes + leaves.bytes > bytes_max {
            let queue = if leaves.bytes > bytes_max / LEAF_SHARE_DIVISOR { &mut *leaves } else { &mut *inner };
            let Some(oldest) = queue.places.pop_front() else { break };
            if nodes.get(&oldest).is_some_and(|(_, is_used)| is_used.take()) {
                queue.places.push_back(oldest);
            } else if let Some((node, _)) = nodes.remove(&oldest) {
                queue.bytes -= node.byte_len() + NODE_OVERHEAD_BYTES;
            }
        }
    }
}

pub(crate) struct NodeCache {
    cached: RefCell<CachedNodes>,
    bytes_max: usize,
}

impl NodeCache {
    pub fn new(bytes_max: usize) -> Self {
        Self { cached: RefCell::default(), bytes_max }
    }

    /// Drop the result before the next load.
    pub(super) fn cached(&self) -> Ref<'_, CachedNodes> {
        self.cached.borrow()
    }

    pub fn load(&self, segment: &Segment, link: Link, reuse: Reuse) -> Result<Node, SegmentFault> {
        let mut cached = self.cached.borrow_mut();
        if let Some(node) = cached.get(segment, link) {
            return Ok(node.clone());
        }
        let node = Node::parse(segment.read(link.offset, link.len.into())?, link)?;
        cached.misses += 1;
        if reuse == Reuse::Likely || cached.misses.is_multiple_of(ADMISSION_INTERVAL) {
            cached.insert((segment.id, link.offset), node.clone(), self.bytes_max);
        }
        Ok(node)
    }
}
