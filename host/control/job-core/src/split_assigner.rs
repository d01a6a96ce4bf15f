//! Assigns the splits of a source to its readers, in order, as they request them.
//!
//! Sources do not say whether they ever end. A reader that has finished all its splits gets the next one, so that fast
//! readers take more. If a reader asks for more while it still holds splits, those splits are long or unbounded. The
//! assigner then doubles the reader's splits, up to an even share. All splits of an endless source are therefore read
//! concurrently.
//!
//! A source may grow. Its readers keep requesting splits even after a `no_more` answer. Such a request waits until the
//! source finds new splits ([`SplitAssigner::extend`]), or until there is a watermark to release to the reader.
//!
//! A restart of the region creates a new assigner, from a checkpoint if there is one. Invariants:
//! - Each split is assigned once. The assigner knows to which attempt, in which order, and whether it was read to the
//!   end.
//! - While splits are unassigned, some reader will still request and get a split.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use millrace_protocol::{
    Lookahead, LookaheadAnswer, ReadReport, ReaderPresence, ReaderSnapshot, SplitId, WatermarkRelease, split_digest,
};
use millrace_types::{AttemptId, Failure, FailureKind};
use serde::{Deserialize, Serialize};

use crate::checkpoints::{SourceState, SplitState};
use crate::counted::counted;
use crate::split_starts::SplitStarts;
use crate::watermark_rounds::WatermarkRounds;

/// Id of a request for a source's splits. A restart lists them anew, and answers to earlier requests are stale.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EnumerationId(pub u64);

/// Maximum number of splits of a source.
pub const SPLITS_MAX: usize = 1_000_000;

/// Maximum size of a split, in bytes.
pub const SPLIT_BYTES_MAX: usize = 64 * 1024;

/// Maximum total size of a source's splits, in bytes.
pub const SPLITS_BYTES_MAX: usize = 256 * 1024 * 1024;

/// Maximum number of splits in one answer, not counting those that earlier readers held.
const SPLITS_PER_HANDOUT_MAX: usize = 256;

/// Splits of a source, opaque to all but the source.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SplitListing {
    pub splits: Vec<Vec<u8>>,
    /// Records which splits the source has listed. The source gets it back with each request for new splits. `None`:
    /// the source is listed only once.
    pub seen: Option<Bytes>,
}

impl From<Vec<Vec<u8>>> for SplitListing {
    fn from(splits: Vec<Vec<u8>>) -> Self {
        Self { splits, seen: None }
    }
}

/// Answer to a reader's request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Handout {
    /// Assigned splits, in order, each with the position to resume from.
    pub splits: Vec<(SplitId, Vec<u8>, Bytes)>,
    /// Whether no reader will get any more splits.
    pub no_more: bool,
    /// Number of splits that the reader reported as finished but did not have.
    pub unknown: usize,
    /// Whether the request waits: it is repeated when new splits are found.
    pub waits: bool,
    /// Set for readers that [report](SplitAssigner::report) what they have read.
    pub release: Option<WatermarkRelease>,
}

/// Progress of a source's splits. Readers report the end of a split when they request the next one, so the last splits
/// may never count as finished.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SplitProgress {
    /// Number of splits that wait for a reader.
    pub waiting: u32,
    /// Number of splits that were assigned to a reader.
    pub assigned: u32,
    /// Number of assigned splits that were read to the end.
    pub finished: u32,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Split {
    split: Bytes,
    /// Position from which the next reader resumes.
    offset: Bytes,
    /// Attempt that the split is assigned to.
    to: Option<AttemptId>,
    finished: bool,
}

