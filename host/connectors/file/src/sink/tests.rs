//! The file sink: its parts with and without checkpoints.
#![allow(clippy::unwrap_used, reason = "tests")]

mod checkpointed;
mod in_s3;
mod order;
mod savepoints;

use std::fs;
use std::path::Path;
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use millrace_connector_api::{AccessPolicy, CollectSender, ConnectorError, Sink, SinkContext, TaskLog};
use millrace_types::{CrashPoints, JobId, NodeId};
use millrace_wire::{BatchBuilder, BatchFlags, BatchView};

use crate::file_sink::parse;

type FileSink = Box<dyn Sink>;

/// Stores what a sink logs.
#[derive(Default)]
struct Lines(Mutex<Vec<String>>);

impl TaskLog for Lines {
    fn line(&self, text: &str) {
        self.0.lock().unwrap().push(text.to_owned());
    }
}

#[async_trait]
impl CollectSender for Lines {
    async fn send(&self, _rows: Vec<Vec<u8>>) -> Result<(), ConnectorError> {
        Ok(())
    }
}

/// Returns the context of subtask 0 of 2 in its first attempt, without checkpoints.
fn context() -> SinkContext {
    let lines = Arc::new(Lines::default());
    SinkContext {
        job: JobId::from_bytes([7; 16]),
        node: NodeId(3),
        takes_json: false,
        subtask: 0,
        parallelism: 2,
        attempt: 0,
        checkpointed: false,
        restored: None,
        lineage: None,
        submitted_at: millrace_types::Timestamp(0),
        other_jobs: Vec::new(),
        policy: AccessPolicy::unrestricted(),
        crash_points: CrashPoints::default(),
        log: Arc::clone(&lines) as Arc<dyn TaskLog>,
        collect: lines,
    }
}

async fn open_with(folder: &Path, more: &str, context: SinkContext) -> Result<FileSink, ConnectorError> {
    let options = format!(r#"{{"path": "{}"{more}}}"#, folder.display());
    parse(&options)?.open(context).await
}

async fn open(folder: &Path, subtask: u32, attempt: u32, more: &str) -> Result<FileSink, ConnectorError> {
    open_with(folder, more, SinkContext { subtask, attempt, ..context() }).await
}

fn batch(rows: &[&str]) -> BatchView {
    let mut builder = BatchBuilder::new(BatchFlags::default());
    for row in rows {
        builder.push(None, None, row.as_bytes());
    }
    builder.finish_view()
}

/// Returns the names in a folder, without the job's id, and the contents of the files.
fn contents(folder: &Path) -> Vec<(String, String)> {
    let mut found: Vec<_> = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .map(|path| {
            let name = path.file_name().unwrap().to_str().unwrap().replace(&"07".repeat(16), "JOB");
            (name, fs::read_to_string(path).unwrap())
        })
        .collect();
    found.sort();
    found
}

fn named(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
    pairs.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect()
}

#[tokio::test]
async fn parts_are_visible_when_the_sink_finishes_and_not_before() {
    let temp = tempfile::tempdir().unwrap();
    let folder = temp.path().join("new/out");
    let mut sink = open(&folder, 0, 4, r#", "suffix": ".txt", "roll-size": 1"#).await.unwrap();
    sink.write(&batch(&["a"])).await.unwrap();
    sink.write(&batch(&[])).await.unwrap();
    sink.write(&batch(&["c"])).await.unwrap();
    let hidden = [(".part-JOB-3-0-1-4-0.txt.pending", "a\n"), (".part-JOB-3-0-1-4-1.txt.pending", "c\n")];
    assert_eq!(contents(&folder), named(&hidden));
    sink.finish().await.unwrap();
    drop(sink);
    assert_eq!(contents(&folder), named(&[("part-JOB-3-0-0.txt", "a\n"), ("part-JOB-3-0-1.txt", "c\n")]));
}

#[tokio::test]
async fn each_part_begins_with_the_header() {
    let temp = tempfile::tempdir().unwrap();
    let mut sink = open(temp.path(), 0, 0, r#", "roll-size": 1, "header": "word,count""#).await.unwrap();
    sink.write(&batch(&["a,1"])).await.unwrap();
    sink.write(&batch(&["b,2"])).await.unwrap();
    sink.finish().await.unwrap();
    let expected = [("part-JOB-3-0-0", "word,count\na,1\n"), ("part-JOB-3-0-1", "word,count\nb,2\n")];
    assert_eq!(contents(temp.path()), named(&expected));
}

#[tokio::test]
async fn no_rows_make_no_file() {
    let temp = tempfile::tempdir().unwrap();
    let mut sink = open(temp.path(), 0, 0, "").await.unwrap();
    sink.finish().await.unwrap();
    assert_eq!(contents(temp.path()), []);
}

#[tokio::test]
async fn an_aborted_or_dropped_sink_leaves_nothing() {
    let temp = tempfile::tempdir().unwrap();
    for abort in [true, false] {
        let mut sink = open(temp.path(), 0, 0, r#", "roll-size": 1"#).await.unwrap();
        sink.write(&batch(&["a"])).await.unwrap();
        sink.write(&batch(&["b"])).await.unwrap();
        assert_eq!(contents(temp.path()).len(), 2);
        if abort {
            sink.abort().await;
        }
        drop(sink);
        assert_eq!(contents(temp.path()), []);
    }
}

#[tokio::test]
async fn an_attempt_replaces_what_earlier_ones_left() {
    let temp = tempfile::tempdir().unwrap();
    fs::write(temp.path().join("part-other"), "mine").unwrap();
    for subtask in [0, 1, 4] {
        let mut sink = open(temp.path(), subtask, 0, r#", "roll-size": 1"#).await.unwrap();
        sink.write(&batch(&["first"])).await.unwrap();
        sink.write(&batch(&["attempt"])).await.unwrap();
        sink.finish().await.unwrap();
    }
    let mut zombie = open(temp.path(), 0, 1, checkpointed::ROLLING).await.unwrap();
    zombie.write(&batch(&["zombie"])).await.unwrap();

    let mut sink = open(temp.path(), 0, 2, "").await.unwrap();
    sink.write(&batch(&["again"])).await.unwrap();
    sink.finish().await.unwrap();
    // The earlier attempt's part is gone: it can no longer publish anything.
    let _any_outcome = zombie.finish().await;
    zombie.abort().await;
    assert_eq!(
        contents(temp.path()),
        named(&[
            ("part-JOB-3-0-0", "again\n"),
            ("part-JOB-3-1-0", "first\n"),
            ("part-JOB-3-1-1", "attempt\n"),
            ("part-other", "mine")
        ])
    );
}

#[tokio::test]
async fn a_wrong_path_is_named() {
    let temp = tempfile::tempdir().unwrap();
    let file = temp.path().join("file");
    fs::write(&file, "").unwrap();
    let plan = parse(&format!(r#"{{"path": "{}"}}"#, file.display())).unwrap();
    assert!(matches!(plan.check(&AccessPolicy::unrestricted()).await, Err(ConnectorError::Path { .. })));
    let error = open(&file, 0, 0, "").await.err().unwrap();
    assert!(error.to_string().contains(&file.display().to_string()), "{error}");
}
