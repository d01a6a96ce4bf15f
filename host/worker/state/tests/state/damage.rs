//! Tests corrupted segments.

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_state::{MergeOptions, StateLimits, merge, state_key};
use millrace_types::{KeyGroupRange, Timer, TimerClock, TimerUpdate, key_group_for_key};
use millrace_wire::Change;
use proptest::prelude::*;
use xxhash_rust::xxh3::xxh3_64;

use crate::common::{MAX_PARALLELISM, backend, changes_batch, descriptor, restore_into, segment_input};

const ALL: KeyGroupRange = KeyGroupRange { start: 0, end: MAX_PARALLELISM as u16 - 1 };

/// Returns a segment with entries of two states and a timer.
fn segment(entries: u32, value: usize) -> Bytes {
    let mut backend = backend(ALL, MAX_PARALLELISM, StateLimits::default());
    backend.set_tracking(true);
    let states = backend.open_segment([descriptor("a", "u64"), descriptor("b", "u64")]).unwrap();
    for state in 0..2 {
        let keys: Vec<_> = (0..entries).map(|at| state_key(&at.to_be_bytes(), &[])).collect();
        let value = vec![7; value];
        let changes = keys.iter().map(|key| (key.as_slice(), Change::Set(&value)));
        backend.put(states.resolve(state).unwrap(), &changes_batch(changes)).unwrap();
    }
    let timer = Timer::new(TimerClock::EventTime, -5, b"k", b"");
    let timers = BTreeMap::from([("op".to_owned(), vec![TimerUpdate { timer, set: true }])]);
    let mut sealed = backend.seal(timers).unwrap();
    let (bytes, summary) = sealed.remove("op").unwrap().segment.unwrap().encode().unwrap();
    assert_eq!(summary.bytes, bytes.len() as u64);
    assert_eq!(summary.entries, u64::from(2 * entries + 1));
    bytes
}

fn restore(bytes: Bytes) -> Result<usize, String> {
    let mut backend = backend(ALL, MAX_PARALLELISM, StateLimits::default());
    let fingerprints = ["a", "b"].map(|name| (name.to_owned(), "u64".to_owned()));
    let input = segment_input(bytes, ALL);
    let timers = restore_into(&mut backend, &BTreeMap::from(fingerprints), vec![vec![input]], None);
    timers.map(|timers| timers.len()).map_err(|error| error.to_string())
}

fn merged(bytes: Bytes) -> Result<Vec<u8>, String> {
    let input = segment_input(bytes, ALL);
    let options = MergeOptions { key_groups: ALL, max_parallelism: MAX_PARALLELISM, expired_at: None, base: false };
    let mut out = Vec::new();
    let result = merge(vec![input], &options, &mut |chunk| {
        out.extend_from_slice(&chunk);
        Ok(())
    });
    result.map(|_| out).map_err(|error| error.to_string())
}

#[test]
fn a_merge_sorts_a_segment_and_then_changes_nothing() {
    for (entries, value) in [(30, 10), (200, 3000)] {
        let unsorted = segment(entries, value);
        let sorted = Bytes::from(merged(unsorted.clone()).unwrap());
        assert_ne!(sorted, unsorted);
        assert_eq!(merged(sorted.clone()).unwrap(), sorted);
        assert_eq!(restore(sorted), Ok(1));
    }
}

#[test]
fn changes_that_are_too_large_to_sort_when_read_are_written_sorted() {
    let bytes = segment(100, 90_000);
    assert_eq!(merged(bytes.clone()).unwrap(), bytes);
    // Here only the first state fits.
    let partly_sorted = segment(100, 50_000);
    assert!(merged(partly_sorted.clone()).unwrap() != partly_sorted);
    assert_eq!(restore(partly_sorted), Ok(1));
}

