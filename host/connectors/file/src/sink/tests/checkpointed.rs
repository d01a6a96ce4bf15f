//! The file sink with checkpoints, step by step.

use bytes::Bytes;
use millrace_connector_api::{FileRoots, RestoredSink};
use millrace_types::{CheckpointId, SnapshotKind};

use super::*;

pub(super) const ROLLING: &str = r#", "roll-size": 1"#;

/// Starts an attempt of a subtask that resumes from a checkpoint, 0 for none.
pub(super) async fn attempt(
    folder: &Path,
    subtask: u32,
    attempt: u32,
    checkpoint: u64,
    committables: &[Bytes],
) -> FileSink {
    let restored =
        RestoredSink { is_fallback: false, checkpoint: CheckpointId(checkpoint), committables: committables.to_vec() };
    let restored = Some(restored).filter(|_| checkpoint > 0);
    let context = SinkContext { subtask, attempt, checkpointed: true, restored, ..context() };
    open_with(folder, ROLLING, context).await.unwrap()
}

pub(super) async fn write(sink: &mut FileSink, rows: &[&str]) {
    for row in rows {
        sink.write(&batch(&[row])).await.unwrap();
    }
}

/// Drops a sink without cleanup, as if the process had been killed.
pub(super) fn kill(sink: FileSink) {
    std::mem::forget(sink);
}

/// Returns the rows that a reader of the folder sees, in order.
pub(super) fn visible(folder: &Path) -> Vec<String> {
    let seen = contents(folder).into_iter().filter(|(name, _)| !name.starts_with('.'));
    let mut rows: Vec<_> = seen.flat_map(|(_, text)| text.lines().map(str::to_owned).collect::<Vec<_>>()).collect();
    rows.sort();
    rows
}

#[tokio::test]
async fn without_periodic_checkpoints_a_move_keeps_what_a_finished_subtask_has_published() {
    let temp = tempfile::tempdir().unwrap();
    let open = async |attempt, checkpoint: Option<u64>| {
        let restored = checkpoint.map(|id| RestoredSink {
            is_fallback: false,
            checkpoint: CheckpointId(id),
            committables: Vec::new(),
        });
        open_with(temp.path(), ROLLING, SinkContext { attempt, restored, ..context() }).await.unwrap()
    };
    let mut sink = open(0, None).await;
    write(&mut sink, &["a"]).await;
    sink.finish().await.unwrap();
    // The job moves at checkpoint 1, and a rescale gives this subtask more to do.
    let mut sink = open(1, Some(1)).await;
    write(&mut sink, &["b"]).await;
    sink.finish().await.unwrap();
    assert_eq!(visible(temp.path()), ["a", "b"]);
    // After a failure it writes those rows again.
    let mut sink = open(2, Some(1)).await;
    assert_eq!(visible(temp.path()), ["a"]);
    write(&mut sink, &["b"]).await;
    sink.finish().await.unwrap();
    open(3, Some(2)).await.finish().await.unwrap();
    assert_eq!(visible(temp.path()), ["a", "b"]);
}

#[tokio::test]
async fn each_checkpoint_with_new_rows_makes_parts_of_its_own() {
    let temp = tempfile::tempdir().unwrap();
    let mut sink = attempt(temp.path(), 0, 4, 0, &[]).await;
    assert!(sink.transactional());
    assert_eq!(sink.prepare(CheckpointId(1), SnapshotKind::Checkpoint).await.unwrap(), Vec::<Bytes>::new());
    write(&mut sink, &["a", "b"]).await;
    let second = sink.prepare(CheckpointId(2), SnapshotKind::Checkpoint).await.unwrap();
    write(&mut sink, &["c"]).await;
    assert_eq!(
        contents(temp.path()),
        named(&[
            (".part-JOB-3-0-2-4-0.pending", "a\n"),
            (".part-JOB-3-0-2-4-1.pending", "b\n"),
            (".part-JOB-3-0-3-4-2.pending", "c\n")
        ])
    );
    for _ in 0..2 {
        sink.commit(&second).await.unwrap();
        assert_eq!(visible(temp.path()), ["a", "b"]);
    }
    assert!(matches!(sink.finish().await, Err(ConnectorError::Uncommitted { .. })));
    let third = sink.prepare(CheckpointId(3), SnapshotKind::Checkpoint).await.unwrap();
    assert_eq!(third.len(), 1, "what is committed is not named again");
    sink.commit(&third).await.unwrap();
    sink.finish().await.unwrap();
    assert_eq!(
        contents(temp.path()),
        named(&[("part-JOB-3-0-2-4-0", "a\n"), ("part-JOB-3-0-2-4-1", "b\n"), ("part-JOB-3-0-3-4-2", "c\n")])
    );
}

