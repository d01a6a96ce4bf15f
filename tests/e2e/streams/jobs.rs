//! The connector `stream`: where its source begins and ends, when its sink's records appear, and what fails a job.

use anyhow::{Context, Result, ensure};
use millrace_tests::hosted::{Hosted, grant};
use millrace_tests::jobs::Run;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::user::User;
use millrace_tests::{checkpoints, side_by_side, wait};
use serde_json::json;

use crate::hosting::customer_server::CustomerServer;

const COPY: Pipe<'_> = Pipe::new(("stream", "name = \"in\""), ("stream", "name = \"out\""));

/// Checkpoints that only the test takes.
fn on_request() -> Run<'static> {
    let options = vec![("execution.checkpointing.interval", "1 h"), ("execution.checkpointing.min-pause", "1 h")];
    Run { options, ..Run::default() }
}

#[tokio::test]
async fn jobs_read_and_write_streams() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    side_by_side!(
        &hosted,
        the_source_begins_and_ends_where_it_is_told,
        records_appear_with_their_checkpoint_and_go_on_from_a_savepoint,
        a_bounded_job_commits_more_than_a_request_can_hold,
        a_deleted_stream_fails_its_reader,
        a_record_with_a_line_break_fails_the_sink,
    )
}

#[tokio::test]
async fn a_copy_of_a_job_repeats_no_records_in_the_original_stream() -> Result<()> {
    let mut hosted = Hosted::start(&[])?;
    let user = hosted.tenant("saver").await?;
    let apart = Pipe { partitioning: "rebalance", ..COPY };
    let arrived = async |user: &User, job: &str, count: u64| {
        user.wait_for(job, |details| details.vertices.iter().any(|vertex| vertex.metrics.read_records == count)).await
    };
    let job = user.start(apart, on_request()).await?;
    user.wait_running(&job).await?;
    checkpoints::take(&user, &job).await?;
    user.append("in", "a").await?;
    arrived(&user, &job, 1).await?;
    let savepoint = user.savepoint(&job).await?;

    let user = hosted.kill_and_restart(&user)?;
    user.append("in", "b").await?;
    wait::until("the job to write both records", async || {
        let _refused_until_it_runs = checkpoints::take(&user, &job).await;
        Ok(user.stream("out").await?.filter(|out| out.next == 2))
    })
    .await?;
    user.cancel(&job).await?;

    let copy = Pipe { to: ("stream", "name = \"trial\""), ..apart };
    let copy = user.start(copy, Run { from: Some(&savepoint), ..on_request() }).await?;
    arrived(&user, &copy, 1).await?;
    ensure!(user.get("/streams/out").await?.lines()? == ["a", "b"]);
    Ok(())
}

async fn the_source_begins_and_ends_where_it_is_told(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("reader").await?;
    user.append("in", "1\nno JSON\n3\n").await?;
    let read = async |options: &str, format: &str| {
        user.collect(("stream", &format!("name = \"in\", bounded = true, {options}")), format).await
    };
    ensure!(read("start = \"earliest\"", "raw").await? == ["1", "no JSON", "3"]);
    ensure!(read("start = 2", "json").await? == ["3"]);
    ensure!(read("start = \"latest\"", "raw").await?.is_empty());
    ensure!(read("undecodable = \"skip\"", "json").await? == ["1", "3"]);
    let error = read("undecodable = \"fail\"", "json").await.err().context("text has passed as JSON")?;
    ensure!(error.to_string().contains("record 1"), "the record is not named: {error}");
    ensure!(error.to_string().contains("-D execution.failed-records=skip"), "SQL cannot use this remedy: {error}");
    let error =
        user.collect(("stream", "name = \"../in\""), "raw").await.err().context("a path has passed as a name")?;
    ensure!(error.to_string().contains("../in"), "{error}");

    // Without checkpoints, records appear at once.
    let latest = Pipe { from: ("stream", "name = \"in\", start = \"latest\""), ..COPY };
    let job = user.start(latest, Run::default()).await?;
    user.wait_running(&job).await?;
    user.append("in", "4").await?;
    ensure!(user.follow("out").await?.lines(1).await? == ["4"]);
    user.cancel(&job).await
}

async fn records_appear_with_their_checkpoint_and_go_on_from_a_savepoint(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("writer").await?;
    let apart = Pipe { partitioning: "rebalance", ..COPY };
    let job = user.start(apart, on_request()).await?;
    user.wait_running(&job).await?;
    let arrived = async |job: &str, count: u64| {
        user.wait_for(job, |details| details.vertices.iter().any(|vertex| vertex.metrics.read_records == count)).await
    };
    user.append("in", "a\nb\n").await?;
    arrived(&job, 2).await?;
    // The first periodic checkpoint may come at any time, so only a job that has had none must show nothing.
    let early = user.stream("out").await?.map_or(0, |out| out.next);
    ensure!(early == 0 || checkpoints::stats(&user.client, &job).await?.completed > 0, "records are not held back");
    checkpoints::take(&user, &job).await?;
    let mut out = user.follow("out").await?;
    ensure!(out.lines(2).await? == ["a", "b"]);
    user.append("in", "c").await?;
    arrived(&job, 3).await?;
    let savepoint = user.stop(&job).await?;
    user.append("in", "d").await?;
    let job = user.start(apart, Run { from: Some(&savepoint), parallelism: 2, ..on_request() }).await?;
    arrived(&job, 1).await?;
    user.stop(&job).await?;
    let all = user.get("/streams/out").await?;
    ensure!(all.lines()? == ["a", "b", "c", "d"], "{all}");
    Ok(())
}

async fn a_bounded_job_commits_more_than_a_request_can_hold(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("bulk").await?;
    let lines: Vec<String> = (0..20).map(|line| format!("{line} {}", "x".repeat(1 << 20))).collect();
    for some in lines.chunks(5) {
        user.append("in", some.join("\n")).await?;
    }
    let job = user.start(Pipe { from: ("stream", "name = \"in\", bounded = true"), ..COPY }, on_request()).await?;
    user.wait_finished(&job).await?;
    ensure!(user.get("/streams/out").await?.lines()? == lines, "other records");
    Ok(())
}

async fn a_deleted_stream_fails_its_reader(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("deleter").await?;
    user.append("in", "a").await?;
    let job = user.start(COPY, Run::default()).await?;
    wait::until("the copy", async || Ok(user.stream("out").await?.filter(|out| out.next == 1))).await?;
    user.delete("/streams/in").await?.ok()?;
    user.append("in", "another\nstream\n").await?;
    let failure = user.wait_failed(&job).await?;
    ensure!(failure.contains("deleted"), "{failure}");
    ensure!(user.get("/streams/out").await?.lines()? == ["a"]);
    Ok(())
}

async fn a_record_with_a_line_break_fails_the_sink(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("breaker").await?;
    let server = CustomerServer::start().await?;
    grant(&hosted.admin, "breaker", json!({ "http": [server.origin] })).await?;
    let options = format!("url = \"{}/poem\"", server.origin);
    let job = user.start(Pipe { from: ("http-poll", &options), ..COPY }, Run::default()).await?;
    let failure = user.wait_failed(&job).await?;
    ensure!(failure.contains("line break"), "{failure}");
    Ok(())
}
