//! Tests the requests to a bucket that is silent, slow or failing.

use std::time::Duration;

use bytes::Bytes;
use millrace_http::s3::{Keys, sign};
use millrace_storage::{CheckpointStore, S3Options, StorageAccess, StorageLocation, StorageProbe};
use millrace_test_http::{Bucket, Trouble};
use object_store::aws::{AwsAuthorizer, AwsCredential};
use object_store::client::HttpRequestBody;

/// Its content resembles an error.
const SMALL: &[u8] = b"<Error><Code>InternalError</Code></Error>";

/// The methods and URLs of the requests in `write_read_list_and_delete`.
const REQUESTS: [(&str, &str); 4] = [("PUT", "/file"), ("GET", "/file"), ("GET", "list-type"), ("POST", "delete")];

async fn start() -> (Bucket, StorageAccess, CheckpointStore) {
    let bucket = Bucket::start().await;
    let options = S3Options {
        endpoint: Some(bucket.origin.clone()),
        access_key: Some("id\n".to_owned()),
        secret_key: Some("key".to_owned()),
        ..S3Options::default()
    };
    let access = StorageAccess::new(options, std::env::temp_dir());
    let store = access.create_at("s3://bucket/job").unwrap();
    (bucket, access, store)
}

async fn write_read_list_and_delete(store: &CheckpointStore, content: Bytes) {
    let written = store.write("file", [content.clone()]).await.unwrap();
    assert!(store.read_blob(&written).await.unwrap() == content);
    assert_eq!(store.list(None).await.unwrap().len(), 1);

    store.delete(["file"]).await.unwrap();
    assert!(store.list(None).await.unwrap().is_empty());
}

/// Disturbs one request, and checks that it is sent again. Returns whether that used a new connection.
async fn survive(method: &'static str, in_url: &'static str, trouble: Trouble, content: Bytes) -> bool {
    let (bucket, _, store) = start().await;
    // This leaves idle connections.
    futures::future::try_join_all((0..3).map(|_| store.read_start("other", 1))).await.unwrap();

    bucket.disturb_once(method, in_url, trouble.clone());
    write_read_list_and_delete(&store, content).await;

    let requests = bucket.requests();
    let disturbed = requests.iter().position(|request| request.is(method, in_url)).unwrap();
    let (earlier, repeated) = (&requests[..=disturbed], &requests[disturbed + 1]);
    assert!(repeated.is(method, in_url), "{method} {in_url}, {trouble:?}: {}", repeated.head);
    earlier.iter().all(|request| request.connection != repeated.connection)
}

#[tokio::test]
async fn a_silent_request_is_repeated_on_a_new_connection() {
    let mut cases = Vec::new();
    for (method, in_url) in REQUESTS {
        for trouble in [Trouble::Stall, Trouble::StallInBody] {
            cases.push(survive(method, in_url, trouble, Bytes::from_static(SMALL)));
        }
    }
    assert_eq!(futures::future::join_all(cases).await, [true; 8]);
}

#[tokio::test]
async fn transient_errors_are_retried() {
    let troubles = [
        Trouble::Close,
        Trouble::error(400, "RequestTimeout"),
        Trouble::error(400, "ExpiredToken"),
        Trouble::error(403, "RequestTimeTooSkewed"),
        Trouble::error(409, "OperationAborted"),
        Trouble::error(500, "InternalError"),
    ];
    let mut cases = Vec::new();
    for (method, in_url) in REQUESTS {
        for trouble in &troubles {
            cases.push(survive(method, in_url, trouble.clone(), Bytes::from_static(SMALL)));
        }
    }

    let failed_key = "<DeleteResult><Error><Key>job/file</Key><Code>ServiceUnavailable</Code></Error></DeleteResult>";
    let failed_key = Trouble::Answer("200 OK".to_owned(), failed_key.to_owned());
    cases.push(survive("POST", "delete", failed_key, Bytes::from_static(SMALL)));
    futures::future::join_all(cases).await;
}

#[tokio::test]
async fn the_steps_of_a_large_upload_are_retried() {
    let large = Bytes::from(vec![7; 9 * 1024 * 1024]);
    for (method, in_url, trouble) in [
        ("PUT", "partNumber", Trouble::error(400, "RequestTimeout")),
        ("POST", "uploadId", Trouble::Answer("200 OK".to_owned(), "<?xml version=\"1.0\"?>  ".to_owned())),
    ] {
        survive(method, in_url, trouble, large.clone()).await;
    }
}

#[tokio::test]
async fn a_large_download_that_stalls_is_resumed() {
    survive("GET", "/file", Trouble::StallInBody, Bytes::from(vec![7; 1_100_000])).await;
}

#[tokio::test]
async fn a_response_may_be_slow_while_it_makes_progress() {
    let (bucket, _, store) = start().await;
    let written = store.write("file", [Bytes::from(vec![7; 10_000])]).await.unwrap();

    bucket.disturb(|_| Some(Trouble::Trickle));
    assert_eq!(store.read_blob(&written).await.unwrap().len(), 10_000);
}

