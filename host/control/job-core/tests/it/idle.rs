//! Checkpoints without changes, and checkpoints that publish tables early.

use millrace_graph::NodeKind;
use millrace_job_core::{Command, Input, RequestId};
use millrace_types::{CheckpointId, ExecutionState};

use crate::checkpoints::checkpointed;
use crate::graphs::{spec, word_count};
use crate::harness::{Harness, kinds, offer};

fn job(retained_max: u32) -> Harness {
    checkpointed(|spec| spec.checkpoints.retained_max = retained_max)
}

fn job_with_table() -> Harness {
    let mut graph = word_count();
    let NodeKind::NativeSink(sink) = &mut graph.vertices[1].nodes[1].1.kind else { panic!("it is not the sink") };
    sink.connector = "table/store".to_owned();
    let mut spec = spec(graph);
    spec.checkpoints.interval_ms = Some(1_000);

    let mut harness = Harness::of(spec);
    harness.step(Input::Start);
    harness.written(1);
    harness.splits(0, 3);
    harness.step(Input::SlotsOffered(vec![offer("a", 0, 1), offer("b", 0, 2)]));
    harness.all_running()
}

/// Completes the triggered checkpoint with this state. Returns whether it was written.
fn finish(harness: &mut Harness, state: &str) -> bool {
    let id = harness.core.view().checkpoints.history[0].id;
    let commands = harness.take(id, &[state]);
    if let [Command::PersistCheckpoint { write, .. }] = commands[..] {
        harness.step(Input::MetadataWritten { write });
    }

    assert_eq!(harness.core.view().checkpoints.latest_completed.as_ref().unwrap().id, id);
    !commands.is_empty()
}

/// Takes a periodic checkpoint for each letter. Returns the letters, with a dot for those that were not written.
fn periodic(harness: &mut Harness, states: &str) -> String {
    let take = |state: char| {
        harness.deadline();
        if finish(harness, &state.to_string()) { state } else { '.' }
    };
    states.chars().map(take).collect()
}

/// Returns whether a reader's report triggers a checkpoint.
fn catch_up(harness: &mut Harness, subtask: u32) -> bool {
    kinds(&harness.step(Input::CaughtUp { attempt: harness.attempt(0, subtask) })).contains(&"trigger")
}

#[test]
fn an_unchanged_checkpoint_completes_and_shares_the_files_of_the_last_written_one() {
    let mut harness = job(1);
    assert_eq!(periodic(&mut harness, "aaabb"), "a..b.");

    let view = &harness.core.view().checkpoints;
    assert_eq!((view.counts.completed, view.counts.failed), (5, 0));
    assert_eq!(view.newest_at("/job/chk-4").unwrap().id, CheckpointId(5));
    let discarded: Vec<_> = view.history.iter().map(|checkpoint| checkpoint.discarded).collect();
    assert_eq!(discarded, [false, false, true, true, true]);
}

#[test]
fn checkpoints_are_written_until_all_retained_ones_are_equal() {
    assert_eq!(periodic(&mut job(3), "aabbbbb"), "aabbb..");
}

#[test]
fn unchanged_state_is_written_on_request_and_after_an_hour() {
    let mut harness = job(1);
    assert_eq!(periodic(&mut harness, "aa"), "a.");

    harness.step(Input::CheckpointRequested { request: RequestId(1) });
    assert!(finish(&mut harness, "a"));

    harness.now = harness.now.plus_ms(3_600_000);
    harness.step(Input::DeadlineReached);
    assert!(finish(&mut harness, "a"));
}

#[test]
fn an_idle_job_checkpoints_on_the_second_until_it_has_changes() {
    let mut harness = job(1);
    let mut on_the_second = Vec::new();
    for state in ["a", "a", "a", "a", "a", "b", "c"] {
        periodic(&mut harness, state);
        let due = harness.core.next_deadline().unwrap();
        assert!(due.since_ms(harness.core.view().checkpoints.history[0].triggered_at) <= 1_000);
        on_the_second.push(due.0.is_multiple_of(1_000));
    }
    assert_eq!(on_the_second, [false, false, false, true, true, false, false]);
}

#[test]
fn a_backfill_is_published_when_the_last_reader_has_caught_up() {
    let mut harness = job_with_table();
    assert!(!catch_up(&mut harness, 0));
    assert_eq!(periodic(&mut harness, "aa"), "a.");

    assert!(catch_up(&mut harness, 1));
    assert!(finish(&mut harness, "a"), "the pointer has to show the end of the backfill");
    let backfill = harness.core.view().checkpoints.backfill;
    assert_eq!([2, 3].map(|id| backfill.is_covered_by(CheckpointId(id))), [false, true]);
}

#[test]
fn a_finished_reader_has_caught_up() {
    let mut harness = job_with_table();
    harness.report(harness.attempt(0, 1), ExecutionState::Finished);
    assert!(catch_up(&mut harness, 0));
}

#[test]
fn each_idle_interval_allows_one_early_checkpoint() {
    let mut harness = job_with_table();
    catch_up(&mut harness, 0);
    catch_up(&mut harness, 1);
    finish(&mut harness, "a");
    assert!(!catch_up(&mut harness, 0));
    assert_eq!(periodic(&mut harness, "bbb"), "b..");

    for state in ["c", "d"] {
        assert!(catch_up(&mut harness, 0));
        assert!(finish(&mut harness, state));
    }
    assert!(!catch_up(&mut harness, 0));
}
