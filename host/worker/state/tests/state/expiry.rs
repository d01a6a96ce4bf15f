//! Tests that sweeps drop expired entries from live state, and that no snapshot brings them back.

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_state::{
    KeyedBackend, MergeOptions, SegmentInput, StateDescriptor, StateId, StateLimits, merge, state_key,
};
use millrace_types::KeyGroupRange;
use millrace_wire::Change;
use proptest::collection::vec;
use proptest::prelude::*;

use crate::common::{
    MAX_PARALLELISM, Storage, backend_in, changes_batch, descriptor, restore_into, scan_all, segment_input, storages,
};

const ALL: KeyGroupRange = KeyGroupRange { start: 0, end: MAX_PARALLELISM as u16 - 1 };

#[derive(Debug, Clone)]
enum Step {
    /// Writes these keys, each with its time to live.
    Set(Vec<(u8, i64)>),
    Delete(u8),
    Wait(i64),
    Seal,
    /// Merges all segments, or those after the first one.
    Merge(bool),
    /// Loses the unsealed changes.
    Fail,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => vec((0u8..60, 1i64..20), 1..6).prop_map(Step::Set),
        1 => (0u8..60).prop_map(Step::Delete),
        3 => (1i64..10).prop_map(Step::Wait),
        2 => Just(Step::Seal),
        1 => any::<bool>().prop_map(Step::Merge),
        1 => Just(Step::Fail),
    ]
}

/// Expiry time of each key's value.
type Model = BTreeMap<Vec<u8>, i64>;

struct World {
    storage: Storage,
    backend: KeyedBackend,
    id: StateId,
    segments: Vec<Bytes>,
    now_ms: i64,
}

fn key(number: u64) -> Vec<u8> {
    state_key(&number.to_le_bytes(), &[])
}

fn expiring() -> StateDescriptor {
    StateDescriptor { expires: true, ..descriptor("s", "u64") }
}

impl World {
    fn new(storage: Storage, limits: StateLimits, segments: Vec<Bytes>, now_ms: i64) -> Self {
        let mut backend = backend_in(storage.clone(), ALL, MAX_PARALLELISM, limits);
        backend.set_tracking(true);
        let types = BTreeMap::from([("s".to_owned(), "u64".to_owned())]);
        restore_into(&mut backend, &types, vec![inputs(&segments)], Some(now_ms)).unwrap();
        let id = backend.open_segment([expiring()]).unwrap().resolve(0).unwrap();
        Self { storage, backend, id, segments, now_ms }
    }

    fn put<'a>(&mut self, changes: impl ExactSizeIterator<Item = (&'a [u8], Change<'a>)>) {
        let changed = changes.len();
        if let Storage::Disk(shared) = &self.storage {
            shared.lock().now_ms = self.now_ms;
        }
        self.backend.put(self.id, &changes_batch(changes)).unwrap();
        self.backend.sweep(self.now_ms, changed);
    }

    fn set(&mut self, expiries: &[(Vec<u8>, i64)]) {
        let values: Vec<_> = expiries.iter().map(|(key, at)| (key, at.to_le_bytes())).collect();
        self.put(values.iter().map(|(key, value)| (key.as_slice(), Change::Set(value))));
    }

    fn seal(&mut self) -> bool {
        let sealed = self.backend.seal(BTreeMap::new()).unwrap().remove("op").unwrap().segment;
        if sealed.as_ref().is_some_and(|segment| segment.is_base()) {
            self.segments.clear();
        }
        self.segments.extend(sealed.iter().map(|segment| segment.encode().unwrap().0));
        sealed.is_some()
    }

    fn merge(&mut self, base: bool) {
        let merged = self.segments.split_off(usize::from(!base).min(self.segments.len()));
        if merged.is_empty() {
            return;
        }
        let options =
            MergeOptions { key_groups: ALL, max_parallelism: MAX_PARALLELISM, expired_at: Some(self.now_ms), base };
        let mut out = Vec::new();
        merge(inputs(&merged), &options, &mut |chunk| {
            out.extend_from_slice(&chunk);
            Ok(())
        })
        .unwrap();
        self.segments.push(out.into());
    }

    fn found(&mut self) -> Model {
        let expiry = |value: Vec<u8>| i64::from_le_bytes(value.try_into().unwrap());
        scan_all(&mut self.backend, self.id).into_iter().map(|((_, key), value)| (key, expiry(value))).collect()
    }

    /// Checks that all live entries exist. An expired entry must be absent or have its last value.
    fn check(&mut self, model: &Model) {
        let found = self.found();
        for (key, at) in &found {
            assert_eq!(model.get(key), Some(at), "an older value came back");
        }
        for (key, at) in model.iter().filter(|(_, at)| **at > self.now_ms) {
            assert_eq!(found.get(key), Some(at), "a value that lives was dropped");
        }
    }
}