#[tokio::test]
async fn a_checkpoint_covers_what_those_before_it_prepared_in_vain() {
    let temp = tempfile::tempdir().unwrap();
    let mut sink = attempt(temp.path(), 0, 0, 0, &[]).await;
    write(&mut sink, &["a"]).await;
    let first = sink.prepare(CheckpointId(1), SnapshotKind::Checkpoint).await.unwrap();
    write(&mut sink, &["b"]).await;
    let second = sink.prepare(CheckpointId(2), SnapshotKind::Checkpoint).await.unwrap();
    assert_eq!((first.len(), second.len()), (1, 2));
    sink.commit(&second).await.unwrap();
    // The completion notification for the first checkpoint arrives late.
    sink.commit(&first).await.unwrap();
    assert_eq!(visible(temp.path()), ["a", "b"]);
}

#[tokio::test]
async fn what_a_resumed_process_prepares_is_removed_while_the_job_runs_and_at_its_end() {
    for commits in [1, 100] {
        let temp = tempfile::tempdir().unwrap();
        let mut suspended = attempt(temp.path(), 0, 0, 0, &[]).await;
        let mut sink = attempt(temp.path(), 0, 1, 0, &[]).await;
        write(&mut suspended, &["a"]).await;
        suspended.prepare(CheckpointId(1), SnapshotKind::Checkpoint).await.unwrap();
        write(&mut sink, &["a"]).await;
        for checkpoint in 2..2 + commits {
            let prepared = sink.prepare(CheckpointId(checkpoint), SnapshotKind::Checkpoint).await.unwrap();
            sink.commit(&prepared).await.unwrap();
        }
        if commits == 1 {
            sink.finish().await.unwrap();
        }
        assert_eq!(contents(temp.path()), named(&[("part-JOB-3-0-1-1-0", "a\n")]), "after {commits} commits");
    }
}

#[tokio::test]
async fn wherever_an_attempt_dies_each_row_of_the_checkpoint_is_there_once() {
    // The attempt dies before it acknowledges checkpoint 2, or when it has committed `done` of its three parts.
    for committing in [false, true] {
        for done in 0..=3 {
            let temp = tempfile::tempdir().unwrap();
            let mut sink = attempt(temp.path(), 0, 0, 0, &[]).await;
            write(&mut sink, &["a"]).await;
            let first = sink.prepare(CheckpointId(1), SnapshotKind::Checkpoint).await.unwrap();
            sink.commit(&first).await.unwrap();
            write(&mut sink, &["b", "c", "d"]).await;
            let second = sink.prepare(CheckpointId(2), SnapshotKind::Checkpoint).await.unwrap();
            let (restored, committables) = if committing {
                sink.commit(&second[..done]).await.unwrap();
                (2, second)
            } else {
                (1, first)
            };
            kill(sink);
            let mut again = attempt(temp.path(), 0, 1, restored, &committables).await;
            let covered: &[&str] = if committing { &["a", "b", "c", "d"] } else { &["a"] };
            assert_eq!(visible(temp.path()), covered, "{committing} {done}");
            assert_eq!(contents(temp.path()).len(), covered.len(), "nothing is left over: {committing} {done}");
            write(&mut again, &["e"]).await;
            let third = again.prepare(CheckpointId(3), SnapshotKind::Checkpoint).await.unwrap();
            again.commit(&third).await.unwrap();
            assert_eq!(visible(temp.path()), [covered, &["e"]].concat(), "{committing} {done}");
        }
    }
}

