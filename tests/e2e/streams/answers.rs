//! Output that is committed early, and requests that wait for their answer.

use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use millrace_client::api::PendingAnswer;
use millrace_tests::answer::Answer;
use millrace_tests::hosted::Hosted;
use millrace_tests::jobs::Run;
use millrace_tests::native_bundle::{Pipe, write_bundle};
use millrace_tests::user::User;
use millrace_tests::{checkpoints, side_by_side, wait};
use reqwest::multipart::{Form, Part};
use reqwest::{Method, Url};
use serde_json::json;

const COPY: Pipe<'_> = Pipe::new(("stream", "name = \"in\""), ("stream", "name = \"out\""));
const ASK: &str = "/streams/in?answer=out&match=id";

/// The number of early checkpoints that a job gets with its first output.
const SAVED_UP: u64 = 10;

fn with_interval(interval: &'static str) -> Run<'static> {
    Run { options: vec![("execution.checkpointing.interval", interval)], ..Run::default() }
}

fn with_renamed_sink() -> String {
    COPY.graph().replace("nodes.to", "nodes.renamed").replace("\"to\"", "\"renamed\"")
}

async fn ask(user: &User, query: &str, key: &str, event: &str) -> Result<Answer> {
    let request = user.request(Method::POST, &format!("{ASK}{query}")).header("Idempotency-Key", key);
    Answer::to(request.body(event.to_owned())).await
}

#[tokio::test]
async fn events_get_their_answers() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    side_by_side!(
        &hosted,
        only_a_waiting_post_gets_checkpoints_beyond_the_saved_ones,
        a_late_answer_is_found_by_its_url_and_by_a_repeat,
        an_expired_answer_is_reported,
        a_refused_request_stores_nothing,
        a_reader_selects_records_by_a_field,
        committed_output_is_not_state_that_a_new_job_would_lose,
        a_busy_deployment_can_change_the_uid_of_its_sink,
    )
}

async fn only_a_waiting_post_gets_checkpoints_beyond_the_saved_ones(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("eager").await?;
    let job = user.start(Pipe { partitioning: "rebalance", ..COPY }, with_interval("1 h")).await?;
    user.wait_running(&job).await?;

    let mut out = user.follow("out").await?;
    for _ in 0..SAVED_UP {
        user.append("in", "early").await?;
        ensure!(out.lines(1).await? == ["early"]);
    }

    user.append("in", "held back").await?;
    user.wait_for(&job, |details| details.vertices.iter().any(|vertex| vertex.metrics.read_records > SAVED_UP)).await?;
    ensure!(checkpoints::stats(&user.client, &job).await?.completed == SAVED_UP);

    let caller = async |caller: u64| {
        for round in 0..3 {
            let event = json!({ "id": caller * 10 + round });
            let answer = user.json(Method::POST, &format!("{ASK}&wait=60"), event.clone()).await?;
            ensure!(answer.status == 200 && answer.ok()? == event, "{answer}");
        }
        Ok(())
    };
    try_join_all((0..20).map(caller)).await?;
    user.cancel(&job).await
}

