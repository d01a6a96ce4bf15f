//! Tests that a source finds the changes of a key in the order in which they were written.

use millrace_connector_api::RestoredSink;
use millrace_types::{CheckpointId, SnapshotKind, Timestamp};

use super::checkpointed::{kill, write};
use super::*;
use crate::file_system::sink_order::sorted_as_written;

/// Reads a folder as if a copy had just given all of its files the same modification time.
fn read_copy(folder: &Path) -> String {
    let mut paths: Vec<_> = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.retain(|path| path.file_name().unwrap().to_str().unwrap().starts_with("part"));
    paths.sort();
    let sorted = sorted_as_written(paths, |path| path.as_path(), |_| i128::MAX);
    sorted.iter().map(|path| fs::read_to_string(path).unwrap()).collect()
}

#[tokio::test]
async fn change_events_keep_the_order_of_their_jobs_without_modification_times() {
    let temp = tempfile::tempdir().unwrap();
    let events: Vec<String> = (0..4).map(|price| format!(r#"{{"op":"c","after":{{"price":{price}}}}}"#)).collect();
    let of_older_release = format!("part-{}-3-0-0", "ff".repeat(16));
    fs::write(temp.path().join(of_older_release), format!("{}\n", events[0])).unwrap();

    for number in 1..4u8 {
        // The second attempt has to recognize and replace the file of the first.
        for attempt in 0..2 {
            let (job, submitted_at) = (JobId::from_bytes([9 - number; 16]), Timestamp(number.into()));
            let context =
                SinkContext { job, submitted_at, attempt, subtask: 1 - attempt, parallelism: 2 - attempt, ..context() };
            let mut sink = open_with(temp.path(), "", context).await.unwrap();
            write(&mut sink, &[&events[usize::from(number)]]).await;
            sink.finish().await.unwrap();
        }
    }
    assert_eq!(read_copy(temp.path()), events.join("\n") + "\n");
}

#[tokio::test]
async fn replayed_rows_precede_the_new_rows_of_every_subtask() {
    let temp = tempfile::tempdir().unwrap();
    let first = SinkContext { checkpointed: true, submitted_at: Timestamp(1_700_000_000_000), ..context() };
    let options = r#", "roll-interval": "100000 h", "roll-size": 20"#;
    let mut sink = open_with(temp.path(), options, SinkContext { subtask: 1, ..first.clone() }).await.unwrap();
    write(&mut sink, &["old"]).await;
    let journal = sink.prepare(CheckpointId(1), SnapshotKind::Checkpoint).await.unwrap();
    kill(sink);

    // The rescale moves the key from subtask 1 to subtask 0.
    let mut sinks = Vec::new();
    for (subtask, committables) in [(0, Vec::new()), (1, journal)] {
        let restored = Some(RestoredSink { is_fallback: false, checkpoint: CheckpointId(1), committables });
        let context = SinkContext { subtask, parallelism: 3, attempt: 1, restored, ..first.clone() };
        sinks.push(open_with(temp.path(), options, context).await.unwrap());
    }
    write(&mut sinks[0], &["new, and enough to fill a file"]).await;

    for (checkpoint, expected) in [(2, "old\n"), (3, "old\nnew, and enough to fill a file\n")] {
        for sink in &mut sinks {
            let prepared = sink.prepare(CheckpointId(checkpoint), SnapshotKind::Checkpoint).await.unwrap();
            sink.commit(&prepared).await.unwrap();
        }
        assert_eq!(read_copy(temp.path()), expected);
    }
}
