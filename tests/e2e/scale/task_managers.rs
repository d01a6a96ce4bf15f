//! A hundred TaskManager processes, each with its own compile cache.

use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use millrace_tests::checkpoints;
use millrace_tests::metrics::{self, COMPILATIONS, Metrics};
use millrace_tests::processes::Processes;
use millrace_tests::query::Query;

use super::size::sized;

/// A join in tumbling windows. It has two shuffles.
const QUERY: &str = "q8";

async fn start_cluster(folder: &Path, task_managers: u32, slots: u32) -> Result<Processes> {
    let arguments = [
        ["--file-root", "/"],
        ["-D", "jobmanager.job.channels-max=1000000"],
        // Each process may get only a fiftieth of a core, so these times are longer than on separate machines.
        ["-D", "heartbeat.interval=2 s"],
        ["-D", "heartbeat.timeout=1 min"],
        ["-D", "pipeline.wide-exchange.watermark-interval=10 s"],
    ];
    let mut cluster = Processes::start(folder, 0, slots, arguments.as_flattened()).await?;
    for number in 0..task_managers {
        let cache = format!("taskmanager.sandbox.compile.cache={}/cache-{number}", folder.display());
        cluster.add_task_manager_with(&["-D", &cache])?;
    }

    cluster.wait_for_slots(task_managers, task_managers * slots).await?;
    Ok(cluster)
}

/// Prints the CPU time that the living processes have used so far, and their memory.
fn report(cluster: &Processes, stage: &str) -> Result<()> {
    let mut cpu_time = Duration::ZERO;
    let mut largest_bytes = 0;
    for task_manager in &cluster.task_managers {
        cpu_time += task_manager.cpu_time()?;
        largest_bytes = largest_bytes.max(task_manager.resident_bytes()?);
    }

    let job_manager = &cluster.job_managers[0];
    println!(
        "{stage}: the JobManager has used {:.1?} and has {} MiB; {} TaskManagers have used {cpu_time:.1?} and have up \
         to {} MiB each",
        job_manager.cpu_time()?,
        job_manager.resident_bytes()? >> 20,
        cluster.task_managers.len(),
        largest_bytes >> 20,
    );
    Ok(())
}

fn compilations(all: &[Metrics]) -> u64 {
    all.iter().filter_map(|metrics| metrics.get(COMPILATIONS)).sum()
}

#[tokio::test]
#[ignore = "part of `just acceptance scale`"]
async fn a_job_with_one_subtask_is_compiled_by_three_task_managers() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = start_cluster(folder.path(), sized(6, 100), 2).await?;
    let query = Query::start(&cluster, folder.path(), QUERY, 1, &[("execution.checkpointing.interval", "1 s")]).await?;
    let count = cluster.task_managers.len();
    metrics::wait_for(&cluster, count, |all| compilations(all) >= 3).await?;

    // Any further compilation shows in the heartbeats of this time.
    query.wait_for_checkpoints(&cluster, 5).await?;
    query.is_exact(&cluster).await?;

    let compiled = compilations(&metrics::wait_for(&cluster, count, |_| true).await?);
    println!("{compiled} compilations on {count} TaskManagers, besides the JobManager's at the upload");
    assert_eq!(compiled, 3);
    Ok(())
}

/// `MILLRACE_SCALE_PARALLELISM` chooses another parallelism.
#[tokio::test]
#[ignore = "part of `just acceptance scale`"]
async fn a_wide_window_is_exact_after_a_task_manager_is_killed() -> Result<()> {
    let task_managers = sized(10, 100);
    let parallelism: u32 = match std::env::var("MILLRACE_SCALE_PARALLELISM") {
        Ok(text) => text.parse()?,
        Err(_) => 2 * task_managers,
    };
    let folder = tempfile::tempdir()?;
    let with_spare = task_managers + 1;
    let mut cluster = start_cluster(folder.path(), with_spare, parallelism.div_ceil(task_managers)).await?;
    report(&cluster, "started")?;

    let pause = sized("1 s", "5 s");
    let options = [("execution.checkpointing.interval", pause), ("execution.checkpointing.min-pause", pause)];
    let query = Query::start(&cluster, folder.path(), QUERY, parallelism, &options).await?;
    report(&cluster, &format!("running at a parallelism of {parallelism}"))?;
    query.wait_for_checkpoints(&cluster, 1).await?;
    report(&cluster, "after two checkpoints")?;

    let restored = checkpoints::stats(&cluster.client, &query.job).await?.restored;
    let victim = cluster.running(&query.job).await?;
    cluster.kill_task_manager(victim)?;
    checkpoints::wait_for(&cluster, &query.job, |stats| stats.restored > restored).await?;
    cluster.wait_running(&query.job).await?;
    report(&cluster, "recovered")?;
    for failure in cluster.client.exceptions(&query.job).await?.exception_history.entries {
        println!("failure: {}", failure.stacktrace.lines().next().unwrap_or_default());
    }

    query.is_exact(&cluster).await?;
    report(&cluster, "resumed from a savepoint and finished")
}
