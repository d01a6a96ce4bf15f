//! A state gains or loses its time to live between two versions of an application.

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_state::{KeyedBackend, StateDescriptor, StateError, StateId, StateLimits, state_key};
use millrace_types::KeyGroupRange;
use millrace_wire::Change;

use crate::common::{
    MAX_PARALLELISM, Storage, backend_in, changes_batch, descriptor, restore_into, scan_all, segment_input, storages,
};

const ALL: KeyGroupRange = KeyGroupRange { start: 0, end: MAX_PARALLELISM as u16 - 1 };

const KEYS: u64 = 3000;

fn declared(shape: &str, expires: bool) -> StateDescriptor {
    let fingerprint = if expires { format!("expiring-{shape}") } else { shape.to_owned() };
    StateDescriptor { expires, ..descriptor("s", &fingerprint) }
}

/// Restores a backend from these segments, and opens the state as `declared`.
fn restored(
    storage: &Storage,
    found: &StateDescriptor,
    segments: &[Bytes],
    declared: &StateDescriptor,
) -> Result<(KeyedBackend, StateId), StateError> {
    let mut backend = backend_in(storage.clone(), ALL, MAX_PARALLELISM, StateLimits::default());
    backend.set_tracking(true);
    let types = BTreeMap::from([("s".to_owned(), found.fingerprint.clone())]);
    let inputs = segments.iter().map(|source| segment_input(source.clone(), ALL));
    restore_into(&mut backend, &types, vec![inputs.collect()], Some(0))?;
    let id = backend.open_segment([declared.clone()])?.resolve(0)?;
    Ok((backend, id))
}

fn seal(backend: &mut KeyedBackend) -> Vec<Bytes> {
    let sealed = backend.seal(BTreeMap::new()).unwrap().remove("op").unwrap().segment;
    sealed.iter().map(|segment| segment.encode().unwrap().0).collect()
}

fn values(backend: &mut KeyedBackend, id: StateId) -> Vec<Vec<u8>> {
    scan_all(backend, id).into_values().collect()
}

fn filled(storage: &Storage, shape: &StateDescriptor) -> Vec<Bytes> {
    let (mut backend, id) = restored(storage, shape, &[], shape).unwrap();
    let value = if shape.expires { [&7i64.to_le_bytes(), &b"value"[..]].concat() } else { b"value".to_vec() };
    for key in 0..KEYS {
        let key = state_key(&key.to_le_bytes(), &[]);
        backend.put(id, &changes_batch([(&key[..], Change::Set(&value))])).unwrap();
    }
    seal(&mut backend)
}

#[test]
fn values_are_kept_when_a_state_gains_or_loses_its_time_to_live() {
    let without_end = [&i64::MAX.to_le_bytes(), &b"value"[..]].concat();
    let permanent = declared("value<u64,string>", false);
    let expiring = declared("value<u64,string>", true);
    for storage in storages() {
        for (old, new, expected) in [(&permanent, &expiring, &without_end), (&expiring, &permanent, &b"value".to_vec())]
        {
            let (mut backend, id) = restored(&storage, old, &filled(&storage, old), new).unwrap();
            assert_eq!(values(&mut backend, id), vec![expected.clone(); KEYS as usize]);
            // The next checkpoint has all state in the new form, and changes follow.
            assert!(backend.base_due());
            let mut segments = seal(&mut backend);
            let key = state_key(&0u64.to_le_bytes(), &[]);
            backend.put(id, &changes_batch([(&key[..], Change::Delete)])).unwrap();
            segments.retain(|_| storage.is_memory());
            segments.extend(seal(&mut backend));
            let (mut backend, id) = restored(&storage, new, &segments, new).unwrap();
            assert_eq!(values(&mut backend, id), vec![expected.clone(); KEYS as usize - 1]);
            // Each task is checked before its code changes at a barrier.
            backend.check_segment([old.clone()]).unwrap();
        }
    }
}

#[test]
fn lists_whose_elements_expire_one_by_one_stay_as_they_are() {
    let storage = Storage::Hashmap;
    let permanent = declared("list(u64,string)", false);
    let expiring = declared("list(u64,string)", true);
    for (old, new) in [(&permanent, &expiring), (&expiring, &permanent)] {
        let refused = restored(&storage, old, &filled(&storage, old), new).map(|_| ()).unwrap_err();
        assert!(matches!(&refused, StateError::OtherKind { .. }), "{refused}");
        assert!(refused.to_string().contains("time to live"), "{refused}");
    }
}

#[test]
fn expired_values_stay_gone_when_a_state_loses_its_time_to_live() {
    let expiring = declared("value<u64,string>", true);
    for storage in storages() {
        let (mut backend, id) = restored(&storage, &expiring, &filled(&storage, &expiring), &expiring).unwrap();
        let live = [&8i64.to_le_bytes(), &b"live"[..]].concat();
        backend.put(id, &changes_batch([(&state_key(b"new", &[])[..], Change::Set(&live))])).unwrap();
        backend.sweep(7, 0);
        if let Storage::Disk(shared) = &storage {
            shared.lock().now_ms = 7;
        }
        backend.open_segment([declared("value<u64,string>", false)]).unwrap();
        assert_eq!(values(&mut backend, id), [b"live"]);
    }
}
