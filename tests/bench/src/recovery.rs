//! Time from `kill -9` of a TaskManager to the first record processed again, with a spare TaskManager and default
//! settings.
//!
//! The benchmark reads this time from the output. Each sample holds its record's scheduled time and latency. The job
//! reprocesses uncommitted records, so the earliest processing time after the kill marks the recovery. The spare starts
//! to compile the job's component when the job starts, and is ready after that compilation.

use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result};
use millrace_tests::jobs::Run;
use millrace_tests::processes::Processes;
use millrace_tests::{checkpoints, metrics, repository, rows};

use crate::latency::sample;

/// Number of runs, each with one kill.
const KILLS: usize = 3;

/// Sentences per second, and the duration of the input in seconds.
const RATE: u64 = 20_000;
const SECONDS: u64 = 8;

/// Returns the median of some runs in milliseconds.
pub async fn measure(folder: &Path) -> Result<u64> {
    median(folder, "recovery", 1).await
}

/// Like [`measure`], but also kills the leader of three JobManagers together with the TaskManager.
pub async fn measure_with_leader(folder: &Path) -> Result<u64> {
    median(folder, "resume", 3).await
}

async fn median(folder: &Path, name: &str, job_managers: usize) -> Result<u64> {
    let mut times = Vec::new();
    for run in 0..KILLS {
        times.push(once(&folder.join(format!("{name}-{run}")), job_managers).await?);
    }
    times.sort_unstable();
    Ok(times[KILLS / 2])
}

async fn once(folder: &Path, job_managers: usize) -> Result<u64> {
    std::fs::create_dir_all(folder)?;
    // One TaskManager runs the job, the other is the spare.
    let mut cluster = match job_managers {
        1 => Processes::start(folder, 2, 1, &["--file-root", "/"]).await?,
        more => Processes::start_group(folder, more, 2, 1, &["--file-root", "/"]).await?,
    };
    let output = folder.join("rows");
    let directory = folder.join("checkpoints");
    let events = (RATE * SECONDS).to_string();
    let rate = RATE.to_string();
    let args = ["--query", "wc", "--latency", "--events", &events, "--rate", &rate, "--output"];
    let args = args.into_iter().chain([output.to_str().context("a path")?]).collect();
    let options = vec![
        ("execution.checkpointing.interval", "1 s"),
        ("execution.checkpointing.dir", directory.to_str().context("a path")?),
    ];
    let job =
        cluster.run(&repository::bundle("nexmark")?, Run { args, parallelism: 1, options, ..Run::default() }).await?;
    checkpoints::wait_for(&cluster, &job, |stats| stats.completed >= 2).await?;
    metrics::wait_for(&cluster, 2, |all| all.iter().all(|metrics| metrics.get(metrics::COMPONENTS) == Some(&1)))
        .await?;
    let victim = cluster.running(&job).await?;
    let leader = if job_managers > 1 { Some(cluster.leader().await?) } else { None };
    #[allow(clippy::disallowed_methods, reason = "rows carry the time of the wall clock")]
    let killed_ms = SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis() as i64;
    cluster.kill_task_manager(victim)?;
    if let Some(leader) = leader {
        cluster.job_managers[leader].kill()?;
    }
    cluster.wait_finished(&job).await?;
    let mut first = None;
    for row in rows::sorted_rows(&output)? {
        let (due_ms, latency_ms) = sample(&row)?;
        let processed_ms = due_ms + latency_ms;
        if processed_ms > killed_ms {
            first = Some(first.map_or(processed_ms, |known: i64| known.min(processed_ms)));
        }
    }
    let first = first.context("no record was processed after the kill")?;
    Ok(first.abs_diff(killed_ms))
}
