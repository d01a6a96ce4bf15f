//! Writes that get no answer from S3, and arrive after their repetition was committed or deleted.

use millrace_storage::{S3Options, StorageAccess};
use millrace_test_http::{Bucket, Trouble};

use super::*;
use crate::pack::BLOCK_OBJECTS;

/// Opens the stream in a bucket, as a new leader does.
async fn open(bucket: &Bucket, stored: &Stored) -> Arc<Stream> {
    let options = S3Options {
        endpoint: Some(bucket.origin.clone()),
        access_key: Some("id".to_owned()),
        secret_key: Some("key".to_owned()),
        ..S3Options::default()
    };
    let store = StorageAccess::new(options, stored.0.path().to_owned()).create_at("s3://bucket/s").unwrap();
    store.write_once(MARKER, vec!["\n".into()]).await.unwrap();

    let id = StreamId { name: "s".parse().unwrap(), id: 1 };
    let stream = Stream::new(id, Owner::new(Box::new(stored.1.clone())), store);
    stream.load().await.unwrap();
    Arc::new(stream)
}

#[tokio::test]
async fn a_late_write_does_not_bring_a_committed_part_back() {
    let (bucket, stored) = (Bucket::start().await, Stored::new(None));
    let stream = open(&bucket, &stored).await;
    bucket.disturb_once("PUT", "/staged/", Trouble::Stall);
    let part = stream.stage(writer(0, 0), 0, "a\n".into()).await.unwrap();
    stream.commit(vec![part]).await.unwrap();

    // Only the newest object names the parts that it has committed.
    stream.append(None, "b\n".into()).await.unwrap();
    assert_eq!(bucket.apply_stalled(), 1);

    let restored = open(&bucket, &stored).await;
    restored.commit(vec![part]).await.unwrap();
    restored.drop_earlier(writer(0, 1), 1).await.unwrap();
    assert_eq!(read(&restored, 0).await, ["a", "b"]);
    assert!(bucket.objects().keys().all(|key| !key.contains("/staged/")));
}

#[tokio::test]
async fn a_late_write_of_a_packed_object_changes_nothing() {
    let (bucket, stored) = (Bucket::start().await, Stored::new(None));
    let stream = open(&bucket, &stored).await;
    bucket.disturb_once("PUT", "", Trouble::Stall);
    let records: Vec<String> = (0..=BLOCK_OBJECTS).map(|number| number.to_string()).collect();
    for record in records.chunks(1) {
        stream.append(None, lines(record)).await.unwrap();
    }

    stream.merge_next_block().await.unwrap();
    assert_eq!(bucket.apply_stalled(), 1);

    let restored = open(&bucket, &stored).await;
    assert_eq!(read(&restored, 0).await, records);
}
