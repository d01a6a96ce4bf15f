//! Requests to a server in this process.
#![allow(clippy::unwrap_used, reason = "tests")]

use millrace_test_http::{Server, response};

use super::*;

/// Looks up one record.
async fn lookup(server: &Server, options: &str, payload: &str) -> Result<String, ConnectorError> {
    let plan = HttpLookupPlan::parse(&options.replace("ORIGIN", &server.origin)).unwrap();
    let operator = Box::new(plan).open(&server.policy())?;
    let row = AsyncRow { timestamp: None, payload: Bytes::copy_from_slice(payload.as_bytes()) };
    let records = operator.function.invoke(row).await?;
    assert_eq!(records.len(), 1);
    Ok(String::from_utf8(records[0].to_vec()).unwrap())
}

#[tokio::test]
async fn a_record_is_answered_with_itself_the_status_and_the_body() {
    let server =
        Server::answering([response("200 OK", "two\n"), response("404 Not Found", ""), response("200 OK", "\"7\"")])
            .await;
    let row = lookup(&server, r#"{"url": "ORIGIN/n/{}"}"#, "a b").await.unwrap();
    assert_eq!(row, r#"{"input":"a b","status":200,"body":"two\n"}"#);
    let row = lookup(&server, r#"{"url": "ORIGIN/?id={id}", "format": "json"}"#, r#"{"id":7}"#).await.unwrap();
    assert_eq!(row, r#"{"input":{"id":7},"status":404,"body":""}"#);
    let row = lookup(&server, r#"{"url": "ORIGIN/", "format": "json", "method": "POST"}"#, "[1]").await.unwrap();
    assert_eq!(row, r#"{"input":[1],"status":200,"body":"\"7\""}"#);
    let requests = server.requests();
    assert!(requests[0].starts_with("GET /n/a%20b HTTP/1.1\r\n"), "{}", requests[0]);
    assert!(requests[1].starts_with("GET /?id=7 HTTP/1.1\r\n"), "{}", requests[1]);
    assert!(requests[2].starts_with("POST / HTTP/1.1\r\n") && requests[2].ends_with("\r\n\r\n[1]"), "{}", requests[2]);
    assert!(requests[2].to_lowercase().contains("content-type: application/json"), "{}", requests[2]);
}

#[tokio::test]
async fn a_get_is_made_again_while_the_service_is_not_there() {
    let away = || response("503 Service Unavailable", "later");
    let server = Server::answering([away(), String::new(), response("200 OK", "now")]).await;
    let row = lookup(&server, r#"{"url": "ORIGIN"}"#, "x").await.unwrap();
    assert_eq!(row, r#"{"input":"x","status":200,"body":"now"}"#);
    assert_eq!(server.requests().len(), 3);

    let server = Server::answering([away(), away()]).await;
    let row = lookup(&server, r#"{"url": "ORIGIN", "retries": 1}"#, "x").await.unwrap();
    assert_eq!(row, r#"{"input":"x","status":503,"body":"later"}"#, "the last answer counts");

    let server = Server::answering([String::new(), response("200 OK", "")]).await;
    let error = lookup(&server, r#"{"url": "ORIGIN/p", "method": "POST"}"#, "x").await.unwrap_err();
    assert!(error.to_string().contains(&format!("{}/p", server.origin)), "{error}");
    assert_eq!(server.requests().len(), 1, "a POST may have had its effect");
}

#[tokio::test]
async fn no_redirection_is_followed_and_no_answer_is_longer_than_allowed() {
    let moved = "HTTP/1.1 302 Found\r\nlocation: http://127.0.0.1:1/\r\ncontent-length: 0\r\n\r\n".to_owned();
    let server = Server::answering([moved, response("200 OK", &"x".repeat(11))]).await;
    let row = lookup(&server, r#"{"url": "ORIGIN"}"#, "x").await.unwrap();
    assert_eq!(row, r#"{"input":"x","status":302,"body":""}"#);
    let error = lookup(&server, r#"{"url": "ORIGIN", "body-max": 10}"#, "x").await.unwrap_err();
    assert!(error.to_string().contains("more than 10 bytes"), "{error}");
}

#[tokio::test]
async fn compressed_answers_are_decompressed_within_the_limit() {
    use std::io::Read;

    use flate2::Compression;
    use flate2::bufread::{DeflateEncoder, GzEncoder, ZlibEncoder};

    let text = "an answer ".repeat(100);
    fn all(mut encoder: impl Read) -> Vec<u8> {
        let mut bytes = Vec::new();
        encoder.read_to_end(&mut bytes).unwrap();
        bytes
    }
    let gzip = |text: &[u8]| all(GzEncoder::new(text, Compression::fast()));
    let zlib = all(ZlibEncoder::new(text.as_bytes(), Compression::fast()));
    let deflate = all(DeflateEncoder::new(text.as_bytes(), Compression::fast()));
    let gzipped = gzip(text.as_bytes());
    let answers = [
        ("gzip", gzipped.clone()),
        ("X-GZip", gzipped.clone()),
        ("deflate", zlib),
        ("deflate", deflate),
        ("gzip, gzip", gzip(&gzipped)),
        ("identity", text.clone().into_bytes()),
        ("gzip", gzipped[..gzipped.len() - 9].to_vec()),
        ("br", b"\x0b\x02\x80".to_vec()),
        ("gzip", gzipped),
    ];
    let response = |(encoding, body): &(&str, Vec<u8>)| {
        let head = format!("HTTP/1.1 200 OK\r\ncontent-encoding: {encoding}\r\ncontent-length: {}\r\n", body.len());
        [head.as_bytes(), &b"connection: close\r\n\r\n"[..], &body[..]].concat()
    };
    let server = Server::answering(answers.iter().map(response)).await;
    for (encoding, _) in &answers[..6] {
        let row = lookup(&server, r#"{"url": "ORIGIN"}"#, "x").await.unwrap();
        assert_eq!(row, format!(r#"{{"input":"x","status":200,"body":"{text}"}}"#), "{encoding}");
    }
    for (options, reason) in [
        (r#"{"url": "ORIGIN"}"#, "cannot be decompressed"),
        (r#"{"url": "ORIGIN"}"#, "compressed with \"br\", but only gzip, deflate are supported"),
        (r#"{"url": "ORIGIN", "body-max": 999}"#, "more than 999 bytes"),
    ] {
        let error = lookup(&server, options, "x").await.unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
    assert!(server.requests()[0].to_lowercase().contains("accept-encoding: gzip, deflate"));
}

#[tokio::test]
async fn what_nobody_allowed_is_not_asked() {
    let plan = HttpLookupPlan::parse(r#"{"url": "http://127.0.0.1:9/{}"}"#).unwrap();
    assert!(matches!(Box::new(plan).open(&AccessPolicy::none()), Err(ConnectorError::NotGranted { .. })));
}

#[tokio::test]
async fn a_record_that_cannot_be_asked_about_is_told_from_a_service_that_is_away() {
    let options = r#"{"url": "ORIGIN/{id}", "format": "json", "retries": 0}"#;
    let server = Server::answering([""]).await;
    let error = lookup(&server, options, "{}").await.unwrap_err();
    assert!(matches!(&error, ConnectorError::BadRow { .. }) && error.to_string().contains("\"id\""), "{error}");
    let error = lookup(&server, options, r#"{"id": 1}"#).await.unwrap_err();
    assert!(matches!(error, ConnectorError::Request { .. }), "{error}");
}

#[tokio::test]
async fn a_rate_limit_is_waited_for_if_the_record_has_time() {
    let limited = |seconds: u32| response(&format!("429 Too Many Requests\r\nretry-after: {seconds}"), "");
    let server = Server::answering([limited(0), response("200 OK", ""), limited(3600)]).await;
    server.set_secret("key", "sesame");
    let options = r#"{"url": "ORIGIN", "timeout-ms": 600000, "headers": {"X-Api-Key": {"secret": "key"}}}"#;
    assert_eq!(lookup(&server, options, "x").await.unwrap(), r#"{"input":"x","status":200,"body":""}"#);
    assert_eq!(lookup(&server, options, "x").await.unwrap(), r#"{"input":"x","status":429,"body":""}"#);
    let requests = server.requests();
    assert!(
        requests.len() == 3 && requests.iter().all(|request| request.contains("x-api-key: sesame")),
        "{requests:?}"
    );
}

#[tokio::test]
async fn a_post_can_send_one_field_and_be_retried() {
    let server = Server::answering([response("529 Overloaded", ""), response("200 OK", "yes")]).await;
    let options = r#"{"url": "ORIGIN", "format": "json", "method": "POST", "body": "ask", "retries": 1}"#;
    let record = r#"{"id":7,"ask":{"n":12345678901234567890123}}"#;
    assert_eq!(
        lookup(&server, options, record).await.unwrap(),
        format!(r#"{{"input":{record},"status":200,"body":"yes"}}"#)
    );
    assert!(server.requests()[1].ends_with("\r\n\r\n{\"n\":12345678901234567890123}"), "{:?}", server.requests());

    let error = lookup(&server, options, r#"{"id":8}"#).await.unwrap_err();
    assert!(error.to_string().contains("no member \"ask\""), "{error}");
}

#[tokio::test]
async fn failures_become_counted_results_on_request() {
    let server = Server::answering([String::new(), response("200 OK", "too long")]).await;
    let options = format!(r#"{{"url": "{}", "retries": 0, "body-max": 3, "on-failure": "emit"}}"#, server.origin);
    let lookup = HttpLookup::new(HttpLookupPlan::parse(&options).unwrap(), &server.policy());
    let row = AsyncRow { timestamp: None, payload: Bytes::from("x") };

    let broken_off = lookup.invoke(row.clone()).await;
    let too_long = lookup.invoke(row.clone()).await;
    for results in [broken_off, too_long, lookup.timed_out(row, Duration::from_secs(1))] {
        let results = results.unwrap();
        assert!(results.len() == 1 && results[0].starts_with(br#"{"input":"x","status":0,"body":""#), "{results:?}");
    }
    assert_eq!(lookup.take_failures(), 3);
}

#[tokio::test]
async fn a_rate_limit_holds_back_the_other_requests() {
    let limited = "HTTP/1.1 429 Too Many Requests\r\nretry-after: 1000\r\ncontent-length: 0\r\n\r\n".to_owned();
    let server = Server::answering([limited, response("200 OK", "")]).await;
    let options = format!(r#"{{"url": "{}", "retries": 0, "timeout-ms": 3600000}}"#, server.origin);
    let lookup = HttpLookup::new(HttpLookupPlan::parse(&options).unwrap(), &server.policy());
    let row = AsyncRow { timestamp: None, payload: Bytes::from("x") };

    lookup.invoke(row.clone()).await.unwrap();
    assert!(tokio::time::timeout(Duration::from_millis(200), lookup.invoke(row)).await.is_err());
    assert_eq!(server.requests().len(), 1);
}
