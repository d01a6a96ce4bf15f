//! A consumer that is slower than its producer: memory, backpressure, and other jobs.

use anyhow::{Context, Result};
use millrace_client::api::JobDetails;
use millrace_tests::jobs::Run;
use millrace_tests::processes::Processes;
use millrace_tests::repository;
use millrace_types::JobStatus;

/// Size of a TaskManager's buffers in this test.
const BUFFER_BYTES: u64 = 4 * 1024 * 1024;

/// Maximum memory of a TaskManager: its buffers, the instances of two jobs, and the process itself.
const RESIDENT_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// Number of records after which a job counts as making progress.
const RECORDS: u64 = 100_000;

/// Waits until a job's second vertex has read [`RECORDS`] more records.
async fn wait_for_progress(cluster: &Processes, job: &str) -> Result<()> {
    let before = read(&cluster.client.job(job).await?);
    cluster.wait_for(job, |details| read(details) > before + RECORDS).await?;
    Ok(())
}

fn read(details: &JobDetails) -> u64 {
    details.vertices[1].metrics.read_records
}

#[tokio::test]
async fn backpressure_bounds_memory_and_leaves_a_neighbour_its_share() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let options = ["-D", "taskmanager.memory.network.max=4 mb"];
    let cluster = Processes::start(folder.path(), 1, 2, &options).await?;
    let faulty = repository::bundle("faulty")?;
    let neighbour = cluster.run(&faulty, Run { args: vec!["passes"], ..Run::default() }).await?;
    cluster.wait_running(&neighbour).await?;
    wait_for_progress(&cluster, &neighbour).await?;

    let slow = cluster.run(&faulty, Run { args: vec!["slow"], ..Run::default() }).await?;
    cluster.wait_running(&slow).await?;
    // The source is backpressured, and the operator after it is busy.
    let held_up = |details: &JobDetails| {
        let source = &details.vertices[0].metrics;
        let operator = &details.vertices[1].metrics;
        source.accumulated_backpressured_time > 2_000 && operator.accumulated_busy_time > 1_000.0
    };
    let details = cluster.wait_for(&slow, held_up).await?;
    let source = &details.vertices[0].metrics;
    let operator = &details.vertices[1].metrics;
    assert!(source.accumulated_busy_time < source.accumulated_backpressured_time as f64, "{source:?}");
    assert!(operator.accumulated_backpressured_time == 0, "{operator:?}");
    assert!((operator.accumulated_idle_time as f64) < operator.accumulated_busy_time, "{operator:?}");

    wait_for_progress(&cluster, &neighbour).await?;

    let task_manager = cluster.client.task_managers().await?.taskmanagers[0].id.clone();
    let names = ["Status.Shuffle.Netty.UsedMemory", "Status.Shuffle.Netty.TotalMemory", "Status.JVM.Memory.Heap.Used"];
    let found = cluster.client.task_manager_metrics(&task_manager, &names).await?;
    let value = |name: &str| {
        let metric = found.iter().find(|metric| metric.id == name).and_then(|metric| metric.value.clone());
        metric.with_context(|| format!("{name} has no value"))?.parse::<u64>().context("no number")
    };
    assert_eq!(value(names[1])?, BUFFER_BYTES);
    assert!(value(names[0])? <= BUFFER_BYTES);
    assert!(value(names[2])? < RESIDENT_BYTES_MAX, "{} bytes resident", value(names[2])?);
    for job in [&slow, &neighbour] {
        cluster.client.cancel(job).await?;
        cluster.wait_for(job, |details| details.state == JobStatus::Canceled).await?;
    }
    Ok(())
}
