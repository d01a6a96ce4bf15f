//! Jobs whose state or timers are many times larger than their memory.

use anyhow::{Context, Result, ensure};
use millrace_test_servers::S3Server;
use millrace_tests::cluster::Cluster;
use millrace_tests::jobs::{Jobs, Run};
use millrace_tests::pace::Pace;
use millrace_tests::processes::Processes;
use millrace_tests::rows::sorted_rows;
use millrace_tests::{checkpoints, repository, wait};

use crate::state::object_storage::stored_in;

/// A guest caches a smaller state as a whole, and would not read during an outage.
const LARGE_BYTES: u64 = 6_000_000;

/// Records per second: a slow machine with other work has to keep up with them.
const RATE: u64 = 1_000;

fn on_disk(args: Vec<&str>, parallelism: u32) -> Run<'_> {
    let options = vec![
        ("state.backend.type", "rocksdb"),
        ("execution.checkpointing.interval", "500 ms"),
        ("restart-strategy.type", "fixed-delay"),
        ("restart-strategy.fixed-delay.attempts", "3"),
        ("restart-strategy.fixed-delay.delay", "10 ms"),
    ];
    Run { args, parallelism, options, ..Run::default() }
}

fn sorted(rows: impl Iterator<Item = String>) -> Vec<String> {
    let mut rows: Vec<_> = rows.collect();
    rows.sort_unstable();
    rows
}

/// Returns every count of every key.
fn counts(records: u64, keys: u64) -> Vec<String> {
    sorted((0..records).map(|index| format!("key-{},{}", index % keys, index / keys + 1)))
}

async fn until_stored(cluster: &Jobs, job: &str, bytes: u64) -> Result<()> {
    let look = async || Ok((checkpoints::latest_state_bytes(&cluster.client, job).await? > bytes).then_some(()));
    wait::until("the state to be large", look).await
}

async fn until_logged(cluster: &Jobs, job: &str, words: &str) -> Result<()> {
    let look = async || match cluster.client.log(job, None, None).await {
        Ok(answer) => Ok(answer.log.contains(words).then_some(())),
        // During a storage outage, the log is unavailable until the job has written a line.
        Err(error) if error.is_status(503) => Ok(None),
        Err(error) => Err(error.into()),
    };
    wait::until(words, look).await
}

#[tokio::test]
async fn state_in_s3_that_exceeds_memory_and_disk_outlasts_a_kill_and_an_outage() -> Result<()> {
    let (folder, server) = (tempfile::tempdir()?, S3Server::start()?);
    let (stored, output, bundle) = (stored_in(&server), folder.path().join("rows"), repository::bundle("nexmark")?);
    let mut arguments = vec![
        "--file-root",
        "/",
        "-D",
        "state.backend.disk.memory-per-task=1 mb",
        "-D",
        "state.backend.disk.cache-size=4 mb",
    ];
    arguments.extend(stored.iter().map(String::as_str));
    let mut cluster = Processes::start(folder.path(), 1, 2, &arguments).await?;
    let (rate, pace) = (RATE.to_string(), Pace::begin(RATE));
    let query = ["--query", "keys", "--padding", "1000", "--output", output.to_str().context("a path")?];
    let ever_new = ["--keys", "1000000000", "--again", "1", "--rate", &rate];
    let job = cluster.run(&bundle, on_disk([query, ever_new].concat(), 1)).await?;

    until_stored(&cluster, &job, LARGE_BYTES).await?;
    cluster.kill_task_manager(0)?;
    cluster.add_task_manager()?;
    let restored = checkpoints::wait_for(&cluster, &job, |counts| counts.restored >= 1).await?;
    checkpoints::wait_for(&cluster, &job, |counts| counts.completed > restored.completed).await?;
    let attempts = cluster.attempts(&job).await?;
    server.freeze()?;
    until_logged(&cluster, &job, "slow or unavailable").await?;
    server.thaw()?;
    let savepoint = checkpoints::stop_at_last(&cluster, &job, &folder.path().join("savepoints")).await?;
    ensure!(cluster.attempts(&job).await? == attempts, "the job has not waited for the storage");

    let keys = pace.end();
    let [all, end] = [keys, 2 * keys].map(|count| count.to_string());
    let run = Run {
        from: Some(&savepoint),
        ..on_disk([query, ["--keys", &all, "--again", &all, "--events", &end]].concat(), 2)
    };
    cluster.wait_finished(&cluster.run(&bundle, run).await?).await?;
    ensure!(sorted_rows(&output)? == counts(2 * keys, keys));
    Ok(())
}

#[tokio::test]
async fn timers_beyond_their_memory_fire_once_and_hashmap_warns_before_it_fails() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let arguments = [
        "--file-root",
        "/",
        "-D",
        "state.timers.memory-per-task=1 mb",
        "-D",
        "state.backend.hashmap.memory-per-task=1 mb",
    ];
    let mut cluster = Cluster::start_in(folder.path(), &arguments, Vec::new())?;
    let (output, bundle, pace) = (folder.path().join("rows"), repository::bundle("nexmark")?, Pace::begin(10_000));
    let query = ["--query", "timers", "--output", output.to_str().context("a path")?];
    let job = cluster.run(&bundle, on_disk([&query[..], &["--rate", "10000"]].concat(), 1)).await?;
    until_stored(&cluster, &job, 500_000).await?;
    cluster.kill_and_restart()?;
    let savepoint = checkpoints::stop_at_last(&cluster, &job, &folder.path().join("savepoints")).await?;
    let records = pace.end();
    let end = records.to_string();
    let run = Run { from: Some(&savepoint), ..on_disk([&query[..], &["--events", &end]].concat(), 2) };
    cluster.wait_finished(&cluster.run(&bundle, run).await?).await?;
    ensure!(sorted_rows(&output)? == sorted((0..records).map(|number| number.to_string())));

    let job = cluster.run(&bundle, Run { args: vec!["--query", "timers"], ..Run::default() }).await?;
    ensure!(cluster.wait_failed(&job).await?.contains("state.timers.memory-per-task"));
    until_logged(&cluster, &job, "-D state.backend.type=disk").await
}

/// The values have 300 MB, and an instance may have 256 MiB.
#[tokio::test]
async fn the_guest_evicts_values_whose_size_it_has_not_seen() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (cluster, output) =
        (Cluster::start_in(folder.path(), &["--file-root", "/"], Vec::new())?, folder.path().join("rows"));
    let query = "--query keys --keys 30000 --again 30000 --events 33000 --padding 10000 --output";
    let args = query.split(' ').chain(output.to_str()).collect();
    cluster
        .wait_finished(
            &cluster.run(&repository::bundle("nexmark")?, Run { args, parallelism: 1, ..Run::default() }).await?,
        )
        .await?;
    ensure!(sorted_rows(&output)? == counts(33_000, 30_000));
    Ok(())
}
