//! The runs of one operator, which its task shares with the threads that merge them.
//!
//! Invariants:
//! - The files of a run have no key group in common.
//! - A merge takes neighbouring runs that no other merge has, and its result replaces exactly those.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use super::file::{FileWriter, Home, MergeJob, RunFile, bytes_of};
use super::policy::{RUNS_CROWDED, RUNS_MAX, RunSize, choose};
use crate::merge::MERGE_SEGMENTS_MAX;
use crate::segment::{Counts, Segment, SegmentError, SegmentState};

/// Maximum number of an operator's merges at a time. Small ones have to go on during a large one.
const MERGES_MAX: usize = 3;

/// A writer that waits for merges tries a failed one again after this pause.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Such a writer fails when merges have been failing for this long.
const FAILING_MAX: Duration = Duration::from_secs(15 * 60);

/// How often the log says that the writer waits, or that merges fail.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// A scan takes some milliseconds to pass this many deletes.
const DELETES_MANY: u64 = 200_000;

/// Runs count as equally small below this fraction of the buffer.
const SMALL_DIVISOR: u64 = 64;

#[derive(Default)]
struct Run {
    files: Vec<RunFile>,
    /// The number of the merge that has it.
    merge: Option<u64>,
}

impl Run {
    fn size(&self, now_ms: i64) -> RunSize {
        let segments: Vec<_> = self.files.iter().map(RunFile::segment).collect();
        let sum = |of: &dyn Fn(Counts) -> u64| {
            segments.iter().map(|it| it.share_of(of(it.footer.counts))).fold(0, u64::saturating_add)
        };
        // A delete stands for itself and for its entry.
        let dead = sum(&|counts| {
            let expired = if counts.last_expiry <= now_ms { counts.expiring } else { 0 };
            counts.deletes.saturating_mul(2).saturating_add(counts.fired).saturating_add(expired)
        });
        RunSize {
            bytes: bytes_of(&segments),
            entries: sum(&|counts| counts.entries),
            dead,
            is_merging: self.merge.is_some(),
        }
    }
}

#[derive(Default)]
struct State {
    /// The oldest first.
    runs: Vec<Run>,
    /// The segments of all runs, in their order, and their length.
    segments: Arc<[Segment]>,
    bytes: u64,
    merges_begun: u64,
    merges_running: usize,
    /// Why the last merge has failed, and since when merges fail.
    failure: Option<(SegmentError, Instant)>,
    warned_at: Option<Instant>,
}

impl State {
    /// Returns the former segments. Closing a large file takes long, so drop them without the lock.
    fn refresh(&mut self) -> Arc<[Segment]> {
        let segments: Arc<[_]> = self.runs.iter().flat_map(|run| &run.files).map(RunFile::segment).collect();
        self.bytes = bytes_of(&segments);
        std::mem::replace(&mut self.segments, segments)
    }

    fn damage(&self) -> Option<SegmentError> {
        self.failure.as_ref().map(|(error, _)| error).filter(|error| !error.may_pass()).cloned()
    }
}

pub(super) struct Runs {
    pub writer: Arc<FileWriter>,
    state: Mutex<State>,
    merged: Condvar,
}

impl Runs {
    pub fn new(writer: Arc<FileWriter>) -> Arc<Self> {
        Arc::new(Self { writer, state: Mutex::default(), merged: Condvar::new() })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn segments(&self) -> Arc<[Segment]> {
        Arc::clone(&self.state().segments)
    }

    pub fn files(&self) -> Vec<RunFile> {
        self.state().runs.iter().flat_map(|run| run.files.clone()).collect()
    }

    pub fn bytes(&self) -> u64 {
        self.state().bytes
    }

    /// Returns whether a few reads or writes may wait for merges or another machine, or pass many deletes.
    pub fn may_wait(&self) -> bool {
        let state = self.state();
        let is_slow = |segment: &Segment| segment.source.is_remote() || segment.footer.counts.deletes > DELETES_MANY;
        state.runs.len() >= RUNS_CROWDED || state.segments.iter().any(is_slow)
    }

    /// Lets readers follow the files that have moved.
    pub fn refresh(&self) {
        let _former = self.state().refresh();
    }

    /// Adds files that are newer than all others with their key groups. Those of different subtasks share runs.
    pub fn add(&self, files: impl IntoIterator<Item = RunFile>) {
        let mut state = self.state();
        for file in files {
            let groups = file.segment().key_groups;
            let overlaps = |other: &RunFile| other.segment().key_groups.intersection(groups).is_some();
            let older = state.runs.iter().rposition(|run| run.merge.is_some() || run.files.iter().any(overlaps));
            match state.runs.get_mut(older.map_or(0, |older| older + 1)) {
                Some(run) => run.files.push(file),
                None => state.runs.push(Run { files: vec![file], merge: None }),
            }
        }
        state.refresh();
    }

    /// Starts the merges that are due, and waits while there are too many runs. Fails if a merge has met damage.
    pub fn keep_up(self: &Arc<Self>) -> Result<(), SegmentError> {
        loop {
            self.start_merge();
            let mut state = self.state();
            if state.runs.len() < RUNS_MAX || state.damage().is_some() {
                return state.damage().map_or(Ok(()), Err);
            }
            if let Some((error, _)) = state.failure.as_ref().filter(|(_, since)| since.elapsed() > FAILING_MAX) {
                return Err(error.clone());
            }
            self.warn(
                &mut state,
                "the task waits for merges of its state files, because the state changes faster \
                 than it can be compacted",
            );
            self.wait(state, |state| state.runs.len() >= RUNS_MAX)?;
        }
    }

    fn wait(&self, state: MutexGuard<'_, State>, goes_on: fn(&mut State) -> bool) -> Result<(), SegmentError> {
        drop(self.merged.wait_timeout_while(state, RETRY_PAUSE, goes_on));
        self.writer.host.pace().map_err(SegmentError::unwritten)
    }

    fn warn(&self, state: &mut State, text: &str) {
        if state.warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            state.warned_at = Some(Instant::now());
            self.writer.host.warn(text);
        }
    }