async fn a_late_answer_is_found_by_its_url_and_by_a_repeat(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("late").await?;
    let answer_with = |number: u32| format!(r#"{{"id": "\u00e9 &", "n": {number}}}"#);
    user.append("out", answer_with(0)).await?;

    let event = r#"{"id": "é &"}"#;
    let accepted = ask(&user, "&wait=0", "key", event).await?;
    let pending: PendingAnswer = accepted.parsed()?;
    ensure!(accepted.status == 202 && pending.appended.next == 1, "{accepted}");
    let location = Url::parse(&user.url(ASK))?.join(accepted.header("location"))?;
    ensure!(location.as_str() == user.url(&pending.url));

    user.append("out", format!("other\n{}\n{}", answer_with(1), answer_with(2))).await?;
    ensure!(user.get(&pending.url).await?.lines()? == [answer_with(1)]);
    ensure!(ask(&user, "&wait=0", "key", event).await?.lines()? == [answer_with(1)]);
    ensure!(user.stream("in").await?.is_some_and(|stream| stream.next == 1));
    Ok(())
}

async fn an_expired_answer_is_reported(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("forgetful").await?;
    user.json(Method::PATCH, "/streams/out", json!({ "retention-ms": 1_000 })).await?.ok()?;
    let event = r#"{"id": 1}"#;
    ensure!(ask(&user, "&wait=0", "key", event).await?.status == 202);

    user.append("out", event).await?;
    wait::until("the answer to expire", async || Ok(user.stream("out").await?.filter(|out| out.first == 1))).await?;
    ask(&user, "&wait=0", "key", event).await?.refused(410, "expired")
}

async fn a_refused_request_stores_nothing(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("refused").await?;
    let event = r#"{"id": 1}"#;
    for (path, body, words) in [
        (ASK, "[1]", "one JSON object"),
        (ASK, "{\"id\": 1}\n{\"id\": 2}", "one JSON object"),
        (ASK, r#"{"id": 1.5}"#, "top-level field"),
        (ASK, r#"{"other": 1}"#, "top-level field"),
        ("/streams/in?answer=out", event, "match=FIELD"),
        ("/streams/in?answer=in&match=id", event, "its own answer"),
        ("/streams/in?answer=out&match=id&wait=soon", event, "wait"),
    ] {
        user.post(path, body).await?.refused(400, words)?;
    }

    let created = user.json(Method::POST, "/tokens", json!({ "stream": "in" })).await?.ok()?;
    let token = created["token"].as_str().context("no token")?;
    hosted.user(token)?.post(ASK, event).await?.refused(403, "cannot read an answer")?;
    let in_url = user.http.post(user.url(&format!("{ASK}&token={token}"))).body(event);
    Answer::to(in_url).await?.refused(403, "cannot read an answer")?;

    ensure!(user.stream("in").await?.is_none_or(|stream| stream.next == 0));
    Ok(())
}

async fn a_reader_selects_records_by_a_field(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("picky").await?;
    let records = [r#"{"id": 2}"#, r#"{"id": 1}"#, "1", r#"{"id": "1"}"#];
    user.append("out", records.join("\n")).await?;

    let all = user.get("/streams/out?match=id&equals=1").await?;
    ensure!(all.lines()? == [records[1], records[3]] && all.header("millrace-next") == "4", "{all}");
    ensure!(user.get("/streams/out?match=id&equals=1&limit=1").await?.lines()? == [records[1]]);
    user.get("/streams/out?match=id").await?.refused(400, "equals")
}

async fn committed_output_is_not_state_that_a_new_job_would_lose(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("renamer").await?;
    let mut run = with_interval("100 ms");
    run.options.push(("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION"));
    let job = user.start(COPY, run).await?;
    ensure!(ask(&user, "&wait=60", "first", r#"{"id": 1}"#).await?.status == 200);

    let before = checkpoints::stats(&user.client, &job).await?;
    let idle = checkpoints::wait_for(&user, &job, |stats| stats.completed > before.completed + 2).await?;
    user.cancel(&job).await?;

    let folder = tempfile::tempdir()?;
    let renamed = write_bundle(folder.path(), &with_renamed_sink())?;
    let job = user.run(&renamed, Run { from: idle.latest_path.as_deref(), ..with_interval("1 h") }).await?;
    ensure!(ask(&user, "&wait=60", "second", r#"{"id": 2}"#).await?.status == 200);
    ensure!(user.get("/streams/out").await?.lines()?.len() == 2);
    user.cancel(&job).await
}

async fn a_busy_deployment_can_change_the_uid_of_its_sink(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("busy").await?;
    let deploy = async |graph: String| {
        let folder = tempfile::tempdir()?;
        let code = Part::bytes(std::fs::read(write_bundle(folder.path(), &graph)?)?).file_name("copy.mrb");
        Answer::to(user.request(Method::POST, "/deployments/copy").multipart(Form::new().part("code", code)))
            .await?
            .ok()
    };
    deploy(COPY.graph()).await?;
    ensure!(user.json(Method::POST, &format!("{ASK}&wait=60"), json!({ "id": 0 })).await?.status == 200);

    let is_upgraded = AtomicBool::new(false);
    let upgrade = async {
        let change = deploy(with_renamed_sink()).await;
        is_upgraded.store(true, Ordering::Relaxed);
        change
    };
    let call = async {
        let mut events = 1;
        while !is_upgraded.load(Ordering::Relaxed) {
            let answer = user.json(Method::POST, &format!("{ASK}&wait=60"), json!({ "id": events })).await?;
            ensure!(answer.status == 200, "{answer}");
            events += 1;
        }
        Ok(events)
    };

    let (change, events) = tokio::try_join!(upgrade, call)?;
    ensure!(change["status"] == "running", "{change}");
    ensure!(user.get("/streams/out").await?.lines()?.len() == events);
    Ok(())
}