/// A reader that has requested splits.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
struct Reader {
    /// Splits assigned to the reader, in order.
    given: Vec<SplitId>,
    /// Number of splits in `given` that the reader has finished.
    finished: usize,
    /// Number of earlier splits of the reader that were forgotten.
    forgotten: usize,
    /// Whether the reader was told that no more splits will come. It then sends no more requests, unless the source
    /// grows.
    no_more: bool,
    /// Whether its request waits until new splits are found.
    waits: bool,
    /// Whether its last answer left no splits waiting. Until then, the reader holds its watermark back.
    has_caught_up: bool,
    /// Number of splits that it had received at its last report, if it sends reports.
    reported: Option<u64>,
    /// The lowest split that it may still have to read, if it sends reports.
    first_unread: Option<SplitId>,
    /// The release in its last answer.
    released: Option<WatermarkRelease>,
}

impl Reader {
    /// Returns whether splits were on their way to the reader when it sent its last report.
    fn has_splits_in_transit(&self) -> bool {
        self.reported.is_some_and(|received| received < (self.forgotten + self.given.len()) as u64)
    }

    fn held(&self) -> usize {
        self.given.len().saturating_sub(self.finished)
    }
}

/// The splits of one source.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SplitAssigner {
    splits: BTreeMap<SplitId, Split>,
    waiting: VecDeque<SplitId>,
    /// Has the same splits as `waiting`.
    starts: SplitStarts,
    /// Restored splits that earlier readers held, by new subtask. A subtask gets them with its first request.
    dealt: BTreeMap<u32, Vec<SplitId>>,
    readers: BTreeMap<AttemptId, Reader>,
    /// Whether one split is reserved for each reader that has not asked yet. Other readers then get `no_more` early.
    reserves: bool,
    assigned: u32,
    finished: u32,
    /// Number of finished splits that are no longer tracked, including all that finished before the restored
    /// checkpoint.
    finished_before: u32,
    /// Same as [`SplitListing::seen`].
    seen: Option<Bytes>,
    /// Request for new splits that is in progress.
    discovery: Option<EnumerationId>,
    /// See [`SplitAssigner::restored`].
    restored: Vec<(Bytes, Bytes)>,
    rounds: WatermarkRounds,
}

impl SplitAssigner {
    /// Creates an assigner of these splits, in this order.
    ///
    /// # Errors
    /// The splits exceed a limit on their number or size.
    pub fn new(listing: impl Into<SplitListing>) -> Result<Self, Failure> {
        let mut assigner = Self { reserves: true, ..Self::default() };
        assigner.add(listing.into())?;
        Ok(assigner)
    }

    /// Adds splits after the existing ones.
    fn add(&mut self, listing: SplitListing) -> Result<(), Failure> {
        let SplitListing { splits, seen } = listing;
        let too_much = |message: String| {
            let failure = Failure::new(FailureKind::InvalidApplication, message);
            Err(failure.with_remedy("make the source produce fewer or smaller splits, or read fewer files"))
        };
        let count = self.splits.len() + splits.len();
        if count > SPLITS_MAX {
            return too_much(format!("the source has {count} splits, but the limit is {SPLITS_MAX}"));
        }
        let lengths = || splits.iter().map(Vec::len);
        if let Some(long) = lengths().find(|&length| length > SPLIT_BYTES_MAX) {
            return too_much(format!("a split has {long} bytes, but the limit is {SPLIT_BYTES_MAX}"));
        }
        let bytes: usize = self.splits.values().map(|split| split.split.len()).chain(lengths()).sum();
        if bytes > SPLITS_BYTES_MAX {
            return too_much(format!("the source's splits have {bytes} bytes, but the limit is {SPLITS_BYTES_MAX}"));
        }
        for (id, split) in (self.next_id()..).zip(splits) {
            let split = Split { split: split.into(), offset: Bytes::new(), to: None, finished: false };
            self.splits.insert(SplitId(id), split);
            self.waiting.push_back(SplitId(id));
            self.starts.add(SplitId(id));
        }
        self.seen = seen;
        Ok(())
    }

