//! Tests the keys of an IAM role, against a local stand-in for their source.

use std::time::Duration;

use millrace_http::s3::{KeySource, Role};
use millrace_test_http::{Bucket, Trouble};

/// The pause between two looks at a condition.
const POLL: Duration = Duration::from_millis(20);

/// Lets a server hand out keys that are valid for four minutes, so that their renewal is due at once.
fn issue(source: &Bucket, id: &'static str) {
    source.disturb(move |request| {
        let keys = serde_json::json!({
            "AccessKeyId": id, "SecretAccessKey": "key", "Token": "token", "Expiration": "2000-01-01T00:04:00Z"
        });
        let has_token = request.header("authorization") == Some("pod")
            || request.header("x-aws-ec2-metadata-token") == Some("session");

        let body = if request.is("PUT", "/latest/api/token") {
            "session".to_owned()
        } else if !has_token {
            return Some(Trouble::error(401, ""));
        } else if request.is("GET", "/security-credentials/jobs") || request.is("GET", "/pod") {
            keys.to_string()
        } else {
            "jobs\n".to_owned()
        };
        Some(Trouble::Answer("200 OK\r\ndate: Sat, 01 Jan 2000 00:00:00 GMT".to_owned(), body))
    });
}

fn container(source: &Bucket, token: &tempfile::NamedTempFile) -> KeySource {
    let token_file = Some(token.path().display().to_string());
    KeySource::Container { url: format!("{}/pod", source.origin), token_file }
}

async fn outlast(trouble: Trouble, is_container: bool) {
    let source = Bucket::start().await;
    let token = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&token, "pod\r\n").unwrap();
    let instance = KeySource::Instance { endpoint: source.origin.clone(), allows_version_1: false };
    let role = Role::new(if is_container { container(&source, &token) } else { instance }, Duration::ZERO).unwrap();
    issue(&source, "old");
    assert_eq!(role.keys().await.unwrap().id, "old");

    source.disturb(move |_| Some(trouble.clone()));
    let answered = source.requests().len();
    while source.requests().len() < answered + 2 {
        assert_eq!(role.keys().await.unwrap().id, "old");
        tokio::time::sleep(POLL).await;
    }

    issue(&source, "new");
    while role.keys().await.unwrap().id != "new" {
        tokio::time::sleep(POLL).await;
    }
}

#[tokio::test]
async fn valid_keys_are_used_while_their_renewal_fails() {
    let troubles = [Trouble::error(500, ""), Trouble::error(403, ""), Trouble::error(200, ""), Trouble::Close];
    let cases = troubles.iter().flat_map(|trouble| [true, false].map(|it| outlast(trouble.clone(), it)));
    futures::future::join_all(cases).await;
}

#[tokio::test]
async fn a_token_with_a_line_break_inside_is_an_error_that_does_not_show_it() {
    let source = Bucket::start().await;
    let token = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&token, "first\nsecond").unwrap();

    let error = Role::new(container(&source, &token), Duration::ZERO).unwrap().keys().await.unwrap_err();
    assert!(error.contains("token is invalid") && !error.contains("second"), "{error}");
}
