//! Looks up many keys in a tree. All keys descend together, so each node is read once, and the reads of one height can
//! go out at the same time.

use std::ops::Range;

use super::cache::{NodeCache, Reuse};
use super::error::SegmentFault;
use super::node::Link;
use super::reader::Segment;

/// Number of nodes that are requested together.
const PREFETCHED_MAX: usize = 256;

/// A leaf that has at most this many of a batch's keys was probably met by chance.
const STRAY_KEYS_MAX: usize = 2;

/// A key to look up.
#[derive(Clone, Copy)]
pub(crate) struct Wanted<'a> {
    pub address: &'a [u8],
    pub hash: u64,
    /// Its place in the caller's batch.
    pub position: usize,
}

/// A node, and the positions of the keys that may be below it.
struct Visit {
    link: Link,
    parent_height: u8,
    keys: Range<usize>,
}

/// Drops the visits that a cached filter rules out, which are most. Each step is a short loop of its own, so that its
/// cache misses overlap.
fn drop_filtered(visits: &mut Vec<Visit>, segment: &Segment, cache: &NodeCache, keys: &[&Wanted<'_>]) {
    let cached = cache.cached();
    let nodes: Vec<_> = visits.iter().map(|visit| cached.get(segment, visit.link)).collect();
    for (visit, node) in visits.iter().zip(&nodes) {
        node.inspect(|node| node.preload_filter(keys[visit.keys.start].hash));
    }
    let mut nodes = nodes.into_iter();
    visits.retain(|visit| {
        nodes.next().flatten().is_none_or(|node| keys[visit.keys.clone()].iter().any(|key| node.may_contain(key.hash)))
    });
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
    // The nodes of one height.
    let mut visits = vec![Visit { link: root, parent_height: u8::MAX, keys: 0..keys.len() }];
    while !keys.is_empty() {
        drop_filtered(&mut visits, segment, cache, &keys);
        let mut children = Vec::<Visit>::new();
        let mut passed = Vec::with_capacity(keys.len());
        for some in visits.chunks(PREFETCHED_MAX) {
            if segment.source.is_remote() {
                let missing =
                    some.iter().map(|visit| visit.link).filter(|link| cache.cached().get(segment, *link).is_none());
                let ranges: Vec<_> = missing.map(|link| link.offset..link.offset + u64::from(link.len)).collect();
                segment.source.prefetch(&ranges);
            }
            for visit in some {
                let is_stray = visit.parent_height == 1 && visit.keys.len() <= STRAY_KEYS_MAX;
                let node = cache.load(segment, visit.link, if is_stray { Reuse::Unlikely } else { Reuse::Likely })?;
                node.check_below(visit.parent_height)?;
                let mut last = None;
                for key in keys[visit.keys.clone()].iter().filter(|key| node.may_contain(key.hash)) {
                    let searched = node.search(key.address, last.unwrap_or(0));
                    let (Ok(at) | Err(at)) = searched;
                    let is_same = last.replace(at) == Some(at);
                    if node.height == 0 {
                        if searched.is_ok() && !found(key.position, node.value(at)) {
                            return Ok(false);
                        }
                    } else if at < node.len {
                        match children.last_mut() {
                            Some(child) if is_same => child.keys.end += 1,
                            _ => children.push(Visit {
                                link: node.child(at)?,
                                parent_height: node.height,
                                keys: passed.len()..passed.len() + 1,
                            }),
                        }
                        passed.push(*key);
                    }
                }
            }
        }
        visits = children;
        keys = passed;
    }
    Ok(true)
}