    fn start_merge(self: &Arc<Self>) {
        let FileWriter { host, options, is_checkpointed, .. } = &*self.writer;
        let (mut state, now_ms) = (self.state(), host.now_ms());
        let sizes: Vec<_> = state.runs.iter().map(|run| run.size(now_ms)).collect();
        let may_start = state.merges_running < MERGES_MAX && state.damage().is_none();
        let Some(chosen) = choose(&sizes, options.buffer_bytes() / SMALL_DIVISOR).filter(|_| may_start) else { return };
        let chosen = chosen.start..chosen.end.min(chosen.start + MERGE_SEGMENTS_MAX);
        (state.merges_begun, state.merges_running) = (state.merges_begun + 1, state.merges_running + 1);
        let (number, base, chosen) = (state.merges_begun, chosen.start == 0, &mut state.runs[chosen]);
        chosen.iter_mut().for_each(|run| run.merge = Some(number));
        let files: Vec<_> = chosen.iter().flat_map(|run| run.files.clone()).collect();
        let segments: Vec<_> = files.iter().map(RunFile::segment).collect();
        // No checkpoint should have to upload a large file, or old entries. Other results may be gone by the next one.
        let to_job = *is_checkpointed
            && (bytes_of(&segments) > options.memory_bytes || files.iter().any(|file| file.home() == Home::Job));
        drop(state);
        let runs = Arc::clone(self);
        let merge = move || {
            let job = MergeJob { segments: &segments, base, changed: None };
            let merged = catch_unwind(AssertUnwindSafe(|| runs.writer.merge(job, to_job)));
            let mut merged = merged.unwrap_or_else(|_| Err(SegmentError::unwritten("the merge has crashed")));
            // A savepoint may be deleted once a checkpoint has copied it. The next try reads the copy.
            if files.iter().zip(&segments).any(|(file, read)| file.segment().id != read.id) {
                merged = merged.map_err(SegmentError::unwritten);
            }
            runs.end_merge(number, merged);
        };
        if let Err(error) = host.spawn(Box::new(merge)) {
            self.end_merge(number, Err(SegmentError::unwritten(error)));
        }
    }

    fn end_merge(self: &Arc<Self>, number: u64, merged: Result<Vec<RunFile>, SegmentError>) {
        if self.writer.host.pace().is_err() {
            return;
        }
        let mut state = self.state();
        state.merges_running -= 1;
        self.merged.notify_all();
        let first = state.runs.iter().take_while(|run| run.merge != Some(number)).count();
        let count = state.runs.iter_mut().filter_map(|run| run.merge.take_if(|merge| *merge == number)).count();
        let earlier = state.failure.take_if(|(error, _)| error.may_pass());
        match merged {
            Ok(files) => {
                state.runs.splice(first..first + count, (!files.is_empty()).then_some(Run { files, merge: None }));
                let _former = state.refresh();
                drop(state);
                self.start_merge();
            }
            // The next try follows the next flush: one that began now would meet the same fault, without pause.
            Err(error) => {
                self.warn(&mut state, &format!("a merge of the state has failed: {error}"));
                state.failure.get_or_insert((error, earlier.map_or_else(Instant::now, |(_, since)| since)));
            }
        }
    }

    /// Merges all runs on this thread, while a state gains or loses its time to live.
    pub fn convert(&self, changed: &SegmentState) -> Result<(), SegmentError> {
        let segments = loop {
            let mut state = self.state();
            if state.merges_running == 0 {
                // Keeps other merges from starting. If this one fails, the task ends.
                state.merges_running = MERGES_MAX;
                break Arc::clone(&state.segments);
            }
            self.wait(state, |state| state.merges_running > 0)?;
        };
        let job = MergeJob { segments: &segments, base: true, changed: Some(changed) };
        let files = self.writer.merge(job, self.writer.is_checkpointed)?;
        *self.state() = State::default();
        self.add(files);
        Ok(())
    }
}
