//! The quotas of what a tenant stores. Each check has a tenant of its own.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use millrace_tests::hosted::Hosted;
use millrace_tests::jobs::Run;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::raw_request::RawRequest;
use millrace_tests::user::User;
use millrace_tests::{checkpoints, repository, wait};
use serde_json::json;

const MIB: u64 = 1 << 20;

/// Random records without end, three megabytes a second.
const MUCH: (&str, &str) = ("datagen", "kind = \"random\", length = 1000, rows-per-second = 3000");

/// Checks that a request was refused for a quota, and says for which.
fn names<T>(outcome: Result<T, impl Into<anyhow::Error>>, quota: &str) -> Result<()> {
    let error: anyhow::Error = outcome.err().with_context(|| format!("{quota} has refused nothing"))?.into();
    let is_429 = error.downcast_ref::<millrace_client::ClientError>().is_some_and(|error| error.is_status(429));
    ensure!(is_429 && error.to_string().contains(quota), "expected 429 for {quota}: {error:?}");
    Ok(())
}

async fn until_used(user: &User, quota: &str, is_it: impl Fn(u64) -> bool) -> Result<u64> {
    wait::until(&format!("the use of {quota}"), async || Ok(Some(user.used(quota).await?).filter(|used| is_it(*used))))
        .await
}

/// Runs a job that has keyed state, and waits for a checkpoint with it.
async fn with_state(user: &User) -> Result<String> {
    let options = vec![("execution.checkpointing.interval", "200 ms")];
    let run = Run { args: vec!["--output", "files://rows"], options, ..Run::default() };
    let job = user.run(&repository::bundle("tally")?, run).await?;
    checkpoints::wait_for(user, &job, |stats| stats.completed >= 2).await?;
    Ok(job)
}

pub(crate) async fn bundles_and_jobs(hosted: &Hosted) -> Result<()> {
    let quotas = json!({ "jobs": 1, "parallelism": 2, "bundles": 2, "bundle-bytes": 10_000 });
    let user = hosted.limited("counts", quotas).await?;
    names(user.start(Pipe::IDLE, Run { parallelism: 3, ..Run::default() }).await, "parallelism")?;
    let job = user.start(Pipe::IDLE, Run::default()).await?;
    names(user.start(Pipe::IDLE, Run::default()).await, "jobs")?;
    names(user.client.upload(&repository::bundle("faulty")?).await, "bundle-bytes")?;
    hosted.limit("counts", json!({ "bundles": 1, "bundle-bytes": null })).await?;
    names(user.client.upload(&repository::bundle("faulty")?).await, "bundles")?;
    ensure!((user.used("jobs").await?, user.used("bundles").await?) == (1, 1) && user.used("bundle-bytes").await? > 0);
    user.alert("quota.reached", "").await?;
    user.cancel(&job).await
}

pub(crate) async fn uploads(hosted: &Hosted) -> Result<()> {
    let user = hosted.limited("uploads", json!({ "uploads": 1 })).await?;
    let headers = "Content-Type: multipart/form-data; boundary=b\r\nContent-Length: 100000";
    let mut slow = RawRequest::begin(&user, "POST", "/jars/upload", headers).await?;
    slow.write(b"--b\r\nContent-Disposition: form-data; name=\"jarfile\"; filename=\"a.mrb\"\r\n\r\nPK").await?;
    until_used(&user, "uploads", |used| used == 1).await?;
    names(user.start(Pipe::IDLE, Run::default()).await, "uploads")?;
    drop(slow);
    until_used(&user, "uploads", |used| used == 0).await?;
    user.cancel(&user.start(Pipe::IDLE, Run::default()).await?).await
}

pub(crate) async fn checkpoint_bytes(hosted: &Hosted) -> Result<()> {
    let user = hosted.limited("checkpoints", json!({ "checkpoint-bytes": 10 })).await?;
    let job = with_state(&user).await?;
    until_used(&user, "checkpoint-bytes", |used| used > 10).await?;
    names(user.start(Pipe::IDLE, Run::default()).await, "checkpoint-bytes")?;
    let savepoint = user.savepoint(&job).await.err().context("a savepoint is taken above the quota")?;
    ensure!(savepoint.to_string().contains("checkpoint-bytes"), "{savepoint}");
    // Cancelling deletes the checkpoints, so the next job starts.
    user.cancel(&job).await?;
    until_used(&user, "checkpoint-bytes", |used| used == 0).await?;
    user.cancel(&user.start(Pipe::IDLE, Run::default()).await?).await
}

