//! Tests the report to a new leader, message by message.
#![allow(clippy::unwrap_used, reason = "tests")]
use super::*;
use bytes::Bytes;
use millrace_graph::{GuestCode, JobVertex, NativeConnector, StreamNode};
use millrace_protocol::{CheckpointAck, SnapshotStats, SplitId, SubtaskSnapshot, TaskRestore, TaskSettings, TaskStats};
use millrace_types::{
    Barrier, Digest, Failure, FailureKind, LeaderEpoch, NodeId, TaskManagerId, TenantId, Timestamp, VertexId,
};

const EPOCH: LeaderEpoch = LeaderEpoch(1);

fn job(number: u8) -> JobId {
    JobId::from_bytes([number; 16])
}

fn allocation(number: u8) -> AllocationId {
    AllocationId::from_bytes([number; 16])
}

fn slot(index: u32) -> SlotId {
    SlotId { task_manager: TaskManagerId("tm".to_owned()), index }
}

fn attempt(of: u8, subtask: u32) -> AttemptId {
    AttemptId { job: job(of), vertex: VertexId::from_bytes([1; 16]), subtask, attempt: 4 }
}

fn deployment(attempt: AttemptId, granted: AllocationId, sink: &str) -> TaskDeployment {
    let code = GuestCode::default();
    let sink = NativeConnector { connector: sink.to_owned(), options: String::new() };
    let nodes = vec![
        (NodeId(0), StreamNode::new("node", NodeKind::Source(code))),
        (NodeId(1), StreamNode::new("node", NodeKind::NativeSink(sink))),
    ];
    TaskDeployment {
        attempt,
        allocation: granted,
        tenant: TenantId::default_tenant(),
        job_name: "job".to_owned(),
        submitted_at: millrace_types::Timestamp(0),
        other_jobs: Vec::new(),
        components: BTreeMap::new(),
        graph_digest: Digest::from_bytes([0; 32]),
        args: vec![],
        env: Default::default(),
        default_parallelism: 1,
        vertex: JobVertex {
            id: attempt.vertex,
            name: "vertex".to_owned(),
            description: String::new(),
            chained_edges: vec![],
            nodes,
            segments: vec![],
            parallelism: 3,
            max_parallelism: 128,
            slot_sharing_group: "default".to_owned(),
        },
        inputs: vec![],
        outputs: vec![],
        settings: TaskSettings::default(),
        restore: Some(TaskRestore {
            checkpoint: CheckpointId(7),
            folder: None,
            finished: false,
            operators: BTreeMap::new(),
            in_flight: vec![],
            checks_keys: false,
            is_fallback: false,
        }),
        timestamps: [(ExecutionState::Deploying, Timestamp(10))].into(),
    }
}

/// Returns the tracker of a TaskManager with one slot and one task for each of two jobs.
fn tracker() -> PresenceTracker {
    let mut tracker = PresenceTracker::new(|sink| sink.connector == "collect");
    tracker.record_sent(&ToJobManager::Register(TaskManagerRegistration {
        id: TaskManagerId("tm".to_owned()),
        slots: 2,
        data_address: None,
        cpu_cores: 2,
        memory_bytes: 1,
        allocated: vec![],
        named_job_slots: 0,
    }));
    for number in 1..=2 {
        let slots = vec![(slot(u32::from(number)), allocation(number))];
        tracker.record_sent(&ToJobManager::OfferSlots { job: job(number), slots });
        let task = Box::new(deployment(attempt(number, 0), allocation(number), "discard"));
        tracker.record_received(&ToTaskManager::Deploy { epoch: EPOCH, task });
    }
    tracker
}

/// Returns the report of a job: its slots and its tasks.
fn report_of(tracker: &PresenceTracker, of: u8) -> Presence {
    let presence = tracker.introduction().into_iter().find_map(|message| match message {
        ToJobManager::Present(presence) if presence.job == job(of) => Some(*presence),
        _ => None,
    });
    presence.unwrap()
}

fn task(tracker: &PresenceTracker) -> TaskPresence {
    report_of(tracker, 1).tasks.remove(0)
}

fn reports(tracker: &mut PresenceTracker, state: ExecutionState, at: u64) {
    reports_of(tracker, attempt(1, 0), state, at);
}