    /// Returns the number of the next new split. Numbers are never reused.
    fn next_id(&self) -> u32 {
        let last = self.splits.last_key_value().map_or(0, |(id, _)| id.0 + 1);
        last.max(self.finished_before + self.splits.len() as u32)
    }

    /// Returns whether the source is asked for new splits while the job runs.
    fn grows(&self) -> bool {
        self.seen.is_some()
    }

    /// Starts a request for new splits, unless one is in progress. Returns the state to pass to the source.
    ///
    /// # Errors
    /// The restored checkpoint does not record which input the source had discovered.
    pub fn discover(&mut self, question: EnumerationId) -> Result<Option<Bytes>, Failure> {
        let Some(seen) = &self.seen else {
            let message = "the restored checkpoint does not record which input had been discovered";
            return Err(Failure::new(FailureKind::InvalidApplication, message).with_remedy(
                "run the job without input discovery, as when the checkpoint was taken, or start without the \
                 checkpoint",
            ));
        };
        if self.discovery.is_some() {
            return Ok(None);
        }
        self.discovery = Some(question);
        Ok(Some(seen.clone()))
    }

    /// Returns the restored splits of a growing source with their offsets, until it has first listed new ones.
    pub fn restored(&self) -> &[(Bytes, Bytes)] {
        &self.restored
    }

    /// Returns whether this request for new splits is the one in progress.
    pub fn discovers(&self, question: EnumerationId) -> bool {
        self.discovery == Some(question)
    }

    /// Adds splits that were found while the job runs. Returns the readers whose requests wait, those with the fewest
    /// splits first.
    ///
    /// # Errors
    /// Same as [`SplitAssigner::new`].
    pub fn extend(&mut self, found: Option<SplitListing>) -> Result<Vec<AttemptId>, Failure> {
        self.discovery = None;
        if let Some(found) = found {
            self.restored = Vec::new();
            self.add(found)?;
            self.advance_rounds();
        }
        if self.waiting.is_empty() {
            return Ok(Vec::new());
        }
        let waiting = self.readers.iter().filter(|(_, reader)| reader.waits);
        let mut waiting: Vec<_> = waiting.map(|(attempt, reader)| (reader.held(), *attempt)).collect();
        waiting.sort_unstable();
        Ok(waiting.into_iter().map(|(_, attempt)| attempt).collect())
    }

    /// Records what a reader of a watched source has read. Call this before the request that carries the report.
    pub fn report(&mut self, attempt: AttemptId, report: &ReadReport) {
        let reader = self.readers.entry(attempt).or_default();
        reader.reported = Some(report.received);
        if !reader.has_splits_in_transit() {
            reader.first_unread = report.first_unread;
        }

        self.rounds.report(&report.watermarks);
        self.advance_rounds();
    }

    /// Returns how far a reader's watermarks may advance, or else the splits that it has to preview first.
    pub fn look_ahead(&mut self, lookahead: &Lookahead) -> LookaheadAnswer {
        for &(split, start) in &lookahead.starts {
            self.starts.record(split, start);
        }

        let mut answer = LookaheadAnswer::default();
        if let Some(earliest) = self.starts.earliest() {
            answer.watermarks = lookahead.watermarks.iter().map(|&(node, seen)| (node, seen.min(earliest))).collect();
            self.rounds.release_early(&answer.watermarks);
        } else if lookahead.can_preview {
            let preview = |id| self.splits.get(&id).map(|split| (id, split.split.clone(), split.offset.clone()));
            answer.previews = self.starts.next_previews().into_iter().filter_map(preview).collect();
        }
        answer
    }

    fn advance_rounds(&mut self) {
        let unassigned = self.waiting.front().into_iter().chain(self.dealt.values().flatten()).copied();
        let assigned = self.readers.values().filter_map(|reader| reader.first_unread);
        self.rounds.advance(unassigned.chain(assigned).min(), self.next_id());
    }

