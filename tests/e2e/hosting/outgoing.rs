//! A guest can access an origin or variable only if its bundle requests it and its tenant has the grant. The test
//! connects only to its own server.

use anyhow::{Context, Result};
use millrace_client::api::TenantGrants;
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::repository;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

/// Answers each request, and redirects those for `/away`.
async fn serve(listener: TcpListener) -> Result<()> {
    loop {
        let (mut stream, _) = listener.accept().await?;
        let mut request = vec![0; 4096];
        let length = stream.read(&mut request).await?;
        let head = String::from_utf8_lossy(&request[..length]).into_owned();
        let answer = if head.starts_with("GET /away ") {
            "HTTP/1.1 302 Found\r\nlocation: /secret\r\ncontent-length: 5\r\nconnection: close\r\n\r\nmoved"
        } else {
            "HTTP/1.1 200 OK\r\ncontent-length: 6\r\nconnection: close\r\n\r\nbehold"
        };
        stream.write_all(answer.as_bytes()).await?;
    }
}

/// Returns the capabilities in the newest job's configuration.
async fn granted(cluster: &Cluster) -> Result<serde_json::Value> {
    let jobs = cluster.client.jobs().await?.jobs;
    let newest = jobs.iter().max_by_key(|job| job.start_time).context("a job")?;
    let (_, body) = cluster.client.raw(reqwest::Method::GET, &format!("/jobs/{}/config", newest.jid), None).await?;
    Ok(serde_json::from_str::<serde_json::Value>(&body)?["granted-capabilities"].take())
}

/// Returns the log of a guest that requests this URL.
async fn fetched(cluster: &Cluster, url: &str) -> Result<String> {
    let run = Run { args: vec!["fetches", url], ..Run::default() };
    let job = cluster.run(&repository::bundle("faulty")?, run).await?;
    cluster.wait_finished(&job).await?;
    let log = cluster.client.log(&job, None, None).await?.log;
    log.contains(url).then_some(log).context("the guest has logged nothing")
}

#[tokio::test]
async fn guests_reach_what_is_granted_and_nothing_else() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let greeting = ("MILLRACE_GREETING".to_owned(), "salve".to_owned());
    let cluster = Cluster::start_in(folder.path(), &["--slots", "2"], vec![greeting])?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let port = listener.local_addr()?.port();
    let server = tokio::spawn(serve(listener));

    let address = format!("http://127.0.0.1:{port}");
    let name = format!("http://localhost:{port}");
    let denied = fetched(&cluster, &format!("{address}/")).await?;
    assert!(denied.contains("HttpRequestDenied") && denied.contains("greeting: None"), "{denied}");
    assert_eq!(granted(&cluster).await?, serde_json::json!([]));

    let env = vec!["MILLRACE_GREETING".to_owned(), "PATH".to_owned()];
    let grants = TenantGrants { http: vec![address.clone()], env, ..TenantGrants::default() };
    cluster.client.set_grants("default", &grants).await?;
    let allowed = fetched(&cluster, &format!("{address}/")).await?;
    assert!(allowed.contains("200 behold") && allowed.contains("greeting: Some(\"salve\")"), "{allowed}");
    assert!(allowed.contains("path: None"), "the bundle does not ask for it: {allowed}");
    let expected = serde_json::json!(["env: MILLRACE_GREETING", "http: 127.0.0.1"]);
    assert_eq!(granted(&cluster).await?, expected, "and not what the bundle does not ask for");
    // The host does not follow redirections for the guest, and another name of the same server is another origin.
    let moved = fetched(&cluster, &format!("{address}/away")).await?;
    assert!(moved.contains("302 moved"), "{moved}");
    let other = fetched(&cluster, &format!("{name}/")).await?;
    assert!(other.contains("HttpRequestDenied"), "{other}");
    server.abort();
    Ok(())
}
