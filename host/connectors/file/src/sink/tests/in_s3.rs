//! The file sink with a bucket that is silent or fails.

use bytes::Bytes;
use millrace_connector_api::RestoredSink;
use millrace_test_http::{Bucket, Trouble};
use millrace_types::{CheckpointId, SnapshotKind};

use super::*;

/// Starts the first attempt, or one that resumes from checkpoint 1.
async fn attempt(bucket: &Bucket, committables: Option<Vec<Bytes>>) -> FileSink {
    let checkpoint = CheckpointId(1);
    let restored = committables.map(|committables| RestoredSink { is_fallback: false, checkpoint, committables });
    let context = SinkContext { attempt: restored.is_some().into(), checkpointed: true, restored, ..context() };
    let options = format!(r#", "roll-size": 1, "s3": {{"endpoint": "{}"}}"#, bucket.origin);
    open_with(Path::new("s3://bucket/out"), &options, context).await.unwrap()
}

/// Disturbs one request. A stalled one arrives between the commit and a restore.
async fn commit_and_restore(method: &'static str, in_url: &'static str, trouble: Trouble) {
    let bucket = Bucket::start().await;
    bucket.disturb_once(method, in_url, trouble.clone());

    let mut sink = attempt(&bucket, None).await;
    sink.write(&batch(&["a"])).await.unwrap();
    let committables = sink.prepare(CheckpointId(1), SnapshotKind::Checkpoint).await.unwrap();
    sink.commit(&committables).await.unwrap();
    let repeats = bucket.requests().iter().filter(|request| request.is(method, in_url)).count();
    assert!(repeats >= 2, "{method} {in_url}, {trouble:?}");

    bucket.apply_stalled();
    attempt(&bucket, Some(committables)).await;
    assert_eq!(Vec::from_iter(bucket.objects().into_values()), [b"a\n"], "{method} {in_url}, {trouble:?}");
}

#[tokio::test]
async fn each_request_is_repeated_and_may_arrive_after_the_commit() {
    let requests = [
        ("POST", "uploads"),
        ("PUT", "partNumber"),
        ("PUT", ".upload"),
        ("GET", "list-type"),
        ("POST", "uploadId"),
        ("HEAD", ""),
        ("DELETE", ".upload"),
    ];
    let troubles =
        [Trouble::Stall, Trouble::Close, Trouble::error(400, "ExpiredToken"), Trouble::error(503, "SlowDown")];

    let mut cases = tokio::task::JoinSet::new();
    for (method, in_url) in requests {
        for trouble in &troubles {
            cases.spawn(commit_and_restore(method, in_url, trouble.clone()));
        }
    }
    cases.join_all().await;
}
