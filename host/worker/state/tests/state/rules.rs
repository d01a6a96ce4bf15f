//! Single rules of snapshots: time to live, states that are not opened, types, merges.

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_state::{
    KeyedBackend, MergeOptions, SealedSegment, SegmentInput, StateDescriptor, StateError, StateLimits, merge, state_key,
};
use millrace_types::{KeyGroupRange, StateKind};
use millrace_wire::Change;

use crate::common::{
    MAX_PARALLELISM, Storage, backend_in, changes_batch, descriptor, restore_into, scan_all, segment_input, storages,
};

const ALL: KeyGroupRange = KeyGroupRange { start: 0, end: MAX_PARALLELISM as u16 - 1 };

fn tracked(storage: Storage) -> KeyedBackend {
    let mut backend = backend_in(storage, ALL, MAX_PARALLELISM, StateLimits::default());
    backend.set_tracking(true);
    backend
}

fn input(source: Bytes) -> SegmentInput {
    segment_input(source, ALL)
}

fn sealed(backend: &mut KeyedBackend) -> Vec<Bytes> {
    let segments = backend.seal(BTreeMap::new()).unwrap().remove("op").unwrap().segment;
    segments.iter().map(|segment| segment.encode().unwrap().0).collect()
}

fn merged(segments: &[Bytes], expired_at: Option<i64>, base: bool) -> Bytes {
    let options = MergeOptions { key_groups: ALL, max_parallelism: MAX_PARALLELISM, expired_at, base };
    let mut out = Vec::new();
    let inputs = segments.iter().cloned().map(input).collect();
    merge(inputs, &options, &mut |chunk| {
        out.extend_from_slice(&chunk);
        Ok(())
    })
    .unwrap();
    out.into()
}

fn types(names: &[&str]) -> BTreeMap<String, String> {
    names.iter().map(|name| ((*name).to_owned(), "u64".to_owned())).collect()
}

fn values(storage: Storage, segments: Vec<Bytes>, state: StateDescriptor) -> Vec<Vec<u8>> {
    let mut backend = tracked(storage);
    let inputs = segments.into_iter().map(input).collect();
    restore_into(&mut backend, &types(&[&state.name]), vec![inputs], None).unwrap();
    let id = backend.open_segment([state]).unwrap().resolve(0).unwrap();
    scan_all(&mut backend, id).into_values().collect()
}

#[test]
fn a_sealed_segment_can_be_sent_to_another_thread() {
    fn sent<T: Send + Sync>() {}
    sent::<SealedSegment>();
}

#[test]
fn merges_drop_what_has_expired() {
    for storage in storages() {
        let state = StateDescriptor { expires: true, ..descriptor("s", "u64") };
        let mut backend = tracked(storage.clone());
        let id = backend.open_segment([state.clone()]).unwrap().resolve(0).unwrap();
        let mut segments = Vec::new();
        for time in [5i64, 10, 11] {
            let key = state_key(b"k", &[time as u8]);
            let value = time.to_le_bytes();
            backend.put(id, &changes_batch([(key.as_slice(), Change::Set(&value))])).unwrap();
            segments.extend(sealed(&mut backend));
        }
        let left = |segments| values(storage.clone(), segments, state.clone());
        let later = vec![11i64.to_le_bytes().to_vec()];
        assert_eq!(left(vec![merged(&segments, Some(10), true)]), later);
        assert_eq!(left(vec![merged(&segments, None, true)]).len(), 3);
        // Values from before the merged changes must not reappear.
        let changes = merged(&segments[1..], Some(10), false);
        assert_eq!(left(vec![segments[1].clone(), changes]), later);
    }
}

