//! Ten times more state than memory: put, sealed, merged, restored and read, within the budget. Runs in a process of
//! its own, since it measures the memory of the process.
// The measurement reads `/proc`.
#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "tests")]

use std::collections::BTreeMap;
use std::io::Write;
use std::sync::Arc;

use millrace_state::{
    BackendOptions, DiskHost, DiskOptions, FileSource, KeyedBackend, KeyedRestore, Producer, SegmentError,
    SegmentInput, SegmentSource, StateDescriptor, StateError, StateId, StateLimits, state_key,
};
use millrace_types::{KeyGroupRange, StateKind};
use millrace_wire::{BatchBuilder, BatchFlags, BatchView, Change, read_scan, read_values};

const MEMORY_BYTES: u64 = 8 * 1024 * 1024;
/// Memory of the allocator, the stacks, the merges and the batches of the test itself.
const SLACK_BYTES: u64 = 16 * 1024 * 1024;
const ENTRIES: u32 = 84_000;
const VALUE_BYTES: usize = 1000;
const BATCH: u32 = 50;
const KEY_GROUPS: KeyGroupRange = KeyGroupRange { start: 0, end: 127 };

/// Returns the private memory of the process, in bytes.
fn resident_bytes() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).unwrap();
    line.trim().trim_end_matches(" kB").parse::<u64>().unwrap() * 1024
}

struct Watch {
    before: u64,
    most: u64,
}

impl Watch {
    fn look(&mut self) {
        self.most = self.most.max(resident_bytes().saturating_sub(self.before));
    }
}

/// Keeps segments in temporary files, and merges on threads.
#[derive(Debug)]
struct Machine;

impl DiskHost for Machine {
    fn store(&self, produce: &mut Producer<'_>) -> Result<Arc<dyn SegmentSource>, SegmentError> {
        let mut file = tempfile::tempfile().unwrap();
        produce(&mut |chunk| file.write_all(&chunk))?;
        Ok(Arc::new(FileSource::new(file, String::new()).unwrap()))
    }

    fn spawn(&self, work: Box<dyn FnOnce() + Send>) -> std::io::Result<()> {
        std::thread::Builder::new().spawn(work).map(drop)
    }

    fn pace(&self) -> std::io::Result<()> {
        Ok(())
    }

    fn now_ms(&self) -> i64 {
        0
    }

    fn warn(&self, text: &str) {
        eprintln!("{text}");
    }
}

fn open() -> KeyedBackend {
    let disk = DiskOptions {
        folder: std::env::temp_dir(),
        memory_bytes: MEMORY_BYTES,
        disk_bytes_max: 1 << 30,
        file_bytes: 1 << 25,
    };
    let mut backend = KeyedBackend::open(BackendOptions {
        key_groups: KEY_GROUPS,
        max_parallelism: 128,
        limits: StateLimits::default(),
    });
    backend.set_tracking(true);
    backend.spill(&disk, Arc::new(Machine)).unwrap();
    backend
}

fn open_state(backend: &mut KeyedBackend) -> StateId {
    let state = StateDescriptor {
        uid: "op".to_owned(),
        name: "s".to_owned(),
        fingerprint: "bytes".to_owned(),
        kind: StateKind::Keyed,
        expires: false,
    };
    backend.open_segment([state]).unwrap().resolve(0).unwrap()
}

fn key(at: u32) -> Vec<u8> {
    state_key(&at.wrapping_mul(2_654_435_761).to_be_bytes(), &[])
}

fn value(at: u32, round: u32) -> Vec<u8> {
    (0..VALUE_BYTES as u32).map(|byte| (at.wrapping_add(byte) ^ round) as u8).collect()
}

fn put(backend: &mut KeyedBackend, id: StateId, from: u32, round: u32) {
    let mut batch = BatchBuilder::new(BatchFlags { timestamped: false, keyed: true });
    (from..from + BATCH).for_each(|at| batch.push_change(&key(at), Change::Set(&value(at, round))));
    backend.put(id, &batch.finish_view()).unwrap();
}

/// Returns the round that last wrote an entry. The second round rewrote every fourth batch.
fn round(from: u32) -> u32 {
    u32::from((from / BATCH).is_multiple_of(4))
}

fn check(backend: &mut KeyedBackend, id: StateId, watch: &mut Watch) {
    for from in (0..ENTRIES).step_by(BATCH as usize) {
        let mut keys = BatchBuilder::new(BatchFlags { timestamped: false, keyed: true });
        (from..from + BATCH).for_each(|at| keys.push(None, Some(&key(at)), &[]));
        let answer = BatchView::parse(backend.get(id, &keys.finish_view()).unwrap()).unwrap();
        for (at, found) in (from..).zip(read_values(&answer).unwrap()) {
            assert_eq!(found.unwrap(), Some(&value(at, round(from))[..]));
        }
        watch.look();
    }
    let mut after = None;
    let mut count = 0;
    loop {
        let answer = BatchView::parse(backend.scan(id, &[], after.as_deref(), 64 * 1024).unwrap()).unwrap();
        let Some((key, _)) = read_scan(&answer).unwrap().last() else { break };
        after = Some(key.to_vec());
        count += answer.len();
    }
    assert_eq!(count, ENTRIES as usize);
}

#[test]
fn ten_times_more_state_than_memory_stays_within_the_budget() {
    let mut watch = Watch { before: resident_bytes(), most: 0 };
    let mut backend = open();
    let id = open_state(&mut backend);
    for from in (0..ENTRIES).step_by(BATCH as usize) {
        put(&mut backend, id, from, 0);
        watch.look();
    }
    for from in (0..ENTRIES).step_by(BATCH as usize).filter(|from| round(*from) == 1) {
        put(&mut backend, id, from, 1);
        watch.look();
    }
    check(&mut backend, id, &mut watch);
    let sealed = backend.seal(BTreeMap::new()).unwrap().remove("op").unwrap().segment.unwrap();
    let source = Machine.store(&mut |sink| sealed.write(sink).map(drop)).unwrap();
    assert!(source.len() > 10 * MEMORY_BYTES);
    drop(backend);

    let mut backend = open();
    let fingerprints = BTreeMap::from([("s".to_owned(), "bytes".to_owned())]);
    let segments = vec![vec![SegmentInput { source, key_groups: KEY_GROUPS }]];
    let restore = KeyedRestore { uid: "op", fingerprints: &fingerprints, segments, is_foreign: true, expired_at: None };
    backend.restore::<StateError>(restore, |_| unreachable!("there are no timers")).unwrap();
    watch.look();
    let id = open_state(&mut backend);
    check(&mut backend, id, &mut watch);
    let most = watch.most;
    assert!(most < MEMORY_BYTES + SLACK_BYTES, "{most} bytes for a budget of {MEMORY_BYTES}");
}