pub(crate) async fn savepoint_bytes(hosted: &Hosted) -> Result<()> {
    let user = hosted.limited("savepoints", json!({ "savepoint-bytes": 10 })).await?;
    let job = with_state(&user).await?;
    user.savepoint(&job).await?;
    until_used(&user, "savepoint-bytes", |used| used > 10).await?;
    let second = user.savepoint(&job).await.err().context("a savepoint is taken above the quota")?;
    ensure!(second.to_string().contains("savepoint-bytes"), "{second}");
    names(user.start(Pipe::IDLE, Run::default()).await, "savepoint-bytes")?;
    user.stop(&job).await.context("a job can always be stopped")?;
    for savepoint in user.savepoints().await? {
        let path = format!("/savepoints/{}", savepoint.id);
        user.post("/savepoints", user.get(&path).await?.bytes()?).await?.refused(429, "savepoint-bytes")?;
        user.delete(&path).await?.ok()?;
    }
    user.cancel(&user.start(Pipe::IDLE, Run::default()).await?).await
}

pub(crate) async fn file_bytes(hosted: &Hosted) -> Result<()> {
    let user = hosted.limited("files", json!({ "file-bytes": MIB })).await?;
    user.put("/files/a", vec![0; 600_000]).await?.ok()?;
    ensure!((600_000..MIB).contains(&user.used("file-bytes").await?));
    let second = RawRequest::begin(&user, "PUT", "/files/b", "Content-Length: 600000").await?.status().await?;
    ensure!(second == 429, "a second file is answered by {second}");
    user.delete("/files/a").await?.ok()?;
    let pipe = Pipe::new(MUCH, ("file", "path = \"files://out\", roll-size = 4096"));
    let options = vec![("execution.checkpointing.interval", "100 ms"), ("restart-strategy.type", "none")];
    let job = user.start(pipe, Run { parallelism: 2, options, ..Run::default() }).await?;
    let failure = user.wait_failed(&job).await?;
    ensure!(failure.contains("file-bytes"), "{failure}");
    let taken = Command::new("du").args(["-s", "--block-size=1"]).arg(hosted.root().join("files")).output()?.stdout;
    let taken: u64 = String::from_utf8(taken)?.split('\t').next().context("a size")?.parse()?;
    ensure!(taken <= 2 * MIB, "the tenant's files take {taken} bytes");
    user.alert("quota.reached", "file-bytes").await?;
    user.delete("/files/out?recursive=true").await?.ok()?;
    user.put("/files/b", vec![0; 600_000]).await?.ok()?;

    // Empty files and folders count too.
    let user = hosted.limited("entries", json!({ "file-bytes": 16 * 4096 })).await?;
    for number in 0..10 {
        user.put(&format!("/files/{number}"), "").await?.ok()?;
    }
    user.put("/files/a/b/c/d/e/f/g/h", "").await?.refused(429, "file-bytes")
}

pub(crate) async fn stream_bytes(hosted: &Hosted) -> Result<()> {
    let user = hosted.limited("streams", json!({ "streams": 2, "stream-bytes": MIB })).await?;
    user.append("a", "x".repeat(600_000)).await?;
    user.append("b", "x").await?;
    user.post("/streams/c", "x").await?.refused(429, "streams")?;
    user.post("/streams/b", "x".repeat(600_000)).await?.refused(429, "stream-bytes")?;
    ensure!(user.used("streams").await? == 2 && (600_000..MIB).contains(&user.used("stream-bytes").await?));
    ensure!(user.get("/streams/a").await?.lines()?.len() == 1, "nothing is dropped to make room");
    user.alert("quota.reached", "stream").await?;
    user.delete("/streams/a").await?.ok()?;
    user.append("b", "x".repeat(600_000)).await?;
    // Output counts before it is committed.
    let options = vec![
        ("execution.checkpointing.interval", "1 h"),
        ("execution.checkpointing.min-pause", "1 h"),
        ("restart-strategy.type", "none"),
    ];
    let job = user.start(Pipe::new(MUCH, ("stream", "name = \"c\"")), Run { options, ..Run::default() }).await?;
    let failure = user.wait_failed(&job).await?;
    ensure!(failure.contains("stream-bytes"), "{failure}");
    ensure!(user.used("stream-bytes").await? <= MIB);
    Ok(())
}
