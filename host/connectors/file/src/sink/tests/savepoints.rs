//! Tests that output prepared for a savepoint survives, whatever happens to the job that took the savepoint.

use bytes::Bytes;
use millrace_connector_api::RestoredSink;
use millrace_types::{CheckpointId, SnapshotKind};

use super::checkpointed::{ROLLING, attempt, kill, visible, write};
use super::*;

const SAVEPOINT: SnapshotKind = SnapshotKind::Savepoint { stop: false };

/// Starts a subtask of a job that resumes from a checkpoint or savepoint.
async fn restored(
    folder: &Path,
    (job, attempt): (u8, u32),
    (subtask, parallelism): (u32, u32),
    checkpoint: u64,
    committables: &[Bytes],
) -> FileSink {
    let share = committables.iter().skip(subtask as usize).step_by(parallelism as usize).cloned().collect();
    let restored = Some(RestoredSink { is_fallback: false, checkpoint: CheckpointId(checkpoint), committables: share });
    let job = JobId::from_bytes([job; 16]);
    let context = SinkContext { job, subtask, parallelism, attempt, checkpointed: true, restored, ..context() };
    open_with(folder, ROLLING, context).await.unwrap()
}

/// Starts another job from the savepoint, and ends it at once.
async fn begin_with(folder: &Path, job: u8, savepoint: &[Bytes]) {
    for subtask in 0..2 {
        restored(folder, (job, 0), (subtask, 2), 3, savepoint).await.abort().await;
    }
}

/// Two subtasks publish `a` with checkpoint 1. They prepare `b` for an aborted checkpoint, and `c` for savepoint 3.
async fn savepoint(folder: &Path) -> (Vec<FileSink>, Vec<Bytes>) {
    let mut sinks = Vec::new();
    let mut savepoint = Vec::new();
    for subtask in 0..2 {
        let mut sink = attempt(folder, subtask, 0, 0, &[]).await;
        write(&mut sink, &[&format!("a{subtask}")]).await;
        let first = sink.prepare(CheckpointId(1), SnapshotKind::Checkpoint).await.unwrap();
        sink.commit(&first).await.unwrap();
        write(&mut sink, &[&format!("b{subtask}")]).await;
        sink.prepare(CheckpointId(2), SnapshotKind::Checkpoint).await.unwrap();
        write(&mut sink, &[&format!("c{subtask}")]).await;
        savepoint.extend(sink.prepare(CheckpointId(3), SAVEPOINT).await.unwrap());
        sinks.push(sink);
    }
    assert_eq!(visible(folder), ["a0", "a1"]);
    (sinks, savepoint)
}

const ALL: [&str; 6] = ["a0", "a1", "b0", "b1", "c0", "c1"];

#[tokio::test]
async fn its_rows_outlive_restarts_rescaling_and_cancellation_of_the_job() {
    for parallelism in 1..=3 {
        let temp = tempfile::tempdir().unwrap();
        let (sinks, savepoint) = savepoint(temp.path()).await;
        sinks.into_iter().for_each(kill);
        // The job goes back to checkpoint 1, starts to write the same rows again, and is cancelled.
        for subtask in 0..parallelism {
            let mut sink = restored(temp.path(), (7, 1), (subtask, parallelism), 1, &[]).await;
            write(&mut sink, &["again"]).await;
            sink.abort().await;
        }
        assert_eq!(visible(temp.path()), ["a0", "a1"]);
        // However often the savepoint is restored, its rows appear once.
        for job in [8, 9] {
            begin_with(temp.path(), job, &savepoint).await;
            assert_eq!(visible(temp.path()), ALL, "parallelism {parallelism}, job {job}");
        }
        // The rows no longer belong to the first job, even if it still runs.
        restored(temp.path(), (7, 2), (0, 1), 1, &[]).await.abort().await;
        assert_eq!(visible(temp.path()), ALL);
    }
}

#[tokio::test]
async fn the_job_itself_publishes_its_rows_once() {
    let temp = tempfile::tempdir().unwrap();
    let (mut sinks, savepoint) = savepoint(temp.path()).await;
    let mut fourth = Vec::new();
    for sink in &mut sinks {
        let prepared = sink.prepare(CheckpointId(4), SnapshotKind::Checkpoint).await.unwrap();
        sink.commit(&prepared).await.unwrap();
        fourth.push(prepared);
    }
    assert_eq!(visible(temp.path()), ALL);
    begin_with(temp.path(), 8, &savepoint).await;
    assert_eq!(visible(temp.path()), ALL);
    // Checkpoint 4 cannot be read: the job goes back to a point before the savepoint, and writes the rows again.
    for subtask in 0..2 {
        let mut sink = restored(temp.path(), (7, 1), (subtask, 2), 1, &[]).await;
        write(&mut sink, &[&format!("b{subtask}"), &format!("c{subtask}")]).await;
        let fifth = sink.prepare(CheckpointId(5), SnapshotKind::Checkpoint).await.unwrap();
        sink.commit(&fifth).await.unwrap();
    }
    // The earlier attempts were only suspended, and now execute their late commits.
    for (sink, fourth) in sinks.iter_mut().zip(&fourth) {
        sink.commit(fourth).await.unwrap();
    }
    assert_eq!(visible(temp.path()), ALL);
}

#[tokio::test]
async fn savepoints_of_the_released_format_are_kept_too() {
    let temp = tempfile::tempdir().unwrap();
    // In the released format, every prepared part had a name of this form.
    let complete = format!("part-{}-3-0-2-0-0", "07".repeat(16));
    fs::write(temp.path().join(format!(".{complete}.prepared")), "row\n").unwrap();
    let folder = temp.path().canonicalize().unwrap().display().to_string();
    let committable = Bytes::from(postcard::to_stdvec(&(0u8, folder, complete)).unwrap());
    attempt(temp.path(), 0, 1, 1, &[]).await.abort().await;
    assert_eq!(visible(temp.path()), [""; 0]);
    begin_with(temp.path(), 8, &[committable]).await;
    assert_eq!(visible(temp.path()), ["row"]);
}

#[tokio::test]
async fn a_job_with_another_output_publishes_the_rows_only_if_the_original_job_has_ended() {
    let (temp, trial) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (_sinks, savepoint) = savepoint(temp.path()).await;

    let restored = RestoredSink { is_fallback: false, checkpoint: CheckpointId(3), committables: savepoint.clone() };
    let (job, other_jobs) = (JobId::from_bytes([8; 16]), vec![context().job]);
    open_with(trial.path(), "", SinkContext { job, other_jobs, restored: Some(restored), ..context() }).await.unwrap();
    assert_eq!(visible(temp.path()), ["a0", "a1"]);

    begin_with(trial.path(), 9, &savepoint).await;
    assert_eq!(visible(temp.path()), ALL);
}
