//! Assignment of splits to readers, as they request them.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use millrace_job_core::{
    Command, DropReason, Input, SPLIT_BYTES_MAX, SPLITS_MAX, SourceState, SplitAssigner, SplitProgress, SplitState,
};
use millrace_protocol::{SplitAssignment, SplitId, SplitRequest};
use millrace_types::{AttemptId, ExecutionState, FailureKind, JobStatus, NodeId, VertexId};
use proptest::prelude::*;

use crate::graphs::JOB;
use crate::harness::{Harness, tm};

fn ask(harness: &mut Harness, attempt: AttemptId, finished: &[u32]) -> Vec<Command> {
    let finished = finished.iter().map(|number| SplitId(*number)).collect();
    harness.step(Input::SplitRequested(SplitRequest {
        attempt,
        node: NodeId(0),
        finished,
        report: None,
        lookahead: None,
    }))
}

#[track_caller]
fn assigned(commands: &[Command], expected_tm: &str, expected_split: Option<u32>, expected_no_more: bool) {
    let [Command::AssignSplits { task_manager, assignment }] = commands else { panic!("{commands:?}") };
    let SplitAssignment { node, splits, no_more, .. } = assignment;
    assert_eq!((task_manager, *node, *no_more), (&tm(expected_tm), NodeId(0), expected_no_more));
    let expected: Vec<_> =
        expected_split.map(|number| (SplitId(number), vec![number as u8], Bytes::new())).into_iter().collect();
    assert_eq!(*splits, expected);
}

#[test]
fn each_reader_gets_the_next_split() {
    let mut harness = Harness::running();
    let one = harness.attempt(0, 0);
    let two = harness.attempt(0, 1);
    assigned(&ask(&mut harness, one, &[]), "a", Some(0), false);
    assigned(&ask(&mut harness, two, &[]), "b", Some(1), false);
    assigned(&ask(&mut harness, two, &[1]), "b", Some(2), true);
    assigned(&ask(&mut harness, one, &[0]), "a", None, true);
    let progress = SplitProgress { waiting: 0, assigned: 3, finished: 2 };
    assert_eq!(harness.core.view().splits[&NodeId(0)], progress);
}

#[test]
fn an_only_split_goes_to_the_first_subtask_even_if_another_asks_earlier() {
    let mut harness = Harness::new(crate::graphs::word_count());
    harness.step(Input::Start);
    harness.splits(0, 1);
    harness.step(Input::SlotsOffered(vec![crate::harness::offer("a", 0, 1), crate::harness::offer("b", 0, 2)]));

    let first = harness.attempt(0, 0);
    let second = harness.attempt(0, 1);
    assigned(&ask(&mut harness, second, &[]), "b", None, true);
    assigned(&ask(&mut harness, first, &[]), "a", Some(0), true);
}

#[test]
fn a_source_without_splits_ends_its_readers() {
    let mut harness = Harness::new(crate::graphs::word_count());
    harness.step(Input::Start);
    harness.splits(0, 0);
    harness.step(Input::SlotsOffered(vec![crate::harness::offer("a", 0, 1), crate::harness::offer("b", 0, 2)]));
    let attempt = harness.attempt(0, 0);
    assigned(&ask(&mut harness, attempt, &[]), "a", None, true);
}

#[test]
fn requests_that_do_not_fit_are_dropped() {
    let mut harness = Harness::running();
    let reader = harness.attempt(0, 0);
    let stale = AttemptId { attempt: 9, ..reader };
    assert_eq!(ask(&mut harness, stale, &[]), []);
    assert_eq!(harness.dropped(DropReason::StaleAttempt), 1);
    // The second vertex does not run the source, and "split" in the first vertex is not a source.
    let other = harness.attempt(1, 0);
    assert_eq!(ask(&mut harness, other, &[]), []);
    let no_source = SplitRequest { attempt: reader, node: NodeId(1), finished: vec![], report: None, lookahead: None };
    assert_eq!(harness.step(Input::SplitRequested(no_source)), []);
    assert_eq!(harness.dropped(DropReason::UnknownSplits), 2);
    // A reader cannot finish a split that was never assigned, or that another reader has.
    ask(&mut harness, reader, &[0, 77]);
    assert_eq!(harness.dropped(DropReason::UnknownSplits), 4);
    assert_eq!(harness.core.view().splits[&NodeId(0)].finished, 0);
    harness.report(other, ExecutionState::Failed);
    assert_eq!(ask(&mut harness, reader, &[]), []);
    assert_eq!(harness.dropped(DropReason::TooLate), 1);
    harness.report(reader, ExecutionState::Canceled);
    assert_eq!(ask(&mut harness, reader, &[]), []);
    assert_eq!(harness.dropped(DropReason::TaskEnded), 1);
}

