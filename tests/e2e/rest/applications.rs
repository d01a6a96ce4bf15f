//! Applications in Flink's format, the results of their jobs, and Flink's paths that have no function here.

use anyhow::{Context, Result, ensure};
use millrace_tests::cluster::{Cluster, Run};
use millrace_tests::repository;
use millrace_types::JobStatus;
use reqwest::Method;
use serde_json::{Value, json};

async fn get(cluster: &Cluster, path: &str) -> Result<Value> {
    let (status, text) = cluster.client.raw(Method::GET, path, None).await?;
    ensure!(status.is_success(), "{path}: {status}: {text}");
    serde_json::from_str(&text).with_context(|| format!("{path}: {text}"))
}

#[tokio::test]
async fn applications_tell_what_their_jobs_do() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), &["--slots", "2"])?;
    let bundle = repository::bundle("faulty")?;
    let failed = cluster.run(&bundle, Run { args: vec!["panic-at-1000"], ..Run::default() }).await?;
    cluster.wait_failed(&failed).await?;
    let runs = cluster.run(&bundle, Run { args: vec!["unbounded"], ..Run::default() }).await?;
    cluster.wait_running(&runs).await?;

    let overview = get(&cluster, "/applications/overview").await?;
    let status_and_jobs = |id: &str| {
        let found = overview["applications"].as_array().into_iter().flatten().find(|entry| entry["id"] == id);
        found.map(|entry| (entry["status"].clone(), entry["jobs"].clone()))
    };
    assert_eq!(status_and_jobs(&failed), Some((json!("FAILED"), json!({"FAILED": 1}))), "{overview:#}");
    assert_eq!(status_and_jobs(&runs), Some((json!("RUNNING"), json!({"RUNNING": 1}))), "{overview:#}");
    let details = get(&cluster, &format!("/applications/{failed}")).await?;
    assert_eq!(details["jobs"][0]["jid"], failed);
    let entered = |status: &str| details["timestamps"][status].as_i64().unwrap_or(-1);
    assert!(entered("FAILED") > entered("CREATED") && entered("FINISHED") == 0, "{details:#}");
    let exceptions = get(&cluster, &format!("/applications/{failed}/exceptions")).await?;
    let entry = &exceptions["exceptionHistory"]["entries"][0];
    assert!(entry["exceptionName"] == "MR-TRAP" && entry["jobId"] == failed, "{exceptions:#}");
    let options = get(&cluster, &format!("/applications/{runs}/jobmanager/config")).await?;
    assert!(options.as_array().is_some_and(|options| options.iter().any(|one| one["key"] == "rest.port")), "{options}");

    let result = get(&cluster, &format!("/jobs/{failed}/execution-result")).await?;
    assert_eq!(result["job-execution-result"]["application-status"], "FAILED");
    assert_eq!(result["job-execution-result"]["failure-cause"]["class"], "MR-TRAP");
    let result = get(&cluster, &format!("/jobs/{runs}/execution-result")).await?;
    assert_eq!(result, json!({"status": {"id": "IN_PROGRESS"}, "job-execution-result": null}));

    formalities(&cluster, &runs).await?;
    let cancelled = cluster.client.raw(Method::POST, &format!("/applications/{runs}/cancel"), None).await?;
    assert_eq!((cancelled.0.as_u16(), cancelled.1.as_str()), (202, "{}"));
    cluster.wait_for(&runs, |details| details.state == JobStatus::Canceled).await?;
    let result = get(&cluster, &format!("/jobs/{runs}/execution-result")).await?;
    assert_eq!(result["job-execution-result"]["application-status"], "CANCELED");
    Ok(())
}

async fn formalities(cluster: &Cluster, job: &str) -> Result<()> {
    let task_manager = cluster.client.task_managers().await?.taskmanagers[0].id.clone();
    let nowhere = "0".repeat(32);
    let data_set = "d".repeat(32);
    let heartbeat = json!({"expiredTimestamp": 1}).to_string();
    let profile = json!({"mode": "CPU", "duration": 1}).to_string();
    let cases = [
        (Method::DELETE, "/cluster".to_owned(), None, 403, "stop its processes"),
        (Method::DELETE, format!("/datasets/{data_set}"), None, 202, data_set.as_str()),
        (Method::DELETE, "/datasets/none".to_owned(), None, 400, "datasetid"),
        (Method::GET, format!("/datasets/delete/{data_set}"), None, 200, "COMPLETED"),
        (Method::PATCH, format!("/jobs/{job}/clientHeartbeat"), Some(heartbeat), 202, "{}"),
        (Method::PATCH, format!("/jobs/{job}/rescaling?parallelism=2"), None, 409, "resource-requirements"),
        (Method::PATCH, format!("/jobs/{nowhere}/rescaling"), None, 404, "not found"),
        (Method::GET, format!("/jobs/{job}/rescaling/{nowhere}"), None, 409, "resource-requirements"),
        (Method::GET, "/jobmanager/profiler".to_owned(), None, 200, "{\"profilingList\":[]}"),
        (Method::GET, format!("/taskmanagers/{task_manager}/profiler"), None, 200, "{\"profilingList\":[]}"),
        (Method::POST, format!("/taskmanagers/{task_manager}/profiler"), Some(profile), 404, "flamegraph"),
        (Method::GET, "/taskmanagers/nobody/profiler".to_owned(), None, 404, "nobody"),
    ];
    for (method, path, body, expected, text) in cases {
        let (status, found) = cluster.client.raw(method.clone(), &path, body).await?;
        assert!(status.as_u16() == expected && found.contains(text), "{method} {path}: {status}: {found}");
    }
    // The log is at the returned URLs.
    for path in [format!("/jobs/{job}/jobmanager/log-url"), format!("/jobs/{job}/taskmanagers/{task_manager}/log-url")]
    {
        let url = get(cluster, &path).await?["url"].as_str().context("a URL")?.to_owned();
        let log = reqwest::get(format!("http://{}{url}", cluster.address())).await?.error_for_status()?;
        assert!(!log.text().await?.is_empty(), "{url}");
    }
    Ok(())
}
