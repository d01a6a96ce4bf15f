//! Latency of records from the source to the end of the graph, through an exchange.
//!
//! Latency is measured from a record's scheduled time, not from when the source emits it. So the result includes any
//! lag of the source.

use std::fmt;
use std::path::Path;

use anyhow::{Context, Result};
use millrace_tests::jobs::{Jobs, Run};
use millrace_tests::rows::sorted_rows;

use crate::process::Standalone;

/// Duration of the input.
const SECONDS: u64 = 8;

/// Warm-up time, which is not counted.
const WARM_UP_MS: i64 = 2_000;

/// The measured latencies in milliseconds.
pub struct Latency {
    p50_ms: i64,
    p99_ms: i64,
    max_ms: i64,
    samples: usize,
}

impl fmt::Display for Latency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { p50_ms, p99_ms, max_ms, samples } = self;
        write!(f, "latency p50 {p50_ms} ms, p99 {p99_ms} ms, longest {max_ms} ms, of {samples} samples")
    }
}

impl Latency {
    /// Returns the 99th percentile in milliseconds.
    pub fn p99_ms(&self) -> i64 {
        self.p99_ms
    }
}

/// Runs q0x at a rate in records per second.
pub async fn measure(cluster: &Standalone, bundle: &str, rate: u64, folder: &Path) -> Result<Latency> {
    of(&Jobs { client: cluster.client.clone() }, bundle, rate, folder).await
}

/// Like [`measure`], but for any tenant.
pub async fn of(jobs: &Jobs, bundle: &str, rate: u64, folder: &Path) -> Result<Latency> {
    let output = folder.join("latencies");
    // Samples of an earlier job would distort the start of the warm-up.
    if output.exists() {
        std::fs::remove_dir_all(&output)?;
    }
    let events = (rate * SECONDS).to_string();
    let rate = rate.to_string();
    let path = output.to_string_lossy();
    let args = vec!["--query", "q0x", "--latency", "--events", &events, "--rate", &rate, "--output", &path];
    let job = jobs.client.run(bundle, &Run { args, parallelism: 1, ..Run::default() }.request()).await?.jobid;
    jobs.wait_finished(&job).await?;
    let samples: Vec<(i64, i64)> = sorted_rows(&output)?.iter().map(|row| sample(row)).collect::<Result<_>>()?;
    let first = samples.iter().map(|(due_ms, _)| *due_ms).min().context("no record was sampled")?;
    let warm = samples.iter().filter(|(due_ms, _)| *due_ms >= first + WARM_UP_MS);
    let mut latencies: Vec<i64> = warm.map(|(_, latency_ms)| *latency_ms).collect();
    latencies.sort_unstable();
    let at = |percent: usize| latencies.get(latencies.len() * percent / 100).copied();
    Ok(Latency {
        p50_ms: at(50).context("no record was sampled after the warm-up")?,
        p99_ms: at(99).unwrap_or_default(),
        max_ms: latencies.last().copied().unwrap_or_default(),
        samples: latencies.len(),
    })
}

/// Returns the time at which a row's record was due, in milliseconds since 1970, and its latency in milliseconds.
pub fn sample(row: &str) -> Result<(i64, i64)> {
    let (due, latency) = row.split_once(',').with_context(|| format!("not a sample: {row}"))?;
    Ok((due.parse()?, latency.parse()?))
}
