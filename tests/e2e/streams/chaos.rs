//! Clients post to a stream, and two jobs with parallel sinks pass the records on through further streams, while
//! processes are killed and suspended. `MILLRACE_SEED=N` tells one story again; `just acceptance streams` tells more.

mod clients;
mod harms;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use millrace_test_servers::S3Server;
use millrace_tests::access::{ADMIN, Access};
use millrace_tests::jobs::Run;
use millrace_tests::native_bundle::Pipe;
use millrace_tests::processes::Processes;
use millrace_tests::user::User;
use millrace_tests::{checkpoints, hosted, wait};
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use tokio::sync::watch;

use crate::state::object_storage::stored_in;
use clients::{Doors, Posted};
use harms::Harm;

const CLIENTS: u64 = 3;
const CALLERS: usize = 2;
const ACCEPTANCE_STORIES: u64 = 20;

/// Detects dead and silent TaskManagers sooner than by default.
const HEARTBEATS: [&str; 4] = ["-D", "heartbeat.interval=200 ms", "-D", "heartbeat.timeout=2 s"];

async fn start_job(user: &User, from: &str, to: &str, random: &mut StdRng) -> Result<String> {
    let (from, to) = (format!("name = {from:?}"), format!("name = {to:?}"));
    let pipe = Pipe { partitioning: "rebalance", ..Pipe::new(("stream", &from), ("stream", &to)) };
    let options = vec![
        ("execution.checkpointing.interval", ["100 ms", "300 ms"][random.random_range(0..2)]),
        ("execution.checkpointing.unaligned.enabled", ["false", "true"][random.random_range(0..2)]),
        ("execution.checkpointing.tolerable-failed-checkpoints", "1000"),
        ("restart-strategy.type", "fixed-delay"),
        ("restart-strategy.fixed-delay.attempts", "1000"),
        ("restart-strategy.fixed-delay.delay", "100 ms"),
    ];
    user.start(pipe, Run { parallelism: random.random_range(2..=3), options, ..Run::default() }).await
}

async fn read(user: &User, stream: &str) -> Result<Vec<String>> {
    let path = format!("/streams/{stream}");
    wait::until(&path, async || Ok(user.get(&path).await.and_then(|answer| answer.lines()).ok())).await
}

/// Checks that a stream has each of the records once, and no others.
fn each_once(stream: &str, records: &[String], found: &[String]) -> Result<()> {
    let mut surplus = BTreeMap::<&str, i64>::new();
    records.iter().for_each(|record| *surplus.entry(record).or_default() -= 1);
    found.iter().for_each(|record| *surplus.entry(record).or_default() += 1);
    surplus.retain(|_, count| *count != 0);
    let some: Vec<_> = surplus.iter().take(20).map(|(record, count)| (record.trim_end_matches('é'), count)).collect();
    ensure!(surplus.is_empty(), "{} records are lost (-) or repeated (+) in {stream}: {some:?}", surplus.len());
    Ok(())
}

async fn tell(seed: u64, folder: &std::path::Path) -> Result<()> {
    let mut random = StdRng::seed_from_u64(seed);
    let mut harms = Harm::all(seed);
    harms.shuffle(&mut random);
    let s3 = (seed % 4 == 3).then(S3Server::start).transpose()?;
    println!("MILLRACE_SEED={seed}: {harms:?}, {}", if s3.is_some() { "on S3" } else { "on a disk" });
    let storage = s3.as_ref().map(stored_in).unwrap_or_default();
    let arguments: Vec<&str> = storage.iter().map(String::as_str).chain(HEARTBEATS).collect();
    let mut cluster = Processes::start_group_with(Access::hosted(), folder, 3, 2, 3, &arguments).await?;
    let token = hosted::add_tenant(&User::new(&cluster.address(), ADMIN)?, "acme").await?;
    cluster.act_for("acme")?;
    let doors: Doors =
        Arc::new(cluster.job_managers.iter().map(|one| User::new(&one.rest, &token)).collect::<Result<_>>()?);
    let user = &doors[0];
    let jobs =
        [start_job(user, "in", "middle", &mut random).await?, start_job(user, "middle", "out", &mut random).await?];

    let ends = Arc::new(AtomicBool::new(false));
    let post = |client| tokio::spawn(clients::post(Arc::clone(&doors), client, seed, Arc::clone(&ends)));
    let posting: Vec<_> = (0..CLIENTS).map(post).collect();
    let call = |caller| tokio::spawn(clients::call(Arc::clone(&doors), caller, Arc::clone(&ends)));
    let calling: Vec<_> = (0..CALLERS).map(call).collect();
    let (sender, seen) = watch::channel(Vec::new());
    let following = tokio::spawn(clients::follow(Arc::clone(&doors), sender));
    // A client that has failed says why below.
    let has_seen = async |count: usize| {
        let look = async || Ok((seen.borrow().len() >= count || following.is_finished()).then_some(()));
        wait::until(&format!("{count} records to come out"), look).await
    };
    for harm in harms {
        let before = seen.borrow().len();
        has_seen(before + 1).await.with_context(|| format!("before {harm:?}"))?;
        tokio::time::sleep(Duration::from_millis(random.random_range(0..400))).await;
        harm.befall(&mut cluster, &jobs[random.random_range(0..2)]).await.with_context(|| format!("{harm:?}"))?;
    }
    ends.store(true, Ordering::Relaxed);
    let mut posted = Posted::new();
    for client in posting {
        posted.extend(client.await??);
    }
    let mut records = Vec::new();
    for caller in calling {
        records.extend(caller.await??);
    }

    let input = read(user, "in").await?;
    for (numbers, records) in &posted {
        let stored = input.get(numbers.start as usize..numbers.end as usize);
        ensure!(stored == Some(&records[..]), "the records {numbers:?} are not those that were acknowledged");
    }
    records.extend(posted.into_iter().flat_map(|(_, records)| records));
    each_once("in", &records, &input)?;
    let all_came = has_seen(records.len()).await;
    // Whatever would come twice has come after two more checkpoints.
    for job in [&jobs[0], &jobs[0], &jobs[1], &jobs[1]] {
        let before = checkpoints::wait_for(&cluster, job, |stats| stats.latest.is_some()).await?;
        checkpoints::wait_for(&cluster, job, |stats| stats.latest > before.latest).await?;
    }
    each_once("middle", &records, &read(user, "middle").await?)?;
    let output = read(user, "out").await?;
    each_once("out", &records, &output)?;
    following.abort();
    following.await.unwrap_or(Ok(()))?;
    ensure!(*seen.borrow() == output, "the follower has seen other records than the stream has");
    all_came
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_acknowledged_record_comes_out_once_while_processes_die() -> Result<()> {
    millrace_tests::seeds::tell_each(ACCEPTANCE_STORIES, tell).await
}