#[tokio::test]
async fn a_failed_attempt_keeps_what_it_prepared_and_removes_the_rest() {
    let temp = tempfile::tempdir().unwrap();
    let mut sink = attempt(temp.path(), 0, 0, 0, &[]).await;
    write(&mut sink, &["a"]).await;
    let first = sink.prepare(CheckpointId(1), SnapshotKind::Checkpoint).await.unwrap();
    write(&mut sink, &["b", "c"]).await;
    sink.abort().await;
    drop(sink);
    assert_eq!(contents(temp.path()), named(&[(".part-JOB-3-0-1-0-0.pending", "a\n")]));
    // The checkpoint turned out to be complete.
    attempt(temp.path(), 0, 1, 1, &first).await.finish().await.unwrap();
    assert_eq!(visible(temp.path()), ["a"]);
}

#[tokio::test]
async fn any_subtask_commits_and_nobody_removes_what_another_one_is_to_commit() {
    let temp = tempfile::tempdir().unwrap();
    let mut committables = Vec::new();
    for subtask in 0..3 {
        let mut sink = attempt(temp.path(), subtask, 0, 0, &[]).await;
        write(&mut sink, &[&format!("covered-{subtask}")]).await;
        committables.push(sink.prepare(CheckpointId(1), SnapshotKind::Checkpoint).await.unwrap());
        write(&mut sink, &["lost"]).await;
        sink.prepare(CheckpointId(2), SnapshotKind::Checkpoint).await.unwrap();
        kill(sink);
    }
    // Two subtasks get each other's parts: the first one opens, and cleans up, before the second one commits.
    let first = attempt(temp.path(), 0, 1, 1, &committables[1]).await;
    let second = attempt(temp.path(), 1, 1, 1, &[committables[0].clone(), committables[2].clone()].concat()).await;
    assert_eq!(visible(temp.path()), ["covered-0", "covered-1", "covered-2"]);
    assert_eq!(contents(temp.path()).len(), 3, "nothing is left over");
    drop((first, second));
}

#[tokio::test]
async fn going_back_beyond_a_completed_checkpoint_takes_its_rows_back() {
    let temp = tempfile::tempdir().unwrap();
    let mut sink = attempt(temp.path(), 0, 0, 0, &[]).await;
    write(&mut sink, &["a"]).await;
    let first = sink.prepare(CheckpointId(1), SnapshotKind::Checkpoint).await.unwrap();
    sink.commit(&first).await.unwrap();
    write(&mut sink, &["b"]).await;
    let second = sink.prepare(CheckpointId(2), SnapshotKind::Checkpoint).await.unwrap();
    sink.commit(&second).await.unwrap();
    kill(sink);
    // The files of the second checkpoint were damaged.
    let sink = attempt(temp.path(), 0, 1, 1, &first).await;
    assert_eq!(visible(temp.path()), ["a"]);
    drop(sink);
}

#[tokio::test]
async fn a_zombie_neither_damages_nor_publishes_anything() {
    let temp = tempfile::tempdir().unwrap();
    let mut zombie = attempt(temp.path(), 0, 0, 0, &[]).await;
    write(&mut zombie, &["a"]).await;
    let notified = zombie.prepare(CheckpointId(1), SnapshotKind::Checkpoint).await.unwrap();
    write(&mut zombie, &["b"]).await;
    let not_notified = zombie.prepare(CheckpointId(2), SnapshotKind::Checkpoint).await.unwrap();
    write(&mut zombie, &["c"]).await;

    let mut sink = attempt(temp.path(), 0, 2, 1, &notified).await;
    write(&mut sink, &["b2"]).await;
    let third = sink.prepare(CheckpointId(3), SnapshotKind::Checkpoint).await.unwrap();
    sink.commit(&third).await.unwrap();
    write(&mut sink, &["c2"]).await;
    // The zombie wakes. It was told to commit the first checkpoint, and finds a barrier in its queue.
    zombie.commit(&notified).await.unwrap();
    zombie.prepare(CheckpointId(2), SnapshotKind::Checkpoint).await.unwrap();
    assert!(matches!(zombie.commit(&not_notified).await, Err(ConnectorError::PreparedLost { .. })));
    zombie.abort().await;
    // The intermediate attempt wakes up late and opens its sink.
    drop(attempt(temp.path(), 0, 1, 1, &notified).await);
    let fourth = sink.prepare(CheckpointId(4), SnapshotKind::Checkpoint).await.unwrap();
    sink.commit(&fourth).await.unwrap();
    sink.finish().await.unwrap();
    assert_eq!(visible(temp.path()), ["a", "b2", "c2"]);
}

