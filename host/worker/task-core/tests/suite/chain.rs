//! Which segments of a chain are merged, and what a merge replaces.

use millrace_task_core::{MergePolicy, SegmentChain};
use millrace_types::KeyGroupRange;

/// Returns a chain of segments with these lengths; their handles are their positions.
fn chain_of(lens: &[u64]) -> SegmentChain<usize> {
    let mut chain = SegmentChain::new(KeyGroupRange { start: 0, end: 127 });
    lens.iter().enumerate().for_each(|(at, bytes)| chain.push(at, *bytes, false));
    chain
}

fn handles(chain: &SegmentChain<usize>) -> Vec<usize> {
    chain.segments().map(|segment| segment.handle).collect()
}

#[test]
fn a_merge_replaces_what_it_was_made_of_and_nothing_else() {
    let policy = MergePolicy { changes_max: 3, small_bytes: 10, inputs_max: 16 };
    assert_eq!(chain_of(&[100, 1, 1, 1]).begin_merge(&policy), None);
    // Many small changes are merged among themselves.
    let mut chain = chain_of(&[100, 1, 1, 1, 1]);
    let ticket = chain.begin_merge(&policy).unwrap();
    assert_eq!((ticket.segments.len(), ticket.base), (4, false));
    assert_eq!(chain.begin_merge(&policy), None, "one at a time");
    chain.push(5, 1, false);
    assert!(chain.end_merge(&ticket, Some((77, 4))));
    assert_eq!(handles(&chain), [0, 77, 5]);
    // Changes that outgrow the base are merged with it.
    chain.push(6, 200, false);
    let ticket = chain.begin_merge(&policy).unwrap();
    assert_eq!((ticket.segments.len(), ticket.base), (4, true));
    assert!(!chain.end_merge(&ticket, None));
    assert_eq!(handles(&chain), [0, 77, 5, 6]);
    // A new base invalidates a running merge of earlier segments.
    let ticket = chain.begin_merge(&policy).unwrap();
    chain.push(8, 50, true);
    assert!(!chain.end_merge(&ticket, Some((78, 1))));
    assert_eq!(handles(&chain), [8]);
    let mut long = chain_of(&[1; 48]);
    assert_eq!(long.begin_merge(&policy).unwrap().segments.len(), 16);
}
