//! Sources that find new splits while the job runs.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use millrace_job_core::{Command, EnumerationId, Input, SplitAssigner, SplitListing};
use millrace_protocol::{ReaderSnapshot, SplitId, SplitPosition, SplitRequest};
use millrace_types::{AttemptId, FailureKind, JobStatus, NodeId, VertexId};
use proptest::prelude::*;

use crate::graphs::{JOB, word_count};
use crate::harness::{Harness, offer};

const SOURCE: NodeId = NodeId(0);

fn listing(splits: &[u8], seen: &'static str) -> SplitListing {
    SplitListing { splits: splits.iter().map(|split| vec![*split]).collect(), seen: Some(seen.into()) }
}

/// Creates a job whose source had one split at the start.
fn running() -> Harness {
    let mut harness = Harness::new(word_count());
    harness.step(Input::Start);
    let enumeration = harness.enumeration(0);
    harness.step(Input::SplitsEnumerated { node: SOURCE, enumeration, result: Ok(listing(&[0], "one")) });
    harness.step(Input::SlotsOffered(vec![offer("a", 0, 1), offer("b", 0, 2)]));
    harness.all_running()
}

fn ask(harness: &mut Harness, attempt: AttemptId) -> Vec<(AttemptId, Vec<u32>, bool)> {
    assigned(harness.step(Input::SplitRequested(SplitRequest {
        attempt,
        node: SOURCE,
        finished: vec![],
        report: None,
        lookahead: None,
    })))
}

fn assigned(commands: Vec<Command>) -> Vec<(AttemptId, Vec<u32>, bool)> {
    let assigned = commands.into_iter().map(|command| match command {
        Command::AssignSplits { assignment, .. } => {
            let splits = assignment.splits.iter().map(|(id, _, _)| id.0).collect();
            (assignment.attempt, splits, assignment.no_more)
        }
        other => panic!("{other:?}"),
    });
    assigned.collect()
}

#[test]
fn readers_wait_for_splits_that_are_found_later() {
    let mut harness = running();
    let one = harness.attempt(0, 0);
    let two = harness.attempt(0, 1);
    assert_eq!(ask(&mut harness, one), [(one, vec![0], true)]);
    assert_eq!(ask(&mut harness, two), [(two, vec![], true)]);
    assert_eq!((ask(&mut harness, one), ask(&mut harness, two)), (vec![], vec![]), "they wait");

    let due = || Input::DiscoveryDue { node: SOURCE };
    let asked = harness.step(due());
    let [Command::EnumerateSplits { parallelism: 2, enumeration, seen: Some(seen), .. }] = &asked[..] else {
        panic!("{asked:?}")
    };
    assert_eq!(seen, "one");
    assert_eq!(harness.step(due()), [], "one question at a time");
    let answer = |result| Input::SplitsEnumerated { node: SOURCE, enumeration: *enumeration, result };
    let found = harness.step(answer(Ok(listing(&[7], "two"))));
    assert_eq!(assigned(found), [(two, vec![1], true)], "who has none comes first");
    assert_eq!(harness.core.view().splits[&SOURCE].assigned, 2);

    let asked = harness.step(due());
    let [Command::EnumerateSplits { enumeration, seen: Some(seen), .. }] = &asked[..] else { panic!("{asked:?}") };
    assert_eq!(seen, "two");
    let missing = Err(crate::harness::failure("the service is away"));
    assert_eq!(harness.step(Input::SplitsEnumerated { node: SOURCE, enumeration: *enumeration, result: missing }), []);
    assert_eq!(harness.status(), JobStatus::Running);
    assert_eq!(harness.step(due()).len(), 1, "it is asked again");
}

#[test]
fn a_checkpoint_that_does_not_say_what_was_found_fails_a_job_that_looks_for_more() {
    let mut harness = Harness::running();
    harness.step(Input::DiscoveryDue { node: SOURCE });
    assert_eq!(harness.status(), JobStatus::Failing);
    let failure = &harness.core.view().exceptions.entries[0].failure;
    assert_eq!((failure.kind, failure.operator.as_deref()), (FailureKind::InvalidApplication, Some("lines")));
}

#[test]
fn the_first_question_after_a_restore_has_the_restored_splits() {
    let saved = SplitAssigner::new(listing(&[7], "one")).unwrap().state(&BTreeMap::new(), &BTreeSet::new());
    let mut assigner = SplitAssigner::restore(&saved, &READERS);
    assigner.extend(None).unwrap();
    assert_eq!(assigner.restored(), [(vec![7].into(), Bytes::new())], "the source has not answered");
    assigner.extend(Some(listing(&[], "two"))).unwrap();
    assert_eq!(assigner.restored(), []);
}

