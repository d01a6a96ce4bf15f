//! What goes wrong costs a job neither its state nor its place in the output.

use millrace_job_core::{Command, Input, JobSpec, RequestId, RestartStrategy};
use millrace_protocol::{Draining, OperatorSnapshot, SubtaskSnapshot, TaskReport};
use millrace_types::{CheckpointId, ExecutionState, Failure, FailureKind, JobStatus};

use crate::checkpoints::{ack, checkpointed, snapshot};
use crate::cluster::Cluster;
use crate::graphs::{spec, word_count};
use crate::harness::{Harness, failure, kinds, persisted};

const FIRST: CheckpointId = CheckpointId(1);

fn with_checkpoint(change: impl FnOnce(&mut JobSpec)) -> Harness {
    let mut harness = checkpointed(change);
    harness.deadline();
    harness.complete(FIRST, &["a"]);
    harness
}

/// Cancels the job, and returns whether it keeps its checkpoint.
fn is_kept_by_cancel(mut harness: Harness, change: impl Fn(&mut TaskReport)) -> bool {
    let mut commands = harness.step(Input::CancelRequested);
    for attempt in harness.all_attempts() {
        let mut report = TaskReport {
            attempt,
            state: ExecutionState::Canceled,
            at: harness.now,
            failure: None,
            stats: Default::default(),
            accumulators: Default::default(),
            suspects_record: false,
            has_uncommitted: false,
            final_notes: Default::default(),
        };
        change(&mut report);
        commands.extend(harness.step(Input::TaskReported(report)));
    }
    let is_kept = !kinds(&harness.written(persisted(&commands).unwrap().0)).contains(&"delete-all");
    assert_eq!(harness.core.view().checkpoints.latest_completed.as_ref().unwrap().discarded, !is_kept);
    is_kept
}

#[test]
fn a_cancel_deletes_the_checkpoint_only_of_a_job_that_is_well_and_has_committed() {
    assert!(!is_kept_by_cancel(with_checkpoint(|_| {}), |_| {}));
    assert!(is_kept_by_cancel(with_checkpoint(|_| {}), |report| report.has_uncommitted = true));
    assert!(is_kept_by_cancel(with_checkpoint(|_| {}), |report| report.state = ExecutionState::Failed));
    let mut restarting = with_checkpoint(|_| {});
    restarting.report_with(restarting.attempt(1, 0), ExecutionState::Failed, Some(failure("a renamed class")));
    assert!(is_kept_by_cancel(restarting, |_| {}));
}

#[test]
fn a_cancel_keeps_a_checkpoint_that_leads_to_journaled_rows() {
    assert!(!is_kept_by_cancel(with_checkpoint(|spec| spec.options.journals_rows = true), |_| {}));
    let mut harness = checkpointed(|spec| spec.options.journals_rows = true);
    harness.deadline();
    let journal = OperatorSnapshot { committables: vec!["journal".into()], ..OperatorSnapshot::default() };
    harness.step(ack(harness.attempt(1, 0), FIRST, snapshot("count", journal)));
    harness.complete(FIRST, &[]);
    assert!(is_kept_by_cancel(harness, |_| {}));
}

#[test]
fn a_savepoint_with_journaled_rows_is_stored_only_after_a_later_checkpoint() {
    let mut harness = checkpointed(|spec| spec.options.journals_rows = true);
    harness.step(Input::SavepointRequested { request: RequestId(1), folder: "/save".into(), stop: None });
    let acks = harness.all_attempts().into_iter().map(|task| ack(task, FIRST, SubtaskSnapshot::default()));
    let commands: Vec<_> = acks.flat_map(|ack| harness.step(ack)).collect();
    assert_eq!(kinds(&commands), ["trigger", "trigger"]);
    let commands = harness.complete(CheckpointId(2), &[]);
    assert!(matches!(commands.last(), Some(Command::StoreCheckpoint { checkpoint }) if checkpoint.id == FIRST));
    assert_eq!(
        kinds(&harness.step(Input::CheckpointStored { checkpoint: FIRST, result: Ok("/save".into()) })),
        ["answer"]
    );
}

fn started(change: impl FnOnce(&mut JobSpec), task_managers: &[&str]) -> Cluster {
    let mut spec = spec(word_count());
    change(&mut spec);
    let mut cluster = Cluster::of(spec, task_managers);
    cluster.send_to_job(Input::Start);
    cluster.run_all();
    cluster
}

/// Fails a task that is being started, and lets the delay pass. Returns where it was.
fn fail_to_start(cluster: &mut Cluster, kind: FailureKind) -> String {
    let (attempt, slot) = cluster.running.first_key_value().map(|(attempt, slot)| (*attempt, slot.clone())).unwrap();
    cluster.fail(attempt, Failure::new(kind, "not on this machine"));
    if cluster.status() == JobStatus::Restarting {
        cluster.deadline();
    }
    slot.task_manager.0
}

#[test]
fn code_that_has_run_tries_the_other_task_managers_after_a_move_whatever_its_strategy() {
    for kind in [FailureKind::Compile, FailureKind::InvalidApplication, FailureKind::Internal, FailureKind::Connector] {
        let mut cluster = started(|_| {}, &["tm1", "tm2", "tm3"]);
        cluster.drain("tm1", Draining::WhenReplaced);
        let tried = [(); 3].map(|()| fail_to_start(&mut cluster, kind));
        assert_eq!(tried, ["tm2", "tm3", "tm2"]);
        cluster.run_all();
        assert_eq!(cluster.status(), JobStatus::Running);
    }
}

#[test]
fn a_job_that_starts_nowhere_fails_and_keeps_its_checkpoint() {
    let mut cluster = started(|_| {}, &["tm1", "tm2"]);
    cluster.drain("tm1", Draining::WhenReplaced);
    while cluster.status() != JobStatus::Failed {
        assert_eq!(fail_to_start(&mut cluster, FailureKind::Compile), "tm2");
    }
    assert_eq!(cluster.job.view().restarts, 10);
    assert!(!kinds(&cluster.commands).contains(&"delete-all"));
}

#[test]
fn code_that_has_never_run_is_not_tried_again() {
    let mut cluster =
        Cluster::new(word_count(), RestartStrategy::FixedDelay { attempts: 9, delay_ms: 1 }, &["tm1", "tm2"]);
    cluster.send_to_job(Input::Start);
    fail_to_start(&mut cluster, FailureKind::Compile);
    assert_eq!(cluster.status(), JobStatus::Failed);
}

#[test]
fn a_job_that_would_repeat_output_fails_and_one_that_has_paused_records_no_attempts() {
    let lost = started(|spec| (spec.options.repeats_output, spec.options.has_progressed) = (true, true), &["tm1"]);
    assert_eq!(lost.status(), JobStatus::Failed);
    assert!(!kinds(&lost.commands).contains(&"deploy"));

    let mut cluster = started(|spec| (spec.options.repeats_output, spec.recorded_attempts) = (true, vec![]), &[]);
    assert!(!kinds(&cluster.commands).contains(&"attempt"), "it still waits for slots");
    cluster.register("tm1");
    cluster.run_all();
    assert!(kinds(&std::mem::take(&mut cluster.commands)).contains(&"attempt"));
    cluster.send_to_job(Input::Pause);
    assert!(cluster.commands.iter().any(|command| matches!(command, Command::PersistCheckpoint { is_move: true, .. })));
    assert!(cluster.running.is_empty() && !kinds(&cluster.commands).contains(&"attempt"));
}
