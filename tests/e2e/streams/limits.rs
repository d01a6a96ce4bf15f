//! The limits of streams: bodies, names, retention, and the memory that requests can take.

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use millrace_tests::answer::Answer;
use millrace_tests::follower::Follower;
use millrace_tests::hosted::Hosted;
use millrace_tests::raw_request::RawRequest;
use millrace_tests::{side_by_side, wait};
use reqwest::Method;
use serde_json::json;
use tokio::task::JoinSet;

const MIB: usize = 1 << 20;

#[tokio::test]
async fn streams_keep_to_their_limits() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    side_by_side!(
        &hosted,
        a_wrong_request_appends_nothing,
        records_expire_and_their_numbers_stay_used,
        a_deleted_stream_does_not_end_as_if_it_were_complete,
        a_record_cannot_forge_an_event,
        requests_that_arrive_together_stay_whole,
    )
}

async fn a_wrong_request_appends_nothing(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("wrong").await?;
    user.append("s", "first").await?;
    user.post("/streams/s", b"good\nnot \xff UTF-8\n".as_slice()).await?.is_refused()?;
    user.post("/streams/s", format!("good\n{}", "x".repeat(4 * MIB + 1))).await?.is_refused()?;
    for body in ["{", "1 2", "{}\n{}", ""] {
        let request = user.request(Method::POST, "/streams/s").header("Content-Type", "application/json");
        Answer::to(request.body(body)).await?.is_refused()?;
    }
    let mut unfinished = RawRequest::begin(&user, "POST", "/streams/s", "Content-Length: 100").await?;
    unfinished.write(b"half\nof it\n").await?;
    drop(unfinished);
    for name in ["..", "%2e%2e", "..%2Fs", ".s", "-s", "a%20b", "%3Cb%3E", "=1", "%C3%A9", &"n".repeat(101)] {
        let mut request = RawRequest::begin(&user, "POST", &format!("/streams/{name}"), "Content-Length: 1").await?;
        request.write(b"x").await?;
        let status = request.status().await?;
        ensure!([400, 404].contains(&status), "the name {name} is answered by {status}");
    }
    for query in ["from=-1", "from=x", "limit=-1", "follow=perhaps"] {
        user.get(&format!("/streams/s?{query}")).await?.refused(400, "")?;
    }
    user.get("/streams/never-used").await?.refused(404, "never-used")?;
    user.append(&"n".repeat(100), "x").await?;
    ensure!(user.get("/streams/s").await?.lines()? == ["first"]);
    ensure!(user.get("/streams").await?.ok()?["streams"].as_array().map(Vec::len) == Some(2));
    Ok(())
}

async fn records_expire_and_their_numbers_stay_used(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("expiry").await?;
    user.append("short", "a\nb\n").await?;
    user.append("long", "a\nb\n").await?;
    let both = user.used("stream-bytes").await?;
    let retain = async |ms: u64| user.json(Method::PATCH, "/streams/short", json!({ "retention-ms": ms })).await?.ok();
    retain(1_000).await?;
    wait::until("the records to expire", async || Ok(user.stream("short").await?.filter(|short| short.first == 2)))
        .await?;
    wait::until("their room to be free", async || Ok((user.used("stream-bytes").await? < both).then_some(()))).await?;
    retain(3_600_000).await?;
    user.get("/streams/short?from=1").await?.refused(410, "")?;
    ensure!(user.append("short", "c").await?.first == 2);
    let rest = user.get("/streams/short").await?;
    ensure!(rest.lines()? == ["c"] && rest.header("Millrace-First") == "2", "{rest}");
    ensure!(user.get("/streams/long").await?.lines()? == ["a", "b"]);
    let from_expired = user.collect(("stream", "name = \"short\", start = 0, bounded = true"), "raw").await;
    let error = from_expired.err().context("a job has skipped expired records without a word")?;
    ensure!(error.to_string().contains("no record 0"), "{error}");
    Ok(())
}

async fn a_deleted_stream_does_not_end_as_if_it_were_complete(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("deleting").await?;
    let keyed = |body| Answer::to(user.request(Method::POST, "/streams/s").header("Idempotency-Key", "k").body(body));
    keyed("old").await?.ok()?;
    let mut lines = user.follow("s").await?;
    let mut events =
        Follower::open(user.request(Method::GET, "/streams/s").header("Accept", "text/event-stream")).await?;
    lines.lines(1).await?;
    events.event().await?;
    user.delete("/streams/s").await?.ok()?;
    lines.is_broken_off().await?;
    let last = events.event().await?.context("the events just end")?;
    ensure!(last.name.as_deref() == Some("error"), "{last:?}");
    user.get("/streams/s").await?.refused(404, "")?;
    // A new stream of the same name has neither the records nor the keys.
    ensure!(keyed("new").await?.ok()? == json!({ "first": 0, "next": 1, "repeated": false }));
    ensure!(user.get("/streams/s").await?.lines()? == ["new"]);
    Ok(())
}