/// An event of a growing source with three readers.
#[derive(Debug, Clone)]
enum Event {
    /// A reader has finished some of its splits, and sends a request.
    Ask(u32, usize),
    /// This number of new splits is found.
    Grow(u8),
    Forget,
    /// The job restarts from a checkpoint that is taken now.
    Restart,
}

const READERS: [u32; 3] = [0, 1, 2];

#[derive(Default)]
struct Reader {
    held: Vec<SplitId>,
    received: u64,
    /// Whether the reader waits for an answer to its request.
    waits: bool,
    /// Finished splits that the reader will report with its next request.
    finished: Vec<SplitId>,
}

struct World {
    assigner: SplitAssigner,
    attempt: u32,
    readers: BTreeMap<u32, Reader>,
    done: BTreeSet<SplitId>,
    found: u32,
}

impl World {
    fn attempt(&self, subtask: u32) -> AttemptId {
        AttemptId { job: JOB, vertex: VertexId::from_bytes([1; 16]), subtask, attempt: self.attempt }
    }

    fn ask(&mut self, subtask: u32, finished: &[SplitId]) {
        let handout = self.assigner.request(self.attempt(subtask), finished, &READERS);
        assert_eq!(handout.unknown, 0);
        let reader = self.readers.entry(subtask).or_default();
        reader.waits = handout.waits;
        reader.received += handout.splits.len() as u64;
        reader.held.extend(handout.splits.iter().map(|(id, _, _)| *id));
    }

    fn apply(&mut self, event: &Event) {
        match event {
            Event::Ask(subtask, count) => {
                let reader = self.readers.entry(*subtask).or_default();
                let finished: Vec<_> = reader.held.drain(..(*count).min(reader.held.len())).collect();
                self.done.extend(&finished);
                reader.finished.extend(finished);
                if !reader.waits {
                    let finished = std::mem::take(&mut reader.finished);
                    self.ask(*subtask, &finished);
                }
            }
            Event::Grow(count) => {
                let question = EnumerationId(1);
                assert!(self.assigner.discover(question).unwrap().is_some() && self.assigner.discovers(question));
                let splits = (0..*count).map(|split| vec![split]).collect();
                let found = SplitListing { splits, seen: Some(Bytes::new()) };
                self.found += u32::from(*count);
                for attempt in self.assigner.extend(Some(found)).unwrap() {
                    self.ask(attempt.subtask, &[]);
                }
            }
            Event::Forget => self.assigner.forget_finished(),
            Event::Restart => {
                let snapshot = |reader: &Reader| ReaderSnapshot {
                    received: reader.received,
                    held: reader.held.iter().map(|id| SplitPosition { id: *id, offset: Bytes::new() }).collect(),
                };
                let readers: BTreeMap<_, _> = self.readers.iter().map(|(id, reader)| (*id, snapshot(reader))).collect();
                for (subtask, reader) in &readers {
                    assert_eq!(self.assigner.check(self.attempt(*subtask), reader), Ok(()));
                }
                let state = self.assigner.state(&readers, &BTreeSet::new());
                let left: BTreeSet<_> = state.splits.iter().map(|split| split.id).collect();
                let all: BTreeSet<_> = (0..self.found).map(SplitId).collect();
                assert_eq!(left, all.difference(&self.done).copied().collect());
                assert_eq!(state.finished as usize, self.done.len());
                self.assigner = SplitAssigner::restore(&state, &READERS);
                self.attempt += 1;
                self.readers.clear();
            }
        }
    }
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        6 => (0..3u32, 0..3usize).prop_map(|(reader, count)| Event::Ask(reader, count)),
        2 => (0..5u8).prop_map(Event::Grow),
        1 => Just(Event::Forget),
        1 => Just(Event::Restart),
    ]
}

proptest! {
    /// Each split is read once, in any sequence of discoveries, cleanups and restarts.
    #[test]
    fn each_split_that_is_found_is_read_once(first in 0..6u8, events in prop::collection::vec(event(), 0..60)) {
        let splits = (0..first).map(|split| vec![split]).collect();
        let listing = SplitListing { splits, seen: Some(Bytes::new()) };
        let mut world = World {
            assigner: SplitAssigner::new(listing).unwrap(),
            attempt: 0,
            readers: BTreeMap::new(),
            done: BTreeSet::new(),
            found: u32::from(first),
        };
        for event in &events {
            world.apply(event);
        }
        for turn in 0..3 * (world.found + 2) {
            world.apply(&Event::Ask(turn % 3, usize::MAX));
        }
        prop_assert_eq!(world.done.len(), world.found as usize);
        prop_assert!(world.readers.values().all(|reader| reader.held.is_empty() && reader.waits), "all wait for more");
    }
}
