//! Messages for a tenant name no directory or bucket of the cluster.

use anyhow::{Context, Result, ensure};
use millrace_test_http::{Bucket, Trouble};
use millrace_tests::answer::Answer;
use millrace_tests::hosted::Hosted;
use millrace_tests::jobs::Run;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::wait;
use reqwest::Method;
use serde_json::json;

#[tokio::test]
async fn a_damaged_input_has_its_name_in_every_view_of_the_failure() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let folder = hosted.folder.path().to_str().context("a path")?;
    let user = hosted.tenant("acme").await?;
    user.put("/files/bad.gz", b"\x1f\x8b and no more".as_slice()).await?.ok()?;
    let job = user.start(Pipe::new(("file", "paths = [\"files://bad.gz\"]"), ("discard", "")), Run::default()).await?;
    user.wait_failed(&job).await?;
    user.alert("job.failed", "files://bad.gz").await?;

    for view in ["exceptions", "execution-result", "log"] {
        let shown = user.get(&format!("/jobs/{job}/{view}")).await?.ok()?.to_string();
        ensure!(shown.contains("files://bad.gz") && !shown.contains(folder), "{view}: {shown}");
    }

    let mut events = user.request(Method::GET, &format!("/jobs/{job}/events")).send().await?;
    let mut shown = String::new();
    while !shown.contains("bad.gz") {
        shown += &String::from_utf8_lossy(&events.chunk().await?.context("the events have ended")?);
    }
    ensure!(!shown.contains(folder), "{shown}");

    let request = hosted.admin.request(Method::GET, &format!("/jobs/{job}/exceptions"));
    let for_admin = Answer::to(request.header("Millrace-Tenant", "acme")).await?.ok()?.to_string();
    ensure!(for_admin.contains("/root/acme/bad.gz"), "{for_admin}");
    Ok(())
}

#[tokio::test]
async fn a_savepoint_keeps_its_location_as_data_and_loses_it_in_errors() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let folder = hosted.folder.path().to_str().context("a path")?;
    let user = hosted.tenant("acme").await?;
    let job = user.start(Pipe::IDLE, Run::default()).await?;
    user.wait_running(&job).await?;
    let location = user.stop(&job).await?;
    assert_eq!(user.savepoints().await?[0].location, location);

    std::fs::write(format!("{}/_metadata", location.trim_start_matches("file:")), "damaged")?;
    let refusal = user.start(Pipe::IDLE, Run { from: Some(&location), ..Run::default() }).await.err();
    let refusal = refusal.context("the savepoint was accepted")?.to_string();
    ensure!(refusal.contains("<savepoints>/savepoint-") && !refusal.contains(folder), "{refusal}");
    ensure!(hosted.cluster.log()?.contains("_metadata is damaged"), "the log lacks the error");

    // An answer is the user's data, even if it looks like a message.
    let record = json!({ "id": "1", "error": location });
    let ask = |more: &str| {
        let path = format!("/streams/questions?answer=answers&match=id{more}");
        user.request(Method::POST, &path).header("idempotency-key", "a").body(r#"{"id": "1"}"#)
    };
    let first = Answer::to(ask("&wait=1ms")).await?;
    assert_eq!(first.status, 202, "{first}");
    user.append("answers", format!("{record}\n")).await?;
    assert_eq!(Answer::to(ask("")).await?.ok()?, record);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_operator_reads_the_bucket_and_its_endpoint() -> Result<()> {
    let bucket = Bucket::start().await;
    let endpoint = format!("s3.endpoint={}", bucket.origin);
    let hosted = Hosted::start(&[
        "high-availability.storageDir=s3://vault/eu",
        &endpoint,
        "s3.access-key=id-of-the-key",
        "s3.secret-key=not-in-any-log",
    ])?;
    let user = hosted.tenant("acme").await?;
    let job = user
        .start(Pipe::IDLE, Run { options: vec![("execution.checkpointing.interval", "200 ms")], ..Run::default() })
        .await?;
    user.wait_running(&job).await?;

    bucket.disturb(|request| request.is("PUT", "").then(|| Trouble::error(403, "AccessDenied")));
    let failure = wait::until("a checkpoint to fail", async || {
        let statistics = user.get(&format!("/jobs/{job}/checkpoints")).await?.ok()?;
        Ok(statistics["latest"]["failed"]["failure_message"].as_str().filter(|it| it.contains("S3")).map(str::to_owned))
    })
    .await?;

    let other = Pipe::new(("datagen", "rows-per-second = 1"), ("discard", ""));
    let refusal = user.start(other, Run::default()).await.err().context("the bundle was stored")?.to_string();
    for text in [failure, refusal] {
        ensure!(text.contains("S3") && !text.contains("vault") && !text.contains(&bucket.origin), "{text}");
    }

    let refusal = hosted.admin.start(other, Run::default()).await.err().context("the bundle was stored")?.to_string();
    ensure!(refusal.contains(&format!("{}/vault/eu", bucket.origin)), "{refusal}");
    Ok(())
}