async fn a_record_cannot_forge_an_event(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("forging").await?;
    let forged = user.post("/streams/s", "<script>\revent: error\rid: 99\n").await?;
    let last = user.append("s", "last").await?;
    let mut events =
        Follower::open(user.request(Method::GET, "/streams/s").header("Accept", "text/event-stream")).await?;
    for number in 0..last.next {
        let event = events.event().await?.context("an event")?;
        ensure!(event.name.is_none() && event.id == Some(number.to_string()), "{event:?} after {forged}");
    }
    let lines = user.get("/streams/s").await?;
    ensure!(!lines.header("content-type").contains("html") && lines.header("x-content-type-options") == "nosniff");
    Ok(())
}

async fn requests_that_arrive_together_stay_whole(hosted: &Hosted) -> Result<()> {
    let user = hosted.tenant("crowd").await?;
    let mut posts = JoinSet::new();
    // Each key is sent twice at the same time.
    for key in (0..32).chain(0..32) {
        let request = user.request(Method::POST, "/streams/s").header("Idempotency-Key", key);
        posts.spawn(async move { (key, Answer::to(request.body(format!("{key} a\n{key} b\n"))).await) });
    }
    let answers = posts.join_all().await;
    let stored = user.get("/streams/s").await?.lines()?;
    ensure!(stored.len() == 64, "{stored:?}");
    let mut repeats = 0;
    for (key, answer) in answers {
        let answer = answer?.ok()?;
        let first = answer["first"].as_u64().context("a number")? as usize;
        ensure!(stored[first..first + 2] == [format!("{key} a"), format!("{key} b")], "{key}: {answer}");
        repeats += usize::from(answer["repeated"] == true);
    }
    ensure!(repeats == 32, "{repeats} repeats");
    Ok(())
}

#[tokio::test]
async fn a_body_past_its_limit_is_refused_at_once_and_memory_stays_capped() -> Result<()> {
    let hosted = Hosted::start(&[])?;
    let user = hosted.limited("acme", json!({ "file-bytes": 200 * MIB, "savepoint-bytes": MIB })).await?;
    // None of these bodies is ever sent.
    for (method, path, bytes, expected) in [
        ("POST", "/streams/s", 8 * MIB + 1, 413),
        ("PUT", "/secrets/s", MIB, 413),
        ("PUT", "/files/f", 201 * MIB, 429),
        ("POST", "/savepoints", 2 * MIB, 429),
    ] {
        let status = RawRequest::begin(&user, method, path, &format!("Content-Length: {bytes}")).await?.status().await;
        assert_eq!(status.with_context(|| path)?, expected, "{method} {path}");
    }
    user.append("s", "warm").await?;
    let before = hosted.peak_mib()?;

    let chunk = format!("{MIB:x}\r\n{}\r\n", "1234567\n".repeat(MIB / 8));
    for (method, path) in [("POST", "/streams/s"), ("PUT", "/secrets/s"), ("POST", "/savepoints")] {
        let mut endless = RawRequest::begin(&user, method, path, "Transfer-Encoding: chunked").await?;
        let mut sent_mib = 0;
        while endless.write(chunk.as_bytes()).await.is_ok() {
            sent_mib += 1;
            assert!(sent_mib < 100, "{method} {path} reads a body without end");
        }
    }
    user.put("/files/large", vec![7; 128 * MIB]).await?.ok()?;
    assert_eq!(user.get("/files/large").await?.bytes()?.len(), 128 * MIB);
    let grown = hosted.peak_mib()? - before;
    assert!(grown < 64, "single requests have taken {grown} MiB");

    // 512 MiB at a time, which only their last bytes keep off the disk.
    let body = Bytes::from([("x".repeat(1023) + "\n").repeat(8191).as_bytes(), b"\xff"].concat());
    let mut posts = JoinSet::new();
    for _ in 0..64 {
        posts.spawn(Answer::to(user.request(Method::POST, "/streams/s").body(body.clone())));
    }
    let answers: Vec<u16> = posts.join_all().await.into_iter().flatten().map(|answer| answer.status).collect();
    assert!(answers.contains(&400) && answers.iter().all(|status| [400, 429, 503].contains(status)), "{answers:?}");
    let grown = hosted.peak_mib()? - before;
    assert!(grown < 320, "a crowd of requests has taken {grown} MiB");
    assert_eq!(user.get("/streams/s").await?.lines()?, ["warm"]);
    Ok(())
}
