//! The subtasks of an operator on disk, with a coordinator that keeps only the files of the latest checkpoint.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_protocol::StateSegment;
use millrace_state::{
    KeyedBackend, KeyedRestore, SealedSegment, SegmentError, SegmentInput, StateError, StateId, StateLimits, TimerKey,
};
use millrace_types::{KeyGroup, KeyGroupRange, Timer, key_group_for_key};
use millrace_wire::{BatchView, read_scan, read_values};

use crate::common::{MAX_PARALLELISM, Model, Row, backend, descriptor, disk_options, group, keys_batch, place, put};
use crate::shared_storage::SharedStorage;

/// How a job gets its state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Start {
    InPlace,
    /// As from the checkpoint of another job.
    Foreign,
    /// It is loaded, and then spills.
    ThroughMemory,
}

pub struct Job {
    pub storage: SharedStorage,
    pub subtasks: Vec<(KeyedBackend, StateId)>,
    pub latest: Vec<Vec<StateSegment>>,
    memory_bytes: u64,
    /// The files that tasks have reported.
    known: BTreeSet<String>,
}

impl Job {
    pub fn new(memory_bytes: u64) -> Self {
        let (storage, subtasks, latest, known) = Default::default();
        let mut job = Self { storage, subtasks, latest, memory_bytes, known };
        job.restart(1, Start::InPlace).unwrap();
        job
    }

    /// Ends all tasks and their merges, and starts others from the latest checkpoint.
    pub fn restart(&mut self, parallelism: u32, start: Start) -> Result<(), StateError> {
        let _merges = std::mem::take(&mut self.storage.lock().waiting);
        self.subtasks.clear();
        let (options, host) = (disk_options(self.memory_bytes), Arc::new(self.storage.clone()));
        for subtask in 0..parallelism {
            let range = KeyGroupRange::of_subtask(subtask, parallelism, MAX_PARALLELISM);
            let (mut backend, mut timers) = (backend(range, MAX_PARALLELISM, StateLimits::default()), Vec::new());
            backend.set_tracking(true);
            if start != Start::ThroughMemory {
                backend.spill(&options, host.clone())?;
            }
            let open =
                |it: &StateSegment| SegmentInput { source: self.storage.open(&it.blob), key_groups: it.key_groups };
            let segments = self.latest.iter().map(|segments| segments.iter().map(open).collect()).collect();
            let fingerprints = &BTreeMap::from(["s", "other"].map(|name| (name.to_owned(), "u64".to_owned())));
            let restore = KeyedRestore {
                uid: "op",
                fingerprints,
                segments,
                is_foreign: start == Start::Foreign,
                expired_at: None,
            };
            backend.restore::<StateError>(restore, |timer| {
                timers.push(timer);
                Ok(())
            })?;
            let id = backend.open_segment([descriptor("s", "u64"), descriptor("other", "u64")])?.resolve(0)?;
            let disk = backend.spill(&options, host.clone())?;
            timers.iter().try_for_each(|timer| disk.change_timer("op", TimerKey::of(timer), true))?;
            self.subtasks.push((backend, id));
        }
        Ok(())
    }

    pub fn owner(&self, group: KeyGroup) -> usize {
        KeyGroupRange::subtask_of(group, self.subtasks.len() as u32, MAX_PARALLELISM) as usize
    }

    pub fn put(&mut self, row: Row) {
        let owner = self.owner(group(&row.0));
        let (backend, id) = &mut self.subtasks[owner];
        put(backend, *id, &[row]);
    }

    pub fn change_timer(&mut self, timer: &Timer, is_set: bool) {
        let owner = self.owner(key_group_for_key(timer.key(), MAX_PARALLELISM));
        self.subtasks[owner].0.disk().unwrap().change_timer("op", TimerKey::of(timer), is_set).unwrap();
    }

    pub fn get(&mut self, keys: &[Vec<u8>]) -> Result<Model, StateError> {
        let mut found = Model::new();
        for subtask in 0..self.subtasks.len() {
            let mut own: Vec<_> =
                keys.iter().map(Vec::as_slice).filter(|key| self.owner(group(key)) == subtask).collect();
            let (backend, id) = &mut self.subtasks[subtask];
            while !own.is_empty() {
                let answer = BatchView::parse(backend.get(*id, &keys_batch(own.iter().copied()))?).unwrap();
                let values = own.drain(..answer.len()).zip(read_values(&answer).unwrap());
                found.extend(values.filter_map(|(key, value)| Some((place(key), value.unwrap()?.to_vec()))));
            }
        }
        Ok(found)
    }

    pub fn scan(&mut self, prefix: &[u8]) -> Result<Model, StateError> {
        let mut found = Model::new();
        for (backend, id) in &mut self.subtasks {
            let mut after: Option<Vec<u8>> = None;
            loop {
                let answer = BatchView::parse(backend.scan(*id, prefix, after.as_deref(), 20_000)?).unwrap();
                let Some((last, _)) = read_scan(&answer).unwrap().last() else { break };
                after = Some(last.to_vec());
                read_scan(&answer)
                    .unwrap()
                    .for_each(|(key, value)| assert!(found.insert(place(key), value.to_vec()).is_none()));
            }
        }
        Ok(found)
    }

    pub fn seal(&mut self) -> Vec<SealedSegment> {
        let sealed = self.subtasks.iter_mut().map(|(backend, _)| backend.seal(BTreeMap::new()).unwrap());
        sealed.map(|mut sealed| sealed.remove("op").unwrap().segment.unwrap()).collect()
    }

    /// Completes a checkpoint, and deletes the reported files that it lacks. Returns how many bytes it has written.
    pub fn complete(&mut self, sealed: &[SealedSegment]) -> Result<u64, SegmentError> {
        let (mut all, mut bytes, mut needed) = (Vec::new(), 0, BTreeSet::new());
        for subtask in sealed {
            let (segments, written) = subtask.files().unwrap().checkpoint()?;
            subtask.files().unwrap().share();
            needed.extend(segments.iter().map(|segment| segment.blob.path().unwrap().to_owned()));
            self.known.extend(needed.clone());
            all.push(segments);
            bytes += written;
        }
        self.latest = all;
        self.storage.lock().files.retain(|path, _| needed.contains(path) || !self.known.contains(path));
        Ok(bytes)
    }

    pub fn checkpoint(&mut self) -> u64 {
        let sealed = self.seal();
        self.complete(&sealed).unwrap()
    }

    pub fn stored_bytes(&self) -> usize {
        self.storage.lock().files.values().map(|file| file.len()).sum()
    }
}
