//! The sink `webhook`, with a server that often fails.

use std::sync::{Arc, Mutex};

use anyhow::Result;
use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::native_bundle::Pipe;
use millrace_tests::process::PATIENCE;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

use super::{add_file, allow, lines, once, refusal};

/// The status, key and body of each request.
type Requests = Arc<Mutex<Vec<(StatusCode, String, String)>>>;

async fn answer(State(requests): State<Requests>, headers: HeaderMap, body: String) -> StatusCode {
    let mut requests = requests.lock().unwrap();
    let status = match requests.len() % 20 {
        _ if headers["authorization"] != "Bearer open-sesame" => StatusCode::UNAUTHORIZED,
        _ if headers["content-type"] != "application/json" || body.contains("poison") => StatusCode::BAD_REQUEST,
        3 => StatusCode::SERVICE_UNAVAILABLE,
        4 => StatusCode::TOO_MANY_REQUESTS,
        // The server is still working on the request that a gateway has given up on.
        11 => StatusCode::GATEWAY_TIMEOUT,
        12 => StatusCode::CONFLICT,
        _ => StatusCode::NO_CONTENT,
    };
    requests.push((status, headers["idempotency-key"].to_str().unwrap().to_owned(), body));
    status
}

#[tokio::test]
async fn records_arrive_in_order_through_retries() -> Result<()> {
    let (folder, requests) = (tempfile::tempdir()?, Requests::default());
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let origin = format!("http://{}", listener.local_addr()?);
    let server = Router::new().route("/hooks/open-sesame", post(answer)).with_state(Arc::clone(&requests));
    tokio::spawn(axum::serve(listener, server).into_future());
    let secret = vec![("MILLRACE_SECRET_TOKEN".to_owned(), "open-sesame".to_owned())];
    let cluster = Cluster::start_in(folder.path(), &["--file-root", "/"], secret)?;
    let records: Vec<Value> = (0..).zip(lines(0..50)).map(|(id, line)| json!({ "id": id, "line": line })).collect();
    add_file(&folder.path().join("good"), "a", &records.iter().map(Value::to_string).collect::<Vec<_>>())?;
    add_file(&folder.path().join("bad"), "a", &["\"poison\"".to_owned(), "1".to_owned()])?;
    let bundle = |input: &str, further: &str| {
        let from = format!("paths = [{:?}]", folder.path().join(input));
        let to = format!(
            r#"url = "{origin}/hooks/${{secret:token}}", headers = {{ authorization = "Bearer ${{secret:token}}" }}{further}"#
        );
        Pipe::new(("file", &from), ("webhook", &to)).write(folder.path())
    };
    let accepted = async |input: &str, further: &str| -> Result<Vec<(String, Value)>> {
        cluster.wait_finished(&cluster.run(&bundle(input, further)?, once()).await?).await?;
        let all = std::mem::take(&mut *requests.lock().unwrap());
        for pair in all.windows(2).filter(|pair| pair[0].0.as_u16() > 400) {
            assert_eq!(pair[0].1, pair[1].1, "a retry has the key of its request");
        }
        let taken = all.into_iter().filter(|(status, ..)| status.is_success());
        taken.map(|(_, key, body)| Ok((key, serde_json::from_str(&body)?))).collect()
    };

    let refused = refusal(&cluster, &bundle("good", "")?, once()).await;
    assert!(refused.contains("is not allowed") && !refused.contains("open-sesame"), "{refused}");
    allow(&cluster, &format!("http={origin}"))?;
    let with_ids: Vec<_> = records.iter().map(|record| (record["id"].to_string(), record.clone())).collect();
    assert!(accepted("good", r#", id-field = "id""#).await? == with_ids);
    let batches: Vec<Vec<Value>> = accepted("good", ", batch = 7")
        .await?
        .into_iter()
        .map(|(_, body)| serde_json::from_value(body).unwrap())
        .collect();
    assert!(batches.concat() == records && batches.iter().map(Vec::len).max() == Some(7));
    assert_eq!(accepted("bad", r#", rejected = "skip""#).await?.iter().map(|(_, body)| body).collect::<Vec<_>>(), [1]);
    let failure = cluster.wait_failed(&cluster.run(&bundle("bad", "")?, once()).await?).await?;
    assert!(failure.contains("poison") && failure.contains("400") && !failure.contains("open-sesame"), "{failure}");

    // The status says that the record has arrived, whatever becomes of the body. Nobody would answer a repetition.
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let origin = format!("http://{}", listener.local_addr()?);
    let served = tokio::spawn(async move {
        let mut connection = BufReader::new(listener.accept().await?.0);
        connection.read_until(b'}', &mut Vec::new()).await?;
        connection.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 100\r\n\r\nshort").await?;
        connection.shutdown().await.map(|()| connection)
    });
    allow(&cluster, &format!("http={origin}"))?;
    add_file(&folder.path().join("one"), "a", &["{}".to_owned()])?;
    let (from, to) = (format!("paths = [{:?}]", folder.path().join("one")), format!(r#"url = "{origin}/""#));
    let bundle = Pipe::new(("file", &from), ("webhook", &to)).write(folder.path())?;
    cluster.wait_finished(&cluster.run(&bundle, once()).await?).await?;
    served.await??;
    Ok(())
}

#[tokio::test]
async fn a_record_without_an_answer_is_sent_again_after_a_kill() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let origin = format!("http://{}", listener.local_addr()?);
    let mut cluster = Cluster::start(directory.path(), &["--file-root", "/", "--http-origin", &origin])?;

    let input = directory.path().join("input");
    add_file(&input, "a", &["1".to_owned(), "2".to_owned()])?;
    let from = format!("paths = [{input:?}]");
    let to = format!(r#"url = "{origin}/""#);
    let bundle = Pipe::new(("file", &from), ("webhook", &to)).write(directory.path())?;
    let run = Run { options: vec![("execution.checkpointing.interval", "50 ms")], ..Run::default() };
    let job = cluster.run(&bundle, run).await?;

    let _unanswered = tokio::time::timeout(PATIENCE, listener.accept()).await??;
    cluster.kill_and_restart()?;

    let received = Arc::new(Mutex::new(Vec::new()));
    let bodies = Arc::clone(&received);
    let accept = move |body: String| async move { bodies.lock().unwrap().push(body) };
    tokio::spawn(axum::serve(listener, Router::new().route("/", post(accept))).into_future());
    cluster.wait_finished(&job).await?;

    let mut received = received.lock().unwrap().clone();
    received.dedup();
    assert_eq!(received, ["1", "2"]);
    Ok(())
}

#[tokio::test]
async fn a_rotated_secret_is_used_without_a_restart() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let origin = format!("http://{}", listener.local_addr()?);
    let secrets = tempfile::tempdir()?;
    let token = secrets.path().join("token");
    std::fs::write(&token, "first")?;

    // Each accepted record becomes the next token.
    let rotate = move |headers: HeaderMap, body: String| async move {
        if headers["authorization"] != std::fs::read_to_string(&token).unwrap() {
            return StatusCode::FORBIDDEN;
        }
        std::fs::write(&token, body).unwrap();
        StatusCode::OK
    };
    tokio::spawn(axum::serve(listener, Router::new().route("/", post(rotate))).into_future());

    let option = format!("secrets.dir={}", secrets.path().display());
    let cluster = Cluster::start(directory.path(), &["--file-root", "/", "--http-origin", &origin, "-D", &option])?;
    let input = directory.path().join("input");
    add_file(&input, "a", &["second".to_owned(), "third".to_owned()])?;
    let from = format!("paths = [{input:?}]");
    let to = format!(r#"url = "{origin}/", headers = {{ authorization = "${{secret:token}}" }}"#);
    let bundle = Pipe::new(("file", &from), ("webhook", &to)).write(directory.path())?;
    cluster.wait_finished(&cluster.run(&bundle, once()).await?).await?;

    assert_eq!(std::fs::read_to_string(secrets.path().join("token"))?, "third");
    Ok(())
}
