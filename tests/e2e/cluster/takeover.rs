//! A JobManager dies while a job with state, windows and transactions runs: its tasks continue, and the rows are exact.

use anyhow::Result;
use millrace_tests::processes::Processes;
use millrace_tests::query::Query;

const OPTIONS: [(&str, &str); 4] = [
    ("execution.checkpointing.interval", "100 ms"),
    ("restart-strategy.type", "fixed-delay"),
    ("restart-strategy.fixed-delay.attempts", "3"),
    ("restart-strategy.fixed-delay.delay", "10 ms"),
];

#[tokio::test]
async fn windows_and_commits_go_on_under_the_next_leader() -> Result<()> {
    let folder = tempfile::tempdir()?;
    // Even on a busy machine, no task may count as lost.
    let long_timeouts = ["--file-root", "/", "-D", "heartbeat.timeout=10 s", "-D", "jobmanager.adoption.timeout=20 s"];
    let mut cluster = Processes::start(folder.path(), 2, 2, &long_timeouts).await?;
    let query = Query::start(&cluster, folder.path(), "q5", 4, &OPTIONS).await?;
    for _ in 0..3 {
        query.wait_for_checkpoints(&cluster, 2).await?;
        query.still_runs(&cluster).await?;
        cluster.restart_job_manager().await?;
        cluster.wait_running(&query.job).await?;
    }
    query.wait_for_checkpoints(&cluster, 1).await?;
    let attempts = query.attempts(&cluster).await?;
    assert!(attempts.iter().all(|(attempt, _)| *attempt == 0), "{attempts:?}");
    query.is_exact(&cluster).await
}

#[tokio::test]
async fn a_job_keeps_its_state_when_the_next_leader_has_another_checkpoint_directory() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start(folder.path(), 1, 1, &["--file-root", "/"]).await?;
    // State that is stored in the checkpoint's metadata does not depend on the directory.
    let options = [&OPTIONS[..], &[("execution.checkpointing.data-inline-threshold", "0")]].concat();
    let query = Query::start(&cluster, folder.path(), "q5", 1, &options).await?;
    query.wait_for_checkpoints(&cluster, 2).await?;

    let moved = format!("-Dexecution.checkpointing.dir={}", folder.path().join("moved").display());
    cluster.replace_job_managers_with(&[&moved])?;
    cluster.wait_running(&query.job).await?;
    query.wait_for_checkpoints(&cluster, 2).await?;

    cluster.kill_task_manager(0)?;
    cluster.add_task_manager()?;
    query.wait_for_checkpoints(&cluster, 2).await?;
    query.is_exact(&cluster).await
}
