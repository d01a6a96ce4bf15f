//! Checkpoints that are taken early because a stream sink has output.

use bytes::Bytes;
use millrace_job_core::{Command, Input, JobSpec};
use millrace_protocol::{OperatorSnapshot, SubtaskSnapshot, TaskStats};
use millrace_types::CheckpointId;

use crate::checkpoints::{ack, checkpointed, snapshot};
use crate::harness::{Harness, kinds};

fn job(change: impl FnOnce(&mut JobSpec)) -> Harness {
    checkpointed(|spec| {
        spec.options.commits_cheaply = true;
        change(spec);
    })
}

fn newest(harness: &Harness) -> Option<CheckpointId> {
    Some(harness.core.view().checkpoints.history.front()?.id)
}

fn triggers(harness: &mut Harness, input: Input) -> bool {
    kinds(&harness.step(input)).contains(&"trigger")
}

/// Reports output that follows the newest barrier. Returns whether that triggers a checkpoint.
fn write(harness: &mut Harness) -> bool {
    let input = Input::OutputPending { attempt: harness.attempt(1, 0), after: newest(harness) };
    triggers(harness, input)
}

/// Completes the triggered checkpoint, in which the sink may have a part. Returns whether the checkpoint was written.
fn finish(harness: &mut Harness, has_part: bool) -> bool {
    let id = newest(harness).unwrap();
    for task in harness.all_attempts() {
        let part = OperatorSnapshot { committables: vec![Bytes::from(id.to_string())], ..OperatorSnapshot::default() };
        let is_sink = has_part && task == harness.attempt(1, 0);
        harness.step(ack(task, id, if is_sink { snapshot("out", part) } else { SubtaskSnapshot::default() }));
    }

    let commands =
        harness.step(Input::CheckpointStored { checkpoint: id, result: Ok(format!("/job/chk-{id}").into()) });
    if let [Command::PersistCheckpoint { write, .. }] = commands[..] {
        harness.step(Input::MetadataWritten { write });
    }
    !commands.is_empty()
}

/// Writes and commits until the job has no early checkpoint left. Returns how many it took.
fn spend_all(harness: &mut Harness) -> usize {
    let mut taken = 0;
    while write(harness) {
        finish(harness, true);
        taken += 1;
    }
    taken
}

#[test]
fn each_isolated_event_is_committed_at_once_and_stores_one_checkpoint() {
    let mut harness = job(|_| {});
    for _ in 0..30 {
        assert!(write(&mut harness));
        assert!(finish(&mut harness, true));
        let next_event_at = harness.now.plus_ms(1_001);

        while harness.core.next_deadline().unwrap() < next_event_at {
            harness.deadline();
            assert!(!finish(&mut harness, false));
        }
        harness.now = next_event_at;
    }
}

#[test]
fn a_busy_job_falls_back_to_its_interval() {
    let mut harness = job(|_| {});
    assert_eq!(spend_all(&mut harness), 10);

    for _ in 0..5 {
        let before = harness.now;
        harness.deadline();
        assert!(harness.now > before);
        finish(&mut harness, true);
        assert!(!write(&mut harness));
    }
}

#[test]
fn a_job_with_other_transactional_sinks_takes_no_early_checkpoints() {
    let mut harness = job(|spec| spec.options.commits_cheaply = false);
    assert!(!write(&mut harness));
    assert!(!harness.core.wants_turn());

    for has_part in [true, false] {
        harness.deadline();
        assert!(finish(&mut harness, has_part));
    }
}

#[test]
fn a_report_that_a_barrier_has_overtaken_is_ignored() {
    let mut harness = job(|_| {});
    harness.deadline();
    finish(&mut harness, true);

    let late = Input::OutputPending { attempt: harness.attempt(1, 0), after: None };
    assert!(!triggers(&mut harness, late));
    assert!(!harness.core.wants_turn());
}

#[test]
fn a_turn_allows_one_more_checkpoint_but_only_with_pending_output() {
    let mut harness = job(|_| {});
    spend_all(&mut harness);
    assert!(harness.core.wants_turn());
    assert!(triggers(&mut harness, Input::TurnGranted));
    finish(&mut harness, true);

    assert!(!harness.core.wants_turn());
    assert!(!triggers(&mut harness, Input::TurnGranted));
    assert!(!write(&mut harness), "a turn that came too late is not saved up");
}

#[test]
fn early_checkpoints_keep_the_pause_and_the_shortest_interval() {
    for (pause_ms, shortest_ms) in [(300, 0), (0, 300)] {
        let mut harness = job(|spec| {
            spec.checkpoints.min_pause_ms = pause_ms;
            spec.checkpoints.interval_ms_min = shortest_ms;
        });
        harness.deadline();

        // The last ones exceed what the job has saved up.
        for _ in 0..12 {
            finish(&mut harness, true);
            assert!(!write(&mut harness) && !triggers(&mut harness, Input::TurnGranted));

            let previous = harness.core.view().checkpoints.history[0].triggered_at;
            harness.deadline();
            assert!((300..400).contains(&harness.now.since_ms(previous)));
        }
    }
}

/// Completes periodic checkpoints without changes, and returns the time before each in seconds, rounded up.
fn idle_gaps<const N: usize>(harness: &mut Harness) -> [u64; N] {
    [(); N].map(|()| {
        let before = harness.now;
        harness.deadline();
        finish(harness, false);
        harness.now.since_ms(before).div_ceil(1_000)
    })
}

fn job_between_streams() -> Harness {
    job(|spec| {
        spec.options.is_between_streams = true;
        spec.checkpoints.interval_ms = Some(1_000);
    })
}

#[test]
fn an_idle_job_between_streams_slows_down_until_it_has_output() {
    let mut harness = job_between_streams();
    assert_eq!(idle_gaps(&mut harness), [1, 1, 1, 1, 2, 4, 8, 16, 30, 30]);

    assert!(write(&mut harness));
    assert!(finish(&mut harness, true));
    assert_eq!(idle_gaps(&mut harness), [1, 1, 1, 2]);
}

#[test]
fn work_without_output_brings_back_the_usual_interval() {
    let mut harness = job_between_streams();
    idle_gaps::<10>(&mut harness);
    harness.now = harness.now.plus_ms(5_000);

    let attempt = harness.attempt(0, 0);
    let report = |work_done| Input::StatsUpdated(vec![(attempt, TaskStats { work_done, ..TaskStats::default() })]);
    assert!(!triggers(&mut harness, report(0)));
    assert!(triggers(&mut harness, report(1)));
}

#[test]
fn other_idle_jobs_keep_their_interval() {
    let mut with_other_connectors = job(|spec| spec.checkpoints.interval_ms = Some(1_000));
    assert_eq!(idle_gaps(&mut with_other_connectors), [1; 10]);
}
