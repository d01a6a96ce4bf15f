//! Backends, batches and addresses.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use millrace_state::{
    BackendOptions, DiskOptions, KeyedBackend, KeyedRestore, SegmentInput, StateDescriptor, StateError, StateId,
    StateLimits, split_state_key, state_key,
};
use millrace_types::{KeyGroup, KeyGroupRange, StateKind, Timer, key_group_for_key};
use millrace_wire::{BatchBuilder, BatchFlags, BatchView, Change, read_scan};
use proptest::collection::vec;
use proptest::prelude::*;

use crate::shared_storage::SharedStorage;

pub const KEYED: BatchFlags = BatchFlags { timestamped: false, keyed: true };
pub const MAX_PARALLELISM: u32 = 8;

/// The entries of a state in the order of scans.
pub type Model = BTreeMap<(KeyGroup, Vec<u8>), Vec<u8>>;

/// A change: state key, tag, bytes.
pub type Row = (Vec<u8>, u8, Vec<u8>);

#[derive(Debug, Clone)]
pub enum Storage {
    Hashmap,
    /// With a buffer for only a few entries.
    Disk(SharedStorage),
}

impl Storage {
    pub fn is_memory(&self) -> bool {
        matches!(self, Self::Hashmap)
    }
}

pub fn storages() -> [Storage; 2] {
    [Storage::Hashmap, Storage::Disk(SharedStorage::default())]
}

pub fn disk_options(memory_bytes: u64) -> DiskOptions {
    DiskOptions { folder: std::env::temp_dir(), memory_bytes, disk_bytes_max: 1 << 30, file_bytes: 4 * memory_bytes }
}

pub fn segment_input(bytes: Bytes, key_groups: KeyGroupRange) -> SegmentInput {
    SegmentInput { source: Arc::new(bytes), key_groups }
}

/// Restores the operator. Returns its timers, unless they are on disk.
pub fn restore_into(
    backend: &mut KeyedBackend,
    fingerprints: &BTreeMap<String, String>,
    segments: Vec<Vec<SegmentInput>>,
    expired_at: Option<i64>,
) -> Result<Vec<Timer>, StateError> {
    let mut timers = Vec::new();
    backend.restore::<StateError>(
        KeyedRestore { uid: "op", fingerprints, segments, is_foreign: false, expired_at },
        |timer| {
            timers.push(timer);
            Ok(())
        },
    )?;
    Ok(timers)
}

pub fn backend(range: KeyGroupRange, max_parallelism: u32, limits: StateLimits) -> KeyedBackend {
    backend_in(Storage::Hashmap, range, max_parallelism, limits)
}

pub fn backend_in(
    storage: Storage,
    key_groups: KeyGroupRange,
    max_parallelism: u32,
    limits: StateLimits,
) -> KeyedBackend {
    let mut backend = KeyedBackend::open(BackendOptions { key_groups, max_parallelism, limits });
    if let Storage::Disk(shared) = storage {
        backend.spill(&disk_options(2000), Arc::new(shared)).unwrap();
    }
    backend
}

pub fn descriptor(name: &str, fingerprint: &str) -> StateDescriptor {
    StateDescriptor {
        uid: "op".to_owned(),
        name: name.to_owned(),
        fingerprint: fingerprint.to_owned(),
        kind: StateKind::Keyed,
        expires: false,
    }
}

/// Generates state keys from a small alphabet, so that they collide and are prefixes of each other. Some are long.
pub fn any_state_key() -> impl Strategy<Value = Vec<u8>> {
    let key = prop_oneof![9 => vec(0u8..3, 0..3), 1 => vec(0u8..2, 17..20)];
    (key, vec(0u8..3, 0..3)).prop_map(|(key, sub)| state_key(&key, &sub))
}

pub fn rows() -> impl Strategy<Value = Vec<Row>> {
    vec((any_state_key(), 0u8..4, vec(any::<u8>(), 0..6)), 0..8)
}

/// Generates rows that set and delete single entries, like the writes of a guest that caches all of its state.
pub fn plain_rows() -> impl Strategy<Value = Vec<Row>> {
    vec((any_state_key(), 0u8..2, vec(any::<u8>(), 0..6)), 0..8)
}

/// Returns the size of the entries of some states, including overhead.
pub fn cost<'a>(models: impl IntoIterator<Item = &'a Model>) -> u64 {
    let entries = models.into_iter().flatten();
    entries.map(|((_, key), value)| (key.len() + value.len()) as u64 + StateLimits::ENTRY_BYTES).sum()
}

pub fn group(state_key: &[u8]) -> KeyGroup {
    key_group_for_key(split_state_key(state_key).unwrap().0, MAX_PARALLELISM)
}

pub fn place(state_key: &[u8]) -> (KeyGroup, Vec<u8>) {
    (group(state_key), state_key.to_vec())
}

pub fn apply(model: &mut Model, (key, tag, bytes): &Row) {
    match tag {
        0 => {
            model.remove(&place(key));
        }
        1 => {
            model.insert(place(key), bytes.clone());
        }
        2 => model.entry(place(key)).or_default().extend(bytes),
        _ => model.retain(|(_, other), _| !other.starts_with(key)),
    }
}

pub fn keys_batch<'a>(keys: impl IntoIterator<Item = &'a [u8]>) -> BatchView {
    let mut builder = BatchBuilder::new(KEYED);
    keys.into_iter().for_each(|key| builder.push(None, Some(key), &[]));
    builder.finish_view()
}

pub fn changes_batch<'a>(changes: impl IntoIterator<Item = (&'a [u8], Change<'a>)>) -> BatchView {
    let mut builder = BatchBuilder::new(KEYED);
    changes.into_iter().for_each(|(key, change)| builder.push_change(key, change));
    builder.finish_view()
}

pub fn rows_batch(rows: &[Row]) -> BatchView {
    changes_batch(rows.iter().map(|(key, tag, bytes)| {
        let changes = [Change::Delete, Change::Set(bytes), Change::Append(bytes), Change::DeletePrefix];
        (key.as_slice(), changes[usize::from(*tag)])
    }))
}

pub fn put(backend: &mut KeyedBackend, id: StateId, rows: &[Row]) {
    backend.put(id, &rows_batch(rows)).unwrap();
}

/// Returns all entries of a state.
pub fn scan_all(backend: &mut KeyedBackend, id: StateId) -> Model {
    let answer = BatchView::parse(backend.scan(id, &[], None, u32::MAX).unwrap()).unwrap();
    read_scan(&answer).unwrap().map(|(key, value)| (place(key), value.to_vec())).collect()
}