    /// Returns the readers whose requests wait although they have not got the latest release.
    pub fn awaiting_release(&self) -> Vec<AttemptId> {
        let is_outdated = |reader: &Reader| reader.released.as_ref().is_some_and(|old| old != self.rounds.release());
        let readers = self.readers.iter().filter(|(_, reader)| reader.waits && is_outdated(reader));
        readers.map(|(attempt, _)| *attempt).collect()
    }

    /// Forgets finished splits, so that a growing source does not exhaust memory. Call this only while no snapshot is
    /// in progress: a snapshot may still need splits that finished after it started.
    pub fn forget_finished(&mut self) {
        let before = self.splits.len();
        self.splits.retain(|_, split| !split.finished);
        let forgotten = (before - self.splits.len()) as u32;
        self.finished_before += forgotten;
        self.finished -= forgotten;
        self.assigned -= forgotten;
        for reader in self.readers.values_mut() {
            // Later snapshots count all of these as received, even those after a split that is still held.
            let given = reader.given.len();
            reader.given.retain(|id| self.splits.contains_key(id));
            let over = given - reader.given.len();
            reader.forgotten += over;
            reader.finished -= over;
        }
    }

    /// Creates an assigner from a checkpoint: splits that readers held are distributed among the subtasks that continue
    /// to read.
    pub fn restore(state: &SourceState, readers: &[u32]) -> Self {
        let mut assigner = Self { finished_before: state.finished, seen: state.seen.clone(), ..Self::default() };
        let mut turn = readers.iter().cycle();
        for SplitState { id, split, offset, held } in &state.splits {
            let restored = Split { split: split.clone(), offset: offset.clone(), to: None, finished: false };
            assigner.splits.insert(*id, restored);
            assigner.restored.extend(state.seen.is_some().then(|| (split.clone(), offset.clone())));
            match held.then(|| turn.next()).flatten() {
                Some(reader) => assigner.dealt.entry(*reader).or_default().push(*id),
                None => assigner.waiting.push_back(*id),
            }
        }
        assigner.starts = SplitStarts::of(assigner.waiting.iter().copied());
        assigner
    }

    /// Rebuilds the assignment from the reports of adopted readers. If `restored` is set, the assigner comes from the
    /// newest checkpoint and lacks the splits that finished before it. Otherwise the assigner has all splits, in order.
    ///
    /// # Errors
    /// The readers' reports contradict these splits, or splits are left that no reader would request.
    pub fn adopt(mut self, readers: &BTreeMap<AttemptId, &ReaderPresence>, restored: bool) -> Result<Self, String> {
        for (attempt, reader) in readers {
            let finished: BTreeSet<_> = reader.finished.iter().collect();
            for (id, digest) in &reader.received {
                let next = self.next_id();
                let Some(split) = self.splits.get_mut(id) else {
                    // The split was finished before the checkpoint.
                    if restored && id.0 < next {
                        continue;
                    }
                    return Err(format!("a reader has split {}, which does not exist", id.0));
                };
                if split_digest(&split.split) != *digest {
                    return Err(format!("a reader's split {} differs from the current one", id.0));
                }
                if split.to.replace(*attempt).is_some() {
                    return Err(format!("two readers have split {}", id.0));
                }
                split.finished = finished.contains(id);
                self.assigned += 1;
                self.finished += u32::from(split.finished);
            }
            let given: Vec<_> = reader.received.iter().map(|(id, _)| *id).collect();
            // The checkpoint lacks splits that were finished before it, even if the reader has not reported their end
            // yet.
            let is_over = |id: &&SplitId| self.splits.get(*id).is_none_or(|split| split.finished);
            let finished = given.iter().filter(is_over).count();
            let first_unread = given.iter().min().copied();
            let adopted = Reader { given, finished, no_more: reader.no_more, first_unread, ..Reader::default() };
            self.readers.insert(*attempt, adopted);
        }
        self.reserves = false;
        // The readers have moved on from the restored offsets.
        self.restored = Vec::new();
        let waits = |(id, split): (&SplitId, &Split)| split.to.is_none().then_some(*id);
        self.waiting = self.splits.iter().filter_map(waits).collect();
        self.starts = SplitStarts::of(self.waiting.iter().copied());
        self.dealt.clear();
        if !self.waiting.is_empty() && !self.grows() && readers.values().all(|reader| reader.no_more) {
            let are = if self.waiting.len() == 1 { "is" } else { "are" };
            let left = counted(self.waiting.len(), "split");
            return Err(format!("{left} {are} left, but the readers were told that none remain"));
        }
        Ok(self)
    }

