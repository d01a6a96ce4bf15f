//! Requests to a server in this process.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::sync::{Arc, Mutex};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::*;
use crate::{HttpOrigins, TaskLog};

/// The lines of a task's log.
#[derive(Default)]
struct Lines(Mutex<Vec<String>>);

impl TaskLog for Lines {
    fn line(&self, text: &str) {
        self.0.lock().unwrap().push(text.to_owned());
    }
}

/// Answers each request with the next of these responses.
async fn serve(answers: Vec<(&'static str, &'static str)>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let origin = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        for (status, body) in answers {
            let (mut stream, _) = listener.accept().await.unwrap();
            let _request = stream.read(&mut [0; 4096]).await.unwrap();
            let head = format!("HTTP/1.1 {status}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n", body.len());
            stream.write_all((head + body).as_bytes()).await.unwrap();
        }
    });
    origin
}

#[tokio::test]
async fn each_new_document_is_a_record() {
    let ok = "200 OK";
    let origin = serve(vec![(ok, "[1]"), (ok, "[1]"), ("503 Service Unavailable", ""), (ok, "["), (ok, "[2]")]).await;
    let options = format!(r#"{{"url": "{origin}/x", "interval": "1 ms", "json": true}}"#);
    let source = || Box::new(Options::parse(&options).unwrap());
    let log = Arc::new(Lines::default());
    let reach = Reach { http: HttpOrigins::only([origin.as_str()]).unwrap(), ..Reach::none() };
    source().check(&reach).await.unwrap();
    assert!(source().check(&Reach::none()).await.is_err());
    let mut reader = source().reader(SourceContext { reach, log: log.clone() }).unwrap();
    let mut offset = Vec::new();
    let mut found = Vec::new();
    while found.len() < 2 {
        let mut out = BatchBuilder::new(reader.flags());
        offset = reader.poll(SPLIT, &offset, &mut out, 1).await.unwrap().offset;
        found.extend(out.finish_view().rows().map(|row| row.payload.to_vec()));
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    assert_eq!(found, [b"[1]", b"[2]"]);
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
