//! Latency of a tenant's records while guests of another tenant misbehave.

use std::path::Path;

use anyhow::Result;
use millrace_tests::jobs::Run;
use millrace_tests::repository;
use serde::Serialize;

use super::Tenant;
use crate::latency;
use crate::process::Standalone;

/// Records per second of the measured tenant.
const RATE: u64 = 50_000;

/// Faults of the neighbour, as arguments of the example `faulty`. A job that fails is restarted without limit.
const FAULTS: [&str; 6] = ["never-returns", "ten-gib", "recurses", "panic-at-1000", "floods-the-log", "slow"];

/// Number of the neighbour's spinning tasks in the last measurement.
const SPINNING: u32 = 32;

#[derive(Debug, Serialize)]
pub struct Measured {
    quiet_p99_ms: i64,
    /// 99th percentile of the latency during each of the neighbour's faults, in milliseconds.
    beside: Vec<(&'static str, i64)>,
    spinning_p99_ms: i64,
}

/// Runs the measurement in a fresh standalone process, and prints each result at once.
pub async fn measure(folder: &Path) -> Result<Measured> {
    let root = folder.to_string_lossy();
    let cluster = Standalone::start_with(&folder.join("neighbours"), &["--slots", "48", "--file-root", &root])?;
    let steady = Tenant::add(&cluster, "steady").await?;
    let wild = Tenant::add(&cluster, "wild").await?;
    let faulty = wild.jobs.client.upload(&repository::bundle("faulty")?).await?;
    let output = folder.join("steady");
    std::fs::create_dir_all(&output)?;
    let p99 = async || latency::of(&steady.jobs, &steady.bundle, RATE, &output).await.map(|latency| latency.p99_ms());
    let quiet_p99_ms = p99().await?;
    println!("p99 of {RATE} records a second: {quiet_p99_ms} ms");
    let mut beside = Vec::new();
    for fault in FAULTS {
        let options = vec![
            ("restart-strategy.type", "fixed-delay"),
            ("restart-strategy.fixed-delay.attempts", "1000000"),
            ("restart-strategy.fixed-delay.delay", "10 ms"),
        ];
        let run = Run { args: vec![fault], parallelism: 2, options, ..Run::default() };
        let job = wild.jobs.client.run(&faulty, &run.request()).await?.jobid;
        let p99_ms = p99().await?;
        println!("  beside {fault:<16} {p99_ms} ms");
        beside.push((fault, p99_ms));
        wild.jobs.client.cancel(&job).await?;
    }
    let spinning = wild.run("chain", u64::MAX / 4, SPINNING).await?;
    wild.jobs.wait_running(&spinning).await?;
    let spinning_p99_ms = p99().await?;
    println!("  beside {SPINNING} spinning tasks {spinning_p99_ms} ms");
    Ok(Measured { quiet_p99_ms, beside, spinning_p99_ms })
}