    /// Records the splits that a reader has finished, and assigns it new splits. The reader gets its share of the
    /// restored splits, or else the next unassigned ones. `reading` lists the subtasks that have not ended.
    pub fn request(&mut self, attempt: AttemptId, finished: &[SplitId], reading: &[u32]) -> Handout {
        let mut unknown = 0;
        let mut newly_finished = 0;
        for id in finished {
            match self.splits.get_mut(id).filter(|split| split.to == Some(attempt)) {
                Some(split) if split.finished => {}
                Some(split) => {
                    split.finished = true;
                    newly_finished += 1;
                }
                None => unknown += 1,
            }
        }
        self.finished += newly_finished;
        let grows = self.grows();
        let reader = self.readers.entry(attempt).or_default();
        reader.finished += newly_finished as usize;
        let held = reader.held();
        // Splits that are found while the job runs are assigned one per request.
        let is_late = grows && reader.no_more;
        let release = reader.reported.map(|_| self.rounds.release().clone());
        let is_up_to_date = reader.has_caught_up && reader.released == release;
        // Splits in transit answer this request too. The reader asks again when it has read them.
        let is_answered = reader.has_splits_in_transit();
        let gets_none = is_late && self.waiting.len() <= self.reserved(reading);
        let waits = gets_none && is_up_to_date;
        self.readers.entry(attempt).or_default().waits = waits && !is_answered;
        if waits || is_answered {
            return Handout { splits: Vec::new(), no_more: true, unknown, waits: true, release: None };
        }

        let is_kept = attempt.subtask != 0 && self.keeps_only_split_for_first_subtask(reading);
        let ids = match self.dealt.remove(&attempt.subtask) {
            Some(dealt) => dealt,
            None if gets_none || is_kept => Vec::new(),
            None => {
                let count = if held == 0 || is_late { 1 } else { self.left_to(held, reading) };
                let count = count.min(SPLITS_PER_HANDOUT_MAX).min(self.waiting.len());
                self.waiting.drain(..count).collect()
            }
        };
        let mut splits = Vec::new();
        for id in &ids {
            self.starts.remove(*id);
            let Some(split) = self.splits.get_mut(id) else { continue };
            split.to = Some(attempt);
            self.assigned += 1;
            splits.push((*id, split.split.to_vec(), split.offset.clone()));
        }
        let no_more = is_kept || self.waiting.len() <= self.reserved(reading);
        let reader = self.readers.entry(attempt).or_default();
        reader.first_unread = ids.iter().copied().chain(reader.first_unread).min();
        reader.given.extend(ids);
        reader.no_more |= no_more;
        reader.has_caught_up = no_more;
        reader.released.clone_from(&release);
        Handout { splits, no_more, unknown, waits: false, release }
    }

    /// A restore gives a source's only split to subtask 0, so the split starts there too. Otherwise its records would
    /// move away from the state of the sink that they are forwarded to, such as a mirror's paused tables.
    fn keeps_only_split_for_first_subtask(&self, reading: &[u32]) -> bool {
        let has_one_split = !self.grows() && self.splits.len() == 1 && self.finished_before == 0;
        let has_stopped_asking = |(attempt, reader): (&AttemptId, &Reader)| attempt.subtask == 0 && reader.no_more;
        has_one_split && reading.contains(&0) && !self.readers.iter().any(has_stopped_asking)
    }

