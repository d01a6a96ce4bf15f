//! Looks up many keys in a tree. All keys descend together, so each node is read once, and the reads of one height can
//! go out at the same time.

use super::cache::NodeCache;
use super::error::SegmentFault;
use super::node::Link;
use super::reader::Segment;

/// Number of nodes that are requested together.
const PREFETCHED_MAX: usize = 256;

/// A key to look up.
#[derive(Clone, Copy)]
pub(crate) struct Wanted<'a> {
    pub address: &'a [u8],
    pub hash: u64,
    /// Its place in the caller's batch.
    pub position: usize,
}

/// Passes the position and the entry of each key that the tree has to `found`, until that returns false. `wanted` must
/// be sorted. Returns whether it has looked up all.
pub(crate) fn look_up(
    segment: &Segment,
    root: Link,
    cache: &NodeCache,
    wanted: &[Wanted<'_>],
    mut found: impl FnMut(usize, Option<&[u8]>) -> bool,
) -> Result<bool, SegmentFault> {
    let mut keys: Vec<&Wanted<'_>> = wanted.iter().collect();
    // The nodes of one height, each with its parent's height and the number of its keys.
    let mut nodes = vec![(root, u8::MAX, keys.len())];
    while !keys.is_empty() {
        let (mut children, mut passed, mut rest) = (Vec::new(), Vec::with_capacity(keys.len()), keys.iter());
        for some in nodes.chunks(PREFETCHED_MAX) {
            if segment.source.is_remote() {
                let missing = some.iter().map(|(link, ..)| *link).filter(|link| !cache.contains(segment, *link));
                let ranges: Vec<_> = missing.map(|link| link.offset..link.offset + u64::from(link.len)).collect();
                segment.source.prefetch(&ranges);
            }
            for (link, parent_height, count) in some {
                let (node, mut last) = (cache.load(segment, *link)?, None);
                node.check_below(*parent_height)?;
                for key in rest.by_ref().take(*count).filter(|key| node.may_contain(key.hash)) {
                    let searched = node.search(key.address, last.unwrap_or(0));
                    let (Ok(at) | Err(at)) = searched;
                    let is_same = last.replace(at) == Some(at);
                    if node.height == 0 {
                        if searched.is_ok() && !found(key.position, node.value(at)) {
                            return Ok(false);
                        }
                    } else if at < node.len {
                        match children.last_mut() {
                            Some((_, _, count)) if is_same => *count += 1,
                            _ => children.push((node.child(at)?, node.height, 1)),
                        }
                        passed.push(*key);
                    }
                }
            }
        }
        (nodes, keys) = (children, passed);
    }
    Ok(true)
}
