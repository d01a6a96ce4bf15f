//! What state on disk costs, and how it meets damage.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_state::{DiskOptions, Refusal, StateError, StateLimits, state_key};
use millrace_types::{Failure, FailureKind, KeyGroupRange, Timer, TimerClock, TimerUpdate};
use millrace_wire::Change;

use crate::common::{Model, backend, changes_batch, descriptor, disk_options, place};
use crate::disk_job::{Job, Start};
use crate::shared_storage::SharedStorage;

const ONE_GROUP: KeyGroupRange = KeyGroupRange { start: 0, end: 0 };

fn key(number: u32) -> Vec<u8> {
    state_key(&number.to_le_bytes(), &[])
}

fn filled(memory_bytes: u64, keys: u32, value_bytes: usize) -> Job {
    let mut job = Job::new(memory_bytes);
    (0..keys).for_each(|number| job.put((key(number), 1, vec![number as u8; value_bytes])));
    job.checkpoint();
    job
}

#[test]
fn a_restore_reads_and_a_checkpoint_writes_next_to_nothing_of_a_large_state() {
    let mut job = filled(4 << 20, 100_000, 100);
    let timer = |number: u32| Timer::new(TimerClock::EventTime, number.into(), &number.to_le_bytes(), &[]);
    let due = |job: &mut Job, upto| {
        job.subtasks[0].0.disk().unwrap().due_timers("op", TimerClock::EventTime, upto, usize::MAX).unwrap()
    };
    (0..100_000).for_each(|number| job.change_timer(&timer(number), true));
    job.checkpoint();
    assert_eq!(due(&mut job, 39_999).len(), 40_000);
    job.put((key(5), 1, vec![1]));
    assert!(job.checkpoint() < 1_000 && job.stored_bytes() > 10_000_000);
    for parallelism in [3, 1] {
        job.storage.lock().read_bytes = 0;
        job.restart(parallelism, Start::InPlace).unwrap();
        assert_eq!(job.get(&[key(5), key(77), key(u32::MAX)]).unwrap().len(), 2);
        assert_eq!(due(&mut job, 39_999), []);
        assert!(job.storage.lock().read_bytes < 150_000);
    }
    assert_eq!(due(&mut job, 40_000), [timer(40_000)]);
}

#[test]
fn a_restore_into_memory_merges_runs_that_overlap_within_and_between_leaves() {
    let mut job = Job::new(64 << 20);
    job.storage.lock().waiting_max = usize::MAX;
    let mut model = Model::new();
    for (run, (keys, step)) in
        [(0..9_000, 1), (500..3_000, 1), (0..9_000, 97), (2_000..2_900, 1), (8_500..12_000, 1)].into_iter().enumerate()
    {
        for key in keys.step_by(step).map(|number: u32| state_key(&number.to_be_bytes(), &[])) {
            let value = (run != 3).then(|| vec![run as u8; 400]);
            model.remove(&place(&key));
            model.extend(value.clone().map(|value| (place(&key), value)));
            job.put((key, value.is_some().into(), value.unwrap_or_default()));
        }
        job.checkpoint();
    }
    job.restart(3, Start::ThroughMemory).unwrap();
    assert!(job.scan(&[]).unwrap() == model);
}

#[test]
fn long_values_are_read_in_several_answers_and_their_deletes_free_the_storage() {
    let (mut job, keys): (_, Vec<_>) = (filled(4 << 20, 150, 100_000), (0..150).map(key).collect());
    let found = job.get(&keys).unwrap();
    assert!(found.len() == 150 && found.iter().all(|((_, key), value)| *value == vec![key[4]; 100_000]));
    keys.into_iter().for_each(|key| job.put((key, 0, Vec::new())));
    job.checkpoint();
    assert_eq!(job.stored_bytes(), 0);
}

#[test]
fn a_key_with_more_entries_than_memory_is_scanned_and_deleted() {
    let (mut job, prefix) = (filled(100_000, 100, 1), state_key(b"map", &[]));
    (0..50_000_u32).for_each(|number| job.put((state_key(b"map", &number.to_le_bytes()), 1, Vec::new())));
    assert_eq!(job.scan(&prefix).unwrap().len(), 50_000);
    job.put((prefix, 3, Vec::new()));
    assert_eq!(job.scan(&[]).unwrap().len(), 100);
}