#[tokio::test]
async fn a_lasting_error_is_not_retried() {
    let (bucket, _, store) = start().await;
    bucket.disturb(|_| Some(Trouble::error(403, "AccessDenied")));

    assert!(store.read_start("file", 1).await.is_err());
    assert_eq!(bucket.requests().len(), 1);
}

#[tokio::test]
async fn a_wrong_clock_is_corrected_by_the_servers_time() {
    let (bucket, _, store) = start().await;
    bucket.disturb(|request| {
        let refusal = Trouble::Answer("403 Forbidden\r\ndate: Sat, 01 Jan 2000 00:00:00 GMT".to_owned(), String::new());
        (!request.header("x-amz-date").unwrap().starts_with("20000101T00")).then_some(refusal)
    });

    write_read_list_and_delete(&store, Bytes::from_static(SMALL)).await;
}

#[tokio::test]
async fn only_slow_down_and_429_count_as_throttling() {
    for (status, code, expected) in [(503, "SlowDown", true), (429, "", true), (503, "ServiceUnavailable", false)] {
        let (bucket, access, store) = start().await;
        bucket.disturb_once("GET", "", Trouble::error(status, code));
        store.read_start("file", 1).await.unwrap();

        assert_eq!(access.was_throttled_within(Duration::MAX), expected, "{status} {code}");
    }
}

#[tokio::test]
async fn an_abandoned_write_to_the_ledger_cannot_replace_a_later_one() {
    let (bucket, access, store) = start().await;
    let blobs = access.blobs(store.location()).unwrap();
    bucket.disturb_once("PUT", "", Trouble::Stall);

    let mut names = ["a", "b"].into_iter();
    blobs.replace_in_ledger(|| names.next().unwrap().to_owned(), "old".into()).await.unwrap();
    blobs.replace_in_ledger(|| "b".to_owned(), "new".into()).await.unwrap();

    assert_eq!(bucket.apply_stalled(), 1);
    assert_eq!(blobs.read_ledger("b").await.unwrap().unwrap(), "new");
}

#[test]
fn signatures_equal_those_of_object_store() {
    for (url, token) in [
        ("https://bucket.s3.eu-west-1.amazonaws.com/a%20b/%C3%A4%2B//c~", None),
        ("https://s3.example:443/bucket?prefix=a+b%2Fc%2A&list-type=2&continuation-token=x%3D", Some("a+b/c=")),
        ("http://[::1]:9000/bucket/key?uploads", Some("token")),
    ] {
        let builder = || http::Request::put(url).header("if-match", " \"a  b\" ").header("content-length", 4);
        let token = token.map(str::to_owned);
        let credential = AwsCredential { key_id: "id".into(), secret_key: "key".into(), token: token.clone() };
        let mut expected = builder().body(HttpRequestBody::from("body".to_owned())).unwrap();
        AwsAuthorizer::new(&credential, "s3", "eu-west-1").try_authorize(&mut expected, None).unwrap();

        let keys = Keys { id: "id".into(), secret: "key".into(), token };
        let mut request = builder().body(vec![Bytes::from("bo"), Bytes::from("dy")]).unwrap();
        sign(&mut request, &keys, "eu-west-1", expected.headers()["x-amz-date"].to_str().unwrap()).unwrap();
        assert_eq!(request.headers(), expected.headers(), "{url}");
    }
}

#[tokio::test]
async fn a_probe_fails_on_errors_and_denied_writes_but_not_on_throttling() {
    let bucket = Bucket::start().await;
    let (access_key, secret_key) = (Some("id".to_owned()), Some("key".to_owned()));
    let options = S3Options { endpoint: Some(bucket.origin.clone()), access_key, secret_key, ..S3Options::default() };
    let probe = StorageProbe::new(&StorageAccess::new(options, std::env::temp_dir()));
    let location = StorageLocation::parse("s3://bucket/cluster").unwrap();
    let note = location.join("note");

    for _ in 0..2 {
        assert_eq!((probe.probe(&location).await, probe.probe_writing(&note).await), (Ok(None), Ok(())));
    }

    bucket.disturb(|request| (!request.is("GET", "list-type")).then(|| Trouble::error(403, "AccessDenied")));
    assert_eq!(probe.probe(&location).await, Ok(None), "only missing objects may be denied");
    assert!(probe.probe_writing(&note).await.unwrap_err().contains("cannot be written"));

    for (status, code) in [(403, "InvalidAccessKeyId"), (404, "NoSuchBucket")] {
        bucket.disturb(move |_| Some(Trouble::error(status, code)));
        assert!(probe.probe(&location).await.is_err(), "{code}");
    }

    bucket.disturb(|_| Some(Trouble::error(503, "SlowDown")));
    assert_eq!(probe.probe(&location).await, Ok(None));
}
