//! The CPU time that watermarks cost on a wide exchange.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use millrace_client::api::SqlRequest;
use millrace_tests::expected::committed_rows;
use millrace_tests::processes::Processes;

use super::size::{is_full_size, sized};

const PARALLELISM: u32 = 32;
const ROWS_PER_SECOND: u64 = 3_200;

/// Time at the start and at the end of a job that is not measured.
const MARGIN: Duration = Duration::from_secs(2);

fn measured_time() -> Duration {
    Duration::from_secs(sized(3, 12))
}

fn row_count() -> u64 {
    ROWS_PER_SECOND * (measured_time() + 2 * MARGIN).as_secs()
}

fn source(watermark: &str) -> String {
    format!(
        "CREATE TABLE events (k INT, ts TIMESTAMP(3) {watermark}) WITH (
           'connector' = 'datagen', 'rows-per-second' = '{ROWS_PER_SECOND}', 'number-of-rows' = '{}',
           'fields.k.min' = '1', 'fields.k.max' = '1000');",
        row_count()
    )
}

/// Runs a script to its end. Returns the cores that the TaskManager used while the job was in its steady state.
async fn cores_used(cluster: &Processes, statement: String) -> Result<f64> {
    let request = SqlRequest { statement, parallelism: Some(PARALLELISM), ..SqlRequest::default() };
    let job = cluster.client.run_sql(&request).await?.jobid.context("a job")?;
    cluster.wait_running(&job).await?;
    tokio::time::sleep(MARGIN).await;

    let task_manager = &cluster.task_managers[0];
    let began = Instant::now();
    let before = task_manager.cpu_time()?;
    tokio::time::sleep(measured_time()).await;
    let cores = task_manager.cpu_time()?.saturating_sub(before).div_duration_f64(began.elapsed());

    cluster.wait_finished(&job).await?;
    Ok(cores)
}

/// Counts the rows in windows, and checks that none was late.
async fn cores_of_window(cluster: &Processes, settings: &str, output: &Path) -> Result<f64> {
    let script = format!(
        "{settings} {}
         CREATE TABLE counts (n BIGINT) WITH ('connector' = 'filesystem', 'path' = '{}', 'format' = 'csv');
         INSERT INTO counts SELECT COUNT(*) FROM TABLE(TUMBLE(TABLE events, DESCRIPTOR(ts), INTERVAL '2' SECOND))
           GROUP BY k, window_start, window_end",
        source(", WATERMARK FOR ts AS ts - INTERVAL '1' SECOND"),
        output.display()
    );
    let cores = cores_used(cluster, script).await?;

    let mut counted = 0;
    for row in committed_rows(output)? {
        counted += row.parse::<u64>()?;
    }
    assert_eq!(counted, row_count());
    Ok(cores)
}

#[tokio::test]
#[ignore = "part of `just acceptance scale`"]
async fn a_window_costs_at_most_twice_as_much_as_a_count_without_watermarks() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Processes::start(folder.path(), 1, PARALLELISM, &["--file-root", "/"]).await?;

    let script = format!(
        "{}
         CREATE TABLE counts (n BIGINT) WITH ('connector' = 'blackhole');
         INSERT INTO counts SELECT COUNT(*) FROM events GROUP BY k",
        source("")
    );
    let plain = cores_used(&cluster, script).await?;
    let limited = cores_of_window(&cluster, "", &folder.path().join("limited")).await?;
    let no_limit = "SET 'pipeline.wide-exchange.watermark-interval' = '0 ms';";
    let unlimited = cores_of_window(&cluster, no_limit, &folder.path().join("unlimited")).await?;

    println!("count without watermarks: {plain:.3} cores");
    println!("window: {limited:.3} cores, {:.2} times as much", limited / plain);
    println!("window without the limit on watermarks: {unlimited:.3} cores, {:.2} times as much", unlimited / plain);
    if is_full_size() {
        assert!(limited <= 2.0 * plain);
    }
    Ok(())
}