#[test]
fn a_state_that_nobody_opens_is_carried_on() {
    for storage in storages() {
        let mut backend = tracked(storage.clone());
        let states = backend.open_segment([descriptor("old", "u64"), descriptor("s", "u64")]).unwrap();
        let key = state_key(b"k", &[]);
        for state in 0..2 {
            let changes = changes_batch([(key.as_slice(), Change::Set(b"v"))]);
            backend.put(states.resolve(state).unwrap(), &changes).unwrap();
        }
        let segments = sealed(&mut backend);

        let mut backend = tracked(storage.clone());
        restore_into(&mut backend, &types(&["old", "s"]), vec![segments.into_iter().map(input).collect()], None)
            .unwrap();
        backend.open_segment([descriptor("s", "u64")]).unwrap();
        // Without tracking, a seal returns all state.
        backend.set_tracking(false);
        let operator = backend.seal(BTreeMap::new()).unwrap().remove("op").unwrap();
        assert_eq!(operator.fingerprints, types(&["old", "s"]));
        let base = operator.segment.unwrap().encode().unwrap().0;

        let mut backend = tracked(storage);
        restore_into(&mut backend, &operator.fingerprints, vec![vec![input(base)]], None).unwrap();
        let id = backend.open_segment([descriptor("old", "u64")]).unwrap().resolve(0).unwrap();
        assert_eq!(scan_all(&mut backend, id).len(), 1);
        let other = backend.open_segment([descriptor("s", "text")]).unwrap_err();
        assert_eq!(
            other.to_string(),
            "the state \"s\" of operator \"op\" holds values of the type \"u64\", but open returned the type \"text\""
        );
    }
}

#[test]
fn a_restored_state_without_a_type_is_refused() {
    let mut backend = tracked(Storage::Hashmap);
    let id = backend.open_segment([descriptor("s", "u64")]).unwrap().resolve(0).unwrap();
    backend.put(id, &changes_batch([(&state_key(b"k", &[])[..], Change::Set(b"v"))])).unwrap();
    let inputs = sealed(&mut backend).into_iter().map(input).collect();
    let refused = restore_into(&mut tracked(Storage::Hashmap), &BTreeMap::new(), vec![inputs], None);
    assert!(matches!(refused, Err(StateError::NoFingerprint { name, .. }) if name == "s"));
}

#[test]
fn states_that_are_not_keyed_are_sealed_whole_and_restored() {
    let list = StateDescriptor { kind: StateKind::List, ..descriptor("l", "u64") };
    for storage in storages() {
        let mut backend = tracked(storage.clone());
        let id = backend.open_segment([list.clone()]).unwrap().resolve(0).unwrap();
        let changes = [(state_key(&[], &[0; 4]), b"a"), (state_key(&[], &[0, 0, 0, 1]), b"b")];
        backend.put(id, &changes_batch(changes.iter().map(|(key, value)| (&key[..], Change::Set(*value))))).unwrap();
        for _ in 0..2 {
            let operator = backend.seal(BTreeMap::new()).unwrap().remove("op").unwrap();
            assert!(
                operator.segment.is_none_or(|segment| segment.encode().unwrap().1.entries == 0),
                "it is not keyed state"
            );
            let blob = operator.operator_state.unwrap();
            let earlier = [(0, millrace_state::OperatorState::decode(&blob).unwrap())].into();
            let second = millrace_state::OperatorState::redistribute(&earlier, 1, 1, 2);
            let mut restored = tracked(storage.clone());
            restored.restore_operator_state("op", &operator.fingerprints, &second).unwrap();
            let id = restored.open_segment([list.clone()]).unwrap().resolve(0).unwrap();
            let values: Vec<_> =
                scan_all(&mut restored, id).into_iter().map(|((_, key), value)| (key, value)).collect();
            assert_eq!(values, [(state_key(&[], &[0; 4]), b"b".to_vec())]);
        }
    }
}

#[test]
fn more_segments_than_are_read_at_once_are_restored_in_order() {
    let mut backend = tracked(Storage::Hashmap);
    let id = backend.open_segment([descriptor("s", "u64")]).unwrap().resolve(0).unwrap();
    let mut segments = Vec::new();
    for number in 0..150_u8 {
        let [key, deleted] = [number % 100, number / 4].map(|key| state_key(&[key], &[]));
        backend.put(id, &changes_batch([(&key[..], Change::Set(&[number])), (&deleted[..], Change::Delete)])).unwrap();
        segments.extend(sealed(&mut backend));
    }
    for storage in storages() {
        assert!(
            values(storage, segments.clone(), descriptor("s", "u64")).iter().eq(scan_all(&mut backend, id).values())
        );
    }
}
