//! Clients that keep to the manual while JobManagers come and go: they repeat a post with its key until it succeeds,
//! and follow a stream again from the number of lines that they have.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use millrace_client::api::Appended;
use millrace_tests::answer::Answer;
use millrace_tests::follower::Follower;
use millrace_tests::process::{PATIENCE, POLL};
use millrace_tests::user::User;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use reqwest::Method;
use tokio::sync::watch;

/// After this time a client tries another JobManager, since its own may be suspended.
const ANSWERED_WITHIN: Duration = Duration::from_secs(3);

/// One user at each JobManager.
pub(crate) type Doors = Arc<Vec<User>>;

/// Records, and the numbers with which they were acknowledged.
pub(crate) type Posted = Vec<(Range<u64>, Vec<String>)>;

/// Posts to the stream `in` until `ends` is set.
pub(crate) async fn post(doors: Doors, client: u64, seed: u64, ends: Arc<AtomicBool>) -> Result<Posted> {
    let mut random = StdRng::seed_from_u64(seed * 100 + client);
    let mut posted = Posted::new();
    let mut door = client as usize;
    while !ends.load(Ordering::Relaxed) {
        let key = format!("{client}-{}", posted.len());
        let count = if random.random_bool(0.05) { 300 } else { random.random_range(1..5) };
        let records: Vec<String> =
            (0..count).map(|line| format!("{key}-{line} {}", "é".repeat(random.random_range(0..200)))).collect();
        let first = acknowledged(&doors, &mut door, &key, &records).await?;
        // Keys are remembered, also by a later leader.
        if random.random_bool(0.2) && !posted.is_empty() {
            let earlier = random.random_range(0..posted.len());
            let (numbers, records) = &posted[earlier];
            let again = acknowledged(&doors, &mut door, &format!("{client}-{earlier}"), records).await?;
            ensure!(again.repeated && (again.first..again.next) == *numbers, "{again:?} repeats {numbers:?}");
        }
        posted.push((first.first..first.next, records));
        tokio::time::sleep(Duration::from_millis(random.random_range(0..100))).await;
    }
    Ok(posted)
}

/// Posts events to the stream `in`, and waits for each to come back from `out`, until `ends` is set. Returns the events.
pub(crate) async fn call(doors: Doors, caller: usize, ends: Arc<AtomicBool>) -> Result<Vec<String>> {
    let path = "/streams/in?answer=out&match=id&wait=2s";
    let mut events: Vec<String> = Vec::new();
    let mut door = caller;
    while !ends.load(Ordering::Relaxed) {
        events.push(format!(r#"{{"id":"caller-{caller}-{}"}}"#, events.len()));

        // An earlier request gets the same answer again, also from a later leader.
        for event in [&events[events.len() - 1], &events[events.len() / 2]] {
            let answer = send_until_settled(&doors, &mut door, path, event, event).await?;
            ensure!(answer.lines()? == [event.as_str()], "{answer}");
        }
    }
    Ok(events)
}

async fn acknowledged(doors: &[User], door: &mut usize, key: &str, records: &[String]) -> Result<Appended> {
    send_until_settled(doors, door, "/streams/in", key, &records.join("\n")).await?.parsed()
}

async fn send_until_settled(doors: &[User], door: &mut usize, path: &str, key: &str, body: &str) -> Result<Answer> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let request = doors[*door % doors.len()].request(Method::POST, path).timeout(ANSWERED_WITHIN);
        let refusal = match Answer::to(request.header("Idempotency-Key", key).body(body.to_owned())).await {
            Ok(answer) if ![202, 502, 503].contains(&answer.status) => return Ok(answer),
            Ok(answer) => answer.to_string(),
            Err(error) => format!("{error:#}"),
        };
        ensure!(Instant::now() < deadline, "the post {key} is not acknowledged: {refusal}");
        *door += 1;
        tokio::time::sleep(POLL).await;
    }
}

/// Follows the stream `out` for ever, and adds its lines to `seen`.
pub(crate) async fn follow(doors: Doors, seen: watch::Sender<Vec<String>>) -> Result<()> {
    for door in doors.iter().cycle() {
        let path = format!("/streams/out?follow=true&from={}", seen.borrow().len());
        if let Ok(Ok(mut follower)) =
            tokio::time::timeout(ANSWERED_WITHIN, Follower::open(door.request(Method::GET, &path))).await
        {
            while let Ok(Ok(line)) = tokio::time::timeout(ANSWERED_WITHIN, follower.line()).await {
                ensure!(line.is_some(), "{path} has ended as if it were complete");
                seen.send_modify(|seen| seen.extend(line));
            }
        }
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}
