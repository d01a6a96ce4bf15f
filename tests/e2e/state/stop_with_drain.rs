//! A drain that fails: the job continues as if it had not been requested.

use anyhow::{Context, Result, ensure};
use millrace_tests::checkpoints::{self, Savepoint};
use millrace_tests::processes::Processes;
use millrace_tests::query::Query;

const OPTIONS: [(&str, &str); 4] = [
    ("execution.checkpointing.interval", "100 ms"),
    ("restart-strategy.type", "fixed-delay"),
    ("restart-strategy.fixed-delay.attempts", "3"),
    ("restart-strategy.fixed-delay.delay", "10 ms"),
];

/// Requests the drain and waits for its outcome.
async fn drain(cluster: &Processes, job: &str, folder: &str) -> Result<Savepoint> {
    let request = checkpoints::drain(&cluster.client, job, folder).await?;
    checkpoints::ended(&cluster.client, job, &request).await
}

#[tokio::test]
async fn a_drain_whose_savepoint_cannot_be_written_loses_nothing() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Processes::start(folder.path(), 2, 2, &["--file-root", "/"]).await?;
    // A folder cannot be created below a file.
    let target = folder.path().join("savepoints");
    std::fs::write(&target, "a file")?;
    let query = Query::start(&cluster, folder.path(), "wc", 4, &OPTIONS).await?;
    query.wait_for_checkpoints(&cluster, 2).await?;

    let outcome = drain(&cluster, &query.job, target.to_str().context("a path")?).await?;
    let Savepoint::Failed(why) = outcome else { anyhow::bail!("the savepoint cannot be complete: {outcome:?}") };
    ensure!(why.contains("savepoint could not be taken"), "{why}");
    query.still_runs(&cluster).await?;
    checkpoints::wait_for(&cluster, &query.job, |stats| stats.restored >= 1).await?;
    ensure!(cluster.failure(&query.job).await?.contains("savepoint could not be taken"));
    query.is_exact(&cluster).await
}
