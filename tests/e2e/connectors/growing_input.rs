//! Sources that find new input while a job runs.

use std::io::Write;
use std::path::Path;

use anyhow::{Context, Result};
use millrace_tests::checkpoints;
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::native_bundle::write_bundle;
use millrace_tests::rows::sorted_rows;
use millrace_tests::wait;

const OPTIONS: [(&str, &str); 4] = [
    ("execution.checkpointing.interval", "200 ms"),
    ("restart-strategy.type", "fixed-delay"),
    ("restart-strategy.fixed-delay.attempts", "10"),
    ("restart-strategy.fixed-delay.delay", "10 ms"),
];

/// Copies lines from a folder of logs to another folder.
fn copying(logs: &Path, copies: &Path) -> String {
    format!(
        "[graph.nodes.logs]\nnative-source = {{ connector = \"file\", options = {{ paths = [\"{}/log*\"], \
         monitor-interval = \"100 ms\" }} }}\n\n\
         [graph.nodes.copies]\nnative-sink = {{ connector = \"file\", options = {{ path = \"{}\" }} }}\n\n\
         [[graph.edges]]\nfrom = \"logs\"\nto = \"copies\"\npartitioning = \"forward\"\nformat = \"raw\"\n",
        logs.display(),
        copies.display()
    )
}

#[tokio::test]
async fn logs_are_read_as_they_grow_through_rotations_restarts_and_savepoints() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let logs = folder.path().join("logs");
    let copies = folder.path().join("copies");
    std::fs::create_dir(&logs)?;
    let mut cluster = Cluster::start(folder.path(), &["--slots", "2"])?;
    let bundle = write_bundle(folder.path(), &copying(&logs, &copies))?;
    let run = Run { parallelism: 2, options: OPTIONS.to_vec(), ..Run::default() };
    let mut job = cluster.run(&bundle, run.clone()).await?;
    cluster.wait_running(&job).await?;

    let mut written = 0;
    let mut write = |lines: usize| -> Result<usize> {
        let mut log = std::fs::OpenOptions::new().append(true).create(true).open(logs.join("log"))?;
        for _ in 0..lines {
            writeln!(log, "{written:04}")?;
            written += 1;
        }
        Ok(written)
    };
    let copied = async |lines: usize| {
        let rows = async || {
            let rows = if copies.exists() { sorted_rows(&copies)? } else { Vec::new() };
            Ok((rows.len() >= lines).then_some(rows))
        };
        let rows = wait::until("the lines to be copied", rows).await?;
        let expected: Vec<_> = (0..lines).map(|number| format!("{number:04}")).collect();
        anyhow::ensure!(rows == expected, "{rows:?}");
        anyhow::Ok(())
    };
    copied(write(3)?).await?;
    write(2)?;
    std::fs::rename(logs.join("log"), logs.join("log.1"))?;
    copied(write(4)?).await?;

    cluster.kill_and_restart()?;
    copied(write(5)?).await?;

    let savepoint = checkpoints::stop_at_last(&cluster, &job, &folder.path().join("savepoints")).await?;
    write(2)?;
    std::fs::rename(logs.join("log"), logs.join("log.2"))?;
    let lines = write(1)?;
    job = cluster.run(&bundle, Run { from: Some(&savepoint), parallelism: 1, ..run }).await?;
    copied(lines).await?;
    let details = cluster.client.job(&job).await?;
    let source = details.vertices.first().context("a vertex")?;
    assert_eq!(source.parallelism, 1);
    cluster.client.cancel(&job).await?;
    Ok(())
}