fn inputs(segments: &[Bytes]) -> Vec<SegmentInput> {
    segments.iter().map(|source| segment_input(source.clone(), ALL)).collect()
}

fn run(storage: Storage, steps: Vec<Step>) {
    let mut world = World::new(storage, StateLimits::default(), Vec::new(), 0);
    let mut model = Model::new();
    let mut sealed = Model::new();
    for step in steps {
        match step {
            Step::Set(keys) => {
                let expiries = keys.iter().map(|(number, ttl)| (key(u64::from(*number)), world.now_ms + ttl));
                let expiries: Vec<_> = expiries.collect();
                world.set(&expiries);
                model.extend(expiries);
            }
            Step::Delete(number) => {
                let key = key(u64::from(number));
                world.put([(key.as_slice(), Change::Delete)].into_iter());
                model.remove(&key);
            }
            Step::Wait(ms) => world.now_ms += ms,
            Step::Seal => {
                world.seal();
                sealed = model.clone();
            }
            Step::Merge(base) => world.merge(base),
            Step::Fail => {
                let World { storage, segments, now_ms, .. } = world;
                world = World::new(storage, StateLimits::default(), segments, now_ms);
                model = sealed.clone();
                let is_clean = world.found().values().all(|at| *at > now_ms);
                assert!(is_clean || !world.storage.is_memory(), "what has expired was restored");
            }
        }
        world.check(&model);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn what_has_expired_goes_and_does_not_come_back(steps in vec(step(), 1..60)) {
        storages().into_iter().for_each(|storage| run(storage, steps.clone()));
    }
}

/// No key is read again, so a check on reads would drop nothing.
#[test]
fn keys_that_are_ever_new_take_the_room_of_those_that_live() {
    const NEW: u64 = 50;
    const LIFE_MS: i64 = 20;
    let live = NEW * LIFE_MS as u64;
    // Half of the limit is for expired entries that were not swept yet.
    let limits = StateLimits { total_bytes_max: 2 * live * (20 + StateLimits::ENTRY_BYTES), ..StateLimits::default() };
    for storage in storages() {
        let mut world = World::new(storage, limits.clone(), Vec::new(), 0);
        for round in 0..1000 {
            let keys: Vec<_> = (0..NEW).map(|at| (key(round * NEW + at), world.now_ms + LIFE_MS)).collect();
            world.set(&keys);
            world.now_ms += 1;
        }
        let found = world.found().len() as u64;
        assert!((live..=2 * live).contains(&found), "{found} entries for {live} that live, in {:?}", world.storage);
    }
}

#[test]
fn dropping_what_was_sealed_changes_no_segment() {
    let mut world = World::new(Storage::Hashmap, StateLimits::default(), Vec::new(), 0);
    let keys: Vec<_> = (0..10).map(|number| (key(number), 5)).collect();
    world.set(&keys);
    assert!(world.seal());
    world.now_ms = 5;
    for _ in 0..4 {
        world.put([].into_iter());
    }
    assert!(!world.seal());
    assert_eq!((world.found().len(), world.backend.total_bytes()), (0, 0));
}
