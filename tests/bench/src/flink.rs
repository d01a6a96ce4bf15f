//! The throughput of Apache Flink with exactly-once checkpoints each second.
//!
//! The job is unbounded. After a JIT warm-up, the benchmark counts the records that the source emits in a few seconds,
//! and divides the count by the TaskManager's processor time.

pub mod session;

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use millrace_tests::jobs::{Jobs, Run};
use millrace_tests::{checkpoints, wait};
use serde_json::Value;

use crate::process::cpu_seconds_of;
use session::Session;

/// Time that a job runs before its measurement.
const WARM_UP: Duration = Duration::from_secs(25);

/// Duration of a measurement.
const WINDOW: Duration = Duration::from_secs(10);

/// With object reuse, chained operators pass records on without copying them, as Millrace's do.
const OPTIONS: [(&str, &str); 4] = [
    ("execution.checkpointing.interval", "1 s"),
    ("execution.checkpointing.mode", "EXACTLY_ONCE"),
    ("state.backend.type", "hashmap"),
    ("pipeline.object-reuse", "true"),
];

/// The metric of `Nexmark.java` that counts generated records.
const GENERATED: &str = "Source__input.numRecordsOut";

/// Returns the million records per second of processor time for a query of `Nexmark.java`.
pub async fn rate(folder: &Path, jar: &Path, query: &str, parallelism: u32) -> Result<f64> {
    // Starts a new TaskManager for each job, because the JIT optimizes code for the jobs that have already run.
    let mut flink = Session::start(&folder.join(format!("flink-{query}-{parallelism}")), "").await?;
    let run = Run { args: vec![query], parallelism, options: OPTIONS.to_vec(), ..Run::default() };
    let rate = measure(&flink, jar, run).await;
    // If a process has ended, that is the cause of any other error.
    flink.ensure_alive()?;
    rate
}

async fn measure(flink: &Session, jar: &Path, run: Run<'_>) -> Result<f64> {
    let job = flink.jobs.run(jar, run).await?;
    tokio::time::sleep(WARM_UP).await;
    let (records_before, cpu_before) = progress(flink, &job).await?;
    tokio::time::sleep(WINDOW).await;
    let (records, cpu) = progress(flink, &job).await?;
    let completed = checkpoints::stats(&flink.jobs.client, &job).await?.completed;
    ensure!(completed > 0, "Flink's job {job} has completed no checkpoint");
    Ok((records - records_before) / (cpu - cpu_before) / 1e6)
}

/// Returns the number of generated records, and the TaskManager's processor time at that moment. Flink answers with the
/// metrics of the previous request, so this waits until the number changes.
async fn progress(flink: &Session, job: &str) -> Result<(f64, f64)> {
    let known = generated(&flink.jobs, job).await?;
    let changed = async || Ok(generated(&flink.jobs, job).await?.filter(|now| Some(*now) != known));
    let records = wait::until("new metrics of a running job", changed).await?;
    Ok((records, cpu_seconds_of(flink.task_manager())?))
}

/// Does not use the types of Millrace's API: Flink writes some metrics as texts.
async fn generated(jobs: &Jobs, job: &str) -> Result<Option<f64>> {
    let details = checkpoints::get(&jobs.client, &format!("/jobs/{job}")).await?;
    ensure!(details["state"] == "RUNNING", "job {job} should run and is {}", details["state"]);
    // Vertices come in topological order.
    let source = details.pointer("/vertices/0/id").and_then(Value::as_str).context("the job has no vertex")?;
    let path = format!("/jobs/{job}/vertices/{source}/subtasks/metrics?get={GENERATED}");
    Ok(checkpoints::get(&jobs.client, &path).await?.pointer("/0/sum").and_then(Value::as_f64))
}