#[test]
fn a_damaged_or_missing_file_gives_an_error_that_names_it() {
    let mut job = filled(40_000, 1_000, 20);
    let (files, keys): (_, Vec<_>) = (job.storage.lock().files.clone(), (0..1_000).map(key).collect());
    for (path, bytes) in &files {
        let flipped =
            (0..bytes.len()).step_by(101).map(|at| [&bytes[..at], &[bytes[at] ^ 4], &bytes[at + 1..]].concat().into());
        for damaged in flipped.chain([bytes.slice(1..)]).map(Some).chain([None]) {
            job.storage.lock().files.remove(path);
            job.storage.lock().files.extend(damaged.map(|bytes| (path.clone(), bytes)));
            let errors = match job.restart(2, Start::InPlace) {
                Ok(()) => vec![job.get(&keys).unwrap_err(), job.scan(&[]).unwrap_err()],
                Err(error) => vec![error],
            };
            for failure in errors.into_iter().map(Failure::from) {
                assert!(
                    failure.kind == FailureKind::StateUnreadable
                        && failure.message.contains(&format!("state file {path}:")),
                    "{failure}"
                );
            }
        }
        job.storage.lock().files = files.clone();
    }
}

#[test]
fn damage_that_only_a_merge_meets_fails_the_writer() {
    let mut job = filled(40_000, 1_000, 20);
    job.storage.lock().files.clear();
    let (backend, id) = &mut job.subtasks[0];
    let error = (0..2_000)
        .find_map(|number| backend.put(*id, &changes_batch([(&key(number)[..], Change::Set(&[0; 20]))])).err());
    assert_eq!(Failure::from(error.unwrap()).kind, FailureKind::StateUnreadable);
}

#[test]
fn a_savepoint_that_is_deleted_after_the_first_checkpoint_fails_no_writer() {
    let mut job = filled(40_000, 300, 20);
    job.restart(1, Start::Foreign).unwrap();
    job.storage.lock().waiting_max = usize::MAX;
    (0..300).for_each(|number| job.put((key(number), 0, Vec::new())));
    job.checkpoint();
    while job.storage.merge(0) {}
    assert!(job.storage.lock().warnings[0].contains("a merge of the state has failed"));
    job.storage.lock().waiting_max = 0;
    job.checkpoint();
    assert_eq!(job.stored_bytes(), 0);
}

#[test]
fn the_files_of_declined_checkpoints_are_deleted_when_they_are_replaced() {
    let mut job = filled(400_000, 100, 100);
    let bytes = job.stored_bytes();
    for _ in 0..50 {
        (0..100).for_each(|number| job.put((key(number), 1, vec![0; 100])));
        job.seal()[0].files().unwrap().checkpoint().unwrap();
    }
    assert!(job.stored_bytes() < 5 * bytes);
}

#[test]
fn the_writer_waits_for_merges_that_have_fallen_behind() {
    let mut job = Job::new(100);
    let storage = job.storage.clone();
    storage.lock().waiting_max = usize::MAX;
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| (0..100).for_each(|number| job.put((key(number), 1, Vec::new()))));
        while !writer.is_finished() {
            if !storage.lock().warnings.is_empty() {
                storage.merge(0);
            }
            std::thread::yield_now();
        }
    });
    assert!(storage.lock().warnings[0].contains("waits for merges"));
    assert_eq!(job.scan(&[]).unwrap().len(), 100);
}

#[test]
fn the_files_do_not_grow_with_changes_of_the_same_keys() {
    let mut backend = backend(ONE_GROUP, 1, StateLimits::default());
    backend
        .spill(
            &DiskOptions { disk_bytes_max: 2_500_000, ..disk_options(256 * 1024) },
            Arc::new(SharedStorage::default()),
        )
        .unwrap();
    let id = backend.open_segment([descriptor("s", "u64")]).unwrap().resolve(0).unwrap();
    let mut set = |number| backend.put(id, &changes_batch([(&key(number)[..], Change::Set(&[0; 1_000]))]));
    (0..30_000).try_for_each(|number| set(number % 1_000)).unwrap();
    let full = (0..3_000).try_for_each(set);
    assert!(matches!(full, Err(StateError::Refused { cause: Refusal::DiskTooLarge { .. }, .. })), "{full:?}");
}

/// Otherwise the earlier segment would stay in the checkpoints, and its timer would fire again after a restore.
#[test]
fn an_operator_whose_last_timer_has_fired_gets_an_empty_base() {
    for spills in [false, true] {
        let mut backend = backend(ONE_GROUP, 1, StateLimits::default());
        let timer = TimerUpdate { timer: Timer::new(TimerClock::EventTime, 0, b"k", &[]), set: true };
        backend.seal(BTreeMap::from([("op".to_owned(), vec![timer])])).unwrap();
        if spills {
            backend.spill(&disk_options(1_000), Arc::new(SharedStorage::default())).unwrap();
        }
        let segment = backend.seal(BTreeMap::new()).unwrap().remove("op").unwrap().segment.unwrap();
        assert!(segment.is_base() && segment.encode().unwrap().1.entries == 0);
    }
}