#[test]
fn segments_of_versions_1_and_2_are_read() {
    let sized = |bytes: &[u8]| [&(bytes.len() as u32).to_le_bytes(), bytes].concat();
    let entry = [vec![1], sized(&state_key(&[0; 4], &[])), sized(&[7])].concat();
    let timer =
        [vec![1], sized(&[&[0][..], &(-5 ^ i64::MIN).to_be_bytes(), &sized(b"k")].concat()), sized(&[])].concat();
    for version in [1_u32, 2] {
        let mut old = [&b"MRSTATE\0"[..], &version.to_le_bytes()].concat();
        let mut footer = b"\x08\0\0\0\0\x02\0\0\0\0\x01\0\0\0a\0\x01\0\0\0b\x03\0\0\0".to_vec();
        for (state, key, block) in [(0, &[0; 4][..], &entry), (1, &[0; 4], &entry), (u32::MAX, b"k", &timer)] {
            footer.extend(state.to_le_bytes());
            footer.extend(key_group_for_key(key, MAX_PARALLELISM).0.to_le_bytes());
            footer.extend(
                [old.len() as u64, block.len() as u64 | 1 << 32, xxh3_64(block)].map(u64::to_le_bytes).concat(),
            );
            old.extend(block);
        }
        let trailer = [old.len() as u64, footer.len() as u64, xxh3_64(&footer)].map(u64::to_le_bytes).concat();
        old.extend([&footer[..], &trailer, &version.to_le_bytes(), b"MRSTEND\0"].concat());
        assert_eq!(merged(old.into()).unwrap(), merged(segment(1, 1)).unwrap());
    }
}

#[test]
fn errors_say_what_is_damaged_and_where() {
    let bytes = segment(30, 10);
    let damaged = |at: usize| {
        let mut bytes = bytes.to_vec();
        bytes[at] ^= 1;
        restore(bytes.into()).unwrap_err()
    };
    let block = damaged(20);
    assert!(block.contains("operator \"op\": the state file within the metadata: the block at offset 12 is damaged"));
    assert!(damaged(0).contains("its header at offset 0 has the wrong magic"));
    assert!(damaged(9).contains("it has the version 259"));
    assert!(damaged(bytes.len() - 1).contains("its trailer at offset"));
    assert!(damaged(bytes.len() - 40).contains("the footer at offset"));
    assert!(restore(bytes.slice(..40)).unwrap_err().contains("it is truncated: it has 40 bytes"));
}

/// A tenant can upload a savepoint, so its checksums prove nothing.
#[test]
fn overlapping_entries_and_false_key_groups_are_refused_despite_valid_checksums() {
    let valid = merged(segment(30, 10)).unwrap();
    let trailer = valid.len() - 36;
    let footer = u64::from_le_bytes(valid[trailer..][..8].try_into().unwrap()) as usize;
    let (key_groups, root) = (footer + 25, footer + 69);
    let zeroed = |at: usize| {
        let mut bytes = valid.clone();
        bytes[at..at + 2].fill(0);
        let leaf = 12..12 + u32::from_le_bytes(bytes[root + 8..][..4].try_into().unwrap()) as usize;
        for (part, checksum_at) in [(leaf, root + 12), (footer..trailer, trailer + 16)] {
            let checksum = xxh3_64(&bytes[part]);
            bytes[checksum_at..][..8].copy_from_slice(&checksum.to_le_bytes());
        }
        merged(bytes.into()).unwrap_err()
    };
    let offsets = 23 + usize::from(valid[14]);
    assert!(zeroed(offsets + 6).contains("its entries overlap"));
    assert!(zeroed(key_groups + 2).contains("its key groups are not those"));
}

proptest! {
    #[test]
    fn no_damage_goes_unseen(entries in 0u32..40, sorts: bool, at: prop::sample::Index, bit in 0u8..8) {
        let bytes = segment(entries, 5);
        let bytes = if sorts { merged(bytes).unwrap().into() } else { bytes };
        let at = at.index(bytes.len());
        let mut flipped = bytes.to_vec();
        flipped[at] ^= 1 << bit;
        prop_assert!(restore(flipped.clone().into()).is_err());
        prop_assert!(merged(flipped.into()).is_err());
        prop_assert!(restore(bytes.slice(..at)).is_err());
    }

    #[test]
    fn whatever_the_bytes_are_reading_ends(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        prop_assert!(restore(bytes.into()).is_err());
    }
}