    /// Returns how many more splits to give a reader that holds `held`: enough to double them, up to an even share. If
    /// the splits cannot be divided evenly, the last ones go to the readers that ask first.
    fn left_to(&self, held: usize, reading: &[u32]) -> usize {
        let mut splits = self.splits.len() - self.finished as usize;
        let mut open = reading.len();
        for (attempt, reader) in self.readers.iter().filter(|(_, reader)| reader.no_more) {
            splits = splits.saturating_sub(reader.held());
            open -= usize::from(reading.contains(&attempt.subtask));
        }
        let share = splits / open.max(1);
        let rest = splits % open.max(1);
        match held {
            _ if held < share => held.min(share - held),
            _ if held == share && self.waiting.len() <= rest => 1,
            _ => 0,
        }
    }

    /// Returns the number of splits reserved for readers that have not sent a request yet.
    fn reserved(&self, reading: &[u32]) -> usize {
        if self.reserves { reading.len().saturating_sub(self.readers.len()) } else { 0 }
    }

    pub fn progress(&self) -> SplitProgress {
        SplitProgress {
            waiting: self.splits.len() as u32 - self.assigned,
            assigned: self.assigned + self.finished_before,
            finished: self.finished + self.finished_before,
        }
    }

    /// Checks a reader's report about its splits.
    ///
    /// # Errors
    /// The report contradicts the splits that were assigned to the reader.
    pub fn check(&self, attempt: AttemptId, reader: &ReaderSnapshot) -> Result<(), String> {
        let (given, forgotten) =
            self.readers.get(&attempt).map_or((&[][..], 0), |reader| (reader.given.as_slice(), reader.forgotten));
        let received = usize::try_from(reader.received).ok().and_then(|count| count.checked_sub(forgotten));
        let Some(received) = received.and_then(|count| given.get(..count)) else {
            let received = counted(reader.received, "split");
            return Err(format!("its reader received {received} but was assigned {}", forgotten + given.len()));
        };
        let received: BTreeSet<_> = received.iter().collect();
        let mut held = BTreeSet::new();
        match reader.held.iter().find(|held_one| !received.contains(&held_one.id) || !held.insert(held_one.id)) {
            Some(wrong) => Err(format!("its reader holds split {}, which it did not receive", wrong.id.0)),
            None => Ok(()),
        }
    }

    /// Returns the splits to store in a checkpoint: those that the readers' snapshots do not show as finished. All
    /// splits of a finished subtask count as finished.
    pub fn state(&self, readers: &BTreeMap<u32, ReaderSnapshot>, finished: &BTreeSet<u32>) -> SourceState {
        let mut done: BTreeSet<SplitId> = BTreeSet::new();
        let mut held: BTreeMap<SplitId, &Bytes> = BTreeMap::new();
        for (attempt, Reader { given, forgotten, .. }) in &self.readers {
            let reader = readers.get(&attempt.subtask);
            let received = match reader {
                _ if finished.contains(&attempt.subtask) => given.len(),
                Some(reader) => (reader.received as usize).saturating_sub(*forgotten).min(given.len()),
                None => 0,
            };
            done.extend(&given[..received]);
            held.extend(reader.into_iter().flat_map(|reader| &reader.held).map(|split| (split.id, &split.offset)));
        }
        let left = self.splits.iter().filter(|(id, _)| !done.contains(*id) || held.contains_key(*id));
        let splits: Vec<_> = left
            .map(|(id, split)| SplitState {
                id: *id,
                split: split.split.clone(),
                offset: held.get(id).map_or_else(|| split.offset.clone(), |offset| (*offset).clone()),
                held: held.contains_key(id),
            })
            .collect();
        let finished = self.finished_before + (self.splits.len() - splits.len()) as u32;
        SourceState { finished, splits, seen: self.seen.clone() }
    }
}
