//! Exactly-once state and windows: a TaskManager is killed, and the rows must still equal those of an independent
//! computation, at several parallelisms.

use anyhow::{Context, Result};
use millrace_tests::checkpoints;
use millrace_tests::processes::Processes;
use millrace_tests::query::Query;

/// Checkpoints are so frequent that one is always in progress.
const OPTIONS: [(&str, &str); 4] = [
    ("execution.checkpointing.interval", "50 ms"),
    ("restart-strategy.type", "fixed-delay"),
    ("restart-strategy.fixed-delay.attempts", "3"),
    ("restart-strategy.fixed-delay.delay", "10 ms"),
];

async fn gives_the_expected_rows(query: &'static str) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start(folder.path(), 3, 2, &["--file-root", "/"]).await?;
    for parallelism in [1, 4] {
        let place = folder.path().join(parallelism.to_string());
        let query = Query::start(&cluster, &place, query, parallelism, &OPTIONS).await?;
        query.wait_for_checkpoints(&cluster, 1).await?;
        let victim = cluster.running(&query.job).await?;
        cluster.kill_task_manager(victim)?;
        cluster.add_task_manager()?;
        checkpoints::wait_for(&cluster, &query.job, |stats| stats.restored > 0).await?;
        query.is_exact(&cluster).await.with_context(|| format!("at parallelism {parallelism}"))?;
    }
    Ok(())
}

#[tokio::test]
async fn q5() -> Result<()> {
    gives_the_expected_rows("q5").await
}

#[tokio::test]
async fn q7() -> Result<()> {
    gives_the_expected_rows("q7").await
}

#[tokio::test]
async fn q8() -> Result<()> {
    gives_the_expected_rows("q8").await
}

#[tokio::test]
async fn wc() -> Result<()> {
    gives_the_expected_rows("wc").await
}