fn reports_of(tracker: &mut PresenceTracker, attempt: AttemptId, state: ExecutionState, at: u64) {
    let failure = (state == ExecutionState::Failed).then(|| Failure::new(FailureKind::Trap, "boom"));
    let stats = TaskStats { records_in: at, ..TaskStats::default() };
    let report = TaskReport {
        suspects_record: false,
        has_uncommitted: false,
        final_notes: Default::default(),
        attempt,
        state,
        at: Timestamp(at),
        failure,
        stats,
        accumulators: Default::default(),
    };
    tracker.record_sent(&ToJobManager::TaskReport(report));
}

#[test]
fn nothing_is_told_before_the_first_registration() {
    assert_eq!(PresenceTracker::new(|sink| sink.connector == "collect").introduction(), []);
}

#[test]
fn slots_and_tasks_are_told_by_job_after_the_registration() {
    let tracker = tracker();
    let messages = tracker.introduction();
    let ToJobManager::Register(registration) = &messages[0] else { panic!("{messages:?}") };
    let expected = [(slot(1), allocation(1), job(1)), (slot(2), allocation(2), job(2))];
    assert_eq!((messages.len(), &registration.allocated[..]), (3, &expected[..]));
    let presence = report_of(&tracker, 2);
    assert_eq!((presence.slots, presence.tasks.len()), (vec![(slot(2), allocation(2))], 1));
    let task = task(&tracker);
    assert_eq!((task.parallelism, task.restored_from), (3, Some(CheckpointId(7))));
    assert_eq!(task.timestamps, [(ExecutionState::Deploying, Timestamp(10))].into());
    assert!(!task.collects);
}

#[test]
fn many_tasks_come_in_parts_and_a_slot_without_any_is_told_too() {
    let mut tracker = tracker();
    for subtask in 1..=PRESENCE_TASKS_MAX as u32 {
        let task = Box::new(deployment(attempt(1, subtask), allocation(1), "collect"));
        tracker.record_received(&ToTaskManager::Deploy { epoch: EPOCH, task });
    }
    tracker.record_sent(&ToJobManager::OfferSlots { job: job(3), slots: vec![(slot(3), allocation(3))] });
    let parts: Vec<_> = tracker
        .introduction()
        .into_iter()
        .filter_map(|message| match message {
            ToJobManager::Present(presence) => Some((presence.job, presence.tasks.len())),
            _ => None,
        })
        .collect();
    assert_eq!(parts, [(job(1), PRESENCE_TASKS_MAX), (job(1), 1), (job(2), 1), (job(3), 0)]);
    assert!(report_of(&tracker, 1).tasks[1].collects);
}

#[test]
fn states_follow_the_reports_and_the_orders_to_stop() {
    let mut tracker = tracker();
    reports(&mut tracker, ExecutionState::Deploying, 11);
    reports(&mut tracker, ExecutionState::Running, 12);
    let running = task(&tracker);
    assert_eq!((running.state, running.stats.records_in), (ExecutionState::Running, 12));
    assert_eq!(running.timestamps[&ExecutionState::Deploying], Timestamp(10), "as the leader stated it");
    tracker.record_received(&ToTaskManager::Cancel { epoch: EPOCH, attempt: attempt(1, 0) });
    assert_eq!(task(&tracker).state, ExecutionState::Canceling);
    // The task sent this report before it received the cancellation.
    reports(&mut tracker, ExecutionState::Running, 13);
    assert_eq!(task(&tracker).state, ExecutionState::Canceling);
    reports(&mut tracker, ExecutionState::Failed, 14);
    assert_eq!(
        (task(&tracker).state, task(&tracker).failure.unwrap().message.as_str()),
        (ExecutionState::Failed, "boom")
    );
    // The end is reported until the slot is free.
    tracker.record_received(&ToTaskManager::FreeSlot { epoch: EPOCH, allocation: allocation(1) });
    assert_eq!(task(&tracker).state, ExecutionState::Failed);
    tracker.record_sent(&ToJobManager::SlotFreed { slot: slot(1), allocation: allocation(1) });
    assert_eq!(tracker.introduction().len(), 2, "nothing of the job is left");
}

