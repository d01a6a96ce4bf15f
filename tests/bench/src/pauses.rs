//! How long planned work pauses a job, beside a `kill -9`.
//!
//! A word count with a checkpoint each second runs on three JobManagers, with a spare TaskManager that has compiled it.
//! Each row says when its record was due and how late it was processed.

use std::fmt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use millrace_tests::jobs::Run;
use millrace_tests::processes::Processes;
use millrace_tests::{checkpoints, metrics, repository, rows, wait};
use serde::Serialize;
use serde_json::json;

use crate::latency::sample;

/// Sentences per second.
const RATE: &str = "20000";

/// The moments of the interval between two checkpoints at which the work begins, one for each run.
const OFFSETS_MS: [u64; 3] = [200, 500, 800];

#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
enum Work {
    Kill,
    Drain,
    Rescale,
    RollingUpgrade,
}

/// The medians of the runs.
#[derive(Debug, Serialize)]
pub struct Measured {
    work: Work,
    /// The longest time without new committed rows.
    output_ms: u64,
    /// The longest delay of a record that was due after the work had begun.
    processing_ms: u64,
}

impl fmt::Display for Measured {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { work, output_ms, processing_ms } = self;
        let work = format!("{work:?}");
        write!(f, "{work:<16} no committed rows for {output_ms:>5} ms, records up to {processing_ms:>5} ms late")
    }
}

pub async fn measure(folder: &Path) -> Result<Vec<Measured>> {
    let mut all = Vec::new();
    for work in [Work::Kill, Work::Drain, Work::Rescale, Work::RollingUpgrade] {
        let (mut output, mut processing) = (Vec::new(), Vec::new());
        for offset_ms in OFFSETS_MS {
            let (output_ms, processing_ms) =
                once(&folder.join(format!("{work:?}-{offset_ms}")), work, offset_ms).await?;
            output.push(output_ms);
            processing.push(processing_ms);
        }
        let measured = Measured { work, output_ms: median(output), processing_ms: median(processing) };
        println!("{measured}");
        all.push(measured);
    }
    Ok(all)
}

fn median(mut values: Vec<u64>) -> u64 {
    values.sort_unstable();
    values[values.len() / 2]
}

async fn once(folder: &Path, work: Work, offset_ms: u64) -> Result<(u64, u64)> {
    std::fs::create_dir_all(folder)?;
    let mut cluster = Processes::start_group(folder, 3, 2, 1, &["--file-root", "/"]).await?;
    let output = folder.join("rows");
    let args = vec!["--query", "wc", "--latency", "--rate", RATE, "--output", output.to_str().context("a path")?];
    let options = vec![("execution.checkpointing.interval", "1 s"), ("jobmanager.scheduler", "adaptive")];
    let run = Run { args, parallelism: 1, options, ..Run::default() };
    let job = cluster.run(&repository::bundle("nexmark")?, run).await?;
    wait_for_compiled(&cluster).await?;
    // The job catches up with what the compiler has cost it.
    wait_for_checkpoints(&cluster, &job, 3).await?;
    tokio::time::sleep(Duration::from_millis(offset_ms)).await;

    #[allow(clippy::disallowed_methods, reason = "rows carry the time of the wall clock")]
    let began_ms = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH)?.as_millis() as i64;
    let (stop, stopped) = tokio::sync::watch::channel(false);
    let since = Instant::now() - Duration::from_millis(offset_ms);
    let watched = output.clone();
    let watcher = std::thread::spawn(move || longest_gap(&watched, since, &stopped));
    carry_out(work, &mut cluster, &job).await?;
    cluster.wait_running(&job).await?;
    wait_for_checkpoints(&cluster, &job, 2).await?;
    stop.send(true)?;
    let gap = watcher.join().ok().context("the watcher has panicked")??;
    let failures = cluster.client.exceptions(&job).await?.exception_history.entries;
    ensure!(failures.len() == usize::from(work == Work::Kill), "{work:?}: {failures:?}");

    let samples = rows::sorted_rows(&output)?.iter().map(|row| sample(row)).collect::<Result<Vec<_>>>()?;
    let late = samples.into_iter().filter(|(due_ms, _)| *due_ms >= began_ms).map(|(_, latency_ms)| latency_ms).max();
    Ok((gap.as_millis() as u64, late.context("no record was processed")?.unsigned_abs()))
}

async fn carry_out(work: Work, cluster: &mut Processes, job: &str) -> Result<()> {
    let running = cluster.running(job).await?;
    match work {
        Work::Kill => cluster.kill_task_manager(running),
        Work::Drain => cluster.task_managers.remove(running).terminate(),
        Work::Rescale => {
            let two = json!({ "parallelism": { "lowerBound": 1, "upperBound": 2 } });
            let vertices = cluster.client.job(job).await?.vertices;
            let body: serde_json::Map<_, _> = vertices.into_iter().map(|vertex| (vertex.id, two.clone())).collect();
            let user = millrace_tests::user::User::new(&cluster.job_managers[0].rest, "none")?;
            let request = user.http.put(user.url(&format!("/jobs/{job}/resource-requirements")));
            request
                .header("content-type", "application/json")
                .body(json!(body).to_string())
                .send()
                .await?
                .error_for_status()?;
            cluster.wait_for(job, |details| details.vertices[0].parallelism == 2).await.map(drop)
        }
        Work::RollingUpgrade => {
            for which in 0..cluster.job_managers.len() {
                cluster.job_managers[which].terminate()?;
                cluster.start_job_manager(which, &[])?;
                cluster.agree().await?;
                cluster.wait_running(job).await?;
            }
            for _ in 0..2 {
                cluster.task_managers.remove(0).terminate()?;
                cluster.add_task_manager()?;
                cluster.wait_running(job).await?;
                wait_for_compiled(cluster).await?;
            }
            Ok(())
        }
    }
}

async fn wait_for_compiled(cluster: &Processes) -> Result<()> {
    let has_compiled = |metrics: &metrics::Metrics| metrics.get(metrics::COMPONENTS) == Some(&1);
    metrics::wait_for(cluster, 2, |all| all.iter().all(has_compiled)).await.map(drop)
}

/// Returns just after the last of these checkpoints.
async fn wait_for_checkpoints(cluster: &Processes, job: &str, count: usize) -> Result<()> {
    for _ in 0..count {
        let before = checkpoints::stats(&cluster.client, job).await?.latest;
        let is_newer = async || Ok((checkpoints::stats(&cluster.client, job).await?.latest > before).then_some(()));
        wait::until("a checkpoint", is_newer).await?;
    }
    Ok(())
}

/// Returns the longest time between two new part files, until told to stop.
fn longest_gap(folder: &Path, mut last: Instant, stopped: &tokio::sync::watch::Receiver<bool>) -> Result<Duration> {
    let is_visible = |path: &PathBuf| path.file_name().is_some_and(|name| !name.to_string_lossy().starts_with('.'));
    let count = || std::fs::read_dir(folder).map(|all| all.flatten().map(|one| one.path()).filter(is_visible).count());
    let (mut known, mut longest) = (count()?, Duration::ZERO);
    while !*stopped.borrow() {
        std::thread::park_timeout(Duration::from_millis(5));
        let found = count()?;
        if found > known {
            (known, longest, last) = (found, longest.max(last.elapsed()), Instant::now());
        }
    }
    Ok(longest)
}
