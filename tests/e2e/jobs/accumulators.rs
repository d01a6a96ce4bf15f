//! Accumulators of a job: summed over its subtasks while it runs, as metrics, and after its end.

use std::collections::BTreeMap;
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};
use millrace_client::api::StopRequest;
use millrace_tests::expected::committed_rows;
use millrace_tests::exposition;
use millrace_tests::jobs::Run;
use millrace_tests::process::{PATIENCE, POLL};
use millrace_tests::processes::Processes;
use millrace_tests::repository;
use reqwest::Method;
use serde_json::{Value, json};

/// Numbers that each subtask must count before the accumulators are checked.
const CONVINCING: u64 = 1_000;

async fn text(cluster: &Processes, path: &str) -> Result<String> {
    let (status, text) = cluster.client.raw(Method::GET, path, None).await?;
    ensure!(status.is_success(), "{path}: {status}: {text}");
    Ok(text)
}

async fn get(cluster: &Processes, path: &str) -> Result<Value> {
    let text = text(cluster, path).await?;
    serde_json::from_str(&text).with_context(|| format!("{path}: {text}"))
}

/// Returns the values of accumulators by name.
fn values(accumulators: &Value) -> Result<BTreeMap<&str, f64>> {
    let all = accumulators.as_array().context("no list")?.iter().map(|one| {
        ensure!(one["type"] == if one["name"] == "counted" { "LongCounter" } else { "DoubleMaximum" }, "{one}");
        Ok((one["name"].as_str().context("no name")?, one["value"].as_str().context("no text")?.parse()?))
    });
    all.collect()
}

/// Returns the count of each subtask of the vertex.
async fn by_subtask(cluster: &Processes, vertex: &str) -> Result<Vec<f64>> {
    let found = get(cluster, &format!("{vertex}/subtasks/accumulators")).await?;
    let mut counted = Vec::new();
    for subtask in found["subtasks"].as_array().context("no subtasks")? {
        counted.push(values(&subtask["user-accumulators"])?.get("counted").copied().unwrap_or_default());
    }
    Ok(counted)
}

#[tokio::test]
async fn accumulators_are_seen_while_a_job_runs_and_stay_with_it() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Processes::start(folder.path(), 2, 1, &["--file-root", "/"]).await?;
    let output = folder.path().join("rows");
    let args = vec!["--rate", "2000", "--output", output.to_str().context("a path")?];
    let job = cluster.run(&repository::bundle("tally")?, Run { args, parallelism: 2, ..Run::default() }).await?;
    let details = cluster.wait_running(&job).await?;
    let counting = details.vertices.iter().find(|vertex| vertex.parallelism == 2).context("nobody counts")?;
    let vertex = format!("/jobs/{job}/vertices/{}", counting.id);
    let of_job = format!("/jobs/{job}/accumulators");

    // Both subtasks count, on two TaskManagers.
    let deadline = Instant::now() + PATIENCE;
    loop {
        let by_subtask = by_subtask(&cluster, &vertex).await?;
        if by_subtask.len() == 2 && by_subtask.iter().all(|counted| *counted >= CONVINCING as f64) {
            break;
        }
        if Instant::now() > deadline {
            bail!("each subtask should have counted {CONVINCING} numbers: {by_subtask:?}");
        }
        tokio::time::sleep(POLL).await;
    }
    let found = get(&cluster, &of_job).await?;
    assert!(values(&found["user-task-accumulators"])?["counted"] >= 2.0 * CONVINCING as f64, "{found}");
    assert_eq!((&found["job-accumulators"], &found["serialized-user-task-accumulators"]), (&json!([]), &json!({})));
    let metric = get(&cluster, &format!("{vertex}/subtasks/metrics?get=KeyedProcess.counted&agg=sum")).await?;
    assert!(metric[0]["sum"].as_f64() >= Some(2.0 * CONVINCING as f64), "{metric}");
    let samples = exposition::parse(&text(&cluster, "/metrics").await?)?;
    let counted = samples.iter().filter(|sample| sample.name == "flink_taskmanager_job_task_operator_counted");
    assert_eq!(counted.filter(|sample| sample.labels["operator_name"] == "KeyedProcess").count(), 2);

    // The committed rows match the count.
    let target_directory = Some(folder.path().join("savepoints").display().to_string());
    cluster.client.stop(&job, &StopRequest { target_directory, ..StopRequest::default() }).await?;
    cluster.wait_finished(&job).await?;
    let rows = committed_rows(&output)?.len() as f64;
    let ended = get(&cluster, &format!("{of_job}?includeSerializedValue=true")).await?;
    let expected = BTreeMap::from([("counted", rows), ("largest", rows - 1.0)]);
    assert_eq!(values(&ended["user-task-accumulators"])?, expected);
    let serialized = ended["serialized-user-task-accumulators"].as_object().context("no values")?;
    assert!(serialized.len() == 2 && serialized.values().all(|value| value.as_str() > Some("rO0AB")), "{ended}");
    assert!((by_subtask(&cluster, &vertex).await?.iter().sum::<f64>() - rows).abs() < f64::EPSILON);
    let attempt = get(&cluster, &format!("{vertex}/subtasks/1/attempts/0/accumulators")).await?;
    assert_eq!((&attempt["subtask"], &attempt["attempt"]), (&json!(1), &json!(0)));
    assert_eq!(values(&attempt["user-accumulators"])?.len(), 2, "{attempt}");

    // Accumulators are stored with the job, so they survive a restart of the JobManager.
    cluster.restart_job_manager().await?;
    cluster.wait_for_slots(2, 2).await?;
    assert_eq!(get(&cluster, &of_job).await?["user-task-accumulators"], ended["user-task-accumulators"]);
    Ok(())
}
