//! Sources and sinks that run as guest code, against real servers.

mod mqtt;
mod nats;
mod own;
mod webhook;

use std::path::Path;

use anyhow::{Result, ensure};
use millrace_tests::jobs::{Jobs, Run};
use millrace_tests::process::run_to_end;
use millrace_tests::{rows, wait};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

const CHECKPOINTS: (&str, &str) = ("execution.checkpointing.interval", "200 ms");

/// Returns a run with checkpoints that restarts after every failure.
fn restarting<'a>() -> Run<'a> {
    let options = vec![
        CHECKPOINTS,
        ("restart-strategy.type", "fixed-delay"),
        ("restart-strategy.fixed-delay.attempts", "10000"),
        ("restart-strategy.fixed-delay.delay", "100 ms"),
    ];
    Run { options, ..Run::default() }
}

/// Returns a run with checkpoints that ends with its first failure.
fn once<'a>() -> Run<'a> {
    Run { options: vec![CHECKPOINTS, ("restart-strategy.type", "none")], ..Run::default() }
}

/// Returns distinct lines of seeded random lengths. The first one exceeds every buffer.
fn lines(numbers: std::ops::Range<u64>) -> Vec<String> {
    let mut random = StdRng::seed_from_u64(numbers.start);
    let first = numbers.start;
    let mut length = |number| if number == first { 100_000 } else { random.random_range(0..60) };
    numbers.map(|number| format!("{number:06} {}", "ä".repeat(length(number)))).collect()
}

/// Adds a file to a folder in one step.
fn add_file(folder: &Path, name: &str, lines: &[String]) -> Result<()> {
    std::fs::create_dir_all(folder)?;
    std::fs::write(folder.join(".next"), lines.join("\n") + "\n")?;
    Ok(std::fs::rename(folder.join(".next"), folder.join(name))?)
}

/// Waits until a folder has all of these sorted rows, and returns its rows.
async fn rows_with(folder: &Path, expected: &[String]) -> Result<Vec<String>> {
    wait::until("all rows", async || {
        let rows = rows::sorted_rows(folder).unwrap_or_default();
        Ok(expected.iter().all(|row| rows.binary_search(row).is_ok()).then_some(rows))
    })
    .await
}

fn allow(cluster: &Jobs, grant: &str) -> Result<()> {
    let (is_granted, text) = run_to_end(&["tenant", "allow", "default", grant, "-m", &cluster.address()])?;
    ensure!(is_granted, "{text}");
    Ok(())
}

/// Returns why a job is refused.
async fn refusal(cluster: &Jobs, bundle: &Path, run: Run<'_>) -> String {
    format!("{:#}", cluster.run(bundle, run).await.unwrap_err())
}
