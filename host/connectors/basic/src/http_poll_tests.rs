//! Requests to a server in this process.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::sync::{Arc, Mutex};

use millrace_connector_api::TaskLog;
use millrace_test_http::{Server, response};

use super::*;

/// The lines of a task's log.
#[derive(Default)]
struct Lines(Mutex<Vec<String>>);

impl TaskLog for Lines {
    fn line(&self, text: &str) {
        self.0.lock().unwrap().push(text.to_owned());
    }
}

#[tokio::test]
async fn each_new_document_is_a_record() {
    let ok = "200 OK";
    let answers = [(ok, "[1]"), (ok, "[1]"), ("503 Service Unavailable", ""), (ok, "["), (ok, "[2]")];
    let server = Server::answering(answers.map(|(status, body)| response(status, body))).await;
    let headers = r#""headers": {"Authorization": "Bearer ${secret:token}"}"#;
    let options = format!(r#"{{"url": "{}/x", "interval": "1 ms", "json": true, {headers}}}"#, server.origin);
    let source = || Box::new(Options::parse(&options).unwrap());
    let log = Arc::new(Lines::default());
    let policy = server.policy();
    assert!(source().probe(&policy).await.unwrap_err().to_string().contains("no secret \"token\""));
    server.set_secret("token", "sesame");
    source().check(&policy).await.unwrap();
    assert!(source().check(&AccessPolicy::none()).await.is_err());
    let mut reader = source().reader(SourceContext::alone(policy, log.clone())).unwrap();
    let mut offset = Vec::new();
    let mut found = Vec::new();
    while found.len() < 2 {
        let mut out = BatchBuilder::new(reader.flags());
        offset = reader.poll(SPLIT, &offset, &mut out, 1).await.unwrap().offset;
        found.extend(out.finish_view().rows().map(|row| row.payload.to_vec()));
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    assert_eq!(found, [b"[1]", b"[2]"]);
    assert!(server.requests()[0].contains("authorization: Bearer sesame\r\n"));
    let lines = log.0.lock().unwrap();
    assert!(lines[0].contains("503") && lines[1].contains("not JSON"), "{lines:?}");
}

#[test]
fn what_is_wrong_with_the_options_is_named() {
    for (more, named) in [(r#", "interval": 0"#, "\"interval\""), (r#", "body-max": "1 GB""#, "\"body-max\"")] {
        let error = Options::parse(&format!(r#"{{"url": "http://a" {more}}}"#)).unwrap_err().to_string();
        assert!(error.contains(named), "{error}");
    }
}