#[tokio::test]
async fn without_periodic_checkpoints_a_savepoint_publishes_too() {
    let temp = tempfile::tempdir().unwrap();
    let mut sink = open(temp.path(), 0, 0, ROLLING).await.unwrap();
    assert!(!sink.transactional());
    write(&mut sink, &["a"]).await;
    let first = sink.prepare(CheckpointId(1), SnapshotKind::Checkpoint).await.unwrap();
    sink.commit(&first).await.unwrap();
    write(&mut sink, &["b"]).await;
    let _aborted = sink.prepare(CheckpointId(2), SnapshotKind::Checkpoint).await.unwrap();
    write(&mut sink, &["c"]).await;
    assert_eq!(visible(temp.path()), ["a"]);
    sink.finish().await.unwrap();
    assert_eq!(visible(temp.path()), ["a", "b", "c"]);
}

#[tokio::test]
async fn committed_parts_may_be_moved_away_and_lost_ones_are_named() {
    let temp = tempfile::tempdir().unwrap();
    let mut sink = attempt(temp.path(), 0, 0, 0, &[]).await;
    write(&mut sink, &["a", "b"]).await;
    let first = sink.prepare(CheckpointId(1), SnapshotKind::Checkpoint).await.unwrap();
    let hidden = contents(temp.path()).remove(0).0.replace("JOB", &"07".repeat(16));
    fs::remove_file(temp.path().join(hidden)).unwrap();
    let error = sink.commit(&first).await.unwrap_err();
    assert!(matches!(error, ConnectorError::PreparedLost { .. }) && error.to_string().contains("-1-0-0"), "{error}");
    kill(sink);

    let lines = Arc::new(Lines::default());
    let restored = Some(RestoredSink { is_fallback: false, checkpoint: CheckpointId(1), committables: first });
    let log = Arc::clone(&lines) as Arc<dyn TaskLog>;
    let context = SinkContext { attempt: 1, checkpointed: true, restored, log, ..context() };
    open_with(temp.path(), "", context).await.unwrap();
    assert_eq!(visible(temp.path()), ["b"]);
    let lines = lines.0.lock().unwrap();
    assert!(lines.len() == 1 && lines[0].contains("-1-0-0"), "{lines:?}");
}

#[tokio::test]
async fn what_is_to_be_committed_reaches_no_other_files() {
    let temp = tempfile::tempdir().unwrap();
    let restore = async |committable: Bytes, policy| {
        let restored =
            Some(RestoredSink { is_fallback: false, checkpoint: CheckpointId(1), committables: vec![committable] });
        open_with(temp.path(), "", SinkContext { policy, checkpointed: true, restored, ..context() }).await.map(drop)
    };
    let forged = |folder: &str, complete: &str| Bytes::from(postcard::to_stdvec(&(0u8, folder, complete)).unwrap());
    let folder = temp.path().canonicalize().unwrap().display().to_string();
    restore(forged(&folder, "never-there"), AccessPolicy::unrestricted()).await.unwrap();
    for bytes in [
        Bytes::new(),
        Bytes::from_static(b"\xff"),
        forged(&folder, ""),
        forged(&folder, "../x"),
        forged(&folder, "/etc/passwd"),
        forged(&folder, ".hidden"),
    ] {
        let error = restore(bytes.clone(), AccessPolicy::unrestricted()).await.unwrap_err();
        assert!(matches!(error, ConnectorError::BadCommittable { .. }), "{bytes:?}: {error}");
    }
    let policy = AccessPolicy { files: FileRoots::only([temp.path()]).unwrap(), ..AccessPolicy::none() };
    let error = restore(forged("/", "x"), policy).await.unwrap_err();
    assert!(matches!(error, ConnectorError::OutsideRoots { .. }), "{error}");
}