#[test]
fn of_a_subtask_that_is_restarted_again_and_again_the_last_attempt_is_told() {
    let mut tracker = tracker();
    for number in 5..50 {
        reports_of(&mut tracker, AttemptId { attempt: number - 1, ..attempt(1, 0) }, ExecutionState::Failed, 11);
        let task = Box::new(deployment(AttemptId { attempt: number, ..attempt(1, 0) }, allocation(1), "discard"));
        tracker.record_received(&ToTaskManager::Deploy { epoch: EPOCH, task });
    }
    let tasks = report_of(&tracker, 1).tasks;
    assert_eq!(tasks.iter().map(|task| task.attempt.attempt).collect::<Vec<_>>(), [49]);
    // An attempt that has not ended is reported: the new leader has to know of it.
    let task = Box::new(deployment(AttemptId { attempt: 50, ..attempt(1, 0) }, allocation(1), "discard"));
    tracker.record_received(&ToTaskManager::Deploy { epoch: EPOCH, task });
    assert_eq!(report_of(&tracker, 1).tasks.len(), 2);
}

#[test]
fn a_task_whose_slot_is_not_granted_is_not_told() {
    let mut tracker = tracker();
    tracker.record_sent(&ToJobManager::SlotFreed { slot: slot(1), allocation: allocation(1) });
    let task = Box::new(deployment(attempt(1, 0), allocation(1), "discard"));
    tracker.record_received(&ToTaskManager::Deploy { epoch: EPOCH, task });
    reports(&mut tracker, ExecutionState::Failed, 11);
    let slots = vec![(slot(1), allocation(3))];
    tracker.record_sent(&ToJobManager::OfferSlots { job: job(1), slots });
    assert_eq!(report_of(&tracker, 1).tasks, []);
}

#[test]
fn readers_are_told_with_what_has_reached_them() {
    let mut tracker = tracker();
    let attempt = attempt(1, 0);
    let node = NodeId(0);
    let request = |finished: Vec<SplitId>| {
        ToJobManager::SplitRequest(SplitRequest { attempt, node, finished, report: None, lookahead: None })
    };
    tracker.record_sent(&request(vec![]));
    assert!(task(&tracker).reader.unwrap().requested);
    let splits = vec![(SplitId(3), b"split".to_vec(), Bytes::new())];
    let assignment = SplitAssignment { attempt, node, splits, no_more: true, release: None, lookahead: None };
    tracker.record_received(&ToTaskManager::AssignSplits { epoch: EPOCH, assignment });
    let reader = task(&tracker).reader.unwrap();
    assert_eq!(reader.received, [(SplitId(3), split_digest(b"split"))]);
    assert!(!reader.requested && reader.no_more && !reader.drained);
    tracker.record_sent(&request(vec![SplitId(3)]));
    tracker.record_received(&ToTaskManager::Order { epoch: EPOCH, attempt, order: TaskOrder::DrainSource });
    let reader = task(&tracker).reader.unwrap();
    assert_eq!((reader.finished, reader.requested, reader.drained), (vec![SplitId(3)], true, true));
}

#[test]
fn the_newest_acknowledgements_are_told() {
    let mut tracker = tracker();
    let begin = Barrier {
        checkpoint: CheckpointId(1),
        triggered_at: Timestamp(0),
        kind: millrace_types::SnapshotKind::Checkpoint,
        drain: false,
        alignment: millrace_types::Alignment::Aligned,
        folder: None,
    };
    let order = TaskOrder::TriggerCheckpoint(begin);
    tracker.record_received(&ToTaskManager::Order { epoch: EPOCH, attempt: attempt(1, 0), order });
    assert_eq!(task(&tracker).acknowledged, [], "what is begun is not acknowledged");
    for id in 1..=100 {
        let snapshot = SubtaskSnapshot::default();
        let stats = SnapshotStats::default();
        let ack = CheckpointAck { attempt: attempt(1, 0), checkpoint: CheckpointId(id), snapshot, stats };
        tracker.record_sent(&ToJobManager::CheckpointAcknowledged(Box::new(ack)));
    }
    let reported = task(&tracker).acknowledged;
    assert_eq!((reported.len(), reported[0], reported[63]), (REPORTED_ACKS_MAX, CheckpointId(1), CheckpointId(100)));
    tracker.record_sent(&ToJobManager::AwaitingCheckpoint { attempt: attempt(1, 0) });
    assert!(task(&tracker).awaits_checkpoint);
}

#[test]
fn a_task_that_commits_its_move_is_reported_as_ending() {
    let mut tracker = tracker();
    let (attempt, order) = (attempt(1, 0), TaskOrder::MoveCompleted(CheckpointId(8)));
    tracker.record_received(&ToTaskManager::Order { epoch: EPOCH, attempt, order });
    assert_eq!(tracker.tasks[&attempt].state, ExecutionState::Canceling);
}