#[test]
fn too_many_or_too_long_splits_fail_the_job() {
    for splits in [vec![vec![]; SPLITS_MAX + 1], vec![vec![0; SPLIT_BYTES_MAX + 1]], vec![vec![0; 60_000]; 5_000]] {
        let mut harness = Harness::new(crate::graphs::word_count());
        harness.step(Input::Start);
        let enumeration = harness.enumeration(0);
        harness.step(Input::SplitsEnumerated { node: NodeId(0), enumeration, result: Ok(splits.into()) });
        assert_eq!(harness.status(), JobStatus::Failing);
        let failure = &harness.core.view().exceptions.entries[0].failure;
        assert_eq!(failure.kind, FailureKind::InvalidApplication);
        assert_eq!(failure.operator.as_deref(), Some("lines"));
        assert!(failure.remedy.is_some());
    }
}

fn reader(subtask: u32) -> AttemptId {
    AttemptId { job: JOB, vertex: VertexId::from_bytes([1; 16]), subtask, attempt: 0 }
}

fn assigner(splits: u8) -> SplitAssigner {
    SplitAssigner::new((0..splits).map(|n| vec![n]).collect::<Vec<_>>()).unwrap()
}

proptest! {
    #[test]
    fn who_has_read_all_gets_the_next_split(splits in 0..30u8, readers in proptest::collection::vec(0..4u32, 0..60)) {
        let mut assigner = assigner(splits);
        let mut assigned_splits = Vec::new();
        let mut held: BTreeMap<u32, Vec<SplitId>> = BTreeMap::new();
        let mut notified = BTreeSet::new();
        for subtask in readers {
            if notified.contains(&subtask) {
                continue;
            }
            let finished = held.remove(&subtask).unwrap_or_default();
            let handout = assigner.request(reader(subtask), &finished, &[0, 1, 2, 3]);
            prop_assert!(handout.splits.len() <= 1);
            held.insert(subtask, handout.splits.iter().map(|(id, _, _)| *id).collect());
            assigned_splits.extend(handout.splits);
            if handout.no_more {
                notified.insert(subtask);
            }
            // `no_more` is set once all waiting splits are reserved: one for each reader that has not asked yet.
            let waiting = usize::from(splits) - assigned_splits.len();
            prop_assert_eq!(handout.no_more, waiting <= 4 - held.len());
        }
        let in_order = (0..assigned_splits.len()).map(|n| (SplitId(n as u32), vec![n as u8], Bytes::new()));
        prop_assert_eq!(&assigned_splits, &in_order.collect::<Vec<_>>());
        prop_assert_eq!(assigner.progress().assigned as usize, assigned_splits.len());
    }

    /// All splits are unbounded. They end up evenly spread over the readers, in whatever order the readers start and
    /// send requests.
    #[test]
    fn splits_without_end_are_spread_evenly(
        splits in 0..40u8, readers in 1..6u32, order in proptest::collection::vec(0..6u32, 0..40),
    ) {
        let mut assigner = assigner(splits);
        let reading: Vec<u32> = (0..readers).collect();
        let mut held = vec![0usize; readers as usize];
        let mut notified = BTreeSet::new();
        let turns = order.into_iter().map(|turn| turn % readers).chain((0..10).flat_map(|_| 0..readers));
        for subtask in turns {
            if !notified.contains(&subtask) {
                let handout = assigner.request(reader(subtask), &[], &reading);
                held[subtask as usize] += handout.splits.len();
                if handout.no_more {
                    notified.insert(subtask);
                }
            }
        }
        prop_assert_eq!(held.iter().sum::<usize>(), usize::from(splits));
        prop_assert!(held.iter().max().unwrap() - held.iter().min().unwrap() <= 1, "{:?}", held);
        prop_assert_eq!(notified.len(), readers as usize);
    }

    /// After a rescale, the new readers soon get all unbounded splits, whether or not readers held them in the
    /// checkpoint.
    #[test]
    fn splits_without_end_are_spread_again_after_a_rescale(
        splits in 1..30u8, held in 0..30u8, readers in 1..6u32, ended in 0..3u32,
    ) {
        let state = |number: u8| SplitState {
            id: SplitId(number.into()),
            split: vec![number].into(),
            offset: Bytes::new(),
            held: number < held,
        };
        let state = SourceState { finished: 0, splits: (0..splits).map(state).collect(), seen: None };
        let reading: Vec<u32> = (ended.min(readers - 1)..readers).collect();
        let mut assigner = SplitAssigner::restore(&state, &reading);
        let mut found = BTreeSet::new();
        for _ in 0..12 {
            for subtask in &reading {
                let handout = assigner.request(reader(*subtask), &[], &reading);
                prop_assert!(handout.splits.iter().all(|(id, _, _)| found.insert(*id)));
            }
        }
        prop_assert_eq!(found.len(), usize::from(splits));
    }
}
